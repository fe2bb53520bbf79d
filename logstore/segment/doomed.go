package segment

import (
	"sync"

	"kaas/internal/budget"
)

// CountDeletedIn names the share for segments that wait in a Doomed. Call it before the first
// segment is made.
func (e *Env) CountDeletedIn(share *budget.Share) { e.deletedMemory = share }

// Doomed are the list's references of segments that were taken out of it, which are dropped after file.delete.delay.ms.
type Doomed struct {
	mu sync.Mutex
	// +checklocks:mu
	all []doomed // by due time, nearly
}

// deletion is what is left to do for a segment that was moved aside.
type deletion struct {
	files   []string // to remove when the segment is closed
	remover *Segment // removes them instead, see Doomed.Add; nil: none
}

type doomed struct {
	dueMs    int64
	segments []*Segment
}

// Add takes the references over. Only the removal of a segment's files waits for dueMs: its descriptor and maps are closed as soon
// as no reader has it, or a deletion of many segments would hold them all.
func (d *Doomed) Add(dueMs int64, segments []*Segment) {
	held := make([]*Segment, len(segments))
	for i, g := range segments {
		g.env.deletedMemory.Take(HeapBytes)
		held[i] = g.handOverFiles()
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.all = append(d.all, doomed{dueMs, held})
}

// handOverFiles exchanges the caller's reference of g for one of a segment that has nothing open and unlinks g's files. That one
// lives at least as long as g.
func (g *Segment) handOverFiles() *Segment {
	g.mu.Lock()
	if g.deleted == nil {
		g.mu.Unlock()
		return g
	}
	remover := New(g.env, g.dir, g.BaseOffset)
	remover.mu.Lock() // not shared yet
	remover.deleted = &deletion{files: g.deleted.files}
	remover.mu.Unlock()
	remover.refs.Store(2) // the caller's and g's
	g.deleted.remover = remover
	g.mu.Unlock()
	g.Release()
	return remover
}

// Release drops the references whose delay is over at nowMs and returns when the next is due, 0 for never.
func (d *Doomed) Release(nowMs int64) (nextMs int64) {
	d.mu.Lock()
	defer d.mu.Unlock() // after the references: a second caller relies on their being dropped
	kept := d.all[:0]
	for _, x := range d.all {
		if x.dueMs <= nowMs {
			for _, g := range x.segments {
				g.env.deletedMemory.Release(HeapBytes)
				g.Release()
			}
			continue
		}
		if nextMs == 0 || x.dueMs < nextMs {
			nextMs = x.dueMs
		}
		kept = append(kept, x)
	}
	clear(d.all[len(kept):])
	d.all = kept
	return nextMs
}
