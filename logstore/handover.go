package logstore

import (
	"path/filepath"

	"kaas/internal/vfs"
	"kaas/logstore/layout"
	"kaas/logstore/partition"
	"kaas/logstore/recovery"
)

// A partition's directory can leave its log directory, for another broker or for the trash. The
// checkpoint files of the log directory stay behind, so this file writes what they say about the
// log into the partition's own directory.

// writeHandover makes the directory of a paused and synced log complete by itself, so that its next holder
// reads nothing of the log. Nothing that it writes is wrong if the log stays.
func writeHandover(l *partition.Log) error {
	stop, err := partition.FinalCheckpoint(l)
	if err != nil {
		return err
	}
	if err := writeHandoverFile(l, stop); err != nil {
		return err
	}
	return l.Err()
}

// writeHandoverBounds is for a paused and synced log that leaves although writeHandover has failed. It
// records the offsets that are known without writing any other file.
func writeHandoverBounds(l *partition.Log) error { return writeHandoverFile(l, nil) }

func writeHandoverFile(l *partition.Log, stop []int64) error {
	edit := l.BeginEditAnyway()
	defer edit.End()
	h := recovery.Handover{
		Stop:         stop,
		Point:        l.Progress.RecoveryPoint.Load(),
		CleanedTo:    l.Progress.CleanedTo.Load(),
		Acknowledged: l.DurableOffset(),
		LogStart:     l.Progress.StartToRecord(l.LogStartOffset()),
	}
	for _, g := range l.Segments().All {
		if g.Linked {
			h.LinkedBelow = g.EndOffset.Load()
		}
	}
	return vfs.WriteFileAtomic(l.Env.FS, filepath.Join(l.Path(), layout.HandoverName), l.Path(), h.Encode())
}
