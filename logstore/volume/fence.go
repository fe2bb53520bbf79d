package volume

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"
)

// The fence decides whether a store on a shared volume may still acknowledge and write.
//
// A successor seals the fence before it reads the store's files. So every successor sees a write
// that was durable before a read of the fence began, if that read said "live". A FenceGuard makes
// such reads, and its file systems stop writing after the first one that fails.

// ErrFenced is wrapped by every error of a FenceGuard.
var ErrFenced = errors.New("this broker may no longer write to the shared volume")

// FenceGuard combines the reads of one fence by many goroutines, and remembers the first failure. A nil
// FenceGuard confirms everything.
type FenceGuard struct {
	check   func() error
	ended   func(error)
	reads   *atomic.Int64
	failure atomic.Pointer[error] // written with mu held
	done    chan struct{}         // closed with the first failure

	mu sync.Mutex
	// +checklocks:mu
	begun uint64 // number of the newest read that has begun
	// +checklocks:mu
	passed uint64 // number of the newest read that said "live"; a read is running if it is below begun
	// +checklocks:mu
	callbacks []func(error) // wait for a read that has not begun
	// +checklocks:mu
	calling bool       // a goroutine serves callbacks
	changed *sync.Cond // a read ended, or the guard failed; uses mu
}

// NewFenceGuard returns a FenceGuard that reads the fence by check, one call at a time, and counts the calls in
// reads. ended is called once, with the first failure and before any Confirm returns it. Its caller
// may hold any lock, so it must not block.
func NewFenceGuard(check func() error, ended func(error), reads *atomic.Int64) *FenceGuard {
	g := &FenceGuard{check: check, ended: ended, reads: reads, done: make(chan struct{})}
	g.changed = sync.NewCond(&g.mu)
	return g
}

// Err returns the failure, or nil. It does not read the fence.
func (g *FenceGuard) Err() error {
	if g == nil {
		return nil
	}
	if f := g.failure.Load(); f != nil {
		return *f
	}
	return nil
}

// Done is closed after the first failure.
func (g *FenceGuard) Done() <-chan struct{} { return g.done }

// Confirm returns nil after a read that began after the call has found the fence live. Callers that
// arrive during a read wait for the next one. It blocks and does not allocate.
func (g *FenceGuard) Confirm() error {
	if g == nil || !FenceEnabled {
		return g.Err()
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	for wanted := g.begun + 1; g.passed < wanted && g.failure.Load() == nil; {
		if g.passed < g.begun {
			g.changed.Wait()
			continue
		}
		g.begun++
		g.mu.Unlock()
		g.reads.Add(1)
		err := g.check()
		g.mu.Lock()
		if err == nil {
			g.passed = g.begun
			g.changed.Broadcast()
		} else {
			g.end(err)
		}
	}
	return g.Err()
}

// End makes the guard fail with cause. It does nothing after a failure.
func (g *FenceGuard) End(cause error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.end(cause)
}

// +checklocks:g.mu
func (g *FenceGuard) end(cause error) {
	if g.failure.Load() != nil {
		return
	}
	err := fmt.Errorf("%w: %w", ErrFenced, cause)
	g.failure.Store(&err)
	g.ended(err)
	close(g.done)
	g.changed.Broadcast()
}

// ConfirmAsync calls done with the result of Confirm, on another goroutine. It does not block.
func (g *FenceGuard) ConfirmAsync(done func(error)) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.callbacks = append(g.callbacks, done)
	if !g.calling {
		g.calling = true
		go g.serveCallbacks()
	}
}

func (g *FenceGuard) serveCallbacks() {
	for {
		g.mu.Lock()
		callbacks := g.callbacks
		g.callbacks, g.calling = nil, len(callbacks) > 0
		g.mu.Unlock()
		if len(callbacks) == 0 {
			return
		}
		err := g.Confirm()
		for _, done := range callbacks {
			done(err)
		}
	}
}

// Watch reads the fence after each interval without a read, until the guard fails or stop is
// closed. Its own reads count too, so an idle store reads in every second interval.
func (g *FenceGuard) Watch(interval time.Duration, stop <-chan struct{}) {
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	for seen := g.reads.Load(); ; {
		select {
		case <-stop:
			return
		case <-g.done:
			return
		case <-ticker.C:
		}
		reads := g.reads.Load()
		if reads == seen && g.Confirm() != nil {
			return
		}
		seen = reads
	}
}
