package fetchreply

import (
	"math"
	"sync/atomic"

	"kaas/codec"
	"kaas/internal/bufpool"
	"kaas/internal/limits"
	"kaas/logstore"
)

// minCopyBytes is the least that CopyMemory.Reserve sets aside for records.
const minCopyBytes = 32 << 10

// CopyLimitBytes returns how many bytes of records one response may copy. It leaves memory for the
// responses of seven more consumers.
func CopyLimitBytes(r *codec.Request) int {
	const leastBytes, consumers = 1 << 20, 8
	if r.Answers == nil {
		return limits.NetworkFetchBytes
	}
	return int(min(max(r.Answers.LimitBytes/consumers, leastBytes), limits.NetworkFetchBytes))
}

// CopyMemory gets the memory into which one connection's fetches copy records from a network volume.
//
// A fetch that has begun has changed its session, and cannot wait for memory any more. If Buffer has
// none, the response leaves without records. The connection's next fetch then waits for that memory
// before it begins, in Reserve.
type CopyMemory struct {
	// lackedBytes is the size of the last buffer that was refused, or 0.
	lackedBytes atomic.Int64
}

// Reserve is codec.Request.Need for a fetch, which must not read more than maxBytes of records.
func (m *CopyMemory) Reserve(r *codec.Request, bytes int64) (maxBytes int, reserved bool) {
	lacked := m.lackedBytes.Load()
	if lacked == 0 {
		return math.MaxInt32, r.Need(bytes)
	}
	maxBytes = bufpool.Capacity(max(int(lacked), minCopyBytes))
	// A ShareFetch may copy a part of its records twice.
	if !r.Need(bytes + 2*int64(maxBytes)) {
		return 0, false
	}
	m.lackedBytes.Store(0)
	return maxBytes, true
}

// Buffer returns a buffer for CopySlice, or nil if the memory for responses is in use.
func (m *CopyMemory) Buffer(r *codec.Request, bytes int) *bufpool.Buf {
	buffer := r.CountedBuffer(bytes)
	if buffer == nil {
		m.lackedBytes.Store(int64(bytes))
	}
	return buffer
}

// CopySlice replaces a slice by its intact batches, which it copies to the position at of a buffer.
// After an error the slice is empty. It may block.
func CopySlice(log *logstore.Partition, s *logstore.Slice, to *bufpool.Buf, at int) error {
	n, err := log.Reader().CopyIntact(s, to.B[at:at+s.Len])
	s.Release()
	if err != nil {
		*s = logstore.Slice{}
		return err
	}
	*s = logstore.Slice{FD: -1, Offset: int64(at), Len: n, Mem: to.B[at : at+n], VisibleEnd: s.VisibleEnd}
	return nil
}
