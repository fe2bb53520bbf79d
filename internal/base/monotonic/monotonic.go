// Package monotonic turns times into numbers for timeouts. time.Time's Unix methods drop the
// monotonic reading, so differences of their results jump when the system's clock is set.
//
// The numbers are Unix times as long as nobody sets the clock. They must not be stored or sent.
package monotonic

import "time"

var start = time.Now()

// Nanos replaces t.UnixNano for a time that derives from time.Now.
func Nanos(t time.Time) int64 { return start.UnixNano() + int64(t.Sub(start)) }

// Millis replaces t.UnixMilli for a time that derives from time.Now.
func Millis(t time.Time) int64 { return Nanos(t) / int64(time.Millisecond) }
