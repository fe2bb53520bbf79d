package tier

import (
	"math"
	"slices"
	"sort"

	"kaas/internal/base/remotelog"
	"kaas/logstore/segment"
)

// archivedList is what SetArchived was told. It is immutable.
type archivedList struct {
	segments  []remotelog.Segment
	withdrawn bool // the segments still count as tiered, but none may be evicted
}

// SetArchived permits the eviction of segments that a committed manifest has, and keeps the slice.
func (r *Remote) SetArchived(segments []remotelog.Segment) {
	r.archived.Store(&archivedList{segments: segments})
}

// Withdraw ends the permission of SetArchived. The local segments that had it still count as tiered.
func (r *Remote) Withdraw(local []*segment.Segment) {
	if old := r.archived.Load(); old != nil && !old.withdrawn {
		kept, _ := old.prefix(local, math.MaxInt64)
		r.archived.Store(&archivedList{segments: slices.Clone(kept), withdrawn: true})
	}
}

// Eviction says what may happen to the first local segments.
type Eviction struct {
	Archived []remotelog.Segment // the entries of those that may be evicted
	Seen     int                 // so many of them may go now, because their objects were just seen
	Differs  bool                // the segment after them is unlike its copy in the bucket
}

// Evictable compares the first local segments, which are sealed and due, with the archived ones.
// seen comes from Confirm. permitted is false before SetArchived and after Withdraw.
func (r *Remote) Evictable(due []*segment.Segment, stable int64, seen []remotelog.Segment) (e Eviction, permitted bool) {
	l := r.archived.Load()
	if l == nil || l.withdrawn {
		return e, false
	}
	e.Archived, e.Differs = l.prefix(due, stable)
	for e.Seen < min(len(e.Archived), len(seen)) && e.Archived[e.Seen].Locator == seen[e.Seen].Locator {
		e.Seen++
	}
	return e, true
}

// Confirm has the objects of segments looked for, unless a search is running. If the first ones are
// there, it passes them to found, which may call Confirm again.
func (r *Remote) Confirm(b Bucket, segments []remotelog.Segment, found func(seen []remotelog.Segment)) {
	if !r.confirming.CompareAndSwap(false, true) {
		return
	}
	b.Reader.Confirm(b.Log, segments, func(seen []remotelog.Segment) {
		r.confirming.Store(false)
		if len(seen) > 0 {
			found(seen)
		}
	})
}

// prefix returns the entries of the first of the segments, for as long as offsets and sizes are the same
// and the segments end at or below limit. differs says that the next segment has an entry that is not.
func (l *archivedList) prefix(segments []*segment.Segment, limit int64) (entries []remotelog.Segment, differs bool) {
	if l == nil || len(segments) == 0 {
		return nil, false
	}
	all := l.segments
	all = all[sort.Search(len(all), func(i int) bool { return all[i].BaseOffset >= segments[0].BaseOffset }):]
	n := 0
	for ; n < min(len(all), len(segments)) && segments[n].EndOffset.Load() <= limit; n++ {
		if a, g := &all[n], segments[n]; a.BaseOffset != g.BaseOffset || a.EndOffset != g.EndOffset.Load() || a.SizeBytes != g.SizeBytes.Load() {
			return all[:n], a.BaseOffset == g.BaseOffset
		}
	}
	return all[:n], false
}
