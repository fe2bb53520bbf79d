package clock

import "time"

// These functions turn times into numbers for timeouts. time.Time's Unix methods drop the monotonic
// reading, so differences of their results jump when the system's clock is set.
//
// The numbers are Unix times as long as nobody sets the clock. They must not be stored or sent.

var processStart = time.Now()

// MonotonicNanos replaces t.UnixNano for a time that derives from time.Now.
func MonotonicNanos(t time.Time) int64 { return processStart.UnixNano() + int64(t.Sub(processStart)) }

// MonotonicMillis replaces t.UnixMilli for a time that derives from time.Now.
func MonotonicMillis(t time.Time) int64 { return MonotonicNanos(t) / int64(time.Millisecond) }
