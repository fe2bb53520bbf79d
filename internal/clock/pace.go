// Package clock has arithmetic on milliseconds, monotonic timestamps, and ways to wait: a backoff
// after failures, a delay between the passes of a loop, and a throttle for I/O.
package clock

import (
	"context"
	"time"
)

const (
	// The delay is passDelayPerItem for each topic or partition, which is several times as long as
	// the pass, and at most maxPassDelay.
	passDelayPerItem = 10 * time.Microsecond
	maxPassDelay     = 100 * time.Millisecond
)

// PassDelay lets changes gather for a loop whose pass visits every topic or partition. With a pass for
// each change, creating or taking over n of them would cost n² visits.
type PassDelay struct{ until time.Time }

// Begin starts the delay after a pass that visited so many items.
func (r *PassDelay) Begin(items int) {
	r.until = time.Now().Add(min(time.Duration(items)*passDelayPerItem, maxPassDelay))
}

// Left is how long the next pass must wait.
func (r *PassDelay) Left() time.Duration { return max(time.Until(r.until), 0) }

// Sleep returns false if ctx ends first.
func Sleep(ctx context.Context, d time.Duration) bool {
	if d <= 0 {
		return ctx.Err() == nil
	}
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}
