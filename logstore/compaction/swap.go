package compaction

import (
	"errors"
	"fmt"

	"kaas/internal/contain"
	"kaas/logstore/layout"
	"kaas/logstore/partition"
	"kaas/logstore/recovery"
	"kaas/logstore/segment"
)

// swap puts the cleaned segment g in the place of group:
//
//  1. The files *.cleaned are renamed to *.swap. Once that may be durable, the swap is committed: a
//     failure takes the log offline, and its recovery finishes the swap.
//  2. The list gets g, and the old files are renamed to *.deleted.
//  3. The new files lose their suffix.
//
// If committed is false, the log is as it was and the caller still owns g.
// docs/dev/formats/operations.md says what a crash between the steps leaves.
func swap(l *partition.Log, group []*segment.Segment, g *segment.Segment) (committed bool, err error) {
	defer contain.Fatal()
	edit, err := l.BeginEdit()
	if err != nil {
		return false, err
	}
	defer edit.End()
	if l.Remote() != nil { // the configuration has changed during the round
		return false, ErrRemoteSegments
	}
	if err := edit.CanReplace(group); err != nil {
		return false, err
	}
	// A start would otherwise write the journal's records of the old files into the new one.
	if err := l.Dir().Commits.Forget(group[len(group)-1].EndOffset.Load(), l.Commits()); err != nil {
		return false, err
	}

	fsys, dir := l.Env.FS, l.Path()
	err = recovery.RenameSegment(fsys, dir, g.BaseOffset, layout.CleanedSuffix, layout.SwapSuffix)
	if err != nil {
		removeErr := recovery.RemoveSegment(fsys, dir, g.BaseOffset, layout.SwapSuffix)
		if removeErr == nil {
			return false, err
		}
		g.Release()
		return true, fail(l, "rolling back the new files", errors.Join(err, removeErr))
	}
	if err := fsys.SyncDir(dir); err != nil {
		g.Release()
		return true, fail(l, "naming the new files", err)
	}
	contain.Point("swap", l.Topic)

	if offline := edit.Replace(group, g); offline != nil { // the next recovery finishes the swap
		g.Release()
		return true, l.Wrap(partition.ErrClosed)
	}
	defer edit.ReleaseLater(group)
	for _, old := range group {
		if err := old.MoveAside(); err != nil {
			return true, fail(l, "moving the old files aside", err)
		}
		if old.BaseOffset == g.BaseOffset {
			continue
		}
		if err := partition.RemoveSnapshot(l, old.BaseOffset); err != nil {
			return true, fail(l, "removing a snapshot", err)
		}
	}

	err = recovery.RenameSegment(fsys, dir, g.BaseOffset, layout.SwapSuffix, "")
	if err == nil {
		err = fsys.SyncDir(dir)
	}
	if err != nil {
		return true, fail(l, "giving the new files their names", err)
	}
	g.Index.DropWritable() // lookups map the files from here on
	g.Txns.AllowEviction()
	return true, nil
}

func fail(l *partition.Log, step string, cause error) error {
	err := fmt.Errorf("%w: compaction, %s: %w", partition.ErrStorage, step, cause)
	l.Fail(err)
	return err
}
