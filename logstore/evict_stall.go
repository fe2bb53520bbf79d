package logstore

import "kaas/logstore/segment"

// evictionStall says that the checks from sinceMs to checkedMs have found
// the same first local segment due for eviction. It is immutable.
type evictionStall struct{ baseOffset, sinceMs, checkedMs int64 }

// noteDue records which of the first local segments a check of local retention would evict.
func (p *Partition) noteDue(due []*segment.Segment, nowMs int64) {
	if len(due) == 0 {
		p.evictionStall.Store(nil)
		return
	}
	stall := evictionStall{due[0].BaseOffset, nowMs, nowMs}
	if old := p.evictionStall.Load(); old != nil && old.baseOffset == stall.baseOffset {
		stall.sinceMs = old.sinceMs
	}
	p.evictionStall.Store(&stall)
}

// EvictionStalledMs returns for how long the first local segment had been due for eviction at the
// last check of retention, whatever has kept it on the volume. It takes no lock.
func (p *Partition) EvictionStalledMs() int64 {
	stall, all := p.evictionStall.Load(), p.segments.Load().All
	if stall == nil || len(all) == 0 || all[0].BaseOffset != stall.baseOffset {
		return 0
	}
	return max(stall.checkedMs-stall.sinceMs, 0)
}
