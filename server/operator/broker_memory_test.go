//go:build kubernetes

package operator

import (
	"fmt"
	"net/http"
	"testing"

	"kaas/cluster/assignment"
	"kaas/cluster/lease"
	"kaas/internal/testkit/testutil"
	"kaas/meta"
	"kaas/obs"
)

func TestTopicsBeyondTheBrokersMemoryAreRefused(t *testing.T) {
	s := newSite(t)
	startBroker := func(shareBytes int64) *lease.Lease {
		lease := lease.Start(s.admin(), assignment.LeaseOptions{
			Config: s.config("node.id=5"), Logger: obs.Discard(), ResourceBytes: shareBytes,
		})
		t.Cleanup(lease.Stop)
		path := s.leasePath(s.config().KubernetesCluster() + "-broker-5")
		testutil.Eventually(t, func() error { return s.env.Do(t.Context(), http.MethodGet, path, nil, nil) })
		return lease
	}
	startBroker(1 << 20).Stop()
	for i, partitions := range []int{100_000, 300, 300, 300} {
		s.create(meta.KindTopic, fmt.Sprint("t", i), tree{"partitions": partitions})
	}
	s.start(s.admin())
	s.await(meta.KindTopic, "t1", "Reconciled")
	for _, name := range []string{"t0", "t2", "t3"} {
		if status := s.await(meta.KindTopic, name, "TooManyPartitions").Status; status.PartitionCount != 0 {
			t.Errorf("%s has %d partitions", name, status.PartitionCount)
		}
	}
	s.do(http.MethodDelete, s.path(meta.KindTopic, "t1"), nil, nil)
	s.await(meta.KindTopic, "t2", "Reconciled")
	startBroker(2 << 20)
	s.await(meta.KindTopic, "t3", "Reconciled")
}
