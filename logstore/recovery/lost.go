package recovery

import (
	"kaas/internal/base/vfs"
	"kaas/logstore/checkpoint"
)

// noteLostStart tells mirrors of the offsets before the first segment that nobody is known to have
// deleted. A needless note only makes a mirror keep records for longer. So, unlike the report of
// missing segments, it also trusts the log start of a handover, and one beside older .deleted files.
func (t *Task) noteLostStart(first int64) error {
	p := &t.plan
	from := p.MissingFrom(first)
	if !p.Tiered && (p.StartKnown || t.Arriving) && p.LastDeleted < p.LogStart {
		from = min(from, p.LogStart)
	}
	err := checkpoint.NoteLost(t.FS, t.Dir, from, first)
	if vfs.IsFull(err) { // the log must open, or retention could not make room
		t.Unnoted = checkpoint.LostRange{From: from, To: first}
		return nil
	}
	return err
}
