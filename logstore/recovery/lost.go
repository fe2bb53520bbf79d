package recovery

import (
	"kaas/internal/base/vfs"
	"kaas/logstore/checkpoint"
)

// noteLostStart tells mirrors of the offsets before the first segment that nobody is known to have
// deleted. A needless note only makes a mirror keep records for longer. So, unlike the report of
// missing segments, it needs no evidence of a loss: it is enough that no deletion is on record.
func (t *Task) noteLostStart(first int64) error {
	p := &t.plan
	from := p.MissingFrom(first)
	if !p.Tiered && !t.deletedWithoutCheckpoint() {
		from = min(from, p.LogStart)
	}
	err := checkpoint.NoteLost(t.FS, t.Dir, from, first)
	if vfs.IsFull(err) { // the log must open, or retention could not make room
		t.Unnoted = checkpoint.LostRange{From: from, To: first}
		return nil
	}
	return err
}

// deletedWithoutCheckpoint reports whether retention explains a first segment beyond the recorded
// log start. Ours goes on when a full disk refuses the checkpoint, and Kafka's records no such start.
func (t *Task) deletedWithoutCheckpoint() bool {
	p := &t.plan
	if p.StartKnown || t.Arriving {
		return p.LastDeleted >= p.LogStart
	}
	return p.UsedByKafka && p.Point > 0
}
