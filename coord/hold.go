package coord

import "time"

// Hold keeps all shards from beginning a turn for a time; 0 ends that. Events wait in their mailboxes,
// and the responses of earlier turns still leave.
func (r *Runtime[M]) Hold(d time.Duration) {
	r.heldUntil.Store(new(time.Now().Add(d)))
	if d > 0 {
		return
	}
	r.mu.RLock()
	defer r.mu.RUnlock()
	for _, s := range r.shards {
		s.box.ring()
	}
}

// waitIfHeld reports whether the shard is held, after it has slept until the mailbox rings or the hold ends.
func (s *shard[M]) waitIfHeld(timer *time.Timer) bool {
	until := s.runtime.heldUntil.Load()
	if until == nil {
		return false
	}
	left := time.Until(*until)
	if left <= 0 {
		s.runtime.heldUntil.CompareAndSwap(until, nil)
		return false
	}
	timer.Reset(left)
	select {
	case <-s.box.wake:
	case <-timer.C:
	}
	return true
}
