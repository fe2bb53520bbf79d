package doctor

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"

	"kaas/internal/limits"
	"kaas/internal/vfs"
	"kaas/logstore/checkpoint"
	"kaas/logstore/journal"
	"kaas/logstore/layout"
	"kaas/logstore/logfile"
	"kaas/logstore/producer"
	"kaas/logstore/recovery"
)

// partitionCheck is the check of one partition. It is also the plan of its repair.
type partitionCheck struct {
	*run
	*partition
	findings
	walker *logfile.Walker

	plan      *recovery.Plan
	stop      *recovery.StopMark // nil: the last stop was not clean
	endFloor  int64
	journaled []journal.Run
	segments  []*segmentCheck
	snapshots []int64 // of intact snapshots, ascending

	txns               transactions
	lacks              lacks
	batches, sizeBytes int64

	remote *Remote // nil: it has no remote segments, or their list is lost
	relist bool    // a repair writes kaas-remote from the bucket
}

func (r *run) checkPartition(p *partition, walker *logfile.Walker) *partitionCheck {
	c := &partitionCheck{run: r, partition: p, walker: walker}
	if err := c.check(); err != nil && !(errors.Is(err, fs.ErrNotExist) && p.dir.inUse) {
		c.failed(kindPartition, p.path, "", err, nil)
		p.unchecked = true
	}
	for i := range c.findings {
		c.findings[i].partition = p.path
	}
	return c
}

func (c *partitionCheck) file(base int64, suffix string) string {
	return layout.SegmentFile(c.path, base, suffix)
}

// known returns what a start would know of the partition, without the journal.
func (p *partition) known() recovery.Known {
	k := recovery.Known{Key: p.key, CleanedTo: -1, UsedByKafka: p.dir.usedByKafka}
	if p.inPlace && recovery.Describes(p.dir.state.Listed[p.key].TopicID, p.topicID) {
		k = p.dir.state.Known(p.key, p.dir.usedByKafka)
	}
	k.Journal = nil
	return k
}

func (c *partitionCheck) check() (err error) {
	known := c.known().For(c.topicID)
	known.Acknowledged = max(known.Acknowledged, c.journaledEnd)
	if c.inPlace {
		known.Journal = c.dir.state.Journal
	}
	if c.plan, err = recovery.ReadPlan(c.fs, c.path, known); err != nil {
		return err
	}
	c.stop, c.endFloor = known.Stop, c.plan.EndFloor()
	c.checkOtherFiles()
	c.checkSmallFiles()
	c.checkJournal(&c.findings, c.path, c.plan.Kept, c.plan.KeptErr, c.dir.inUse)
	for _, j := range c.plan.Journals {
		runs, err := j.Runs(c.plan.Point)
		if err != nil {
			return err
		}
		c.journaled = append(c.journaled, runs...)
	}
	for _, g := range c.plan.Segments {
		if !c.plan.Deleted(g.Next) {
			c.segments = append(c.segments, &segmentCheck{PlannedSegment: g})
		}
	}
	c.checkStart()
	if err := c.checkRemote(); err != nil {
		return err
	}
	for _, g := range c.segments {
		if err := c.checkSegment(g); errors.Is(err, fs.ErrNotExist) && c.dir.inUse {
			clear(c.txns.open) // retention or compaction has removed it
		} else if err != nil {
			clear(c.txns.open)
			c.failed(kindBatch, g.File, remedyRecords, err, nil)
		}
	}
	c.settleOpenTransactions()
	return nil
}

// checkOtherFiles reports the files that hold batches and are no part of the log.
func (c *partitionCheck) checkOtherFiles() {
	for _, s := range c.plan.Swaps {
		if s.Stray != nil {
			c.add(Fault, kindSwap, s.File, "Stop the broker and run kaas doctor --repair, which sets it aside, as a start does. The segments stay.", "%v", s.Stray)
		}
	}
	for _, name := range c.plan.StraySwaps {
		c.add(Note, kindSetAside, name, "", "a stray swap file that was set aside; it is not served")
	}
	for _, name := range c.plan.Foreign {
		if _, suffix, _ := layout.ParseSegmentFile(filepath.Base(name)); suffix != layout.LogSuffix && strings.HasSuffix(suffix, layout.LogSuffix) {
			c.add(Unchecked, kindRead, name, "Move it out of the partition's directory.", "the name is not that of a segment, so the broker ignores the file")
		}
	}
}

func (c *partitionCheck) readSnapshot(offset int64) (*producer.States, error) {
	b, err := vfs.ReadFile(c.fs, c.file(offset, layout.SnapshotSuffix), limits.StoreFileBytes)
	if err != nil {
		return nil, err
	}
	return producer.Decode(b)
}

func (c *partitionCheck) checkSmallFiles() {
	removable := func(name string, err error) {
		if name = filepath.Join(c.path, name); err != nil && !errors.Is(err, fs.ErrNotExist) {
			c.failed(kindCheckpoint, name, remedyRebuild, err, c.remover(c.dir, name))
		}
	}
	removable(checkpoint.EpochsName, new(checkpoint.Epochs).Load(c.fs, c.path))
	removable(layout.LogStartName, c.plan.LogStartErr)
	removable(layout.HandoverName, c.plan.HandoverErr)
	if err := c.plan.GapsErr; err != nil {
		c.failed(kindCheckpoint, filepath.Join(c.path, recovery.GapsName), remedyRebuild, err, func() error {
			return c.plan.Gaps.Write(c.keepers[c.dir.root], c.path)
		})
	}
	if err := c.plan.MirrorErr; err != nil {
		const remedy = "No repair can tell whether the partition was promoted."
		c.failed(kindCheckpoint, filepath.Join(c.path, checkpoint.MirrorName), remedy, err, nil)
	}
	for _, offset := range c.plan.Snapshots {
		name := c.file(offset, layout.SnapshotSuffix)
		if _, err := c.readSnapshot(offset); err == nil {
			c.snapshots = append(c.snapshots, offset)
		} else if !errors.Is(err, fs.ErrNotExist) {
			c.failed(kindSnapshot, name, remedyRebuild, err, c.remover(c.dir, name))
		}
	}

	name := filepath.Join(c.path, checkpoint.MetadataName)
	id, err := checkpoint.ReadPartitionMetadata(c.fs, c.path)
	if err == nil && id != c.topicID {
		err = fmt.Errorf("the file is missing or damaged: the topic id is %s", checkpoint.UUIDString(c.topicID))
	}
	if err != nil && c.topicID != [16]byte{} {
		c.failed(kindCheckpoint, name, remedyRebuild, err, func() error { return checkpoint.WritePartitionMetadata(c.keepers[c.dir.root], c.path, c.topicID) })
	} else if err != nil {
		c.failed(kindCheckpoint, name, "Start the broker, which writes it again.", err, nil)
	}
}

// checkStart reports missing first segments. A running broker may have deleted them since its checkpoints were read.
func (c *partitionCheck) checkStart() {
	first := c.endFloor
	if len(c.segments) > 0 {
		first = c.segments[0].Base
	} else {
		c.plan.StartKnown = true // retention leaves a segment
	}
	if start := c.plan.MissingFrom(first); start < first && (!c.dir.inUse || len(c.segments) == 0) {
		for _, r := range c.plan.Gaps.Outside(start, first) {
			c.add(Fault, kindGap, c.path, remedyRecords, "the segments with the offsets %d to %d are missing", r.From, r.To-1).Offset = r.From
			c.lacks.add(&lack{kind: missingBytes, from: r.From, to: r.To})
		}
	}
	c.txns.open = map[int64]*transaction{}
}
