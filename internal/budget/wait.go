package budget

import "context"

// Waiter is a place in the queue of a share, for code that must not block, such as an event loop.
// It can be used again once it has been granted or cancelled.
type Waiter struct {
	// Granted is called when the bytes have been taken for the waiter. It runs under the share's
	// lock on any goroutine, so it must only wake the waiter's owner.
	Granted func()

	bytes      int64
	queued     bool
	prev, next *Waiter
}

// TakeOrQueue takes bytes and returns true, or queues w and returns false. The queue is served in
// order, so small amounts cannot starve a large one. An amount above the limit is granted when the
// share is empty; a caller that cannot afford that must refuse it first.
//
// A caller must not wait while it holds bytes of the same share: two of those block each other.
// Only a release of this share serves the queue, so it does not suit a share that borrows.
func (s *Share) TakeOrQueue(bytes int64, w *Waiter) bool {
	if s.TryTake(bytes) {
		return true
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	// The count rises before the last attempt. A concurrent Release therefore either frees its
	// bytes before that attempt, or sees the count and serves the queue.
	s.waiting.Add(1)
	if s.first == nil && s.takeInTurn(bytes) {
		s.waiting.Add(-1)
		return true
	}
	s.waits.Add(1)
	w.bytes = bytes
	w.queued = true
	w.prev = s.last
	if s.last == nil {
		s.first = w
	} else {
		s.last.next = w
	}
	s.last = w
	return false
}

// Cancel takes w out of the queue. If it returns false, w was granted and must release its bytes.
func (s *Share) Cancel(w *Waiter) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !w.queued {
		return false
	}
	s.unlink(w)
	s.grant()
	return true
}

// Wait is TakeOrQueue for a goroutine that may block. After an error nothing is taken.
func (s *Share) Wait(ctx context.Context, bytes int64) error {
	if s.TryTake(bytes) {
		return nil
	}
	granted := make(chan struct{})
	w := &Waiter{Granted: func() { close(granted) }}
	if s.TakeOrQueue(bytes, w) {
		return nil
	}
	select {
	case <-granted:
		return nil
	case <-ctx.Done():
		if !s.Cancel(w) {
			s.Release(bytes)
		}
		return context.Cause(ctx)
	}
}

func (s *Share) takeInTurn(bytes int64) bool {
	return s.takeWithin(bytes, max(bytes, s.LimitBytes()))
}

// +checklocks:s.mu
func (s *Share) grant() {
	for s.first != nil && s.takeInTurn(s.first.bytes) {
		w := s.first
		s.unlink(w)
		w.Granted()
	}
}

// +checklocks:s.mu
func (s *Share) unlink(w *Waiter) {
	if w.prev == nil {
		s.first = w.next
	} else {
		w.prev.next = w.next
	}
	if w.next == nil {
		s.last = w.prev
	} else {
		w.next.prev = w.prev
	}
	w.prev, w.next = nil, nil
	w.queued = false
	s.waiting.Add(-1)
}
