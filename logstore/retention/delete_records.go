package retention

import (
	"errors"
	"fmt"

	"kaas/internal/contain"
	"kaas/internal/vfs"
	"kaas/logstore/layout"
	"kaas/logstore/partition"
)

// DeleteRecords answers the request of that name. An offset of -1 stands for the high watermark.
func DeleteRecords(l *partition.Log, before int64) (start int64, err error) {
	if l.ReadOnly() {
		return 0, l.Wrap(partition.ErrMirrored)
	}
	if before == -1 {
		before = l.HighWatermark()
	}
	if start, err = DeleteBefore(l, before); err != nil {
		return 0, err
	}
	return start, deleteLost(l, before)
}

// DeleteBefore durably moves the log start forward to an offset, deletes the segments below it, and
// returns the log start.
func DeleteBefore(l *partition.Log, before int64) (start int64, err error) {
	defer contain.Fatal()
	if err := l.Err(); err != nil {
		return 0, err
	}
	if high := l.HighWatermark(); before < 0 || before > high {
		err := fmt.Errorf("%w: %d, the high watermark is %d", partition.ErrOffsetOutOfRange, before, high)
		return 0, l.Wrap(err)
	}
	start = l.LogStartOffset()
	if before <= min(start, l.Progress.DurableStart.Load()) {
		return start, nil
	}
	before = max(before, start) // the answer names this offset, so it has to be durable
	if err := l.Env.Fence.Confirm(); err != nil {
		return 0, l.Wrap(err)
	}
	if err := makeStartDurable(l, before); err != nil {
		return 0, l.Wrap(partition.StorageError(err))
	}
	if err := l.Env.Fence.Confirm(); err != nil { // only now is it certain that a successor finds it
		return 0, l.Wrap(err)
	}
	l.Progress.DurableStart.Store(before)
	start = advanceStart(l, before)
	if err := ApplyLogStart(l); err != nil {
		l.Logger().Warn("records deleted, but their segments are not removed yet", "error", err)
	}
	return start, nil
}

// advanceStart also moves the start of a log that has gone offline, whose recovery begins there.
func advanceStart(l *partition.Log, offset int64) (start int64) {
	edit := l.BeginEditAnyway()
	defer edit.End()
	return edit.AdvanceStart(offset)
}

// makeStartDurable writes a log start. If the volume is full, it first deletes the whole segments
// below that offset, and then has the space to try again.
func makeStartDurable(l *partition.Log, start int64) error {
	err := writeStart(l, start)
	if !vfs.IsFull(err) {
		return err
	}
	if boundary, ok := deletableBoundary(l, start); ok {
		advanceStart(l, boundary)
		if applyErr := ApplyLogStart(l); applyErr != nil {
			return errors.Join(err, applyErr)
		}
		l.Env.Segments.FreeDeleted(l.Dir().Path)
		err = writeStart(l, start)
	}
	if !vfs.IsFull(err) {
		return err
	}
	if implied, syncErr := syncImpliedStart(l, start); !implied {
		return errors.Join(err, syncErr)
	}
	return nil
}

func writeStart(l *partition.Log, start int64) error {
	if err := partition.RecordStart(l, start); err != nil {
		return err
	}
	return l.Env.WriteOffsets(l.Dir(), map[*partition.Log]int64{l: start})
}

// deletableBoundary returns the end of the whole segments below start, if there are any.
func deletableBoundary(l *partition.Log, start int64) (boundary int64, ok bool) {
	list := l.Segments()
	switch at := list.Find(start); {
	case l.Err() != nil:
		return 0, false
	case at > 0:
		return list.All[at].BaseOffset, true
	case at == 0 && start == l.LogEndOffset(): // the only segment goes, and its successor begins there
		return start, true
	}
	return 0, false
}

// syncImpliedStart makes a log start durable without writing a file. That works if the segments
// below it are gone, and the first one begins there.
func syncImpliedStart(l *partition.Log, start int64) (implied bool, err error) {
	edit, err := l.BeginEdit()
	if err != nil {
		return false, nil // the caller reports the full volume, and the log its own failure
	}
	defer edit.End()
	if !partition.StartIsImplied(edit, start) {
		return false, nil
	}
	entries, err := l.Env.FS.List(l.Path())
	if err != nil {
		return false, err
	}
	for _, e := range entries { // a segment leaves the list even if its rename fails
		base, suffix, ok := layout.ParseSegmentFile(e.Name)
		if ok && suffix == layout.LogSuffix && base < start {
			return false, nil
		}
	}
	err = l.Env.FS.SyncDir(l.Path())
	return err == nil, err
}
