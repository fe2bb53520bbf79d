package segment

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"sync"
	"sync/atomic"

	"kaas/internal/budget"
	"kaas/logstore/layout"
	"kaas/logstore/recovery"
)

// deletion is the renamed files of a deleted segment. They are removed when the segment is closed
// and file.delete.delay.ms has passed. Only the deletion waits for that time, so that many deleted
// segments do not keep their descriptors and maps.
type deletion struct {
	cache *Cache
	files []string
	holds atomic.Int32 // one for the segment, and one for the delay
}

// Release ends the delay.
func (d *deletion) Release() {
	if d.holds.Add(-1) == 0 {
		d.cache.removeLater(d)
	}
}

func (d *deletion) remove() {
	for _, name := range d.files {
		d.cache.env.Reclaim.Remove(name)
	}
}

// MoveAside renames the segment's files to *.<n>.deleted. They are removed after the last reader has
// finished. A reader that has yet to open them finds them under those names.
func (g *Segment) MoveAside() error {
	var errs []error
	g.mu.Lock()
	defer g.mu.Unlock()
	// A segment that compaction made may stand aside beside the one that it replaced.
	aside := fmt.Sprintf(".%d%s", g.env.asides.Add(1), layout.DeletedSuffix)
	for _, suffix := range layout.SegmentSuffixes {
		name := g.Path(suffix)
		err := g.env.fs.Rename(name, name+aside)
		if err == nil {
			if g.deleted == nil {
				g.deleted = &deletion{cache: &g.env.Cache}
				g.deleted.holds.Store(1)
			}
			g.deleted.files = append(g.deleted.files, name+aside)
		} else if !errors.Is(err, fs.ErrNotExist) {
			errs = append(errs, err)
		}
	}
	if g.Linked && len(errs) == 0 {
		return recovery.RemoveLength(g.env.fs, g.dir, g.BaseOffset)
	}
	return errors.Join(errs...)
}

// Deletions delays the removal of segments that have left their lists.
type Deletions struct {
	memory *budget.Share

	mu sync.Mutex
	// +checklocks:mu
	all []delayed
}

type delayed struct {
	dueMs int64
	held  []releaser // deletions, and segments of which no file was renamed
}

type releaser interface{ Release() }

// CountIn names the share for what waits here. Call it before the first segment is made.
func (q *Deletions) CountIn(share *budget.Share) { q.memory = share }

// Add takes over a reference to each segment, and keeps its files until dueMs.
func (q *Deletions) Add(dueMs int64, segments []*Segment) {
	held := make([]releaser, len(segments))
	for i, g := range segments {
		q.memory.Take(HeapBytes)
		g.mu.Lock()
		d := g.deleted
		g.mu.Unlock()
		held[i] = g
		if d != nil {
			d.holds.Add(1)
			held[i] = d
			g.Release()
		}
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	q.all = append(q.all, delayed{dueMs, held})
}

// ReleaseDue ends the delays that are over at nowMs, and returns when the next is due, or 0.
func (q *Deletions) ReleaseDue(nowMs int64) (nextMs int64) {
	q.mu.Lock()
	defer q.mu.Unlock() // after the releases, because a second caller relies on them
	kept := q.all[:0]
	for _, x := range q.all {
		if x.dueMs <= nowMs {
			for _, held := range x.held {
				q.memory.Release(HeapBytes)
				held.Release()
			}
			continue
		}
		if nextMs == 0 || x.dueMs < nextMs {
			nextMs = x.dueMs
		}
		kept = append(kept, x)
	}
	clear(q.all[len(kept):])
	q.all = kept
	return nextMs
}

// FreeDeleted ends all delays. It returns when the deleted segments of a log directory that nobody
// reads take no space any more, also those that another goroutine is removing.
func (e *Env) FreeDeleted(logDir string) {
	e.Deletions.ReleaseDue(math.MaxInt64)
	e.Cache.closing.Lock()
	e.Cache.removeQueued()
	e.Cache.closing.Unlock()
	e.Reclaim.FlushDir(logDir)
}
