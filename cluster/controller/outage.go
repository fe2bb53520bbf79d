package controller

import (
	"context"
	"maps"
	"slices"
	"time"

	"kaas/cluster/assignment"
	"kaas/internal/clock"
	"kaas/obs"
)

const (
	// outageCheckInterval is how often the controller looks for a failover that does not end.
	outageCheckInterval = time.Second
	// outageWarningInterval limits the warnings about one outage.
	outageWarningInterval = 30 * time.Second
	// slowAppend is how long an append may take without a warning.
	slowAppend = 5 * time.Second
)

// expired returns the brokers that the assignment takes for running although their Lease has
// expired. The two differ for as long as the volume holds up the controller's append.
func (c *Controller) expired(state *assignment.State) map[assignment.IncarnationID]bool {
	expired := map[assignment.IncarnationID]bool{}
	for id, incarnation := range state.Incarnations {
		if incarnation.Serving() && c.Leases.Status(id).Expired {
			expired[id] = true
		}
	}
	return expired
}

// outage returns the failed brokers that still hold partitions, and the number of those.
func (c *Controller) outage() (nodes []int32, partitions int) {
	state := c.Log.Current()
	failed := c.expired(state)
	for id := range state.Incarnations {
		if state.IsDead(id) {
			failed[id] = true
		}
	}
	if len(failed) == 0 {
		return nil, 0
	}
	holders := map[int32]bool{}
	for p := range activePartitions(state) {
		if failed[p.Holder] {
			holders[state.Incarnations[p.Holder].NodeID] = true
			partitions++
		}
	}
	return slices.Sorted(maps.Keys(holders)), partitions
}

// logOutages warns while a failover takes longer than one check. It does not use the volume.
func (t *term) logOutages(ctx context.Context) {
	var warnings *obs.Limited // nil: the last check found no outage
	for clock.Sleep(ctx, outageCheckInterval) {
		nodes, partitions := t.outage()
		switch {
		case partitions == 0:
			warnings = nil
		case warnings == nil:
			warnings = &obs.Limited{Every: outageWarningInterval}
		default:
			warnings.Warn(t.Logger, "partitions are offline: their broker's Lease has expired, and "+
				"the takeover is not complete; it waits if a dead node has locks on the volume",
				"nodeIds", nodes, "partitions", partitions)
		}
	}
}

// warnIfSlow logs a warning unless done is called in time.
func (t *term) warnIfSlow() (done func() bool) {
	return time.AfterFunc(slowAppend, func() {
		t.Logger.Warn("the controller is waiting for the volume; "+
			"failovers and new topics wait with it", "volume", t.Pool.Home().Path)
	}).Stop
}
