package lease

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"kaas/cluster/assignment"
	"kaas/internal/limits"
	"kaas/internal/testkit/testutil"
	"kaas/meta/lineage"
)

// runningNode returns an assignment in which node 7 runs as incarnation 1.
func runningNode(t *testing.T) assignment.Log {
	log := assignment.NewMemory("id")
	_, err := log.Update(t.Context(), func(c *assignment.Change) error {
		c.AddIncarnation(assignment.Incarnation{NodeID: 7, Phase: assignment.Running})
		return nil
	})
	testutil.Must(t, err)
	return log
}

func TestSecondProcessWaitsWhileTheLeaseIsLive(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		server := &fakeServer{}
		o := options(t, server)
		o.Incarnation = 1
		first := o.start()
		// An outage of the API server does not end the wait.
		time.AfterFunc(10*time.Second, func() { server.with(func() { server.down = true }) })
		time.AfterFunc(20*time.Second, func() { server.with(func() { server.down = false }) })
		time.AfterFunc(time.Minute, first.Stop)
		began, reason := time.Now(), ""
		testutil.Must(t, awaitNodeID(t.Context(), o.Client, o.Config, runningNode(t), func(r string) { reason = r }))
		if took := time.Since(began); took < time.Minute || took > time.Minute+first.heartbeat || !strings.Contains(reason, "duplicate node.id 7") {
			t.Errorf("waited %v: %s", took, reason)
		}
	})
}

func TestRestartAfterACrash(t *testing.T) {
	t.Parallel()
	ended, mark, err := markProcess()
	testutil.Must(t, err)
	testutil.Must(t, mark.Close())
	for name, c := range map[string]struct {
		process   string
		age, wait time.Duration
		down      bool
	}{
		"on the same machine":        {process: ended},
		"on another":                 {process: "other", age: time.Second, wait: 2 * time.Second},
		"on another, later":          {process: "other", age: time.Minute, wait: time.Second},
		"while the API server is up": {process: "other", wait: 3 * time.Second},
		"while it is down":           {process: "other", down: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			server := &fakeServer{}
			o := options(t, server)
			crashed := &Lease{options: o.LeaseOptions, client: o.Client, session: testSession, history: newHistory(1, testSession)}
			crashed.api = leaseAPI(o.Client)
			testutil.Must(t, crashed.applyBroker(t.Context(), time.Second, Broker{ID: 7, Incarnation: 1, Process: c.process}, "pod"))
			time.Sleep(c.age)
			server.with(func() { server.down = c.down })
			began := time.Now()
			testutil.Must(t, awaitNodeID(t.Context(), o.Client, o.Config, runningNode(t), func(reason string) { t.Errorf("%s: %s", name, reason) }))
			if took := time.Since(began); took != c.wait {
				t.Errorf("%s: waited %v, want %v", name, took, c.wait)
			}
		})
	}
}

func TestUnverifiedBrokerKeepsTheExpectedClusterID(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		server := &fakeServer{}
		o := options(t, server)
		o.start().Stop()
		server.with(func() { server.down = true })
		ended, end := context.WithCancelCause(t.Context())
		o.ClusterID, o.WrongVolume = "wrong", end
		o.Verify = func(expected lineage.Cluster) error {
			if expected.ID != o.ClusterID {
				return lineage.ErrWrongVolume
			}
			return nil
		}
		lease := o.start()
		time.Sleep(time.Minute)
		server.with(func() { server.down = false })
		time.Sleep(time.Minute)
		lease.Stop()
		if c, err := ExpectedCluster(t.Context(), o.Client, o.Config); c.ID != "id" || err != nil || !errors.Is(context.Cause(ended), lineage.ErrWrongVolume) {
			t.Errorf("%q is expected (%v), and the broker has ended with %v", c.ID, err, context.Cause(ended))
		}
	})
}

func TestActivitiesAreAddedUpAndBounded(t *testing.T) {
	t.Parallel()
	var l Lease
	now, partitions := time.Unix(1e9, 0), map[int64]int{}
	const notes = 1000
	for i := range notes {
		l.Note(assignment.MoveActivity, []int32{int32(i % 3)}, 2)
		now = now.Add(100 * time.Millisecond)
		recent := l.activities.recent(now, i == notes-1)
		for _, a := range recent {
			partitions[a.AtMs] = a.Partitions
		}
		if len(recent) > activitiesPerKind || i == notes-1 && fmt.Sprint(recent[0].Brokers) != "[0 1 2]" {
			t.Fatalf("%+v", recent)
		}
	}
	sum := 0
	for _, n := range partitions {
		sum += n
	}
	if len(partitions) != 21 || sum != 2*notes {
		t.Errorf("%d activities in 100 s, with %d partitions", len(partitions), sum)
	}
	if left := l.activities.recent(now.Add(limits.ActivityKept+time.Second), false); len(left) > 0 {
		t.Errorf("%+v", left)
	}
}
