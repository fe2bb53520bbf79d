package operator

import (
	"cmp"
	"context"
	"log/slog"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/dynamic"

	"kaas/cluster/lease"
	"kaas/internal/budget"
	"kaas/internal/limits"
	"kaas/obs"
)

const (
	// brokerMemoryAge is how long one list of the Leases serves new topics.
	brokerMemoryAge = 2 * time.Second
	// formerBrokerAge is how far a Lease may lag behind the newest before its broker counts as removed.
	formerBrokerAge = time.Minute
	// chartLimitBytes is assumed until a broker reports, and smallestLimitBytes until the Leases are read.
	chartLimitBytes    = 1 << 30
	smallestLimitBytes = 128 << 20
)

// brokerMemory reads the brokers' share for resources from their Leases. It belongs to the topic
// reconciler's goroutine. It lists on demand, so that the first pass of a term has the figure too.
type brokerMemory struct {
	leases   dynamic.ResourceInterface
	cluster  string
	logger   *slog.Logger
	failures obs.Limited

	bytes  int64
	listed time.Time
}

func (m *brokerMemory) shareBytes(ctx context.Context) int64 {
	if time.Since(m.listed) < brokerMemoryAge {
		return m.bytes
	}
	ctx, cancel := context.WithTimeout(ctx, limits.OperatorRequestTimeout)
	defer cancel()
	list, err := m.leases.List(ctx, metav1.ListOptions{LabelSelector: lease.ClusterLabel + "=" + m.cluster})
	m.listed = time.Now()
	if err != nil {
		m.failures.Warn(m.logger, "cannot read the brokers' memory limit from their Leases; retrying", "error", err)
		limitBytes := int64(smallestLimitBytes)
		if apierrors.IsForbidden(err) { // the right is optional, so this may last
			limitBytes = chartLimitBytes
		}
		m.bytes = cmp.Or(m.bytes, budget.New(limitBytes).Resources.PlannedBytes())
		return m.bytes
	}
	var records []lease.Record
	for i := range list.Items {
		// The cluster controller reports Leases that describe no broker.
		if record, err := lease.Parse(&list.Items[i]); err == nil {
			records = append(records, record)
		}
	}
	m.bytes = cmp.Or(smallestShare(records), budget.New(chartLimitBytes).Resources.PlannedBytes())
	return m.bytes
}

// smallestShare goes by the brokers that ran last, so it also works while all are down.
func smallestShare(records []lease.Record) (bytes int64) {
	var newest time.Time
	for _, record := range records {
		if record.Renewed.After(newest) {
			newest = record.Renewed
		}
	}
	for _, record := range records {
		share := record.Broker.ResourceBytes
		if share > 0 && newest.Sub(record.Renewed) < formerBrokerAge && (bytes == 0 || share < bytes) {
			bytes = share
		}
	}
	return bytes
}
