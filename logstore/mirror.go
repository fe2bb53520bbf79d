package logstore

import (
	"kaas/internal/base/offsetgap"
	"kaas/internal/storage/locallog"
	"kaas/internal/storage/mirrored"
	"kaas/logstore/checkpoint"
)

// Package mirrored describes a mirrored partition, its file kaas-mirror and its two leader epochs.
// The caller runs one changing method of a partition at a time.

// Errors of mirrored partitions.
var (
	// ErrMirrored refuses a write to a partition that is not promoted.
	ErrMirrored = locallog.ErrMirrored
	// ErrNotFollowing refuses a step of the copy in a partition that is no copy, or no longer one.
	ErrNotFollowing = locallog.ErrNotFollowing
	// ErrHasRecords refuses to make a copy of a partition that has been written to.
	ErrHasRecords = locallog.ErrHasRecords
	// ErrCopyOverlaps says that a batch of the source has offsets that the copy has used already.
	ErrCopyOverlaps = mirrored.ErrOverlaps
	// ErrEndMoved says that the log does not end where the caller saw it end, as after a recovery.
	ErrEndMoved = locallog.ErrEndMoved
)

// Mirror returns the content of kaas-mirror, which must not be changed. It is nil for a partition
// that has never followed a source.
func (p *Partition) Mirror() *checkpoint.Mirror { return p.log.Mirror().File }

// ReadOnly reports whether the partition is mirrored and not promoted.
func (p *Partition) ReadOnly() bool { return p.log.Mirror().ReadOnly(p.log.Config()) }

// RecordEpoch is the leader epoch that goes with the log end: LeaderEpoch, or in a copy the last
// copied epoch. That is -1 before the first batch.
func (p *Partition) RecordEpoch() int32 { return mirrored.Of(&p.log).RecordEpoch() }

// Follow makes an empty partition with Config.MirrorFollowing the copy of a source's partition,
// whose leader has sourceEpoch. It raises LeaderEpoch.
func (p *Partition) Follow(sourceCluster string, sourceTopicID [16]byte, sourceEpoch int32) error {
	return mirrored.Of(&p.log).Follow(sourceCluster, sourceTopicID, sourceEpoch)
}

// AppendCopied appends batches of the source unchanged, at their offsets. end is the log end for
// which they were fetched. A last batch that is cut short is dropped.
//
// It checks each batch's CRC and the order, and applies producer state. The source has enforced
// the rules for sizes, timestamps and sequences, and nothing is decompressed. Recovery and doctor
// take a gap in a segment for damage, so gaps are filled with batches without records.
//
// After an error, the batches before the one that caused it stay. It may raise LeaderEpoch.
func (p *Partition) AppendCopied(end int64, records []byte) error {
	return mirrored.Of(&p.log).Append(end, records)
}

// KeepEpochAbove durably raises the serving epoch of a copy if an epoch of the source has reached it.
func (p *Partition) KeepEpochAbove(sourceEpoch int32) error {
	return mirrored.Of(&p.log).KeepEpochAbove(sourceEpoch)
}

// FollowLogStart moves the log start of a copy to the source's, as far as the high watermark allows.
func (p *Partition) FollowLogStart(sourceStart int64) error {
	return mirrored.Of(&p.log).FollowStart(sourceStart)
}

// SkipTo prepares a copy for going on at the source's log start, which lies beyond its end. It
// deletes all records and forgets the producers, and may be repeated. The log end stays, since the
// source's start can lie inside a batch. AppendCopied or FillSkipped moves it.
func (p *Partition) SkipTo(sourceStart int64) error { return mirrored.Of(&p.log).SkipTo(sourceStart) }

// FillSkipped moves the log end to the offset of SkipTo, for a source that has no record there yet.
func (p *Partition) FillSkipped() error { return mirrored.Of(&p.log).FillSkipped() }

// NoteSourceEnd records the high watermark of a copy's source, in memory.
func (p *Partition) NoteSourceEnd(end int64) { p.sourceEndPlusOne.Store(end + 1) }

// SourceEnd is what NoteSourceEnd was told last since the log was opened.
func (p *Partition) SourceEnd() (end int64, known bool) {
	end = p.sourceEndPlusOne.Load() - 1
	return end, end >= 0
}

// NoteCaughtUp durably records a time at which the source had no record beyond the present log end.
func (p *Partition) NoteCaughtUp(atMs int64) error {
	return mirrored.Of(&p.log).UpdateSynced(func(m *checkpoint.Mirror) { m.CaughtUpMs = atMs })
}

// NoteProgress is NoteCaughtUp with the two fields of checkpoint.Mirror that go with that time.
func (p *Partition) NoteProgress(caughtUpMs int64, wasComplete bool, deleteRetentionMs *int64) error {
	return mirrored.Of(&p.log).UpdateSynced(func(m *checkpoint.Mirror) {
		m.CaughtUpMs, m.WasComplete, m.DeleteRetentionMs = caughtUpMs, wasComplete, deleteRetentionMs
	})
}

// NoteKept durably records the source's log start if the copy does not follow it, or else 0.
func (p *Partition) NoteKept(sourceStart int64) error {
	if m := p.Mirror(); m != nil && m.KeptAt == sourceStart {
		return nil
	}
	return mirrored.Of(&p.log).Update(func(m *checkpoint.Mirror) { m.KeptAt = sourceStart })
}

// NoteSkipped durably counts offsets that the source has lost before they were copied.
func (p *Partition) NoteSkipped(count int64) error {
	return mirrored.Of(&p.log).Update(func(m *checkpoint.Mirror) { m.SkippedOffsets += count })
}

// AdoptSourceTopicID durably records the id that a source's topic without one has been given.
func (p *Partition) AdoptSourceTopicID(id [16]byte) error {
	return mirrored.Of(&p.log).Update(func(m *checkpoint.Mirror) { m.SourceTopicID = checkpoint.UUIDString(id) })
}

// AdoptGap durably gives a copy the last of its source's gaps, if the copy ends in that one.
func (p *Partition) AdoptGap(source offsetgap.List) error {
	return mirrored.Of(&p.log).AdoptGap(source)
}

// StopFollowing durably refuses further copied batches. The partition stays read-only.
func (p *Partition) StopFollowing(reason string) error {
	return mirrored.Of(&p.log).Update(func(m *checkpoint.Mirror) { m.Stopped = reason })
}

// EndOfCopiedGap returns the first offset from epochEnd on that has a batch of the source. Outside
// the copied part of a mirrored partition, that is epochEnd itself. The errors are those of Read,
// and with noWait those of ReadNoWait.
func (p *Partition) EndOfCopiedGap(epochEnd int64, noWait bool) (int64, error) {
	return mirrored.Of(&p.log).EndOfGap(epochEnd, noWait)
}

// Promote makes a mirrored partition writable for good, and aborts its open transactions. It may be
// repeated after an error or a crash, and does nothing in a partition that is promoted or has never
// followed a source.
func (p *Partition) Promote() error { return mirrored.Of(&p.log).Promote() }

// ForcePromotion is Promote for a copy that may lack records of its source. New records follow a
// gap, so that none gets the offset of such a record.
func (p *Partition) ForcePromotion() error {
	if err := mirrored.Of(&p.log).PlaceGap(); err != nil {
		return err
	}
	return p.Promote()
}
