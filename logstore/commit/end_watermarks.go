package commit

import (
	"math"

	"kaas/logstore/producer"
	"kaas/logstore/segment"
)

// High is the high watermark.
func (e *End) High() int64 { return e.high.Offset() }

// HighPosition is High with its place in the files.
func (e *End) HighPosition() segment.Position { return e.high.Load() }

// Stable is the first offset of the oldest open transaction, or the high watermark.
func (e *End) Stable() int64 { return e.stable.Offset() }

// StablePosition is Stable with its place in the files.
func (e *End) StablePosition() segment.Position { return e.stable.Load() }

// Advance moves the high watermark and the last stable offset forward, and takes the waiters that
// are served. The caller completes them once it has released the lock.
//
// +checklocks:e.mu
func (e *End) Advance(to segment.Position,
	producers *producer.States) (served *Waiter, moved bool) {
	if to.Offset > e.high.Offset() {
		e.high.Store(to)
		moved = true
	}
	high := e.high.Load()
	if stable := stableBelow(high, producers); stable.Offset > e.stable.Offset() {
		e.stable.Store(stable)
		moved = true
	}
	if moved {
		served = e.waiters.Take(high.Offset)
	}
	return served, moved
}

// stableBelow returns the last stable offset for a high watermark.
func stableBelow(high segment.Position, producers *producer.States) segment.Position {
	if first, any := producers.Committed(high.Offset); any && first.Offset < high.Offset {
		return segment.Position(first)
	}
	return high
}

// ForgetTransactions moves the last stable offset to the high watermark.
//
// +checklocks:e.mu
func (e *End) ForgetTransactions() { e.stable.Store(e.high.Load()) }

// Replaced says that the segments from base up to nextBase were rewritten. A watermark in them can
// only be at their end, and moves to the start of the next: the same place, in a file that stays.
//
// +checklocks:e.mu
func (e *End) Replaced(base, nextBase int64) {
	for _, m := range []*segment.Mark{&e.high, &e.stable} {
		if pos := m.Load(); pos.Base >= base && pos.Base < nextBase {
			m.Store(segment.Position{Offset: pos.Offset, Base: nextBase})
		}
	}
}

// Await queues w until the high watermark reaches its offset. It is false if that has happened.
//
// +checklocks:e.mu
func (e *End) Await(w *Waiter) (queued bool) {
	if e.high.Offset() >= w.Offset {
		return false
	}
	e.waiters.Add(w)
	return true
}

// TakeWaiters removes all waiters, for a log that goes offline.
//
// +checklocks:e.mu
func (e *End) TakeWaiters() *Waiter { return e.waiters.Take(math.MaxInt64) }
