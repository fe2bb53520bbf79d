package operator

import (
	"testing"
	"time"

	"kaas/cluster/assignment"
	"kaas/cluster/lease"
	"kaas/kube/crd"
)

func TestOutageTakesReadyAway(t *testing.T) {
	live := member{liveFor: time.Second}
	stalled := member{Broker: lease.Broker{Stalled: true}, liveFor: time.Second}
	leading := &assignment.Placement{Partitions: 9, Led: map[int32]int32{0: 2, 1: 2}}
	for name, test := range map[string]struct {
		second    member
		placement *assignment.Placement
		want      string
	}{
		"new partitions":    {live, leading, "True BrokersLive"},
		"no report":         {member{}, nil, "True BrokersLive"},
		"handed over":       {member{stopped: true}, leading, "True BrokersLive"},
		"not declared dead": {member{}, leading, "False PartitionsOffline"},
		"not taken over":    {member{}, &assignment.Placement{Leaderless: 2}, "False PartitionsOffline"},
		"taken over":        {member{}, &assignment.Placement{}, "True BrokersLive"},
		"writes hang":       {stalled, leading, "False VolumeStalled"},
	} {
		test.second.ID = 1
		members, began := []member{live, test.second}, time.Unix(1e9, 0)
		var before crd.ClusterStatus
		for _, now := range []time.Time{began, began.Add(time.Minute)} {
			status := clusterStatus(members, &before, 1, now)
			addOutage(&status, &before, members, test.placement, now)
			ready := status.Conditions[0]
			if ready.Status+" "+ready.Reason != test.want || !ready.LastTransitionTime.Equal(began) {
				t.Errorf("%s: got %+v, want %s since the first time", name, ready, test.want)
			}
			before = status
		}
	}
}
