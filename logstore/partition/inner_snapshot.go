package partition

import (
	"errors"

	"kaas/internal/vfs"
	"kaas/logstore/index"
	"kaas/logstore/layout"
	"kaas/logstore/producer"
	"kaas/logstore/segment"
)

// A broker that takes a partition over trusts its files up to the newest snapshot, and reads and
// copies the records behind it. To keep those few, a log with a fence also gets snapshots inside
// its active segment. Each snapshot of such a log gets its name only when the records, indexes and
// epochs below it are durable in the partition's own directory.

// innerSnapshots is what a log with a fence knows of the producer snapshots inside its segments.
type innerSnapshots struct {
	last     segment.Mark // the log end at the newest one; written by a Checkpoint
	replaced []int64      // those to remove once a newer one is written; guarded by the append lock
}

// BytesSinceSnapshot is how much the active segment has grown since its last snapshot. Each roll
// has a snapshot of its own. The log must have a fence.
func (f Files) BytesSinceSnapshot() int64 {
	l := f.log
	last, end := l.snapshots.last.Load(), l.end.Position()
	if last.Base != end.Base {
		return end.At
	}
	return end.At - last.At
}

// InnerSnapshot is the state of a log at an offset inside its active segment.
type InnerSnapshot struct {
	Active    *segment.Segment
	End       segment.Position
	Producers *producer.Snapshot
	Aborted   []index.AbortedTxn // of the active segment
}

// TakeInnerSnapshot returns the state at the log end. It returns nil if that has a snapshot, if the
// log has failed, or if a roll has taken a snapshot that is not written yet.
func (c Checkpoint) TakeInnerSnapshot() (*InnerSnapshot, error) {
	l := c.log
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.Err() != nil || len(l.seals) > 0 {
		return nil, nil
	}
	end, g := l.end.Position(), l.segments.active.Load()
	if end.At == 0 || l.producers.SnapshotOffset == end.Offset {
		l.snapshots.last.Store(end)
		return nil, nil
	}
	aborted, err := g.Txns.Entries()
	if err != nil {
		return nil, err
	}
	return &InnerSnapshot{Active: g, End: end, Producers: l.producers.Snapshot(), Aborted: aborted}, nil
}

// InnerSnapshotWritten notes that s is durable.
func (c Checkpoint) InnerSnapshotWritten(s *InnerSnapshot) {
	l, offset := c.log, s.End.Offset
	l.snapshots.last.Store(s.End)
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.producers.SnapshotOffset >= offset { // a roll has taken a newer one
		l.snapshots.replaced = append(l.snapshots.replaced, offset)
		return
	}
	changed := l.producers.Changed && l.LogEndOffset() > offset
	l.snapshotTaken(offset)
	l.producers.Changed = changed
}

// snapshotTaken makes the snapshot at an offset the newest one.
//
// +checklocks:l.mu
func (l *Log) snapshotTaken(offset int64) {
	last, g := l.producers.SnapshotOffset, l.segments.active.Load()
	if l.snapshots != nil && g != nil && last > g.BaseOffset {
		l.snapshots.replaced = append(l.snapshots.replaced, last)
	}
	l.producers.SnapshotTaken(offset)
}

// RemoveReplacedSnapshots removes the inner snapshots that a written one has replaced. A snapshot
// at the base offset of a segment stays as long as the segment.
func (c Checkpoint) RemoveReplacedSnapshots() error {
	l := c.log
	if l.snapshots == nil {
		return nil
	}
	l.mu.Lock()
	var replaced []int64
	if len(l.seals) == 0 && l.Err() == nil {
		replaced, l.snapshots.replaced = l.snapshots.replaced, nil
	}
	list := l.Segments()
	l.mu.Unlock()
	var errs []error
	for _, offset := range replaced {
		if i := list.Find(offset); i < 0 || list.All[i].BaseOffset != offset {
			errs = append(errs, RemoveSnapshot(l, offset))
		}
	}
	return errors.Join(errs...)
}

// RemoveSnapshot removes the producer snapshot at an offset, if there is one.
func RemoveSnapshot(l *Log, offset int64) error {
	return vfs.RemoveIfExists(l.Env.FS, layout.SegmentFile(l.Path(), offset, layout.SnapshotSuffix))
}
