package logstore

import (
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"kaas/internal/base/vfs"
	"kaas/logstore/index"
	"kaas/logstore/layout"
	"kaas/logstore/mark"
	"kaas/logstore/segment"
)

const (
	// takeoverTailBytes is how much a partition on a shared volume may grow before its producer state and indexes are written
	// again. A takeover reads and copies what follows them.
	takeoverTailBytes = 16 << 20
	// takeoverShortTailBytes replaces takeoverTailBytes while the tails of a store add up to more than takeoverTailsBytes. A
	// snapshot takes five syncs or more, so more frequent ones would undo what the commit journal saves.
	takeoverShortTailBytes = 4 << 20
	takeoverTailsBytes     = 128 << 20
	// takeoverTailInterval is how often the partitions are compared with takeoverTailBytes. It bounds the rate of snapshots of a
	// fast partition.
	takeoverTailInterval = 500 * time.Millisecond
)

// A takeover trusts a partition's files up to its newest producer snapshot, and reads and copies the tail behind it. So in shared
// mode snapshots are also written inside the active segment, and each gets its name only when everything below its offset is
// durable in the partition's own directory: the log, the indexes and the leader epochs.

// tailState is what a partition in shared mode knows of its snapshots.
type tailState struct {
	from     mark.Mark // the log end at the last writeTailSnapshot; written with Partition.writeOutMu held
	replaced []int64   // offsets of snapshots to remove once a newer one is written; guarded by Partition.mu
	// recallAtMs is when recall is due, or 0.
	recallAtMs atomic.Int64
}

// tailLimit is how long a tail may be. It is lower while the tails are long together, because a failover reads all of them.
func (s *Store) tailLimit() int64 {
	total := int64(0)
	for _, p := range s.All() {
		total += p.tailBytes()
	}
	if total > takeoverTailsBytes {
		return takeoverShortTailBytes
	}
	return takeoverTailBytes
}

// snapshotTailsAbove writes a snapshot of each partition whose tail is longer than bytes. It does nothing without a fence.
func (s *Store) snapshotTailsAbove(bytes int64) {
	if !s.Shared() {
		return
	}
	for _, p := range s.All() {
		if s.shared.stopping() {
			return
		}
		if p.tailBytes() <= bytes || p.Err() != nil {
			continue
		}
		p.headMu.Lock() // the directory keeps its name meanwhile
		err := p.writeTailSnapshot()
		p.headMu.Unlock()
		if err != nil && s.fence.Err() == nil {
			s.shared.warnings.Warn(s.logger, "producer snapshot not written; a takeover reads more", "topic", p.topic, "partition", p.id, "error", err)
		}
	}
}

// tailBytes is how much the active segment has grown since its last snapshot. Each roll has a snapshot of its own.
func (p *Partition) tailBytes() int64 {
	from, end := p.tail.from.Load(), p.end.Position()
	if from.Base != end.Base {
		return end.At
	}
	return end.At - from.At
}

// writeTailSnapshot writes a snapshot at the log end, unless there is one. Appends may go on meanwhile.
func (p *Partition) writeTailSnapshot() error {
	p.writeOutMu.Lock()
	defer p.writeOutMu.Unlock()
	if err := p.writeOutLocked(); err != nil {
		return err
	}
	p.mu.Lock()
	end, g := p.end.Position(), p.active.Load()
	if p.failure.Load() != nil || len(p.pending) > 0 { // a roll came in between, and the janitor writes its snapshot
		p.mu.Unlock()
		return nil
	}
	if end.At == 0 || p.producers.SnapshotOffset == end.Offset {
		p.mu.Unlock()
		p.tail.from.Store(end)
		return p.removeReplacedSnapshots()
	}
	aborted, err := g.AbortedTxns()
	if err != nil {
		p.mu.Unlock()
		return err
	}
	snapshot := p.producers.Snapshot()
	p.mu.Unlock()
	encoded := snapshot.Encode(&p.mu) // before any return: snapshots must be encoded in the order in which they were taken

	if p.end.Synced() < end.Offset {
		p.syncFiles()
	}
	if _, written, err := p.writeIndexesAndEpochs(); !written || p.end.Synced() < end.Offset || p.active.Load() != g {
		return err // without one the partition has failed or rolled
	}
	if len(aborted) > 0 {
		if err := vfs.WriteFileAtomic(p.store.fs, g.Path(layout.TxnCopySuffix), p.path(), index.EncodeAbortedCopy(aborted)); err != nil {
			return err
		}
	}
	if err := vfs.WriteFileAtomic(p.store.fs, layout.SegmentFile(p.path(), end.Offset, layout.SnapshotSuffix), p.path(), encoded); err != nil {
		return err
	}
	p.tail.from.Store(end)
	p.noteTailSnapshot(end.Offset)
	return p.removeReplacedSnapshots()
}

// noteTailSnapshot records that the snapshot at offset is written.
func (p *Partition) noteTailSnapshot(offset int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.producers.SnapshotOffset >= offset { // a roll has taken a newer one
		p.tail.replaced = append(p.tail.replaced, offset)
		return
	}
	p.noteReplacedSnapshot()
	changed := p.producers.Changed && p.end.Offset() > offset
	p.producers.SnapshotTaken(offset)
	p.producers.Changed = changed
}

// noteReplacedSnapshot is called before a newer snapshot takes the place of the current one.
//
// +checklocks:p.mu
func (p *Partition) noteReplacedSnapshot() {
	if offset, g := p.producers.SnapshotOffset, p.active.Load(); p.tail != nil && g != nil && offset > g.BaseOffset {
		p.tail.replaced = append(p.tail.replaced, offset)
	}
}

// removeReplacedSnapshots removes the snapshots inside segments that a written one has replaced. Those at the base offset of a
// segment stay as long as the segment.
//
// +checklocks:p.writeOutMu
func (p *Partition) removeReplacedSnapshots() error {
	if p.tail == nil {
		return nil
	}
	p.mu.Lock()
	var replaced []int64
	if len(p.pending) == 0 && p.failure.Load() == nil {
		replaced, p.tail.replaced = p.tail.replaced, nil
	}
	all := p.segments.Load().All
	p.mu.Unlock()
	var errs []error
	for _, offset := range replaced {
		if !slices.ContainsFunc(all, func(g *segment.Segment) bool { return g.BaseOffset == offset }) {
			errs = append(errs, p.removeSnapshot(offset))
		}
	}
	return errors.Join(errs...)
}

// writeBeforeSnapshot writes what must be durable before the snapshot at the end of the sealed segment g. alive says that the
// caller holds a reference of g.
//
// +checklocks:p.writeOutMu
func (p *Partition) writeBeforeSnapshot(g *segment.Segment, alive bool) error {
	if alive {
		if err := g.WriteSealed(); err != nil {
			return err
		}
	}
	return p.writeEpochs()
}
