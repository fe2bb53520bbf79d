package testutil

import (
	"cmp"
	"iter"
	"maps"
	"os"
	"slices"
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

// Sample thins out an exhaustive search. The function that it returns is true at every nth call, from
// one of the first n that Seed decides, and at every call in make nightly. The cases must come in a
// fixed order, so range over a map with Sorted.
func Sample(t testing.TB, n int64) func() bool {
	t.Helper()
	if n = Size(n, 1); n > 1 {
		t.Logf("one case in %d; KAAS_NIGHTLY=1 runs all", n)
	}
	var calls atomic.Int64
	calls.Store(Rand(t).Int64N(n))
	return func() bool { return calls.Add(1)%n == 0 }
}

// Sorted returns the entries of a map in the order of their keys.
func Sorted[K cmp.Ordered, V any](m map[K]V) iter.Seq2[K, V] {
	return func(yield func(K, V) bool) {
		for _, key := range slices.Sorted(maps.Keys(m)) {
			if !yield(key, m[key]) {
				return
			}
		}
	}
}
