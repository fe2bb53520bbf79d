package mirrored

import "kaas/logstore/checkpoint"

// NoteProgress durably records a time at which the source had no record beyond the present log end,
// with the two fields of checkpoint.Mirror that go with that time.
func (c Copy) NoteProgress(caughtUpMs int64, wasComplete bool, deleteRetentionMs *int64) error {
	if err := c.log.Files().SyncAll(); err != nil {
		return err
	}
	return c.Update(func(m *checkpoint.Mirror) {
		m.CaughtUpMs, m.WasComplete, m.DeleteRetentionMs = caughtUpMs, wasComplete, deleteRetentionMs
	})
}

// NoteKept durably records the source's log start if the copy does not follow it, or else 0.
func (c Copy) NoteKept(sourceStart int64) error {
	if m := c.log.Mirror().File; m != nil && m.KeptAt == sourceStart {
		return nil
	}
	return c.Update(func(m *checkpoint.Mirror) { m.KeptAt = sourceStart })
}

// NoteSkipped durably counts offsets that the source has lost before they were copied.
func (c Copy) NoteSkipped(count int64) error {
	return c.Update(func(m *checkpoint.Mirror) { m.SkippedOffsets += count })
}

// AdoptSourceTopicID durably records the id that a source's topic without one has been given.
func (c Copy) AdoptSourceTopicID(id [16]byte) error {
	return c.Update(func(m *checkpoint.Mirror) { m.SourceTopicID = checkpoint.UUIDString(id) })
}

// StopFollowing durably refuses further copied batches. The partition stays read-only.
func (c Copy) StopFollowing(reason string) error {
	return c.Update(func(m *checkpoint.Mirror) { m.Stopped = reason })
}
