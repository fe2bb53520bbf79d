package partition

import (
	"fmt"
	"slices"

	"kaas/logstore/index"
	"kaas/logstore/layout"
	"kaas/logstore/producer"
	"kaas/logstore/segment"
)

// A checkpoint writes the files that let a recovery begin late: the indexes, the producer
// snapshots, the leader epochs and the log start. It then moves the log's recovery point.
//
// A recovery trusts these files, so each is written only after what it describes is durable:
//
//   - A snapshot says that the records before it were committed, and that the transaction index
//     has their aborted transactions. No recovery looks at those records again.
//   - The recovery point says that the segments, indexes and epochs below it are durable, with
//     their names.
//
// The janitor calls WriteSeals after each roll, and AdvanceRecoveryPoint at each checkpoint interval.
// A stop and a handover call FinalCheckpoint. docs/dev/formats/operations.md says what a crash in
// between leaves.

// Checkpoint is the right to write a log's indexes, producer snapshots and leader epochs. Its
// methods hand out consistent copies of what the log has in memory, and note what was written.
type Checkpoint struct{ log *Log }

// Log is the log whose files are being written.
func (c Checkpoint) Log() *Log { return c.log }

// BeginCheckpoint waits for the running checkpoint. The log may be offline or closed.
//
// +checklocksignore: the result stands for the lock.
func (l *Log) BeginCheckpoint() Checkpoint {
	l.checkpointMu.Lock()
	return Checkpoint{l}
}

// End lets the next checkpoint begin.
//
// +checklocksignore: c stands for the lock.
func (c Checkpoint) End() { c.log.checkpointMu.Unlock() }

// NeedsCheckpoint reports whether the files lack anything that a checkpoint writes.
func (f Files) NeedsCheckpoint() bool {
	l := f.log
	l.mu.Lock()
	defer l.mu.Unlock()
	moved := l.Synced() != l.Progress.RecoveryPoint.Load()
	return moved || l.epochs.Dirty || len(l.seals) > 0 || l.txnMissing
}

// Seal is a sealed segment whose index files are not written, and the producer snapshot at its end.
type Seal struct {
	Segment  *segment.Segment
	Snapshot *producer.Snapshot // nil: there is none to write
	End      int64
}

// Unwritten returns the segment list, and those of its sealed segments whose files are not written.
func (f Files) Unwritten() (all, unwritten []*segment.Segment) {
	l := f.log
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, seal := range l.seals {
		unwritten = append(unwritten, seal.Segment)
	}
	return l.Segments().All, unwritten
}

// WriteSeals calls write for each seal, oldest first, and forgets those for which it succeeds. held
// says that write has a reference to the segment, and is false if that was deleted.
//
// It leaves out the segments that are sealed meanwhile. Otherwise a log that rolls as fast as the
// disk syncs would keep the janitor from its other work. It stops without an error if the log fails.
func (c Checkpoint) WriteSeals(write func(seal Seal, held bool) error) error {
	l := c.log
	l.mu.Lock()
	left := len(l.seals)
	for left > 0 && len(l.seals) > 0 && l.Err() == nil {
		seal := l.seals[0]
		if c.syncsFirst(seal) {
			l.mu.Unlock()
			l.Files().Sync()
			l.mu.Lock()
			continue
		}
		held := seal.Segment.Acquire()
		l.mu.Unlock()
		err := write(seal, held)
		if held {
			seal.Segment.Release()
		}
		if err != nil {
			return err
		}
		l.mu.Lock()
		if len(l.seals) > 0 && l.seals[0].Segment == seal.Segment {
			l.seals[0] = Seal{} // the array would keep the snapshot in memory
			l.seals, left = l.seals[1:], left-1
		}
	}
	l.Env.Memory.countSegments(l)
	l.mu.Unlock()
	return nil
}

// syncsFirst reports whether a snapshot would promise too much yet. A recovery takes it as proof
// that the records before it were committed, and a takeover that they are in the files.
func (c Checkpoint) syncsFirst(seal Seal) bool {
	l := c.log
	return seal.End > l.DurableOffset() && l.Config().FlushMessages <= 1 ||
		l.Env.Fence != nil && seal.End > l.Synced()
}

// SyncSealed makes the size of a sealed segment durable. A failure takes the log offline, because
// a second sync would succeed without having written the pages.
func (c Checkpoint) SyncSealed(g *segment.Segment) error {
	err := c.log.end.SyncSealed(g)
	if err != nil {
		c.log.Fail(err)
	}
	return err
}

// Encode returns the file of a snapshot. Snapshots must be encoded in the order of their offsets.
func (c Checkpoint) Encode(s *producer.Snapshot) []byte { return s.Encode(&c.log.mu) }

// ActiveIndex is what a checkpoint writes of the active segment.
type ActiveIndex struct {
	Segment *segment.Segment
	Entries *index.Writable // nil: they were never loaded
	// Point is the offset below which a recovery may trust the log's files once they have all.
	Point int64
}

// ActiveIndex returns it with a reference to the segment. ok is false if the log has failed.
func (c Checkpoint) ActiveIndex() (active ActiveIndex, ok bool) {
	l := c.log
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.Err() != nil {
		return ActiveIndex{}, false
	}
	g := l.segments.active.Load()
	g.Index.RestartIfRebuilt()
	active = ActiveIndex{Segment: g, Entries: g.Index.Writable(), Point: l.Synced()}
	if len(l.seals) > 0 { // neither the files nor the size of an unwritten segment can be trusted
		unwritten := l.seals[0].Segment.BaseOffset
		active.Point = min(active.Point, max(unwritten, l.Progress.RecoveryPoint.Load()))
	}
	return active, g.Acquire()
}

// NoteNames follows a write of the index files of g, which may have created them.
func (c Checkpoint) NoteNames(g *segment.Segment) {
	if g.Index.MadeNames() {
		c.log.namesUnsynced = true
	}
}

// SyncNames makes the names of new index files durable. Without them, the next start would read
// whole segments.
func (c Checkpoint) SyncNames() error {
	l := c.log
	if !l.namesUnsynced {
		return nil
	}
	if err := l.Dir().Commits.ChoreFS().SyncDir(l.Path()); err != nil {
		return err
	}
	l.namesUnsynced = false
	return nil
}

// WriteEpochs calls write with the file of the leader epochs, if they have changed.
func (c Checkpoint) WriteEpochs(write func(file []byte) error) error {
	l := c.log
	l.mu.Lock()
	if !l.epochs.Dirty {
		l.mu.Unlock()
		return nil
	}
	file := l.epochs.Encode()
	l.epochs.Dirty = false
	l.mu.Unlock()
	err := write(file)
	if err != nil {
		l.mu.Lock()
		l.epochs.Dirty = true
		l.mu.Unlock()
	}
	return err
}

// WriteMissingAborted durably writes the entries of transaction indexes for which a recovery found
// no space. Appends add to the same files, so it writes under their lock.
func (c Checkpoint) WriteMissingAborted() error {
	l := c.log
	l.mu.Lock()
	missing := l.txnMissing
	l.mu.Unlock()
	if !missing {
		return nil
	}
	for _, g := range l.Segments().All {
		if err := c.writeMissingAbortedOf(g); err != nil {
			return fmt.Errorf("%s: %w", g.Path(layout.TxnIndexSuffix), err)
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.txnMissing = slices.ContainsFunc(l.Segments().All, lacksAborted)
	return nil
}

func lacksAborted(g *segment.Segment) bool { return g.Txns.Missing > 0 }

func (c Checkpoint) writeMissingAbortedOf(g *segment.Segment) error {
	l := c.log
	l.mu.Lock()
	missing := g.Txns.Missing
	if l.Err() != nil || missing == 0 {
		l.mu.Unlock()
		return nil
	}
	all, err := g.Txns.Entries()
	if err == nil {
		err = g.Txns.Write(all, missing)
	}
	l.mu.Unlock()
	if err == nil {
		err = g.Txns.SyncFile()
	}
	if err == nil {
		err = l.Env.FS.SyncDir(l.Path())
	}
	if err != nil {
		l.mu.Lock()
		g.Txns.Missing += missing // those that were appended meanwhile stand behind them
		l.mu.Unlock()
	}
	return err
}

// Final is the state of a log that takes no more appends.
type Final struct {
	Active   *segment.Segment
	End      int64
	Snapshot []byte // nil: the last snapshot has all that is known
}

// Final completes the time index of the active segment, and returns that state.
func (c Checkpoint) Final() (Final, error) {
	l := c.log
	l.mu.Lock()
	defer l.mu.Unlock()
	g := l.segments.active.Load()
	if g == nil {
		return Final{}, l.Err()
	}
	final := Final{Active: g, End: l.LogEndOffset()}
	if l.producers.Changed {
		final.Snapshot = l.producers.Encode()
	}
	l.writer.CompleteTimeIndex()
	return final, nil
}

// FinalWritten notes that the snapshot of Final is durable.
func (c Checkpoint) FinalWritten(final Final) {
	c.log.mu.Lock()
	defer c.log.mu.Unlock()
	c.log.producers.SnapshotTaken(final.End)
}

// Summary returns the number of producers and the last epoch of the table.
func (c Checkpoint) Summary() (producers int, lastEpoch int32) {
	c.log.mu.Lock()
	defer c.log.mu.Unlock()
	return c.log.producers.Len(), c.log.epochs.Latest()
}

// EncodeAll returns the files of the producers and of the leader epochs, for a copy of the log.
func (c Checkpoint) EncodeAll() (snapshot, epochs []byte) {
	c.log.mu.Lock()
	defer c.log.mu.Unlock()
	return c.log.producers.Encode(), c.log.epochs.Encode()
}
