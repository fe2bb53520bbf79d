// Package clock spaces the passes of background loops and the attempts after a failure.
package clock

import (
	"context"
	"time"
)

const (
	// After a pass over all topics or partitions, a loop lets changes gather for restPerItem times their
	// number, which is several times the pass, and for at most maxRest.
	restPerItem = 10 * time.Microsecond
	maxRest     = 100 * time.Millisecond
)

// Rest lets changes gather for a loop whose pass visits every topic or partition. With a pass for
// each change, creating or taking over n of them would cost n² visits.
type Rest struct{ until time.Time }

// Begin starts the rest after a pass that visited so many items.
func (r *Rest) Begin(items int) {
	r.until = time.Now().Add(min(time.Duration(items)*restPerItem, maxRest))
}

// Left is how long the next pass must wait.
func (r *Rest) Left() time.Duration { return max(time.Until(r.until), 0) }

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
