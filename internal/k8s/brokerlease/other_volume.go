package brokerlease

import (
	"context"
	"errors"
	"fmt"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"kaas/internal/k8s/kubeclient"
	"kaas/meta/config"
)

// brokerLeaseListTimeout is how long a starting broker waits for the API server to list the brokers' Leases.
const brokerLeaseListTimeout = 2 * time.Second

// A broker with a wrong log.dirs would serve the cluster's topics from a volume of its own, empty.
// The brokers' Leases outlive their processes, so they are Kubernetes' record of the right volume.

// newestRecord returns the most recently renewed Lease of the brokers that accept takes, or the zero Record.
func newestRecord(ctx context.Context, client *kubeclient.Client, cfg *config.Broker, accept func(Broker) bool) (newest Record, err error) {
	ctx, cancel := context.WithTimeout(ctx, brokerLeaseListTimeout)
	defer cancel()
	leases, err := client.Dynamic.Resource(Resource).Namespace(client.Namespace).
		List(ctx, metav1.ListOptions{LabelSelector: ClusterLabel + "=" + cfg.KubernetesCluster()})
	if err != nil {
		return Record{}, fmt.Errorf("cannot list the brokers' Leases at the API server: %w", err)
	}
	for i := range leases.Items {
		if record, err := Parse(&leases.Items[i]); err == nil && accept(record.Broker) && record.Renewed.After(newest.Renewed) {
			newest = record
		}
	}
	return newest, nil
}

// ExpectedClusterID returns the cluster id with which a broker of the cluster has last run, or "" if none has.
// unused says that the cluster then had only internal topics, and that no broker runs.
func ExpectedClusterID(ctx context.Context, client *kubeclient.Client, cfg *config.Broker) (id string, unused bool, err error) {
	record, err := newestRecord(ctx, client, cfg, func(b Broker) bool { return b.ClusterID != "" })
	return record.Broker.ClusterID, record.Broker.Unused && !record.isRecent(), err
}

// ForgetCommand returns the command after which no cluster id is expected.
func ForgetCommand(client *kubeclient.Client, cfg *config.Broker) string {
	return fmt.Sprintf("kubectl -n %s delete lease -l %s=%s", client.Namespace, ClusterLabel, cfg.KubernetesCluster())
}

var errWrongVolume = errors.New("this broker has the wrong volume")

// verifyClusterID makes up for the check that a start without the API server has left out.
func (l *Lease) verifyClusterID(ctx context.Context) error {
	expected, _, err := ExpectedClusterID(ctx, l.options.Client, l.options.Config)
	if expected != "" && expected != l.options.ClusterID {
		return fmt.Errorf("%w: it belongs to cluster.id %s, but cluster.id %s is expected", errWrongVolume, l.options.ClusterID, expected)
	}
	return err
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
