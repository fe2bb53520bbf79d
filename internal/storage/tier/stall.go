package tier

import "kaas/logstore/segment"

// evictionStall says that the checks from sinceMs to checkedMs have found
// the same first local segment due for eviction. It is immutable.
type evictionStall struct{ baseOffset, sinceMs, checkedMs int64 }

// NoteDue records which of the first local segments a check of local retention would evict.
func (r *Remote) NoteDue(due []*segment.Segment, nowMs int64) {
	if len(due) == 0 {
		r.stall.Store(nil)
		return
	}
	stall := evictionStall{due[0].BaseOffset, nowMs, nowMs}
	if old := r.stall.Load(); old != nil && old.baseOffset == stall.baseOffset {
		stall.sinceMs = old.sinceMs
	}
	r.stall.Store(&stall)
}

// StalledMs returns for how long the first local segment had been due for eviction at the
// last check of retention, whatever has kept it on the volume.
func (r *Remote) StalledMs(local []*segment.Segment) int64 {
	stall := r.stall.Load()
	if stall == nil || len(local) == 0 || local[0].BaseOffset != stall.baseOffset {
		return 0
	}
	return max(stall.checkedMs-stall.sinceMs, 0)
}
