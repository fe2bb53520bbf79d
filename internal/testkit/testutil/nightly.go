package testutil

import (
	"math/rand/v2"
	"os"
	"sync/atomic"
	"testing"
)

// IsNightly reports whether long searches run in full. make nightly sets KAAS_NIGHTLY=1.
func IsNightly() bool { return os.Getenv("KAAS_NIGHTLY") == "1" }

// Nightly skips a test outside make nightly. reason says what makes it long.
func Nightly(t testing.TB, reason string) {
	t.Helper()
	if !IsNightly() {
		t.Skip(reason + "; with KAAS_NIGHTLY=1, a part of make nightly")
	}
}

// Size returns the size of a search: usual, or full in make nightly.
func Size[T any](usual, full T) T {
	if IsNightly() {
		return full
	}
	return usual
}

// Sample thins out an exhaustive search. The function that it returns is true at every nth call, from a
// random one of the first n, and at every call in make nightly.
func Sample(t testing.TB, n int64) func() bool {
	t.Helper()
	if n = Size(n, 1); n > 1 {
		t.Logf("one case in %d; KAAS_NIGHTLY=1 runs all", n)
	}
	var calls atomic.Int64
	calls.Store(rand.Int64N(n))
	return func() bool { return calls.Add(1)%n == 0 }
}
