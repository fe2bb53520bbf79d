package logstore

import (
	"errors"
	"fmt"

	"kaas/codec/batch"
	"kaas/internal/base/contain"
	"kaas/internal/storage/mirrored"
	"kaas/logstore/checkpoint"
	"kaas/logstore/validate"
)

// Package mirrored describes a mirrored partition, its file kaas-mirror and its two leader epochs.
//
// The file is replaced under headMu, and the fence is confirmed before anything depends on the new
// content. A broker that takes the partition over thus never finds records that are newer than the
// file. The caller runs one changing method of a partition at a time.

// Errors of mirrored partitions.
var (
	// ErrMirrored refuses a write to a partition that is not promoted.
	ErrMirrored = errors.New("the topic is mirrored from another cluster, and is read-only until " +
		"kaas mirror promote")
	// ErrNotFollowing refuses a step of the copy in a partition that is no copy, or no longer one.
	ErrNotFollowing = mirrored.ErrNotFollowing
	// ErrHasRecords refuses to make a copy of a partition that has been written to.
	ErrHasRecords = errors.New("the partition has records of its own")
)

// Mirror returns the content of kaas-mirror, which must not be changed. It is nil for a partition
// that has never followed a source.
func (p *Partition) Mirror() *checkpoint.Mirror { return p.mirror.File() }

// ReadOnly reports whether the partition is mirrored and not promoted.
func (p *Partition) ReadOnly() bool { return p.mirror.ReadOnly(p.config.Load().MirrorFollowing) }

// RecordEpoch is the leader epoch that goes with the log end: LeaderEpoch, or in a copy the last
// copied epoch. That is -1 before the first batch.
func (p *Partition) RecordEpoch() int32 {
	serving := p.LeaderEpoch()
	if !p.mirror.Following() {
		return serving
	}
	if copied, _ := p.EndOffsetForEpoch(serving); copied < serving {
		return copied
	}
	return -1
}

// Follow makes an empty partition with Config.MirrorFollowing the copy of a source's partition,
// whose leader has sourceEpoch. It raises LeaderEpoch.
func (p *Partition) Follow(sourceCluster string, sourceTopicID [16]byte, sourceEpoch int32) error {
	defer contain.Fatal()
	m := &checkpoint.Mirror{
		Phase:         checkpoint.MirrorFollowing,
		SourceCluster: sourceCluster,
		SourceTopicID: checkpoint.UUIDString(sourceTopicID),
		CaughtUpMs:    p.store.nowMs(),
	}
	if c := p.config.Load(); c.CleanupCompact {
		m.DeleteRetentionMs = new(c.DeleteRetentionMs)
	}
	var err error
	if m.ServingEpoch, err = p.asCopy().EpochAbove(sourceEpoch); err != nil {
		return err
	}
	if err := p.becomeCopy(m); err != nil {
		return p.wrap(err)
	}
	return p.storePhase(m)
}

// becomeCopy refuses other appends from now on, also if the configuration changes while the file
// is written.
func (p *Partition) becomeCopy(m *checkpoint.Mirror) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case p.mirror.File() != nil || !p.config.Load().MirrorFollowing:
		return ErrNotFollowing
	case p.end.Offset() > 0:
		return ErrHasRecords
	case p.frozen:
		return errFrozen
	}
	p.setMirror(m)
	return nil
}

// setMirror takes the state of a new copy, or of one that was recovered.
//
// +checklocks:p.mu
func (p *Partition) setMirror(m *checkpoint.Mirror) {
	p.mirror.Publish(m)
	if m == nil {
		return
	}
	p.leaderEpoch.Store(max(p.leaderEpoch.Load(), m.ServingEpoch))
	if m.Following() { // an epoch without records is not a copied one
		p.epochs.TruncateEnd(p.end.Offset())
		p.epochNoted = 0
		p.publishEpochs()
	}
}

// KeepEpochAbove durably raises the serving epoch of a copy if an epoch of the source has reached it.
func (p *Partition) KeepEpochAbove(sourceEpoch int32) error {
	return p.asCopy().KeepEpochAbove(sourceEpoch)
}

// NoteSourceEnd records the high watermark of a copy's source, in memory.
func (p *Partition) NoteSourceEnd(end int64) { p.mirror.NoteSourceEnd(end) }

// SourceEnd is what NoteSourceEnd was told last since the log was opened.
func (p *Partition) SourceEnd() (end int64, known bool) { return p.mirror.SourceEnd() }

// NoteCaughtUp durably records a time at which the source had no record beyond the present log end.
func (p *Partition) NoteCaughtUp(atMs int64) error {
	return p.updateSyncedCopy(func(m *checkpoint.Mirror) { m.CaughtUpMs = atMs })
}

// NoteProgress is NoteCaughtUp with the two fields of checkpoint.Mirror that go with that time.
func (p *Partition) NoteProgress(caughtUpMs int64, wasComplete bool, deleteRetentionMs *int64) error {
	return p.updateSyncedCopy(func(m *checkpoint.Mirror) {
		m.CaughtUpMs, m.WasComplete, m.DeleteRetentionMs = caughtUpMs, wasComplete, deleteRetentionMs
	})
}

// updateSyncedCopy is Copy.Update for a change that speaks of the present log end.
func (p *Partition) updateSyncedCopy(change func(*checkpoint.Mirror)) error {
	if err := p.syncAll(); err != nil {
		return err
	}
	return p.asCopy().Update(change)
}

// NoteKept durably records the source's log start if the copy does not follow it, or else 0.
func (p *Partition) NoteKept(sourceStart int64) error {
	if m := p.mirror.File(); m != nil && m.KeptAt == sourceStart {
		return nil
	}
	return p.asCopy().Update(func(m *checkpoint.Mirror) { m.KeptAt = sourceStart })
}

// NoteSkipped durably counts offsets that the source has lost before they were copied.
func (p *Partition) NoteSkipped(count int64) error {
	return p.asCopy().Update(func(m *checkpoint.Mirror) { m.SkippedOffsets += count })
}

// AdoptSourceTopicID durably records the id that a source's topic without one has been given.
func (p *Partition) AdoptSourceTopicID(id [16]byte) error {
	return p.asCopy().Update(func(m *checkpoint.Mirror) { m.SourceTopicID = checkpoint.UUIDString(id) })
}

// StopFollowing durably refuses further copied batches. The partition stays read-only.
func (p *Partition) StopFollowing(reason string) error {
	return p.asCopy().Update(func(m *checkpoint.Mirror) { m.Stopped = reason })
}

// stopLostCopy writes kaas-mirror into the new directory of a copy whose log ended at this offset.
// Without the file, the partition would pass for a local one.
func (p *Partition) stopLostCopy(end int64) error {
	if end == 0 || !p.config.Load().MirrorFollowing {
		return nil
	}
	m := checkpoint.Mirror{
		Phase:   checkpoint.MirrorFollowing,
		Stopped: "the volume here has lost the copy's directory; " + checkpoint.StoppedCopyAdvice,
	}
	return m.Write(p.store.fs, p.path())
}

// storePhase is storeMirror for a new phase. After an error only a recovery can tell which phase
// the file has, so the partition goes offline.
func (p *Partition) storePhase(m *checkpoint.Mirror) error {
	err := p.storeMirror(m)
	if err != nil {
		p.fail(err)
	}
	return err
}

// storeMirror replaces the file, and then puts its content in force.
func (p *Partition) storeMirror(m *checkpoint.Mirror) error {
	p.headMu.Lock() // a move, a release or a recovery sees the old state or the new one
	defer p.headMu.Unlock()
	if err := p.Err(); err != nil {
		return err
	}
	if err := m.Write(p.store.fs, p.path()); err != nil {
		return p.wrap(fmt.Errorf("%w: %w", ErrStorage, err))
	}
	if err := p.store.fence.Confirm(); err != nil {
		return p.wrap(err)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.mirror.Publish(m)
	p.leaderEpoch.Store(max(p.leaderEpoch.Load(), m.ServingEpoch))
	return nil
}

func (p *Partition) asCopy() mirrored.Copy { return p.mirror.Copy(copyLog{p}) }

// copyLog is a partition as a mirrored.Copy sees it; mirrored.Log has the contract.
type copyLog struct{ p *Partition }

func (l copyLog) LeaderEpoch() int32               { return l.p.LeaderEpoch() }
func (l copyLog) SegmentBytes() int                { return int(l.p.config.Load().SegmentBytes) }
func (l copyLog) NowMs() int64                     { return l.p.store.nowMs() }
func (l copyLog) Store(m *checkpoint.Mirror) error { return l.p.storeMirror(m) }
func (l copyLog) Wrap(err error) error             { return l.p.wrap(err) }

func (l copyLog) Append(run []byte, info validate.Info) error {
	o := AppendOptions{Origin: originCopy, LeaderEpoch: batch.View(run).PartitionLeaderEpoch()}
	_, err := l.p.appendValid(run, &info, o, appendRoute{toFile: true}, l.p.config.Load(), l.NowMs())
	return err
}
