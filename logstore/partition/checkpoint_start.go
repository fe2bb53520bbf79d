package partition

import (
	"errors"
	"io/fs"

	"kaas/logstore/checkpoint"
	"kaas/logstore/layout"
	"kaas/logstore/remotelog"
)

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
