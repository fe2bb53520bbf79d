package dirmove

import (
	"errors"
	"fmt"
	"path/filepath"

	"kaas/internal/vfs"
	"kaas/logstore/checkpoint"
	"kaas/logstore/index"
	"kaas/logstore/layout"
	"kaas/logstore/partition"
	"kaas/logstore/recovery"
	"kaas/logstore/segment"
)

// copySegments copies what the log has got since the last call, and returns how much it has got
// meanwhile.
func (v *move) copySegments() (leftBytes int64, err error) {
	for _, g := range v.log.Segments().All {
		if !g.Acquire() {
			continue // it was deleted, or closed as idle; leftBytes counts the latter
		}
		end := g.EndOffset.Load() // before the size, so that it is not ahead of what is copied
		err := v.copyRecords(g)
		g.Release()
		if err != nil {
			return 0, err
		}
		v.copiedEnd.Store(end)
	}
	if err := v.copyIndexes(); err != nil {
		return 0, err
	}
	if err := v.copyDamaged(); err != nil {
		return 0, err
	}
	for _, g := range v.log.Segments().All {
		leftBytes += g.SizeBytes.Load() - v.copier.Copied(filepath.Base(g.Path(layout.LogSuffix)))
	}
	return leftBytes, nil
}

// copyRecords uses a descriptor of its own, because a log may have more segments than the process
// may have files open. The caller holds a reference.
func (v *move) copyRecords(g *segment.Segment) error {
	name, size := filepath.Base(g.Path(layout.LogSuffix)), g.SizeBytes.Load()
	if size > 0 && v.copier.Copied(name) >= size {
		return nil
	}
	v.log.Env.LimitOpenFiles()
	f, err := g.OpenAgain()
	if err != nil {
		return err
	}
	return errors.Join(v.copier.File(f, name, size), f.Close())
}

// copyIndexes copies the index files and snapshots that will not change any more. Those of a large
// log take longer than appends may be paused. The recovery rebuilds those of the active segment.
func (v *move) copyIndexes() error {
	all, unwritten := v.log.Files().Unwritten()
	changing := map[*segment.Segment]bool{}
	for _, g := range unwritten {
		changing[g] = true
	}
	for i, g := range all {
		var suffixes []string
		if i == 0 || !changing[all[i-1]] { // the eviction of the segment before needs it
			suffixes = append(suffixes, layout.SnapshotSuffix)
		}
		switch {
		case changing[g]:
		case g.Sealed.Load():
			suffixes = append(suffixes, layout.IndexSuffix, layout.TimeIndexSuffix, layout.SumsSuffix,
				layout.TxnCopySuffix, layout.TxnIndexSuffix)
		case v.paused:
			suffixes = append(suffixes, layout.TxnIndexSuffix)
		}
		for _, suffix := range suffixes {
			if err := v.copier.Whole(g.Path(suffix)); err != nil {
				return err
			}
		}
	}
	return nil
}

// copyDamaged copies what recoveries have set aside, since the old directory will be removed.
func (v *move) copyDamaged() error {
	entries, err := v.log.Env.FS.List(v.log.Path())
	for _, e := range entries {
		if layout.IsSetAside(e.Name) && !e.Dir && err == nil {
			err = v.copier.Whole(filepath.Join(v.log.Path(), e.Name))
		}
	}
	return err
}

// completeCopy writes the files beside the segments, and last the mark that the copy is complete.
func (v *move) completeCopy(x partition.Exclusive) error {
	l := v.log
	list := l.Segments()
	keep := map[string]bool{}
	for _, g := range list.All {
		keep[filepath.Base(g.Path(""))] = true
	}
	if err := v.copier.Keep(keep); err != nil { // retention or eviction has taken the others
		return err
	}
	names := []string{
		layout.RemoteGuardName, layout.RemoteName, checkpoint.MirrorName, checkpoint.LostName, recovery.GapsName,
	}
	for _, name := range names {
		if err := v.copier.Whole(filepath.Join(l.Path(), name)); err != nil {
			return err
		}
	}
	if err := v.copier.Whole(filepath.Join(l.Path(), recovery.DamageName)); err != nil {
		return err
	}
	snapshot, epochs := x.Checkpoint.EncodeAll()
	if l.Err() != nil || l.DurableOffset() < l.LogEndOffset() || l.OpenCount() != v.openCount {
		return fmt.Errorf("the partition failed while it was moved: %w",
			errors.Join(partition.ErrStorage, l.Err()))
	}
	write := func(path string, content []byte) error {
		return vfs.WriteFileAtomic(l.Env.FS, path, v.future, content)
	}
	if err := write(layout.SegmentFile(v.future, l.LogEndOffset(), layout.SnapshotSuffix), snapshot); err != nil {
		return err
	}
	active := list.Active()
	aborted, err := active.Txns.Entries()
	if err == nil && len(aborted) > 0 {
		name := layout.SegmentFile(v.future, active.BaseOffset, layout.TxnCopySuffix)
		err = write(name, index.EncodeAbortedCopy(aborted))
	}
	if err != nil {
		return err
	}
	if err := write(filepath.Join(v.future, checkpoint.EpochsName), epochs); err != nil {
		return err
	}
	start := max(l.LogStartOffset(), l.Progress.RecordedStart.Load()) // a DeleteRecords may be under way
	if start > 0 && !partition.StartIsImplied(x.Edit, start) {
		if err := partition.WriteStart(l, v.future, start); err != nil {
			return err
		}
	}
	if err := checkpoint.WritePartitionMetadata(l.Env.FS, v.future, l.TopicID); err != nil {
		return err
	}
	return write(filepath.Join(v.future, layout.MovedName), nil)
}
