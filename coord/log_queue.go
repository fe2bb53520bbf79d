package coord

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"kaas/internal/clock"
)

const (
	// queueWaitTime is how long a shard waits for its queue, once in each stall.
	queueWaitTime = 500 * time.Millisecond
	// queueBusyBytes of records make Turn.Stalled wait for the queue.
	queueBusyBytes = 256 << 10
	// queueFullBytes of records stop the shard until the queue is empty.
	queueFullBytes = 2 * coordTurnBytes
	// queueRetryTime is the pause before an append that the log refused with ErrStalled is repeated.
	queueRetryTime = 20 * time.Millisecond
)

// logQueue runs a shard's calls of its log, in order, on another goroutine.
//
// A write to a frozen volume blocks until the thaw, and holds the log's lock. Most appends only go
// to memory, but a transaction marker does not, nor anything on a nearly full volume. A shard that
// made the call itself would answer no heartbeat meanwhile, and its members would be expelled.
// Replies need no change, because they wait for the commit and not for the append.
//
// Only the owner of the core calls the methods.
type logQueue struct {
	ctx     context.Context // ends the retries of an append
	worker  sync.WaitGroup
	bytes   atomic.Int64    // of the records that are not appended yet
	overdue <-chan struct{} // closed when the call that try gave up on has run; nil: none

	mu sync.Mutex
	// +checklocks:mu
	calls []func()
	// +checklocks:mu
	running bool
}

func (q *logQueue) add(call func()) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.calls = append(q.calls, call)
	if !q.running {
		q.running = true
		q.worker.Go(q.work)
	}
}

func (q *logQueue) work() {
	for calls := q.take(); len(calls) > 0; calls = q.take() {
		for i, call := range calls {
			calls[i] = nil // frees its records
			call()
		}
	}
}

func (q *logQueue) take() []func() {
	q.mu.Lock()
	defer q.mu.Unlock()
	calls := q.calls
	q.calls = nil
	q.running = len(calls) > 0
	return calls
}

// drain waits until every call has returned.
func (q *logQueue) drain() { q.worker.Wait() }

// try returns the result of a call that changes nothing, or ErrStalled if that takes too long.
func (q *logQueue) try(call func() error) error {
	if q.overdue != nil {
		select {
		case <-q.overdue:
			q.overdue = nil
		default:
			return ErrStalled
		}
	}
	var err error
	done := make(chan struct{})
	q.add(func() {
		err = call()
		close(done)
	})
	select {
	case <-done:
		return err
	case <-time.After(queueWaitTime):
		q.overdue = done
		return ErrStalled
	}
}

// congested reports whether many records wait, with those of this turn, and the log takes none.
func (q *logQueue) congested(emittedBytes int) bool {
	queued := int(q.bytes.Load())
	if queued == 0 || queued+emittedBytes < queueBusyBytes {
		return false
	}
	return q.try(func() error { return nil }) != nil
}

// queueAppend is core.append through the queue, which keeps the batches.
func (c *core) queueAppend(batches []byte, number uint64) {
	q := c.queue
	if q.bytes.Load() >= queueFullBytes {
		q.drain()
	}
	q.bytes.Add(int64(len(batches)))
	q.add(func() {
		defer q.bytes.Add(-int64(len(batches)))
		// After a failure nothing is appended, because these records may depend on the lost ones.
		for !c.commits.failed() {
			err := c.append(batches, number)
			if err == nil {
				return
			}
			if !errors.Is(err, ErrStalled) || !clock.Sleep(q.ctx, queueRetryTime) {
				c.commits.fail(err)
			}
		}
	})
}
