package controller

import (
	"maps"
	"time"

	"kaas/cluster/assignment"
	"kaas/internal/limits"
)

// verdict is what an incarnation's Lease asks of the controller.
type verdict uint8

const (
	keep verdict = iota
	promote
	// expire declares it dead.
	expire
	// expireIfHolding declares it dead if it has partitions, and otherwise stops waiting for it.
	expireIfHolding
)

// judge needs to know for how long the controller has seen the incarnation in its phase.
func judge(phase assignment.Phase, lease assignment.LeaseStatus, since, now time.Time) verdict {
	switch phase {
	case assignment.Starting:
		// Until its first renewal is seen, the Lease says nothing about this start.
		switch {
		case lease.Started:
			return promote
		case lease.Expired && lease.Renewed.After(since):
			return expire
		case lease.Expired && now.Sub(since) >= limits.ControllerGrace:
			return expireIfHolding
		}
	case assignment.Running, assignment.Stopping:
		if lease.Expired {
			return expire
		}
	case assignment.Stopped:
		switch {
		case lease.Expired && now.Sub(since) >= limits.ControllerForgetStopped:
			return expire
		case lease.Expired || !lease.Renewed.IsZero():
			// If this process has seen it run, this is no restart of the whole cluster.
			return expireIfHolding
		}
	}
	return keep
}

// phaseClock remembers when each incarnation was first seen in its phase.
type phaseClock map[assignment.IncarnationID]phaseStart

type phaseStart struct {
	phase assignment.Phase
	at    time.Time
}

// verdicts leaves out the incarnations that are to be kept as they are.
func (c phaseClock) verdicts(state *assignment.State, leases Leases, now time.Time) map[assignment.IncarnationID]verdict {
	maps.DeleteFunc(c, func(id assignment.IncarnationID, start phaseStart) bool {
		return state.Incarnations[id] == nil || state.Incarnations[id].Phase != start.phase
	})
	verdicts := map[assignment.IncarnationID]verdict{}
	for id, incarnation := range state.Incarnations {
		if _, known := c[id]; !known {
			c[id] = phaseStart{incarnation.Phase, now}
		}
		// A restart keeps the incarnation, so a live Lease may be that of the last process. Each process
		// announces its own endpoints before its Lease says that it has started.
		lease := leases.Status(id)
		lease.Started = lease.Started && len(incarnation.Endpoints) > 0
		lease.Expired = lease.Failed()
		if v := judge(incarnation.Phase, lease, c[id].at, now); v != keep {
			verdicts[id] = v
		}
	}
	return verdicts
}

// applyVerdicts changes phases. It returns the incarnations that it has changed, as they were, and those
// that are not to be waited for.
func applyVerdicts(c *assignment.Change, verdicts map[assignment.IncarnationID]verdict) (changed []assignment.Incarnation, overdue map[assignment.IncarnationID]bool) {
	overdue = map[assignment.IncarnationID]bool{}
	for id, v := range verdicts {
		phase := assignment.Dead
		switch {
		case v == promote:
			phase = assignment.Running
		case v == expireIfHolding && !holdsRecords(c.State, id):
			overdue[id] = true
			continue
		}
		changed = append(changed, *c.Incarnations[id])
		c.EditIncarnation(id).Phase = phase
	}
	return changed, overdue
}

// holdsRecords reports whether a partition waits for the incarnation. Trashed ones wait for nobody.
func holdsRecords(state *assignment.State, id assignment.IncarnationID) bool {
	for _, t := range state.Topics {
		for _, p := range t.Partitions {
			if t.Phase != assignment.Trashed && (p.Holder == id || p.MoveTo == id) {
				return true
			}
		}
	}
	return false
}
