package partition

import (
	"context"
	"sync"

	"kaas/internal/clock"
)

// Retrier repeats an operation for each of many keys, with a backoff, until it succeeds. The store
// uses it to recover offline logs. Make one with NewRetrier.
type Retrier[K comparable] struct {
	pauseMs    int64
	maxPauseMs int64
	try        func(K) (again bool)
	failed     func(K) bool
	ctx        context.Context
	cancel     context.CancelFunc
	work       sync.WaitGroup

	mu sync.Mutex
	// +checklocks:mu
	running map[K]bool // has a goroutine
}

// NewRetrier waits pauseMs before the first try of a key, and doubles that up to maxPauseMs. It calls
// failed after the last try, because Add ignores a key that fails again while its goroutine runs.
func NewRetrier[K comparable](pauseMs, maxPauseMs int64, try func(K) (again bool), failed func(K) bool) *Retrier[K] {
	r := &Retrier[K]{pauseMs: pauseMs, maxPauseMs: max(maxPauseMs, pauseMs), try: try, failed: failed, running: map[K]bool{}}
	r.ctx, r.cancel = context.WithCancel(context.Background())
	return r
}

// Add starts to try k, unless that is under way. Each key has its own goroutine, so that a disk that
// hangs does not delay the logs of another.
func (r *Retrier[K]) Add(k K) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.running[k] || r.ctx.Err() != nil {
		return
	}
	r.running[k] = true
	r.work.Go(func() { r.run(k) })
}

// Stop lets no further try begin.
func (r *Retrier[K]) Stop() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.cancel()
}

// Wait returns when all tries have ended; call Stop first.
func (r *Retrier[K]) Wait() { r.work.Wait() }

func (r *Retrier[K]) run(k K) {
	defer r.forget(k)
	backoff := clock.Backoff{
		First: clock.FromMillis(r.pauseMs),
		Max:   clock.FromMillis(r.maxPauseMs),
	}
	for clock.Sleep(r.ctx, backoff.Next()) {
		if !r.try(k) {
			return
		}
	}
}

// forget lets k be added again. When it failed between its try and here, Add has found it running.
func (r *Retrier[K]) forget(k K) {
	r.mu.Lock()
	delete(r.running, k)
	r.mu.Unlock()
	if r.failed(k) {
		r.Add(k)
	}
}
