package client

import (
	"context"
	"sync/atomic"
	"time"
)

// Term is one period of leadership. While a renewal is slow, it can be invalid without ending. If that
// renewal succeeds, nobody else has held the Lease, so the leader can keep what it has loaded.
type Term struct {
	ctx      context.Context
	cancel   context.CancelFunc
	window   time.Duration
	expiry   *time.Timer
	validity atomic.Pointer[validity]
	revoked  atomic.Bool
}

// validity is the result of one renewal.
type validity struct {
	until time.Time
	// replaced is closed by the next renewal.
	replaced chan struct{}
}

func newTerm(ctx context.Context, sent time.Time, window time.Duration) *Term {
	t := &Term{window: window}
	t.ctx, t.cancel = context.WithCancel(ctx)
	t.validity.Store(&validity{sent.Add(window), make(chan struct{})})
	t.expiry = time.AfterFunc(window, t.cancel)
	return t
}

// Context ends with the term.
func (t *Term) Context() context.Context { return t.ctx }

// Valid reports whether no other candidate can hold the Lease yet. It asks the clock, because a
// process that was suspended runs for a moment before its timers fire.
func (t *Term) Valid() bool { return !t.revoked.Load() && time.Now().Before(t.validity.Load().until) }

// AwaitValid waits until the term is valid. It returns false if the term or ctx ends first.
func (t *Term) AwaitValid(ctx context.Context) bool {
	for {
		renewed := t.validity.Load().replaced
		if t.Valid() {
			return true
		}
		select {
		case <-renewed:
		case <-t.ctx.Done():
			return false
		case <-ctx.Done():
			return false
		}
	}
}

// extend is called on the response to a renewal.
func (t *Term) extend(sent time.Time) {
	if t.ctx.Err() == nil {
		t.expiry.Reset(t.window)
		close(t.validity.Swap(&validity{sent.Add(t.window), make(chan struct{})}).replaced)
	}
}

// revoke ends the term for good.
func (t *Term) revoke() {
	t.revoked.Store(true)
	t.expiry.Stop()
	t.cancel()
}
