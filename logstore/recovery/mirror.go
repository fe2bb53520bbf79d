package recovery

import (
	"fmt"
	"log/slog"

	"kaas/internal/vfs"
	"kaas/logstore/checkpoint"
)

// An ordinary log goes on behind offsets that it has lost, because they may have been acknowledged.
// A copy of another cluster's partition must not: its log end is its position, so it would never
// fetch those records again, and would pass for complete.

// fetchesAgain reports whether the log is a copy that gets everything from this offset on from its
// source again. That holds for what a power failure has torn, which is never known to be acknowledged.
func (p *Plan) fetchesAgain(offset int64) bool {
	return p.Mirror.Following() && p.Mirror.Stopped == "" && offset >= max(p.Acknowledged, p.CleanedTo)
}

// StopCopy stops a log for good if it is a copy. It must succeed before the log goes on without
// the offsets [from, to).
func StopCopy(fsys vfs.FS, logger *slog.Logger, dir string, from, to int64) error {
	d := directory{fs: fsys, logger: logger, path: dir, plan: new(Plan)}
	return d.stopCopy(from, to)
}

func (d *directory) stopCopy(from, to int64) error {
	m, err := checkpoint.ReadMirror(d.fs, d.path)
	if err != nil || from >= to || !m.Following() || m.Stopped != "" {
		return err
	}
	m.Stopped = fmt.Sprintf("the volume here has lost the offsets %d to %d of the copy; %s",
		from, to-1, checkpoint.StoppedCopyAdvice)
	if err := m.Write(d.fs, d.path); err != nil {
		return err
	}
	d.plan.Mirror = m
	d.logger.Error("mirroring of a partition has stopped", "dir", d.path, "reason", m.Stopped)
	return nil
}
