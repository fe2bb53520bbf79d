package recovery

import "fmt"

// An ordinary log goes on behind offsets that it has lost, because they may have been acknowledged.
// A copy of another cluster's partition must not: its log end is its position, so it would never
// fetch those records again, and would pass for complete.

// fetchesAgain reports whether the log is a copy that gets everything from this offset on from its
// source again. So it is for what a power failure has torn, which is never known to be acknowledged.
func (t *Task) fetchesAgain(offset int64) bool {
	m := t.plan.Mirror
	return m.Following() && m.Stopped == "" && offset >= max(t.plan.Acknowledged, t.CleanedTo)
}

// stopCopy stops a copy for good, before a placeholder hides that it has lost records.
func (t *Task) stopCopy(gaps []gap) error {
	m := t.plan.Mirror
	if len(gaps) == 0 || !m.Following() || m.Stopped != "" {
		return nil
	}
	stopped := *m
	stopped.Stopped = fmt.Sprintf("the volume here has lost the offsets %d to %d of the copy; delete "+
		"the topic here to copy it again, or keep the rest with kaas mirror promote --force",
		gaps[0].from, gaps[0].to-1)
	t.plan.Mirror = &stopped
	return stopped.Write(t.FS, t.Dir)
}
