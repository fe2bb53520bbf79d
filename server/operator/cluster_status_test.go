package operator

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/util/workqueue"

	"kaas/cluster/lease"
	"kaas/internal/testkit/testutil"
	"kaas/kube/crd"
)

func TestRemovedBrokersAreDropped(t *testing.T) {
	t.Parallel()
	start := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	records := map[string]lease.Record{
		"stopped": {Broker: lease.Broker{ID: 1}, Renewed: start},
		"failed":  {Broker: lease.Broker{ID: 2}, Renewed: start, Duration: time.Second},
	}
	var l liveness
	for _, c := range []struct {
		renewed, at time.Duration
		want        string
	}{
		{0, 0, "[0 1 2]"},
		{0, time.Minute, "[0 1 2]"}, // the whole cluster is down
		{time.Minute, time.Minute, "[0 2]"},
		{time.Hour, time.Hour, "[0]"},
		{time.Hour, 2 * time.Hour, "[0]"},
	} {
		records["running"] = lease.Record{Renewed: start.Add(c.renewed), Duration: time.Second}
		var ids []int32
		for _, b := range clusterStatus(l.judge(records, start.Add(c.at)), &crd.ClusterStatus{}, 1, start.Add(c.at)).Brokers {
			ids = append(ids, b.ID)
		}
		if fmt.Sprint(ids) != c.want {
			t.Errorf("at %v: got %v, want %s", c.at, ids, c.want)
		}
	}
}

// patchRecorder keeps the patches of a resource.
type patchRecorder struct {
	dynamic.ResourceInterface
	patches []string
}

func (r *patchRecorder) Patch(_ context.Context, _ string, _ types.PatchType, patch []byte, _ metav1.PatchOptions, _ ...string) (*unstructured.Unstructured, error) {
	r.patches = append(r.patches, string(patch))
	return nil, nil
}

func TestUnchangedStatusIsConfirmed(t *testing.T) {
	t.Parallel()
	api, start := &patchRecorder{}, time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	c := &clusterController{clusters: api, queue: workqueue.NewTypedRateLimitingQueue(workqueue.DefaultTypedControllerRateLimiter[string]())}
	defer c.queue.ShutDown()
	for second := range time.Duration(59) {
		// The stored status has no time, as with the CRD of an earlier release.
		testutil.Must(t, c.writeStatus(t.Context(), "kaas", crd.ClusterStatus{}, crd.ClusterStatus{}, start.Add(second*time.Second)))
	}
	if len(api.patches) != 2 || !strings.Contains(api.patches[1], `"lastConfirmedTime":"2026-01-01T00:00:30Z"`) {
		t.Errorf("%q", api.patches)
	}
}

func TestClusterStatusOverTime(t *testing.T) {
	t.Parallel()
	start := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	records := map[string]lease.Record{}
	renew := func(id int32, stated time.Duration) {
		name := fmt.Sprint("b", id)
		records[name] = lease.Record{Renewed: start.Add(stated), Duration: 30 * time.Second, Broker: lease.Broker{
			ID: id, ClusterID: "id", Listeners: []lease.Listener{{Name: "IN", Protocol: "PLAINTEXT", Address: name + ":1"}},
		}}
	}
	var l liveness
	var status crd.ClusterStatus
	expect := func(at time.Duration, want string) {
		t.Helper()
		status = clusterStatus(l.judge(records, start.Add(at)), &status, 1, start.Add(at))
		ready := status.Conditions[0]
		if got := fmt.Sprintf("%d %v %s since %v", status.LiveBrokers, status.Listeners, ready.Reason, ready.LastTransitionTime.Sub(start)); got != want {
			t.Errorf("at %v: got %s, want %s", at, got, want)
		}
	}
	expect(0, "0 [] NoBrokers since 0s")
	renew(2, -time.Hour) // dead, or its clock is behind
	renew(10, time.Hour) // its clock is ahead
	expect(time.Second, "1 [{IN PLAINTEXT b10:1}] BrokersLive since 1s")
	renew(2, -time.Hour+10*time.Second)
	expect(10*time.Second, "2 [{IN PLAINTEXT b2:1,b10:1}] BrokersLive since 1s")
	expect(31*time.Second, "1 [{IN PLAINTEXT b2:1}] BrokersLive since 1s")
	expect(40*time.Second, "0 [{IN PLAINTEXT b2:1,b10:1}] BrokersNotLive since 40s")
	renew(2, time.Minute)
	renew(10, time.Minute)
	stray := records["b10"]
	stray.Broker.ClusterID = "other"
	records["b10"] = stray
	expect(time.Minute, "2 [{IN PLAINTEXT b2:1,b10:1}] DifferentVolumes since 40s")
}
