package controller

import (
	"testing"
	"time"

	"kaas/cluster/assignment"
	"kaas/internal/limits"
	"kaas/meta"
)

func TestVerdicts(t *testing.T) {
	t.Parallel()
	since := time.Now()
	earlier, later := since.Add(-time.Second), since.Add(time.Second)
	for _, test := range []struct {
		name    string
		phase   assignment.Phase
		lease   assignment.LeaseStatus
		waited  time.Duration
		holding bool
		want    assignment.Phase
	}{
		{"recovering", assignment.Starting, assignment.LeaseStatus{Live: true, Renewed: later}, time.Hour, true, assignment.Starting},
		{"started", assignment.Starting, assignment.LeaseStatus{Live: true, Started: true, Renewed: later}, 0, false, assignment.Running},
		{"killed in its start", assignment.Starting, assignment.LeaseStatus{Expired: true, Renewed: later}, 0, false, assignment.Dead},
		{"just resumed", assignment.Starting, assignment.LeaseStatus{Expired: true, Renewed: earlier}, 0, true, assignment.Starting},
		{"no Lease, nothing held", assignment.Starting, assignment.LeaseStatus{Expired: true}, time.Hour, false, assignment.Starting},
		{"no Lease", assignment.Starting, assignment.LeaseStatus{Expired: true}, limits.ControllerGrace, true, assignment.Dead},
		{"outage", assignment.Running, assignment.LeaseStatus{Renewed: earlier}, time.Hour, true, assignment.Running},
		{"killed", assignment.Running, assignment.LeaseStatus{Expired: true, Renewed: earlier}, 0, true, assignment.Dead},
		{"killed in its stop", assignment.Stopping, assignment.LeaseStatus{Expired: true, Renewed: earlier}, 0, true, assignment.Dead},
		{"restart of the cluster", assignment.Stopped, assignment.LeaseStatus{}, 0, true, assignment.Stopped},
		{"did not come back", assignment.Stopped, assignment.LeaseStatus{Expired: true}, 0, true, assignment.Dead},
		{"did not hand over", assignment.Stopped, assignment.LeaseStatus{Renewed: earlier}, 0, true, assignment.Dead},
		{"may resume", assignment.Stopped, assignment.LeaseStatus{Expired: true, Renewed: earlier}, time.Minute, false, assignment.Stopped},
		{"scaled away", assignment.Stopped, assignment.LeaseStatus{Expired: true}, limits.ControllerForgetStopped, false, assignment.Dead},
	} {
		s := simulate(t, 1)
		if test.holding {
			s.want(1)
			s.settle()
		}
		s.setPhase(0, test.phase)
		c := assignment.NewChange(s.log.Current())
		if v := judge(test.phase, test.lease, since, since.Add(test.waited)); v != keep {
			applyVerdicts(c, map[assignment.IncarnationID]verdict{1: v})
		}
		if got := c.Incarnations[1].Phase; got != test.want {
			t.Errorf("%s: %s, want %s", test.name, got, test.want)
		}
	}
}

var announced = map[string]meta.Endpoint{"PLAINTEXT": {Host: "broker.example", Port: 9092}}

// startedLeases shows every Lease as live and started.
type startedLeases struct{ Leases }

func (startedLeases) Status(assignment.IncarnationID) assignment.LeaseStatus {
	return assignment.LeaseStatus{Live: true, Started: true, Renewed: time.Now()}
}

// A broker that could not release its Lease starts again before that has expired.
func TestRestartedBrokerRunsOnlyWithEndpoints(t *testing.T) {
	t.Parallel()
	s, clock := simulate(t, 1), phaseClock{}
	s.setPhase(0, assignment.Starting)
	if v := clock.verdicts(s.log.Current(), startedLeases{}, time.Now())[1]; v != keep {
		t.Errorf("before its listeners are open, the verdict is %d", v)
	}
	s.change(func(c *assignment.Change) { c.EditIncarnation(1).Endpoints = announced })
	if v := clock.verdicts(s.log.Current(), startedLeases{}, time.Now())[1]; v != promote {
		t.Errorf("with endpoints, the verdict is %d", v)
	}
}
