package commit

// Waiter waits until all records below an offset are committed. The caller owns it, and must not
// change or reuse it before Done is called.
type Waiter struct {
	Offset int64
	Done   func(w *Waiter, err error) // called once, with no lock held, on a worker or on the caller's goroutine
	User   any
	// OpenCount is that of the log when Offset was taken from it. With 0 it is not checked.
	OpenCount int32

	next *Waiter // guarded by the lock of the list while it is queued
}

// waiterList has waiters in the order of their offsets. The append lock of its log guards it.
type waiterList struct{ first, last *Waiter }

// Add inserts w in order. Nearly always it has the largest offset.
func (l *waiterList) Add(w *Waiter) {
	w.next = nil
	switch {
	case l.first == nil:
		l.first, l.last = w, w
	case w.Offset >= l.last.Offset:
		l.last.next, l.last = w, w
	default:
		at := &l.first
		for (*at).Offset <= w.Offset {
			at = &(*at).next
		}
		w.next, *at = *at, w
	}
}

// Take removes and returns the chain of waiters whose offsets are at most highWatermark.
func (l *waiterList) Take(highWatermark int64) *Waiter {
	first := l.first
	if first == nil || first.Offset > highWatermark {
		return nil
	}
	last := first
	for last.next != nil && last.next.Offset <= highWatermark {
		last = last.next
	}
	l.first, last.next = last.next, nil
	if l.first == nil {
		l.last = nil
	}
	return first
}

// CompleteWaiters calls Done for a chain of waiters, in the order of their offsets.
func CompleteWaiters(w *Waiter, err error) {
	for w != nil {
		next := w.next
		w.next = nil
		w.Done(w, err)
		w = next
	}
}
