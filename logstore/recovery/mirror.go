package recovery

import (
	"fmt"

	"kaas/logstore/checkpoint"
)

// An ordinary log goes on behind offsets that it has lost, because they may have been acknowledged.
// A copy of another cluster's partition must not: its log end is its position, so it would never
// fetch those records again, and would pass for complete.

// fetchesAgain reports whether the log is a copy that gets everything from this offset on from its
// source again. So it is for what a power failure has torn, which is never known to be acknowledged.
func (t *Task) fetchesAgain(offset int64) bool {
	m := t.plan.Mirror
	return m.Following() && m.Stopped == "" && offset >= max(t.plan.Acknowledged, t.CleanedTo)
}

// StopCopy stops the log for good if it is a copy. It must succeed before the log goes on without
// the offsets [from, to). It needs only FS, Dir and Logger.
func (t *Task) StopCopy(from, to int64) error {
	m, err := checkpoint.ReadMirror(t.FS, t.Dir)
	if err != nil || from >= to || !m.Following() || m.Stopped != "" {
		return err
	}
	m.Stopped = fmt.Sprintf("the volume here has lost the offsets %d to %d of the copy; %s",
		from, to-1, checkpoint.StoppedCopyAdvice)
	if err := m.Write(t.FS, t.Dir); err != nil {
		return err
	}
	t.plan.Mirror = m
	t.Logger.Error("mirroring of a partition has stopped", "dir", t.Dir, "reason", m.Stopped)
	return nil
}
