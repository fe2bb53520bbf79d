package recovery

import (
	"kaas/internal/base/vfs"
	"kaas/logstore/checkpoint"
)

// noteLostStart tells mirrors of the offsets before the first segment that nobody is known to have
// deleted.
func (t *Task) noteLostStart(first int64) error {
	from := t.plan.UndeletedFrom(first, t.Arriving)
	if from < t.plan.MissingFrom(first) {
		t.Logger.Warn("no deletion is on record for the offsets before the first segment; a standby keeps them",
			"dir", t.Dir, "from", from, "logStartOffset", first)
	}
	err := checkpoint.NoteLost(t.FS, t.Dir, from, first)
	if vfs.IsFull(err) { // the log must open, or retention could not make room
		t.Unnoted = checkpoint.LostRange{From: from, To: first}
		return nil
	}
	return err
}
