package segment

import (
	"errors"
	"slices"
	"sync"
	"sync/atomic"

	"golang.org/x/sys/unix"

	"kaas/internal/budget"
	"kaas/internal/limits"
	"kaas/internal/vfs"
	"kaas/logstore/layout"
)

// Cache opens, maps and closes the files of all segments of a store, and bounds their number. A log
// of 20,000 segments must not keep as many descriptors because it was read once.
//
// Readers take no lock, so a segment keeps its descriptor while it has references and its log is
// online. To close an idle segment, its log publishes a list with a closed copy in its place. The
// original is obsolete once its last reference has gone. That may happen on an event loop, where
// close, munmap and unlink must not run, so obsolete segments wait in a queue.
type Cache struct {
	env *Env

	open    atomic.Int64 // .log files
	limit   atomic.Int64
	askAt   atomic.Int64 // above this number of files, a sweep is due because of the limit
	sweepAt atomic.Int64 // above this number, one is due however far the limit is
	crowded chan struct{}

	maps      atomic.Int64
	maxMaps   int64
	mapMemory *budget.Share // see CountMapsIn
	unmapAtMs atomic.Int64  // the earliest time of the next SweepMaps

	heapIndexBytes      atomic.Int64 // read since indexRead last asked for a sweep
	heapIndexLimitBytes int64        // see LimitHeapIndexes

	closing  sync.RWMutex // shared by the goroutines that work on the queue
	obsolete chan struct{}

	mu sync.Mutex
	// +checklocks:mu
	toClose *Segment // linked by cached.next
	// +checklocks:mu
	toRemove []*deletion
}

// cacheEntry is what the Cache has open of one segment. The Cache sets it under Segment.mu.
type cacheEntry struct {
	file   atomic.Pointer[openFile] // nil until the first use
	opened openFile                 // what file points to
	log    atomic.Pointer[logMap]   // the newest mapping of the .log, or nil
	next   *Segment                 // in the queue of obsolete segments
}

type openFile struct {
	vfs.File
	used   atomic.Bool // since ReplaceIdle looked last
	buffer atomic.Pointer[Tail]
}

func (c *Cache) init(env *Env) {
	c.env, c.maxMaps = env, mapBudget()
	c.crowded, c.obsolete = make(chan struct{}, 1), make(chan struct{}, 1)
	c.LimitFiles(limits.OpenFiles)
}

// LimitFiles sets how many .log files may be open.
func (c *Cache) LimitFiles(n int64) {
	c.limit.Store(n)
	c.askAt.Store(n)
	c.sweepAt.Store(limits.IdleSegmentOpens)
}

// OpenFiles is how many .log files are open.
func (c *Cache) OpenFiles() int64 { return c.open.Load() }

// +checklocks:g.mu
func (c *Cache) openLocked(g *Segment) (vfs.File, error) {
	if f := g.cached.file.Load(); f != nil {
		return f, nil
	}
	f, err := c.env.fs.OpenFile(g.name(layout.LogSuffix), g.openFlag)
	if err != nil {
		if errors.Is(err, unix.EMFILE) {
			c.askForSweep()
		}
		return nil, err
	}
	c.add(g, f)
	return &g.cached.opened, nil
}

func (c *Cache) add(g *Segment, f vfs.File) {
	g.cached.opened.File = f
	g.cached.opened.used.Store(true)
	g.cached.file.Store(&g.cached.opened)
	if n := c.open.Add(1); n > c.askAt.Load() || n > c.sweepAt.Load() {
		c.askForSweep()
	}
}

func (c *Cache) askForSweep() { notify(c.crowded) }

// Crowded signals that too many files are open or mapped. The receiver then sweeps: it calls
// ReplaceIdle for its logs until there is Enough room, and then Swept.
func (c *Cache) Crowded() <-chan struct{} { return c.crowded }

// Enough reports whether a quarter of the files and of the maps is free.
func (c *Cache) Enough() bool {
	return c.open.Load() <= c.limit.Load()*3/4 && c.maps.Load() <= c.maxMaps*3/4
}

// Late reports whether files are opened faster than the sweeps close them.
func (c *Cache) Late() bool { return c.open.Load() > max(c.limit.Load()*5/4, c.askAt.Load()) }

// Swept ends a sweep, and asks for the next one when so many more files have been opened. If the
// active segments alone exceed the limit, a sweep after each open would not help, so it waits longer.
func (c *Cache) Swept(opens int64) {
	open, limit := c.open.Load(), c.limit.Load()
	c.askAt.Store(max(limit, open+limit/8))
	c.sweepAt.Store(open + opens)
}

// OverLimit reports whether so many files are open that a partition which rolls must close its own.
func (c *Cache) OverLimit() bool { return c.open.Load() > c.limit.Load()*5/4 }

// ReplaceIdle returns a list in which closed copies replace the idle segments of all[from:to], or nil
// if none is idle. With force, that includes those that were read since the last call. The caller
// holds the log's edit and its append lock, publishes the list, and only then releases idle.
func ReplaceIdle(all []*Segment, from, to int, force bool) (changed, idle []*Segment) {
	for i := from; i < to; i++ {
		closed := closedCopy(all[i], force)
		if closed == nil {
			continue
		}
		if changed == nil {
			changed = slices.Clone(all)
		}
		changed[i] = closed
		idle = append(idle, all[i])
	}
	return changed, idle
}

// closedCopy returns a segment of the same files that has none of them open. It returns nil if g is
// active, in use or closed, or has been read since the last call and force is false.
//
// +checklocksignore: it does not know TryLock.
func closedCopy(g *Segment, force bool) *Segment {
	f := g.cached.file.Load()
	if f != nil && f.used.Swap(false) && !force {
		return nil
	}
	if !g.Sealed.Load() || g.refs.Load() != 1 || !g.HoldsFiles() || g.Unsynced || g.Txns.Missing > 0 || g.Txns.unsynced.Load() {
		return nil
	}
	if !g.Preallocated.mu.TryLock() {
		return nil
	}
	heldBytes := g.Preallocated.heldBytes
	g.Preallocated.mu.Unlock()
	if heldBytes > 0 || g.end.unsure || g.end.unsynced.Load() {
		return nil // it is freed with the indexes, or not yet durable
	}
	n := New(g.env, g.dir, g.BaseOffset)
	n.SizeBytes.Store(g.SizeBytes.Load())
	n.EndOffset.Store(g.EndOffset.Load())
	n.Sealed.Store(true)
	// A reader that has just acquired g, or an older copy, may have the index files mapped.
	n.recovered, n.compacted = true, g.compacted
	n.createdMs, n.Txns.HasFile = g.createdMs, g.Txns.HasFile
	n.MaxTimestampMs, n.MaxTimestampAt = g.MaxTimestampMs, g.MaxTimestampAt
	n.firstTimestampMs.Store(g.firstTimestampMs.Load())
	n.Age, n.Linked = g.Age, g.Linked
	n.Txns.stored.Store(g.Txns.stored.Load())
	if n.Txns.stored.Load() == 0 { // the txnCache knows only g
		n.Txns.aborted.Store(g.Txns.aborted.Load())
	}
	n.SetDamage(g.Damage())
	n.missedMs.Store(g.missedMs.Load())
	g.mu.Lock() // nobody rebuilds the index meanwhile
	defer g.mu.Unlock()
	n.Index.mem.Store(g.Index.mem.Load()) // of an index whose files are not there, or are wrong
	n.Index.reindexed.Store(g.Index.reindexed.Load())
	n.Index.staleFiles.Store(g.Index.staleFiles.Load())
	n.Index.unreadable.Store(g.Index.unreadable.Load())
	return n
}

// Obsolete signals that RemoveObsolete has work.
func (c *Cache) Obsolete() <-chan struct{} { return c.obsolete }

// closeLater queues a segment without references. It neither blocks nor allocates.
func (c *Cache) closeLater(g *Segment) {
	c.mu.Lock()
	g.cached.next, c.toClose = c.toClose, g
	c.mu.Unlock()
	notify(c.obsolete)
}

func (c *Cache) removeLater(d *deletion) {
	c.mu.Lock()
	c.toRemove = append(c.toRemove, d)
	c.mu.Unlock()
	notify(c.obsolete)
}

// CloseObsolete unmaps and closes the segments without references. It leaves their deleted files to
// RemoveObsolete, because an unlink blocks on a frozen volume.
func (c *Cache) CloseObsolete() {
	c.closing.RLock()
	defer c.closing.RUnlock()
	c.closeQueued(c.removeLater)
}

// RemoveObsolete is CloseObsolete that also removes the deleted files that nobody needs any more.
func (c *Cache) RemoveObsolete() {
	c.closing.RLock()
	defer c.closing.RUnlock()
	c.removeQueued()
}

func (c *Cache) removeQueued() {
	c.mu.Lock()
	due := c.toRemove
	c.toRemove = nil
	c.mu.Unlock()
	for _, d := range slices.Backward(due) {
		d.remove()
	}
	c.closeQueued((*deletion).remove)
}

// closeQueued calls remove for each deletion that has waited only for one of these segments.
func (c *Cache) closeQueued(remove func(*deletion)) {
	c.mu.Lock()
	next := c.toClose
	c.toClose = nil
	c.mu.Unlock()
	for next != nil {
		g := next
		next, g.cached.next = g.cached.next, nil
		d, err := c.close(g)
		if err != nil {
			c.env.logger.Warn("segment not closed cleanly", "file", g.Path(layout.LogSuffix), "error", err)
		}
		if d != nil && d.holds.Add(-1) == 0 {
			remove(d)
		}
	}
}

// close frees all that an obsolete segment has, and returns its deletion or nil.
func (c *Cache) close(g *Segment) (*deletion, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.Preallocated.abandon()
	g.SetDamage(nil)
	errs := []error{c.unmapLog(g.cached.log.Swap(nil))}
	for _, m := range g.Index.files.Load().appendMaps(g.oldMaps) {
		errs = append(errs, c.unmap(m, wholeMapBytes(m)))
	}
	g.Buffer().Close()
	if f := g.cached.file.Load(); f != nil {
		errs = append(errs, f.Close())
		c.open.Add(-1)
	}
	return g.deleted, errors.Join(errs...)
}

// CloseFailed closes the file of a segment whose log is offline, unless somebody is using it. A
// later reader opens it again, read-only. The segment's buffer must be stopped.
func (c *Cache) CloseFailed(g *Segment, appendLock sync.Locker) (closed bool) {
	appendLock.Lock()
	// Without a reference nobody can acquire the segment, so nobody sees its file go.
	if !g.refs.CompareAndSwap(1, 0) {
		appendLock.Unlock()
		return g.refs.Load() == 0
	}
	g.mu.Lock() // until the file is closed, so that the next descriptor does not overlap with it
	defer g.mu.Unlock()
	f := g.cached.file.Swap(nil)
	g.openFlag = vfs.ReadOnly
	g.end.unsure = false // the end of the file is the recovery's concern
	g.Preallocated.abandon()
	g.refs.Store(1)
	appendLock.Unlock()
	if f == nil {
		return true
	}
	c.open.Add(-1)
	if err := f.Close(); err != nil { // the recovery trusts nothing that was not synced
		c.env.logger.Debug("close of a failed log", "file", g.Path(layout.LogSuffix), "error", err)
	}
	return true
}
