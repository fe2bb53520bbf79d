package election

import (
	"context"
	"sync/atomic"
	"time"
)

// Term is one period of leadership.
type Term struct {
	ctx     context.Context
	cancel  context.CancelFunc
	expiry  *time.Timer
	until   atomic.Pointer[time.Time]
	revoked atomic.Bool
}

func newTerm(ctx context.Context, until time.Time) *Term {
	t := &Term{}
	t.ctx, t.cancel = context.WithCancel(ctx)
	t.until.Store(&until)
	t.expiry = time.AfterFunc(time.Until(until), t.cancel)
	return t
}

// Context ends with the term.
func (t *Term) Context() context.Context { return t.ctx }

// Valid reports whether no other candidate can hold the Lease yet. It asks the clock, because a
// process that was suspended runs for a moment before its timers fire.
func (t *Term) Valid() bool { return !t.revoked.Load() && time.Now().Before(*t.until.Load()) }

func (t *Term) extend(until time.Time) {
	if t.ctx.Err() == nil {
		t.until.Store(&until)
		t.expiry.Reset(time.Until(until))
	}
}

// revoke ends the term for good.
func (t *Term) revoke() {
	t.revoked.Store(true)
	t.expiry.Stop()
	t.cancel()
}
