package clock

import "time"

// Backoff yields delays that begin at First and then double up to Max. It reads no clock, so state
// machines can use it. The caller waits, and adds jitter if it needs any.
type Backoff struct {
	First, Max time.Duration

	retries int
}

// Next returns the delay before the next attempt.
func (b *Backoff) Next() time.Duration {
	delay := b.Delay(b.retries)
	b.retries++
	return delay
}

// Reset makes the next delay First again.
func (b *Backoff) Reset() { b.retries = 0 }

// Delay returns the delay that follows so many earlier ones, for callers that keep their own count.
func (b *Backoff) Delay(retries int) time.Duration {
	delay := b.First
	for ; retries > 0 && delay > 0; retries-- {
		if delay > b.Max/2 {
			return b.Max
		}
		delay *= 2
	}
	return delay
}
