// Package handover lets a partition's directory leave its log directory, for another broker or for
// the trash. The checkpoint files of the log directory stay behind, so what they say about the log
// goes into a file in its own directory.
package handover

import (
	"errors"
	"io/fs"
	"path/filepath"

	"kaas/internal/base/vfs"
	"kaas/internal/storage/checkpointer"
	"kaas/internal/storage/locallog"
	"kaas/logstore/checkpoint"
	"kaas/logstore/layout"
	"kaas/logstore/recovery"
)

// Write makes the directory of a paused and synced log complete by itself, so that its next holder
// reads nothing of the log. Nothing that it writes is wrong if the log stays.
func Write(l *locallog.Log) error {
	stop, err := checkpointer.Finish(l)
	if err != nil {
		return err
	}
	edit := l.BeginEditAnyway()
	defer edit.End()
	h := recovery.Handover{
		Stop:         stop,
		Point:        l.Progress.RecoveryPoint.Load(),
		CleanedTo:    l.Progress.CleanedTo.Load(),
		Acknowledged: l.Durable(),
		LogStart:     l.Progress.StartToRecord(l.Start()),
	}
	for _, g := range l.Segments().All {
		if g.Linked {
			h.LinkedBelow = g.EndOffset.Load()
		}
	}
	if err := write(l, h); err != nil {
		return err
	}
	return l.Err()
}

// WriteBounds records only the start and the acknowledged end of a paused and synced log, which
// tell a lost segment from a deleted or an unfinished one. What a previous holder has written stays.
func WriteBounds(l *locallog.Log) error {
	edit := l.BeginEditAnyway()
	defer edit.End()
	h, err := recovery.ReadHandover(l.Env.FS, l.Path())
	if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, checkpoint.ErrDamaged) {
		return err
	}
	start, end := l.Progress.StartToRecord(l.Start()), l.Durable()
	if end <= h.Acknowledged && start <= h.LogStart {
		return nil
	}
	h.Acknowledged = max(h.Acknowledged, end)
	h.LogStart = max(h.LogStart, start)
	return write(l, h)
}

func write(l *locallog.Log, h recovery.Handover) error {
	return vfs.WriteFileAtomic(l.Env.FS, filepath.Join(l.Path(), layout.HandoverName), l.Path(), h.Encode())
}
