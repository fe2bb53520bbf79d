package commit

import (
	"cmp"
	"errors"
	"slices"

	"kaas/logstore/segment"
)

// Sync commits all that was appended in the log's own files. Calls take turns: one that finds
// nothing to sync because another is at it must not return before that one.
//
// If the volume has no space for buffered bytes, only the sealed segments count as synced. That is
// no failure, so that retention can still delete them.
func (e *End) Sync() Result { return e.syncInTurn(nil) }

// SyncTo is Sync at least up to a point. It stops there if the log is written out that far.
func (e *End) SyncTo(point Point) Result {
	e.mu.Lock()
	done := e.Synced() >= point.Offset && !e.dirUnsynced
	e.mu.Unlock()
	if done {
		return Result{}
	}
	return e.syncInTurn(&point)
}

func (e *End) syncInTurn(written *Point) Result {
	e.syncMu.Lock()
	defer e.syncMu.Unlock()
	e.mu.Lock()
	if e.log.Err() != nil {
		e.mu.Unlock()
		return Result{}
	}
	if err := e.syncErr; err != nil {
		e.mu.Unlock()
		return Result{Err: err}
	}
	end := e.Point()
	writtenOut := e.isWrittenOut(written)
	// If nothing was appended after the point, a whole sync does the same with fewer system calls.
	var partial *segment.Segment
	if writtenOut && written.Offset < end.Offset {
		partial = e.log.Segments().Active()
		end = *written
	} else {
		e.unflushed, e.flushDueMs = 0, 0
	}
	syncDir := e.dirUnsynced
	e.dirUnsynced, e.dirSyncing = false, syncDir
	e.takeUnsynced(partial)
	e.mu.Unlock()

	postponed, err := e.syncTaken(syncDir, writtenOut, partial, end.At)
	if err == nil && e.log.OnNetwork() { // an append may have got the error in its place
		e.mu.Lock()
		err = e.syncErr
		e.mu.Unlock()
	}
	if err != nil {
		return Result{Err: e.syncFailed(end.Generation, end.Offset, err)}
	}
	if syncDir {
		e.mu.Lock()
		e.dirSyncing = false
		e.mu.Unlock()
	}
	wanted := end.Offset
	if postponed != nil {
		end.Position = segment.Position{Offset: end.Base, Base: end.Base}
	}
	if end.Offset > e.Durable() { // a write-back of what the journal has committed acknowledges nothing
		if err := e.log.Confirm(); err != nil {
			return Result{Err: err}
		}
	}
	result := e.committed(end, true)
	if wanted > e.Durable() {
		result.Postponed = MarkFull(postponed)
	}
	return result
}

// isWrittenOut reports whether a point is in the active segment, and all before it is on the volume.
//
// +checklocks:e.mu
func (e *End) isWrittenOut(point *Point) bool {
	// The log may have moved to another kind of file system since its commit was queued.
	if point == nil || point.Generation != e.generation || !e.log.SplitsSyncs() {
		return false
	}
	g := e.log.Segments().Active()
	return point.Base == g.BaseOffset && g.WrittenTo(point.At)
}

// takeUnsynced acquires the segments that need a sync. The segment partial will need another.
//
// +checklocks:e.syncMu
// +checklocks:e.mu
func (e *End) takeUnsynced(partial *segment.Segment) {
	all := e.log.Segments().All
	for i := len(all) - 1; i >= 0; i-- {
		g := all[i]
		if !g.Unsynced && g.Sealed.Load() {
			break // appends went on behind it: what stands before was synced with it or earlier
		}
		if g.Unsynced && g.Acquire() {
			e.syncing = append(e.syncing, g)
			g.Unsynced = g == partial
		}
	}
}

// syncTaken syncs and releases the segments of takeUnsynced. Of the segment partial it syncs only
// the bytes before partialTo.
//
// On ext4, the sync of a directory always waits for a new commit of the file system. If the bytes
// are written out already, it comes first, so that this commit serves the files too.
//
// +checklocks:e.syncMu
func (e *End) syncTaken(syncDir, writtenOut bool, partial *segment.Segment,
	partialTo int64) (postponed, err error) {
	if syncDir && writtenOut {
		err = e.log.SyncDir()
	}
	syncing := e.syncing
	for i, g := range slices.Backward(syncing) { // oldest first
		switch {
		case err != nil:
		case g == partial:
			err = g.SyncTo(partialTo)
		default:
			err = g.Sync()
		}
		if errors.Is(err, segment.ErrTailPostponed) {
			postponed, err = err, nil
			e.mu.Lock()
			g.Unsynced = true
			e.mu.Unlock()
		}
		g.Release()
		syncing[i] = nil
	}
	e.syncing = e.syncing[:0]
	if err == nil && syncDir && !writtenOut {
		err = e.log.SyncDir()
	}
	return postponed, err
}

// SyncSealed makes the size of a sealed segment durable. It takes its turn, because a sync that
// runs may have begun before the file was cut.
func (e *End) SyncSealed(g *segment.Segment) error {
	e.syncMu.Lock()
	defer e.syncMu.Unlock()
	err := g.SyncEnd(e.Synced() >= g.EndOffset.Load())
	e.mu.Lock()
	defer e.mu.Unlock()
	e.syncErr = cmp.Or(e.syncErr, MarkFull(err))
	return e.syncErr
}
