package mirrored

import (
	"kaas/codec/batch"
	"kaas/codec/offsetgap"
	"kaas/internal/contain"
	"kaas/internal/vfs"
	"kaas/logstore/checkpoint"
	"kaas/logstore/layout"
	"kaas/logstore/partition"
	"kaas/logstore/producer"
	"kaas/logstore/recovery"
	"kaas/logstore/retention"
)

// Copy changes a mirrored log.
type Copy struct {
	rules
	log *partition.Log
}

// Of returns l as a copy.
func Of(l *partition.Log) Copy { return Copy{rules{logTarget{l}}, l} }

// Follow makes an empty log with Config.MirrorFollowing the copy of a source's partition, whose
// leader has sourceEpoch. It raises LeaderEpoch.
func (c Copy) Follow(sourceCluster string, sourceTopicID [16]byte, sourceEpoch int32) error {
	defer contain.Fatal()
	l := c.log
	servingEpoch, err := c.epochAbove(sourceEpoch)
	if err != nil {
		return err
	}
	file := &checkpoint.Mirror{
		Phase:         checkpoint.MirrorFollowing,
		SourceCluster: sourceCluster,
		SourceTopicID: checkpoint.UUIDString(sourceTopicID),
		ServingEpoch:  servingEpoch,
		CaughtUpMs:    l.Env.NowMs(),
	}
	if config := l.Config(); config.CleanupCompact {
		file.DeleteRetentionMs = new(config.DeleteRetentionMs)
	}
	if err := l.BecomeCopy(file); err != nil {
		return l.Wrap(err)
	}
	if err := c.dropGaps(); err != nil {
		l.Fail(err) // kaas-mirror is in force, and not written
		return err
	}
	return c.storePhase(file)
}

// dropGaps is for an empty log that was restored or lost before it became a copy.
func (c Copy) dropGaps() error {
	if c.log.Gaps().ResumeAt() == 0 {
		return nil
	}
	edit, err := c.log.BeginEdit()
	if err != nil {
		return err
	}
	defer edit.End()
	return edit.StoreGaps(recovery.Gaps{})
}

// RecordEpoch is the leader epoch that goes with the log end. In a copy that is the last copied
// epoch, or -1 before the first batch.
func (c Copy) RecordEpoch() int32 {
	serving := c.log.LeaderEpoch()
	if !c.log.Mirror().Following() {
		return serving
	}
	if copied, _ := c.log.Epochs().EndOffset(serving); copied < serving {
		return copied
	}
	return -1
}

// FollowStart moves the log start to the source's, as far as the high watermark allows.
func (c Copy) FollowStart(sourceStart int64) error {
	l := c.log
	if !l.Mirror().Copying() {
		return l.Wrap(partition.ErrNotFollowing)
	}
	_, err := retention.DeleteBefore(l, min(max(sourceStart, 0), l.HighWatermark()))
	return err
}

// SkipTo prepares for going on at the source's log start, which lies beyond the copy's end. It
// deletes all records, as the source has. It also forgets the producers, because the markers of
// their open transactions may be among the skipped offsets. The records go first, or those of an
// open transaction would become visible.
//
// It may be repeated. The log end stays, since the source's start can lie inside a batch. Append or
// FillSkipped moves it.
func (c Copy) SkipTo(sourceStart int64) error {
	defer contain.Fatal()
	l := c.log
	if err := l.Files().SyncAll(); err != nil {
		return err
	}
	end := l.LogEndOffset()
	if sourceStart <= end {
		return nil
	}
	if err := c.FollowStart(end); err != nil {
		return err
	}
	if err := c.forgetProducers(end); err != nil {
		return l.Wrap(partition.StorageError(err))
	}
	return c.skipped(end, sourceStart)
}

// forgetProducers durably empties the producer state of a log without records.
func (c Copy) forgetProducers(end int64) error {
	if end == 0 {
		return nil
	}
	l := c.log
	x := l.BeginExclusive()
	defer x.End()
	if err := partition.WriteSealsIn(x.Checkpoint); err != nil { // it may have a snapshot at end
		return err
	}
	if err := l.Err(); err != nil {
		return err
	}
	if l.LogStartOffset() != end || l.LogEndOffset() != end {
		return partition.ErrEndMoved
	}
	name := layout.SegmentFile(l.Path(), end, layout.SnapshotSuffix)
	if err := vfs.WriteFileAtomic(l.Env.FS, name, l.Path(), producer.New().Encode()); err != nil {
		return err
	}
	x.ForgetProducers()
	return nil
}

// FillSkipped moves the log end to the offset of SkipTo, for a source that has no record there yet.
func (c Copy) FillSkipped(sourceGaps ...offsetgap.Range) error {
	return c.fillSkipped(c.log.LogEndOffset(), max(c.RecordEpoch(), 0), sourceGaps...)
}

// storePhase stores a file with a new phase. After an error only a recovery can tell which phase
// the file has, so the log goes offline.
func (c Copy) storePhase(file *checkpoint.Mirror) error {
	err := logTarget{c.log}.Store(file)
	if err != nil {
		c.log.Fail(err)
	}
	return err
}

// logTarget is a log as the rules see it.
type logTarget struct{ *partition.Log }

func (l logTarget) SegmentBytes() int { return int(l.Config().SegmentBytes) }
func (l logTarget) NowMs() int64      { return l.Env.NowMs() }

func (l logTarget) Store(file *checkpoint.Mirror) error {
	edit, err := l.BeginEdit() // a move, a release or a recovery sees the old state or the new one
	if err != nil {
		return err
	}
	defer edit.End()
	if err := file.Write(l.Env.FS, l.Path()); err != nil {
		return l.Wrap(partition.StorageError(err))
	}
	if err := l.Env.Fence.Confirm(); err != nil {
		return l.Wrap(err)
	}
	edit.UpdateMirror(file)
	return nil
}

func (l logTarget) Append(run *partition.Checked) error {
	epoch := batch.View(run.Records).PartitionLeaderEpoch()
	_, err := l.Log.Append(run, &partition.AppendOptions{Origin: partition.OriginSource, LeaderEpoch: epoch})
	return err
}
