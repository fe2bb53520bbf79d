package broker

import (
	"testing"

	"kaas/broker/served"
)

// Prometheus takes a counter that falls for a restart, and shows its whole value as new traffic.
func TestTopicTrafficDoesNotFallWhenAPartitionMoves(t *testing.T) {
	t.Parallel()
	partition := func(turn uint64, bytes int64) *served.Partition {
		p := &served.Partition{Serial: turn}
		p.BytesIn.Store(bytes)
		return p
	}
	var traffic topicTraffic
	for i, step := range []struct {
		partitions []*served.Partition
		want       int64
	}{
		{[]*served.Partition{partition(1, 10), partition(2, 100)}, 110},
		{[]*served.Partition{partition(1, 15), nil}, 115},
		{[]*served.Partition{partition(1, 15), partition(3, 7), partition(4, 1)}, 123},
	} {
		if traffic.update(step.partitions); traffic.total.bytesIn != step.want {
			t.Errorf("step %d: %d bytes, want %d", i, traffic.total.bytesIn, step.want)
		}
	}
}
