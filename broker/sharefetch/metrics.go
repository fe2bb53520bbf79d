package sharefetch

import (
	"sync/atomic"

	"kaas/coord/share"
	"kaas/obs"
)

// counters count for all share groups of the broker.
type counters struct {
	acquired, expired              atomic.Int64
	acknowledged                   [len(ackNames)]atomic.Int64
	loads, failedWrites            atomic.Int64
	refusedSessions                atomic.Int64
	deadLetters, failedDeadLetters atomic.Int64
}

var ackNames = [...]string{
	share.Gap:     "gap",
	share.Accept:  "accept",
	share.Release: "release",
	share.Reject:  "reject",
	share.Renew:   "renew",
}

func (c *counters) countAcks(acks []share.Ack) {
	var counts [len(ackNames)]int64
	for _, a := range acks {
		each := int64(1)
		if len(a.Types) == 1 { // one type stands for the whole range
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

// Collect reports the metrics of share sessions and share partitions.
func (s *Server) Collect(add obs.Add) {
	c := &s.counters
	sessions, sessionPartitions := s.sessions.Count()
	all, inFlight := s.table.all(), int64(0)
	for _, sp := range all {
		sp.mu.Lock()
		if sp.machine != nil {
			inFlight += sp.machine.InFlight()
		}
		sp.mu.Unlock()
	}
	add("kaas_share_sessions", float64(sessions))
	add("kaas_share_session_partitions", float64(sessionPartitions))
	add("kaas_share_sessions_refused_total", float64(c.refusedSessions.Load()))
	add("kaas_share_partitions", float64(len(all)))
	add("kaas_share_partition_loads_total", float64(c.loads.Load()))
	add("kaas_share_records_in_flight", float64(inFlight))
	add("kaas_share_records_acquired_total", float64(c.acquired.Load()))
	for kind, name := range ackNames {
		add("kaas_share_records_acknowledged_total", float64(c.acknowledged[kind].Load()), name)
	}
	add("kaas_share_locks_expired_total", float64(c.expired.Load()))
	add("kaas_share_writes_failed_total", float64(c.failedWrites.Load()))
	add("kaas_share_dead_letters_total", float64(c.deadLetters.Load()), "written")
	add("kaas_share_dead_letters_total", float64(c.failedDeadLetters.Load()), "failed")
}
