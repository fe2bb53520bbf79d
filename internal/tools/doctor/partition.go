package doctor

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"kaas/internal/base/limits"
	"kaas/internal/base/logscan"
	"kaas/internal/base/vfs"
	"kaas/logstore/checkpoint"
	"kaas/logstore/journal"
	"kaas/logstore/layout"
	"kaas/logstore/producer"
	"kaas/logstore/recovery"
)

// partitionCheck is the check of one partition. It is also the plan of its repair.
type partitionCheck struct {
	*run
	*partition
	findings
	walker *logscan.Walker

	// known is what a start would know of the log from checkpoints.
	known        recovery.Task
	acknowledged int64 // the offsets below it were acknowledged
	linkedBelow  int64
	journaled    []journal.Run

	names     map[string]bool
	segments  []*segmentCheck
	snapshots []int64 // of intact snapshots, ascending
	// boundaries are offsets at which files show that a segment once began.
	boundaries []int64
	setAside   map[int64][]string // .damaged files by their first offset

	txns               transactions
	lacks              lacks
	batches, sizeBytes int64
}

func (r *run) checkPartition(p *partition, walker *logscan.Walker) *partitionCheck {
	c := &partitionCheck{run: r, partition: p, walker: walker, names: map[string]bool{}, setAside: map[int64][]string{}}
	if err := c.check(); err != nil && !(errors.Is(err, fs.ErrNotExist) && p.dir.inUse) {
		c.failed(kindPartition, p.path, "", err, nil)
	}
	for i := range c.findings {
		c.findings[i].partition = p.path
	}
	return c
}

func (c *partitionCheck) file(base int64, suffix string) string {
	return layout.SegmentFile(c.path, base, suffix)
}

func (c *partitionCheck) has(base int64, suffix string) bool {
	return c.names[filepath.Base(c.file(base, suffix))]
}

// task returns a recovery of the partition as a start would make it, without the journal.
func (p *partition) task() recovery.Task {
	t := recovery.Task{Dir: p.path, Durable: -1, CleanedTo: -1, UsedByKafka: p.dir.usedByKafka}
	if listed := p.dir.state.Listed[p.key].TopicID; p.inPlace && (listed == [16]byte{} || listed == p.topicID) {
		p.dir.state.Tell(p.key, &t)
	}
	t.Journal = nil
	return t
}

func (c *partitionCheck) check() error {
	entries, err := c.fs.List(c.path)
	if err != nil {
		return err
	}
	c.known = c.task()
	c.sortFiles(entries)
	c.checkSmallFiles()
	c.acknowledged = max(c.acknowledged, c.known.Acknowledged, c.known.Point, c.journaledEnd)
	for _, j := range []*journal.Contents{c.dir.state.Journal, c.readJournal(&c.findings, c.path, entries, c.dir.inUse)} {
		if j != nil && c.inPlace {
			own := j.Of(c.key.Topic, c.key.Partition, c.topicID)
			runs, err := own.Runs(c.known.Point)
			if err != nil {
				return err
			}
			c.journaled, c.acknowledged = append(c.journaled, runs...), max(c.acknowledged, own.EndOffset())
		}
	}
	if err := c.listSegments(entries); err != nil {
		return err
	}
	c.checkStart()
	for _, g := range c.segments {
		if err := c.checkSegment(g); errors.Is(err, fs.ErrNotExist) && c.dir.inUse {
			clear(c.txns.open) // retention or compaction has removed it
		} else if err != nil {
			clear(c.txns.open)
			c.failed(kindBatch, g.name, remedyRecords, err, nil)
		}
	}
	c.settleOpenTransactions()
	return nil
}

func (c *partitionCheck) sortFiles(entries []vfs.Entry) {
	for _, e := range entries {
		c.names[e.Name] = !e.Dir
		name := filepath.Join(c.path, e.Name)
		base, suffix, ok := layout.ParseSegmentFile(e.Name)
		if from, _, damaged := layout.ParseDamagedFile(e.Name); damaged {
			c.setAside[from] = append(c.setAside[from], name)
		} else if layout.IsSetAside(e.Name) {
			c.add(Note, kindSetAside, name, "", "a stray swap file that was set aside; it is not served")
		} else if ok && (suffix == layout.IndexSuffix || suffix == layout.TxnIndexSuffix) {
			c.boundaries = append(c.boundaries, base)
		}
		if !ok || suffix != layout.SnapshotSuffix {
			continue
		}
		if _, err := c.readSnapshot(base); err == nil {
			c.snapshots, c.acknowledged = append(c.snapshots, base), max(c.acknowledged, base)
		} else if !errors.Is(err, fs.ErrNotExist) {
			c.failed(kindSnapshot, name, remedyRebuild, err, c.remover(c.dir, name))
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
	starts, err := checkpoint.ReadOffsets(c.fs, filepath.Join(c.path, layout.LogStartName), 1)
	removable(layout.LogStartName, err)
	for _, start := range starts {
		c.known.LogStart = max(c.known.LogStart, start[0])
	}
	h, err := recovery.ReadHandover(c.fs, c.path)
	removable(layout.HandoverName, err)
	k := &c.known
	k.Point, k.LogStart, k.CleanedTo = max(k.Point, h.Point), max(k.LogStart, h.LogStart), max(k.CleanedTo, h.CleanedTo)
	k.Acknowledged, c.linkedBelow = max(k.Acknowledged, h.Acknowledged), h.LinkedBelow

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

// listSegments finds the segments as a start would, after it has finished an interrupted compaction.
func (c *partitionCheck) listSegments(entries []vfs.Entry) error {
	swaps, err := recovery.JudgeSwaps(c.fs, c.path, entries)
	if err != nil {
		return err
	}
	for _, s := range swaps {
		if s.Stray != nil {
			c.add(Fault, kindSwap, s.File, "Stop the broker and run kaas doctor --repair, which sets it aside, as a start does. The segments stay.", "%v", s.Stray)
		}
	}
	for _, e := range entries {
		base, suffix, ok := layout.ParseSegmentFile(e.Name)
		g := &segmentCheck{base: base, next: -1, name: filepath.Join(c.path, e.Name)}
		g.swapping = slices.ContainsFunc(swaps, func(s recovery.Swap) bool { return s.File == g.name && s.Stray == nil })
		switch {
		case !ok || e.Dir:
			continue
		case g.swapping:
		case suffix != layout.LogSuffix && strings.HasSuffix(suffix, layout.LogSuffix):
			c.add(Unchecked, kindRead, g.name, "Move it out of the partition's directory.", "the name is not that of a segment, so the broker ignores the file")
			continue
		case suffix != layout.LogSuffix || slices.ContainsFunc(swaps, func(s recovery.Swap) bool { return s.Replaces(base) }):
			continue
		}
		if n := len(c.segments); n > 0 {
			c.segments[n-1].next = base
			if c.has(c.segments[n-1].base, layout.SumsSuffix) {
				c.acknowledged = max(c.acknowledged, base)
			}
		}
		c.segments = append(c.segments, g)
	}
	// Segments below the log start are being deleted.
	c.segments = slices.DeleteFunc(c.segments, func(g *segmentCheck) bool { return g.next >= 0 && g.next <= c.known.LogStart })
	return nil
}

// checkStart reports missing first segments. Retention may delete before it can record the new log
// start, but then it leaves files with the suffix .deleted.
func (c *partitionCheck) checkStart() {
	start, first := max(c.known.LogStart, c.known.ListedStart), c.acknowledged
	if len(c.segments) > 0 {
		first = c.segments[0].base
	}
	known := c.known.StartKnown && !c.dir.inUse || len(c.segments) == 0
	for name := range c.names {
		known = known && !strings.HasSuffix(name, layout.DeletedSuffix)
	}
	if known && start < first {
		c.add(Fault, kindGap, c.path, remedyRecords, "the segments with the offsets %d to %d are missing", start, first-1).Offset = start
		c.lacks.add(&lack{kind: missingBytes, from: start, to: first})
	}
	c.txns.open = map[int64]*transaction{}
}
