package tier

import (
	"math"
	"slices"
	"sort"
	"sync/atomic"

	"kaas/logstore/remote"
	"kaas/logstore/remotelog"
	"kaas/logstore/segment"
)

// archive is what a log knows of the copies of its local segments in the bucket.
type archive struct {
	list       atomic.Pointer[archivedList]
	confirming atomic.Bool // the bucket's reader is looking for the objects of due segments
	stall      atomic.Pointer[evictionStall]
}

// archivedList is what permit was told. It is immutable.
type archivedList struct {
	segments  []remotelog.Segment
	withdrawn bool // the segments still count as tiered, but none may be evicted
}

// permit allows the eviction of segments that a committed manifest has, and keeps the slice.
func (a *archive) permit(segments []remotelog.Segment) {
	a.list.Store(&archivedList{segments: segments})
}

// withdraw ends the permission of permit. The local segments that had it still count as tiered.
func (a *archive) withdraw(local []*segment.Segment) {
	if old := a.list.Load(); old != nil && !old.withdrawn {
		kept, _ := old.prefix(local, math.MaxInt64)
		a.list.Store(&archivedList{segments: slices.Clone(kept), withdrawn: true})
	}
}

// eviction says what may happen to the first local segments.
type eviction struct {
	Archived []remotelog.Segment // the entries of those that may be evicted
	Seen     int                 // so many of them may go now, because their objects were just seen
	Differs  bool                // the segment after them is unlike its copy in the bucket
}

// evictable compares the first local segments, which are sealed and due, with the archived ones.
// seen comes from confirm. permitted is false before permit and after withdraw.
func (a *archive) evictable(due []*segment.Segment, stable int64,
	seen []remotelog.Segment) (e eviction, permitted bool) {
	l := a.list.Load()
	if l == nil || l.withdrawn {
		return e, false
	}
	e.Archived, e.Differs = l.prefix(due, stable)
	for e.Seen < min(len(e.Archived), len(seen)) && e.Archived[e.Seen].Locator == seen[e.Seen].Locator {
		e.Seen++
	}
	return e, true
}

// confirm has the objects of segments looked for, unless a search is running. If the first ones are
// there, it passes them to found, which may call confirm again.
func (a *archive) confirm(b remote.Bucket, segments []remotelog.Segment,
	found func(seen []remotelog.Segment)) {
	if !a.confirming.CompareAndSwap(false, true) {
		return
	}
	b.Reader.Confirm(b.Log, segments, func(seen []remotelog.Segment) {
		a.confirming.Store(false)
		if len(seen) > 0 {
			found(seen)
		}
	})
}

// prefix returns the entries of the first of the segments, for as long as offsets and sizes are the same
// and the segments end at or below limit. differs says that the next segment has an entry that is not.
func (l *archivedList) prefix(segments []*segment.Segment,
	limit int64) (entries []remotelog.Segment, differs bool) {
	if l == nil || len(segments) == 0 {
		return nil, false
	}
	all := l.segments
	all = all[sort.Search(len(all), func(i int) bool { return all[i].BaseOffset >= segments[0].BaseOffset }):]
	n := 0
	for ; n < min(len(all), len(segments)) && segments[n].EndOffset.Load() <= limit; n++ {
		a, g := &all[n], segments[n]
		// A recovery may take the next segment's base offset for the end, also across a gap.
		if a.BaseOffset != g.BaseOffset || a.EndOffset > g.EndOffset.Load() ||
			a.SizeBytes != g.SizeBytes.Load() {
			return all[:n], a.BaseOffset == g.BaseOffset
		}
	}
	return all[:n], false
}
