package netio

import "sync/atomic"

// allowanceParts is the inverse of the part that a lone connection may have.
const allowanceParts = 4

// allowance divides bytes among connections without knowing how many will want some.
//
// A connection may have a quarter of what the others leave. So there is always something for a
// newcomer, even if earlier connections have gone silent and cannot give theirs back. Connections
// that keep asking converge to equal parts: each of n gets the limit / (n + 3).
//
// Event loops that ask at the same moment may each take a quarter of the same rest. They correct
// that when they ask again.
type allowance struct {
	takenBytes atomic.Int64
}

// most returns what a connection that holds so many bytes may have now.
func (a *allowance) most(heldBytes, limitBytes int64) int64 {
	return max(limitBytes-a.takenBytes.Load()+heldBytes, 0) / allowanceParts
}

// set replaces what a connection holds.
func (a *allowance) set(heldBytes *int64, bytes int64) {
	if bytes != *heldBytes {
		a.takenBytes.Add(bytes - *heldBytes)
		*heldBytes = bytes
	}
}
