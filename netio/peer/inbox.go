package peer

import (
	"sync/atomic"

	"kaas/internal/budget"
)

// peerUncountedBytes is the size up to which a request is always handled, so that large ones hold up
// no ordinary transaction. peerCalls bounds their number.
const peerUncountedBytes = 512

// inbox counts the unanswered requests of one connection.
type inbox struct {
	memory  *budget.Allowance
	counted atomic.Int64
}

// admit accepts one request of any size, and further ones while they fit. release is never nil.
func (in *inbox) admit(sizeBytes int) (release func(), admitted bool) {
	if sizeBytes <= peerUncountedBytes {
		return func() {}, true
	}
	held := in.memory.Hold()
	if in.counted.Load() == 0 {
		held.Add(int64(sizeBytes))
	} else if !held.TryAdd(int64(sizeBytes)) {
		return func() {}, false
	}
	in.counted.Add(1)
	return func() {
		held.Release()
		in.counted.Add(-1)
	}, true
}
