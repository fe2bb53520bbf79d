package logstore

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"kaas/internal/base/contain"
	"kaas/internal/base/vfs"
	"kaas/logstore/groupcommit"
	"kaas/logstore/internal/commit"
	"kaas/logstore/mark"
	"kaas/logstore/segment"
)

// syncFiles syncs the files up to the log end. It is a commit of the partition, and what lets the journal forget it. Calls
// take turns: one that found nothing to sync because another one is at it must not return before that one. Caller: no lock.
func (p *Partition) syncFiles() {
	defer contain.Fatal()
	p.endCommit(p.syncInTurn(nil))
}

// endCommit announces the result of a commit. Caller: no lock.
func (p *Partition) endCommit(result commit.Result) {
	if result.Err != nil {
		// The kernel may have dropped the dirty pages and reports the error once: a second fdatasync would succeed
		// without having written them. Only a recovery from disk tells what is left.
		p.fail(result.Err)
		return
	}
	p.announce(result.Waiters, result.Moved)
}

// syncInTurn syncs the files up to the log end. If the caller has written the log out up to a
// point, it may stop there.
func (p *Partition) syncInTurn(written *commit.Point) commit.Result {
	p.syncMu.Lock()
	defer p.syncMu.Unlock()
	p.mu.Lock()
	if p.failure.Load() != nil {
		p.mu.Unlock()
		return commit.Result{}
	}
	if err := p.syncErr; err != nil {
		p.mu.Unlock()
		return commit.Result{Err: err}
	}
	generation := p.generation
	end := p.end.Load()
	writtenOut := p.isWrittenOut(written)
	// If nothing was appended after the point, a whole sync does the same with fewer system calls.
	var partial *segment.Segment
	if writtenOut && written.Offset < end.Offset {
		partial = p.active.Load()
		end = written.Position
	} else {
		p.unflushed, p.flushDueMs = 0, 0
	}
	syncDir := p.dirUnsynced
	p.dirUnsynced, p.dirSyncing = false, syncDir
	all := p.segments.Load().All
	for i := len(all) - 1; i >= 0; i-- {
		g := all[i]
		if !g.Unsynced && g.Sealed.Load() {
			break // appends went on behind it: what stands before was synced with it or earlier
		}
		if g.Unsynced && g.Acquire() {
			p.syncing = append(p.syncing, g)
			g.Unsynced = g == partial
		}
	}
	p.mu.Unlock()

	err := p.sync(syncDir, writtenOut, partial)
	if err == nil && p.store.segments.Network() { // an append may have got the error in its place
		p.mu.Lock()
		err = p.syncErr
		p.mu.Unlock()
	}
	if err != nil {
		return commit.Result{Err: p.syncFailed(generation, end.Offset, err)}
	}
	if syncDir {
		p.mu.Lock()
		p.dirSyncing = false
		p.mu.Unlock()
	}
	return p.filesSynced(end, generation)
}

// isWrittenOut reports whether a point is in the active segment, and all before it is on the volume.
//
// +checklocks:p.mu
func (p *Partition) isWrittenOut(point *commit.Point) bool {
	// The partition may have moved to another kind of file system since its commit was queued.
	if point == nil || point.Generation != p.generation || !p.logDir().commits.Split {
		return false
	}
	g := p.active.Load()
	return point.Base == g.BaseOffset && g.WrittenTo(point.At)
}

// filesSynced commits what a sync of the partition's own files has made durable.
func (p *Partition) filesSynced(end mark.Position, generation int64) commit.Result {
	if end.Offset > p.durable.Load() { // a write-back of what the journal has committed acknowledges nothing
		if err := p.store.fence.Confirm(); err != nil {
			return commit.Result{Err: err}
		}
	}
	return p.committed(end, generation, true)
}

// syncFailed makes all later syncs fail too, and returns their error. That is nil if the partition
// was recovered from disk meanwhile, and so has other files.
//
// +checklocks:p.syncMu
func (p *Partition) syncFailed(generation, endOffset int64, cause error) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.generation != generation {
		return nil
	}
	p.syncErr = fmt.Errorf("commit up to offset %d: %w", endOffset, markFull(cause))
	return p.syncErr
}

// errSyncFull marks a sync that failed for lack of space, which a copy-on-write file system may report only then. See readErr.
var errSyncFull = errors.New("the volume is full")

func markFull(err error) error {
	if vfs.IsFull(err) {
		return fmt.Errorf("%w: %w", errSyncFull, err)
	}
	return err
}

// syncEnd makes the size of a sealed segment durable, in turn: a sync that runs may have begun before the file was cut.
func (p *Partition) syncEnd(g *segment.Segment) error {
	p.syncMu.Lock()
	defer p.syncMu.Unlock()
	err := g.SyncEnd(p.synced.Load() >= g.EndOffset.Load())
	p.mu.Lock()
	defer p.mu.Unlock()
	p.syncErr = cmp.Or(p.syncErr, markFull(err))
	return p.syncErr
}

// committed takes over that everything below end is durable; inFiles: in the partition's own files. announce what it returns.
func (p *Partition) committed(end mark.Position, generation int64, inFiles bool) commit.Result {
	contain.Point("commit", p.topic)
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.generation != generation {
		return commit.Result{} // recovered from disk meanwhile
	}
	if end.Offset >= p.durable.Load() {
		p.durable.Store(end.Offset)
		p.committedTo = end
	}
	if inFiles {
		p.synced.Store(max(p.synced.Load(), end.Offset))
	}
	if p.failure.Load() != nil {
		return commit.Result{} // its waiters know; the recovery keeps what is durable
	}
	waiters, moved := p.advance(end)
	return commit.Result{Waiters: waiters, Moved: moved}
}

// announce tells who waited for a commit. Caller: no lock.
func (p *Partition) announce(waiters *Waiter, moved bool) {
	groupcommit.Complete(waiters, nil)
	if l := p.store.options.Listener; l != nil && moved {
		l.Advanced(p)
	}
}

// sync flushes what syncInTurn has taken into p.syncing and releases it. Of the segment partial it
// flushes only what is written out.
//
// On ext4, the sync of a directory always waits for a new commit of the file system. If the bytes
// are written out already, it comes first, so that this commit serves the files too.
//
// +checklocks:p.syncMu
func (p *Partition) sync(syncDir, writtenOut bool, partial *segment.Segment) (err error) {
	if syncDir && writtenOut {
		err = p.store.fs.SyncDir(p.path())
	}
	syncing := p.syncing
	for i, g := range slices.Backward(syncing) { // oldest first
		switch {
		case err != nil:
		case g == partial:
			err = g.SyncWritten()
		default:
			err = g.Sync()
		}
		g.Release()
		syncing[i] = nil
	}
	p.syncing = p.syncing[:0]
	if err == nil && syncDir && !writtenOut {
		err = p.store.fs.SyncDir(p.path())
	}
	return err
}

// WhenCommitted calls w.Done once, when every offset below w.Offset is committed by the flush policy or the partition
// failed; possibly before it returns. Set w.OpenCount before acknowledging records; see OpenCount.
func (p *Partition) WhenCommitted(w *Waiter) {
	defer contain.Fatal()
	if p.mu.TryLock() {
		p.markLocked()
	} else {
		if p.store.segments.SeveralVolumes() {
			p.addWaiterLater(w)
			return
		}
		p.mu.Lock()
	}
	p.addWaiterAndUnlock(w)
}

// +checklocksrelease:p.mu
func (p *Partition) addWaiterAndUnlock(w *Waiter) {
	var err error
	if f := p.failure.Load(); f != nil {
		err = *f
	} else if w.OpenCount != 0 && w.OpenCount != p.OpenCount() {
		err = p.wrap(errReopened)
	} else if p.high.Offset() < w.Offset {
		p.waiters.Add(w)
		p.mu.Unlock()
		return
	}
	p.mu.Unlock()
	w.Done(w, err)
}
