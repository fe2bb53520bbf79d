//go:build !race

package testutil

// RaceEnabled is true under the race detector.
const RaceEnabled = false
