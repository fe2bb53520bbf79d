package dirmove

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"sync/atomic"
	"time"

	"kaas/internal/clock"
	"kaas/logstore/checkpoint"
	"kaas/logstore/commit"
	"kaas/logstore/layout"
	"kaas/logstore/partition"
	"kaas/logstore/recovery"
	"kaas/logstore/reopen"
	"kaas/logstore/segment"
	"kaas/logstore/volume"
)

const (
	// finalBytes is how much may be left to copy when appends are paused. A slow disk writes that in
	// a few tens of milliseconds.
	finalBytes = 1 << 20
	// journalPause precedes another attempt after the commit journal had no space for its note.
	journalPause = 20 * time.Millisecond
)

// move is one running move.
type move struct {
	store  Store
	log    *partition.Log
	to     *reopen.Opener
	future string // the path of the copy
	ctx    context.Context
	cancel context.CancelFunc
	done   chan struct{}

	copiedBytes, copiedEnd atomic.Int64

	// These belong to the move's goroutine.
	copier volume.Copier
	// openCount is the log's at the beginning. After a recovery the copy may have what was cut.
	openCount int32
	paused    bool
}

// run copies until little is left, and then finishes.
func (v *move) run() error {
	v.openCount = v.log.OpenCount()
	if err := v.log.Env.FS.Mkdir(v.future); err != nil {
		return err
	}
	if err := v.to.Dir.Sync(); err != nil { // from here on, a start continues the move
		return err
	}
	for {
		leftBytes, err := v.copySegments()
		if err != nil {
			return err
		}
		if leftBytes > finalBytes {
			continue
		}
		if err = v.finish(); !errors.Is(err, commit.ErrBusy) {
			return err
		}
		if !clock.Sleep(v.ctx, journalPause) {
			return v.ctx.Err()
		}
	}
}

// finish pauses appends, completes the copy and lets the log adopt it. Reads go on.
func (v *move) finish() error {
	l := v.log
	l.Pause(true)
	v.paused = true
	defer func() {
		v.paused = false
		l.Pause(false)
	}()
	l.RequestCommit()
	l.Env.Committer.Settle(&l.Commits().Task)

	x := l.BeginExclusive()
	defer x.End()
	if err := partition.WriteSealsIn(x.Checkpoint); err != nil {
		return err
	}
	oldDir, oldPath, oldSegments := l.Dir(), l.Path(), l.Segments()
	if err := v.leaveJournal(); err != nil {
		return err
	}
	if _, err := v.copySegments(); err != nil {
		return err
	}
	if err := v.completeCopy(x); err != nil {
		return err
	}
	// The checkpoint there must have the log start when the copy gets its name, and no longer the
	// offsets of an earlier stay.
	if err := l.Env.WriteOffsets(v.to.Dir, map[*partition.Log]int64{l: l.LogStartOffset()}); err != nil {
		return err
	}
	path := filepath.Join(v.to.Dir.Path, layout.PartitionDir(l.Topic, l.ID))
	if err := l.Env.FS.Rename(v.future, path); err != nil {
		return err
	}
	if err := v.adopt(x, path); err != nil {
		return errors.Join(err, v.rollBack(path))
	}
	v.store.Moved(l, oldDir)
	if err := v.removeOld(oldDir, oldPath, oldSegments); err != nil {
		l.Env.Logger.Warn("old directory of a moved partition not removed; retrying at the next start",
			"dir", oldPath, "error", err)
	}
	return nil
}

// leaveJournal durably cancels the log's entries in the old directory's commit journal. The log may
// come back one day, compacted meanwhile, and a start would write those records over it. From here
// on the old files must have all records, whatever becomes of the move.
func (v *move) leaveJournal() error {
	l := v.log
	if l.Synced() < l.LogEndOffset() {
		l.Files().Sync()
	}
	if err := l.Err(); err != nil {
		return err
	}
	if synced, end := l.Synced(), l.LogEndOffset(); synced < end {
		return fmt.Errorf("%w: offsets from %d to %d are not synced", partition.ErrStorage, synced, end)
	}
	return l.Dir().Commits.Forget(commit.AllSegments, l.Commits())
}

// adopt recovers the copy, all of which is synced, and serves the log from it.
func (v *move) adopt(x partition.Exclusive, path string) error {
	l, end := v.log, v.log.LogEndOffset()
	known := recovery.Known{Point: end, LogStart: l.LogStartOffset(), CleanedTo: l.Progress.CleanedTo.Load()}
	state, err := v.to.Recover(l, path, known, recovery.Served{Durable: end})
	if err != nil {
		return err
	}
	if state.Found.EndOffset != end {
		err = fmt.Errorf("the copy ends at offset %d, the log at %d", state.Found.EndOffset, end)
	} else {
		err = l.Env.FS.SyncDir(v.to.Dir.Path)
	}
	if err != nil {
		state.Discard()
		return err
	}
	state.ExactCopy = true
	return x.Adopt(state)
}

// rollBack removes the mark of the complete copy before the old directory gets another append, or a
// start would take the copy for the newer one. If even that fails, the log stays closed until the
// next start, which serves the copy.
func (v *move) rollBack(path string) error {
	fsys := v.log.Env.FS
	err := fsys.Remove(filepath.Join(path, layout.MovedName))
	if err == nil {
		err = fsys.SyncDir(path)
	}
	if err == nil {
		err = fsys.Rename(path, v.future)
	}
	v.store.NotMoved(v.log, v.to.Dir)
	if err != nil {
		v.log.Close()
		return fmt.Errorf("closed until the next start, because the copy %s can't be rolled back: %w",
			path, err)
	}
	return nil
}

// removeOld renames the old directory for its deletion, and then removes the mark of the copy.
func (v *move) removeOld(dir *partition.LogDir, path string, segments *segment.List) error {
	l, env := v.log, v.log.Env
	if err := openForReaders(segments); err != nil {
		return err
	}
	name := layout.AsideDir(l.Topic, l.ID, checkpoint.RandomUUID(), layout.DeleteDirSuffix)
	deleted := filepath.Join(dir.Path, name)
	if err := env.FS.Rename(path, deleted); err != nil {
		return err
	}
	if err := env.FS.SyncDir(dir.Path); err != nil {
		return err
	}
	if err := env.FS.Remove(filepath.Join(l.Path(), layout.MovedName)); err != nil {
		return err
	}
	env.Janitor.Remove(deleted)
	return errors.Join(env.WriteOffsets(v.to.Dir, nil), env.WriteOffsets(dir, nil))
}

// openForReaders opens the files that readers of the old segments may still look for by their old
// names. The list has dropped its references, so only a segment that a reader holds can be acquired.
func openForReaders(old *segment.List) error {
	for _, g := range old.All {
		if !g.Acquire() {
			continue
		}
		_, err := g.Open()
		if err == nil {
			err = g.Index.Load()
		}
		if err == nil {
			_, err = g.Txns.Entries()
		}
		g.Release()
		if err != nil {
			return err
		}
	}
	return nil
}
