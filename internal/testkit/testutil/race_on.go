//go:build race

package testutil

// RaceEnabled is true under the race detector. There sync.Pool drops items at random, so counts
// of allocations mean nothing.
const RaceEnabled = true
