package coord

import "kaas/internal/contain"

// A heartbeat takes the machine a few microseconds. Waking the shard's goroutine for it, and putting
// that to sleep again, costs several times as much. So the goroutine that submits a brief event
// borrows a sleeping shard, and takes the turn itself.
//
//   - The shard's goroutine puts its core into shard.lent before it sleeps, and takes it back when it
//     wakes. Whoever holds the core owns the machine and the shard's fields.
//   - A borrower is usually an event loop, so it never waits. It takes the core only if it is there,
//     and only while the queue of appends is empty, so that neither Turn.Stalled nor flush blocks.
//   - It overtakes nothing: the mailbox is empty, and no timer is due.
//   - It queues its records before it returns the core. For all other work it wakes the goroutine:
//     an earlier timer, a confirmation of the leader, a failure.

// tryBorrow runs the event on the caller's goroutine, or returns false.
func (s *shard[M]) tryBorrow(e Event[M]) (ran bool) {
	var core *core
	select {
	case core = <-s.lent:
	default:
		return false
	}
	defer func() { s.lent <- core }()
	nowMs := s.runtime.nowMs()
	if !s.mayBorrow(core, nowMs) {
		return false
	}
	timerMs, hadTimer := core.timers.next()
	s.borrowerErr = contain.Coordinator.Run(s.logger, func() error {
		machine, turn := core.machine.(M), core.turn(nowMs, s.runtime.wallMs())
		if !e.Brief(machine, turn) {
			return nil
		}
		ran = true
		s.events, s.next, s.posted = append(s.events[:0], e), 0, 0
		s.runNext(machine, turn)
		return core.flush()
	})
	nextMs, hasTimer := core.timers.next()
	earlierTimer := hasTimer && (!hadTimer || nextMs < timerMs)
	if earlierTimer || len(core.leader.waiting) > 0 || s.borrowerErr != nil {
		s.box.ring()
	}
	return ran
}

func (s *shard[M]) mayBorrow(core *core, nowMs int64) bool {
	if s.borrowerErr != nil || core.queue == nil || core.queue.bytes.Load() > 0 {
		return false
	}
	if core.due(nowMs) || core.parkedCount() >= coordParkedReplies || core.commits.failed() {
		return false
	}
	return s.runtime.heldUntil.Load() == nil && s.stopState() == running && s.idle()
}
