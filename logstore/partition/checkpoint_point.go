package partition

import (
	"errors"
	"io/fs"
	"path/filepath"

	"kaas/internal/vfs"
	"kaas/logstore/checkpoint"
	"kaas/logstore/index"
	"kaas/logstore/layout"
	"kaas/logstore/remotelog"
	"kaas/logstore/segment"
)

// AdvanceRecoveryPoint moves the recovery point up to what is synced, and reports whether it has written
// anything. The caller then records the point with Env.WriteOffsets.
func AdvanceRecoveryPoint(l *Log) (changed bool, err error) {
	if !l.Files().NeedsCheckpoint() || l.Err() != nil {
		return false, nil
	}
	c := l.BeginCheckpoint()
	defer c.End()
	return advance(c)
}

func advance(c Checkpoint) (changed bool, err error) {
	point, written, err := writeIndexesAndEpochs(c)
	if written {
		c.Log().Progress.RecoveryPoint.Store(point)
	}
	return written, err
}

// writeIndexesAndEpochs returns the offset below which a recovery may trust the files. written is
// false after an error, and if the log has failed.
func writeIndexesAndEpochs(c Checkpoint) (point int64, written bool, err error) {
	if err := WriteSealsIn(c); err != nil {
		return 0, false, err
	}
	active, ok := c.ActiveIndex()
	if !ok {
		return 0, false, nil
	}
	defer active.Segment.Release()
	if err := writeActiveIndex(c, active.Segment, active.Entries); err != nil {
		return 0, false, err
	}
	if err := writeEpochs(c); err != nil {
		return 0, false, err
	}
	if err := c.SyncNames(); err != nil {
		return 0, false, err
	}
	return active.Point, true, nil
}

func writeActiveIndex(c Checkpoint, g *segment.Segment, entries *index.Writable) error {
	defer c.NoteNames(g)
	return g.Index.WriteNew(entries)
}

func writeEpochs(c Checkpoint) error {
	l := c.Log()
	return c.WriteEpochs(func(file []byte) error {
		name := filepath.Join(l.Path(), checkpoint.EpochsName)
		return vfs.WriteFileAtomic(l.Dir().Commits.ChoreFS(), name, l.Path(), file)
	})
}

// WriteInnerSnapshot writes a snapshot at the end of a log with a fence, unless there is one.
// Appends may go on meanwhile.
func WriteInnerSnapshot(l *Log) error {
	c := l.BeginCheckpoint()
	defer c.End()
	if err := WriteSealsIn(c); err != nil {
		return err
	}
	s, err := c.TakeInnerSnapshot()
	if s == nil {
		return err
	}
	encoded := c.Encode(s.Producers) // before any return, because later snapshots wait for that
	end := s.End.Offset
	if l.Synced() < end {
		l.Files().Sync()
	}
	if _, written, err := writeIndexesAndEpochs(c); !written {
		return err
	}
	if all := l.Segments().All; l.Synced() < end || len(all) == 0 || all[len(all)-1] != s.Active {
		return nil // the log has failed, or a roll has taken a newer snapshot
	}
	if len(s.Aborted) > 0 {
		name, content := s.Active.Path(layout.TxnCopySuffix), index.EncodeAbortedCopy(s.Aborted)
		if err := vfs.WriteFileAtomic(l.Env.FS, name, l.Path(), content); err != nil {
			return err
		}
	}
	if err := vfs.WriteFileAtomic(l.Env.FS, snapshotName(l, end), l.Path(), encoded); err != nil {
		return err
	}
	c.InnerSnapshotWritten(s)
	return c.RemoveReplacedSnapshots()
}

// RecordStart durably keeps a log start in the partition's own directory, unless the segments imply
// it. That file goes where the partition goes, and the one of the log directory may be lost.
func RecordStart(l *Log, start int64) error {
	edit := l.BeginEditAnyway()
	defer edit.End()
	if start <= l.Progress.RecordedStart.Load() || StartIsImplied(edit, start) {
		return nil
	}
	if err := WriteStart(l, l.Path(), start); err != nil {
		return err
	}
	l.Progress.RecordedStart.Store(start)
	return nil
}

// StartIsImplied reports whether the first segment, local or remote, gives a log start.
func StartIsImplied(edit Edit, start int64) bool {
	l := edit.Log()
	all := l.Segments().All
	if len(all) == 0 || all[0].BaseOffset < start {
		return false
	}
	remote, err := remotelog.ReadSummary(l.Env.FS, l.Path())
	if errors.Is(err, fs.ErrNotExist) {
		return all[0].BaseOffset == start
	}
	return err == nil && remote.LogStart >= start
}

// WriteStart writes the file with a start of l into dir.
func WriteStart(l *Log, dir string, start int64) error {
	var offsets checkpoint.Offsets
	offsets.Add(l.Topic, l.ID, start)
	return offsets.Write(l.Env.FS, dir, layout.LogStartName)
}
