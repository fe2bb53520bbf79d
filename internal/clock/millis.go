package clock

import "time"

// These functions convert and add the milliseconds of configurations, requests and files without
// overflow. People write Long.MAX_VALUE for "never", which would wrap around and be due at once.

// NeverMs is a century, and stands for all longer times. A time.Duration holds 292 years, so it can
// still be doubled, or added to the present in nanoseconds.
const NeverMs = 100 * 365 * 24 * 60 * 60 * 1000

// FromMillis converts ms, and saturates at NeverMs in both directions.
func FromMillis[T ~int | ~int32 | ~uint32 | ~int64](ms T) time.Duration {
	return time.Duration(saturate(int64(ms))) * time.Millisecond
}

// AddMillis returns the time that lies delayMs, but at most NeverMs, after a reading of a clock.
func AddMillis(nowMs, delayMs int64) int64 { return nowMs + saturate(delayMs) }

func saturate(ms int64) int64 { return min(max(ms, -NeverMs), NeverMs) }
