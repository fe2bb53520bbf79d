package tier

import "kaas/logstore/segment"

// evictionStall says that the checks from sinceMs to checkedMs have found
// the same first local segment due for eviction. It is immutable.
type evictionStall struct{ baseOffset, sinceMs, checkedMs int64 }

// noteDue records which of the first local segments a check of local retention would evict.
func (a *archive) noteDue(due []*segment.Segment, nowMs int64) {
	if len(due) == 0 {
		a.stall.Store(nil)
		return
	}
	stall := evictionStall{due[0].BaseOffset, nowMs, nowMs}
	if old := a.stall.Load(); old != nil && old.baseOffset == stall.baseOffset {
		stall.sinceMs = old.sinceMs
	}
	a.stall.Store(&stall)
}

// stalledMs returns for how long the first local segment had been due for eviction at the
// last check of retention, whatever has kept it on the volume.
func (a *archive) stalledMs(local []*segment.Segment) int64 {
	stall := a.stall.Load()
	if stall == nil || len(local) == 0 || local[0].BaseOffset != stall.baseOffset {
		return 0
	}
	return max(stall.checkedMs-stall.sinceMs, 0)
}
