package lease

import (
	"context"
	"fmt"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"kaas/kube/client"
	"kaas/meta/config"
	"kaas/meta/lineage"
)

// brokerLeaseListTimeout is how long a starting broker waits for the API server to list the brokers' Leases.
const brokerLeaseListTimeout = 2 * time.Second

// A broker with a wrong log.dirs would serve the cluster's topics from a volume of its own, empty.
// The brokers' Leases outlive their processes, so they are Kubernetes' record of the right volume.

// listRecords returns the Leases of the brokers that accept takes, the most recently renewed first.
func listRecords(ctx context.Context, client *client.Client, cfg *config.Broker, accept func(Broker) bool) (records []Record, err error) {
	ctx, cancel := context.WithTimeout(ctx, brokerLeaseListTimeout)
	defer cancel()
	leases, err := client.Dynamic.Resource(Resource).Namespace(client.Namespace).
		List(ctx, metav1.ListOptions{LabelSelector: ClusterLabel + "=" + cfg.KubernetesCluster()})
	if err != nil {
		return nil, fmt.Errorf("cannot list the brokers' Leases at the API server: %w", err)
	}
	for i := range leases.Items {
		if record, err := Parse(&leases.Items[i]); err == nil && accept(record.Broker) {
			records = append(records, record)
		}
	}
	slices.SortStableFunc(records, func(a, b Record) int { return b.Renewed.Compare(a.Renewed) })
	return records, nil
}

// newestRecord returns the first of listRecords, or the zero Record.
func newestRecord(ctx context.Context, client *client.Client, cfg *config.Broker, accept func(Broker) bool) (Record, error) {
	records, err := listRecords(ctx, client, cfg, accept)
	if len(records) == 0 {
		return Record{}, err
	}
	return records[0], nil
}

// ExpectedCluster returns what the Leases remember of the cluster in which a broker has last run.
func ExpectedCluster(ctx context.Context, client *client.Client, cfg *config.Broker) (lineage.Cluster, error) {
	records, err := listRecords(ctx, client, cfg, func(b Broker) bool { return b.ClusterID != "" })
	if len(records) == 0 {
		return lineage.Cluster{}, err
	}
	newest := records[0]
	cluster := lineage.Cluster{
		ID:     newest.Broker.ClusterID,
		Unused: newest.Broker.Unused && !newest.isRecent(),
		Marks:  map[string][]lineage.Mark{},
	}
	if cluster.Unused && newest.Duration > 0 { // after a step of a clock, a live Lease looks old too
		_, running, err := Running(ctx, client, cfg)
		if err != nil {
			return lineage.Cluster{}, err
		}
		cluster.Unused = !running
	}
	for _, record := range records {
		if record.Broker.ClusterID != cluster.ID {
			continue
		}
		for volume, mark := range record.Broker.Marks {
			cluster.Marks[volume] = append(cluster.Marks[volume], mark)
		}
	}
	return cluster, nil
}

// ForgetCommand returns the command after which no cluster id is expected.
func ForgetCommand(client *client.Client, cfg *config.Broker) string {
	return fmt.Sprintf("kubectl -n %s delete lease -l %s=%s", client.Namespace, ClusterLabel, cfg.KubernetesCluster())
}

// verifyVolumes makes up for the check that a start without the API server has left out.
func (l *Lease) verifyVolumes(ctx context.Context) error {
	expected, err := ExpectedCluster(ctx, l.client, l.options.Config)
	if err != nil {
		return err
	}
	return l.options.Verify(expected)
}

// isRecent compares clocks, so it must not decide a failover.
func (r Record) isRecent() bool { return time.Since(r.Renewed).Abs() < r.Duration }

// onOtherVolume reports whether a Lease is that of a broker with another cluster id. Its incarnation
// means nothing on this volume.
func (l *Lease) onOtherVolume(record Record) bool {
	if record.Broker.ClusterID == l.options.ClusterID {
		return false
	}
	if record.isRecent() {
		l.otherVolumeWarnings.Warn(l.options.Logger, "a broker of this cluster uses another volume, so clients see two clusters and failover may not work; stop the broker whose log.dirs is wrong",
			"nodeId", record.Broker.ID, "host", record.Broker.Host, "itsClusterId", record.Broker.ClusterID, "clusterId", l.options.ClusterID)
	}
	return true
}
