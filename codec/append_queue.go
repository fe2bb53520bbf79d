package codec

import (
	"sync"
	"sync/atomic"
)

// AppendEntry is a request in an AppendQueue.
type AppendEntry interface {
	// Run makes the request take effect. It may block, and must not panic.
	Run()
}

// AppendQueue keeps the order among the Produce requests of one connection, which its OrderGate
// lets overlap.
//
// While the queue is empty, the event loop lets a request take effect at once. It pushes a request
// that has to wait, and every request that finds the queue not empty. One goroutine, which lives
// while there are entries, runs them in order.
//
// An entry keeps its OrderTicket, so the gate holds back the requests of other classes, and they
// never enter the queue. The zero value is empty.
type AppendQueue struct {
	// busy is set while the goroutine lives. It is written under mu.
	busy atomic.Bool

	mu sync.Mutex
	// waiting are the entries behind the one that runs.
	// +checklocks:mu
	waiting []AppendEntry
}

// Empty reports whether every entry has returned. Only the event loop pushes, so for it the result
// true holds until its next Push.
func (q *AppendQueue) Empty() bool { return !q.busy.Load() }

// Push runs an entry after all earlier ones. It does not block.
func (q *AppendQueue) Push(e AppendEntry) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.busy.Load() {
		q.waiting = append(q.waiting, e)
		return
	}
	q.busy.Store(true)
	go q.run(e)
}

func (q *AppendQueue) run(first AppendEntry) {
	for e := first; e != nil; e = q.next() {
		e.Run()
	}
}

// next takes the oldest entry. If there is none, it marks the queue as empty and returns nil.
func (q *AppendQueue) next() AppendEntry {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.waiting) == 0 {
		q.waiting = nil
		q.busy.Store(false)
		return nil
	}
	e := q.waiting[0]
	q.waiting[0] = nil
	q.waiting = q.waiting[1:]
	return e
}
