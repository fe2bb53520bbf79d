//go:build kubernetes

package operator

import (
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"strings"
	"testing"

	"kaas/cluster/assignment"
	"kaas/cluster/lease"
	"kaas/internal/testkit/testutil"
	"kaas/kube/crd"
	"kaas/meta"
	"kaas/obs"
)

func TestActivitiesBecomeEventsOnce(t *testing.T) {
	s := newSite(t)
	first := s.start(s.admin())
	lease := lease.Start(s.admin(), assignment.LeaseOptions{Config: s.config("node.id=5"), Logger: obs.Discard()})
	t.Cleanup(lease.Stop)
	lease.Note(assignment.TakeoverActivity, []int32{1}, 4)
	s.awaitEvents("kaas Normal Takeover 1")
	first.stop()
	// A repeated Event of the takeover would be ahead of that of the move in its queue.
	lease.Note(assignment.FailoverActivity, []int32{2}, 0)
	s.start(s.admin())
	s.awaitEvents("kaas Normal Takeover 1", "kaas Warning Failover 1")
	lease.Note(assignment.MoveActivity, []int32{3}, 1)
	s.awaitEvents("kaas Normal Takeover 1", "kaas Warning Failover 1", "kaas Normal Move 1")
}

func TestStatusShowsThePlacement(t *testing.T) {
	s := newSite(t)
	s.start(s.admin())
	s.create(meta.KindTopic, "a", tree{"partitions": 3, "storage": tree{"volumes": []string{"fast"}}})
	id := s.await(meta.KindTopic, "a", "Reconciled").Status.TopicID
	expect := func(kind meta.Kind, name string, want ...string) {
		t.Helper()
		testutil.Eventually(t, func() error {
			var object struct{ Status json.RawMessage }
			pause(t)
			err := s.env.Do(t.Context(), http.MethodGet, s.path(kind, name), nil, &object)
			for _, part := range want {
				if err == nil && !strings.Contains(string(object.Status), part) {
					err = fmt.Errorf("no %s in %s", part, object.Status)
				}
			}
			return err
		})
	}
	cfg := s.config("node.id=5")
	lease := lease.Start(s.admin(), assignment.LeaseOptions{Config: cfg, Logger: obs.Discard(), Addr: func(string) net.Addr { return nil }})
	t.Cleanup(lease.Stop)
	lease.MarkStarted()
	testutil.Must(t, lease.Publish(t.Context(), assignment.Placement{
		Controller: 5, Partitions: 3, Led: map[int32]int32{5: 2}, Volumes: map[string]assignment.VolumeUse{"fast": {Partitions: 2, Brokers: 1}},
		Topics: topicVolumes{id: {"fast": 2, "": 1}},
	}))
	const storage = `"storage":{"partitions":{"fast":2},"volumes":["fast"],"waiting":1}`
	expect(meta.KindTopic, "a", storage)
	expect(crd.KindCluster, cfg.KubernetesCluster(), `"controller":5`, `"offlinePartitions":1`, `"live":true,"partitions":2`, `[{"brokers":1,"name":"fast","partitions":2}]`)

	s.do(http.MethodPatch, s.path(meta.KindTopic, "a"), tree{"spec": tree{"partitions": 4}}, nil)
	expect(meta.KindTopic, "a", `"partitionCount":4`, storage)
	lease.Stop()
	expect(crd.KindCluster, cfg.KubernetesCluster(), `"offlinePartitions":3`)
}
