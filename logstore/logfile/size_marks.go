package logfile

import "sync/atomic"

const (
	// residentSeconds and residentTailBytes bound what a reader takes for being in memory because it was appended just now.
	residentSeconds   = 2
	residentTailBytes = 64 << 20
)

// SizeMarks record the size of a segment in each of the last seconds in which it was read. Bytes
// beyond a mark were appended since, so a reader assumes that they are in the page cache, and saves
// a system call. If memory is so short that they were evicted, an event loop waits for the disk.
//
// A mark is one atomic word, second<<32 | size. The size is loaded before the mark is stored, so
// all bytes beyond it were appended in that second or later.
type SizeMarks [residentSeconds + 2]atomic.Uint64

// Cover says whether the byte at a position, and so all behind it, was appended in the last seconds; size is the segment's.
func (m *SizeMarks) Cover(at, nowMs int64, size *atomic.Int64) bool {
	second := uint64(nowMs/1000) & (1<<32 - 1)
	end := size.Load()
	slot := &m[second%uint64(len(m))]
	if old := slot.Load(); old>>32 != second {
		slot.CompareAndSwap(old, second<<32|uint64(end))
	}
	if end-at > residentTailBytes {
		return false
	}
	for back := uint64(0); back <= residentSeconds; back++ {
		mark := m[(second-back)%uint64(len(m))].Load()
		if mark>>32 == second-back && at >= int64(mark&(1<<32-1)) {
			return true
		}
	}
	return false
}
