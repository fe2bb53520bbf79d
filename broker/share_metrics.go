package broker

import (
	"sync/atomic"

	"kaas/internal/share/sharepartition"
	"kaas/obs"
)

// shareCounters count for all share groups of the broker.
type shareCounters struct {
	acquired, expired            atomic.Int64
	acknowledged                 [len(shareAckNames)]atomic.Int64
	loads, failedWrites          atomic.Int64
	refusedSessions              atomic.Int64
	deadLetters, lostDeadLetters atomic.Int64
}

var shareAckNames = [...]string{sharepartition.Gap: "gap", sharepartition.Accept: "accept", sharepartition.Release: "release",
	sharepartition.Reject: "reject", sharepartition.Renew: "renew"}

func (c *shareCounters) countAcks(acks []sharepartition.Ack) {
	var counts [len(shareAckNames)]int64
	for _, a := range acks {
		each := int64(1)
		if len(a.Types) == 1 {
			each = a.Last - a.First + 1
		}
		for _, kind := range a.Types {
			counts[kind] += each
		}
	}
	for kind, n := range counts {
		if n > 0 {
			c.acknowledged[kind].Add(n)
		}
	}
}

func (t *shareTable) collect(add obs.Add) {
	c := &t.counters
	sessions, sessionPartitions := t.sessions.Count()
	all, inFlight := t.all(), int64(0)
	for _, s := range all {
		s.mu.Lock()
		if s.machine != nil {
			inFlight += s.machine.InFlight()
		}
		s.mu.Unlock()
	}
	add("kaas_share_sessions", float64(sessions))
	add("kaas_share_session_partitions", float64(sessionPartitions))
	add("kaas_share_sessions_refused_total", float64(c.refusedSessions.Load()))
	add("kaas_share_partitions", float64(len(all)))
	add("kaas_share_partition_loads_total", float64(c.loads.Load()))
	add("kaas_share_records_in_flight", float64(inFlight))
	add("kaas_share_records_acquired_total", float64(c.acquired.Load()))
	for kind, name := range shareAckNames {
		add("kaas_share_records_acknowledged_total", float64(c.acknowledged[kind].Load()), name)
	}
	add("kaas_share_locks_expired_total", float64(c.expired.Load()))
	add("kaas_share_writes_failed_total", float64(c.failedWrites.Load()))
	add("kaas_share_dead_letters_total", float64(c.deadLetters.Load()), "written")
	add("kaas_share_dead_letters_total", float64(c.lostDeadLetters.Load()), "failed")
}
