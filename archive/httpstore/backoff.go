package httpstore

import (
	"errors"
	"math/rand/v2"
	"net"
	"time"

	"kaas/internal/clock"
)

// maxBackoff is the longest pause between two attempts.
const maxBackoff = 2 * time.Second

// timeoutAttempts replaces Limits.Attempts after a timeout, so that a silent server is reported in time.
const timeoutAttempts = 2

// Backoff returns the pause after a failed attempt. It doubles from 100 ms. The SDKs' pauses take
// seconds, which would use up a round for one 503. An error ends the attempts.
func Backoff(attempt int, err error) (time.Duration, error) {
	if e, ok := errors.AsType[net.Error](err); ok && e.Timeout() && attempt >= timeoutAttempts {
		return 0, err
	}
	delays := clock.Backoff{First: 50 * time.Millisecond, Max: maxBackoff}
	return jittered(delays.Delay(attempt)), nil
}

// jittered keeps requests that were throttled together from coming back together.
func jittered(longest time.Duration) time.Duration { return longest/2 + rand.N(longest/2) }
