package segment

import (
	"math"
	"sync/atomic"
)

// misfits remembers the sizes of batches that were too large for the rest of an answer. A reader that lags in many partitions asks
// for each of them with every fetch, until its turn comes, and each look would be one into the index, the page cache and the log.
//
// A word holds the offset that was asked for, relative to the segment's base, above the size in bytes; readers at other offsets may
// take its place. The batches of a Segment never change. No lock; the zero value knows none.
type misfits [1 << misfitBits]atomic.Uint64

const misfitBits = 3

// slot is by Fibonacci hashing: batches of the same number of records would share their low bits.
func (m *misfits) slot(offset int64) *atomic.Uint64 {
	return &m[uint32(offset)*0x9e3779b9>>(32-misfitBits)]
}

func (m *misfits) add(offset, sizeBytes int64) {
	if uint64(offset|sizeBytes) <= math.MaxUint32 {
		m.slot(offset).Store(uint64(offset)<<32 | uint64(sizeBytes))
	}
}

// exceeds says that the batch of offset is known to have more than maxBytes.
func (m *misfits) exceeds(offset int64, maxBytes int) bool {
	word := m.slot(offset).Load()
	return int64(word>>32) == offset && int64(uint32(word)) > int64(max(maxBytes, 0))
}
