package recovery

import (
	"fmt"
	"math"
	"slices"

	"kaas/internal/base/vfs"
	"kaas/logstore/index"
	"kaas/logstore/layout"
	"kaas/logstore/producer"
)

// AbortedBefore makes the transaction index of the segment with the base offset base and so many bytes anew, as far as its markers
// stand before end: from the newest snapshot at or before the segment, by the batch headers behind it. Nothing is written.
//
// It is exact after a compaction, too: of a transaction whose records are gone there is nothing that a reader must not see.
// The same holds for what began before the start of the log. What began in a remote segment is in the first snapshot, or in its copy.
func AbortedBefore(fsys vfs.FS, dir string, base, sizeBytes, end int64) ([]index.AbortedTxn, error) {
	_, aborted, err := statesAt(fsys, dir, base, sizeBytes, end)
	return aborted, err
}

// statesAt is AbortedBefore that also returns the state of the transactions that are open there.
func statesAt(fsys vfs.FS, dir string, base, sizeBytes, end int64) (*producer.States, []index.AbortedTxn, error) {
	plan, err := ReadPlan(fsys, dir, Known{})
	if err != nil {
		return nil, nil, err
	}
	logs := plan.Segments[:slices.IndexFunc(plan.Segments, func(g PlannedSegment) bool { return g.Base == base })+1]
	if len(logs) == 0 {
		return nil, nil, fmt.Errorf("%s is gone", layout.SegmentFile(dir, base, layout.LogSuffix))
	}
	var states *producer.States
	from := logs[0].Base
	for _, at := range slices.Backward(plan.Snapshots) {
		if at > base || at < logs[0].Base {
			continue
		}
		if s, err := decodeSnapshot(fsys, dir, at); err == nil {
			states, from = s, at
			break
		}
	}
	if states == nil {
		if states, _, err = plan.RemoteState(); err != nil {
			return nil, nil, err
		} else if states == nil {
			states = producer.New()
		}
	}
	states.LimitIdle(1)
	var aborted []index.AbortedTxn
	for _, g := range logs {
		switch {
		case g.Base == base:
			aborted, g.Limited, g.Length.SizeBytes = nil, sizeBytes >= 0, sizeBytes
		case g.Next <= from:
			continue
		case g.LengthErr != nil:
			return nil, nil, g.LengthErr
		}
		if aborted, err = abortedIn(fsys, g, from, end, states, aborted); err != nil {
			return nil, nil, err
		}
	}
	return states, aborted, nil
}

// abortedIn applies the batches of one segment from an offset on.
func abortedIn(fsys vfs.FS, g PlannedSegment, from, end int64, states *producer.States, aborted []index.AbortedTxn) ([]index.AbortedTxn, error) {
	sc, err := OpenScanner(fsys, g.File)
	if err != nil {
		return nil, err
	}
	defer func() { _ = sc.File.Close() }() // only read from
	if g.Limited {                         // a shorter file is an error
		sc.Size = g.Length.SizeBytes
	}
	for {
		v, at, err := sc.Next()
		if err != nil {
			return nil, fmt.Errorf("%s at %d: %w", g.File, at, err)
		}
		if v == nil || v.BaseOffset() >= end {
			return aborted, nil
		}
		if v.LastOffset() < from || !v.HasProducerID() {
			continue
		}
		if aborted, err = applyBatch(states, sc.File, v, producer.Position{Offset: v.BaseOffset(), Base: g.Base, At: at}, 0, aborted); err != nil {
			return nil, err
		}
	}
}

// readAborted reads what the segment's directory says of its aborted transactions.
func (t *Task) readAborted(g *Segment) index.AbortedFiles {
	copyName := ""
	if g.hasTxnCopy {
		copyName = g.path(layout.TxnCopySuffix)
	}
	files := index.ReadAborted(t.FS, g.path(layout.TxnIndexSuffix), copyName, g.BaseOffset)
	if len(files.All) == 0 && g.Sealed {
		files.Expect(t.sums(g))
	}
	return files
}

// mendAborted makes the transaction indexes anew that are damaged, or whose copy is, and that the replay had no reason to look at.
// It has to be here and on the disk: of two files a reader knows by the other one that the first is damaged, until that is, too.
// Kafka reads all of them at a start as well (LogSegment.sanityCheck).
func (t *Task) mendAborted() error {
	for _, g := range t.log.Segments {
		if g.Aborted != nil || g.StoredAborted > 0 || !g.HasTxnIndex && !g.hasTxnCopy {
			continue // of a segment without either file the sums are asked when a reader does
		}
		files := t.readAborted(g)
		doubt := files.Doubt()
		if doubt == nil {
			continue // read again when somebody asks
		}
		name := g.path(layout.TxnIndexSuffix)
		aborted, err := AbortedBefore(t.FS, t.Dir, g.BaseOffset, g.SizeBytes, math.MaxInt64)
		if err != nil {
			t.Logger.Warn("transaction index is damaged and cannot be rebuilt from the log; leaving it unchanged", "file", name, "reason", doubt, "error", err)
			continue // what a reader is told is decided when there is one
		}
		g.Aborted = &aborted
		if files.Damage != nil || !slices.Equal(files.All, aborted) {
			err = vfs.WriteFileAtomic(t.FS, name, t.Dir, index.EncodeAbortedAll(aborted))
			g.HasTxnIndex = g.HasTxnIndex || err == nil
		}
		if vfs.IsFull(err) { // both files stay as they are, so that the next start knows
			t.Logger.Warn("cannot rebuild the transaction index; retrying at the next start", "file", name, "reason", doubt, "error", err)
			continue
		}
		if err == nil {
			err = t.writeCopy(g, aborted)
		}
		if err != nil {
			return err
		}
		t.Logger.Warn("transaction index rebuilt from the log", "file", name, "reason", doubt)
		t.unloadAborted(g)
	}
	return nil
}

// renewCopy writes the copy of a transaction index that does not begin so any more.
func (t *Task) renewCopy(g *Segment, aborted []index.AbortedTxn) error {
	if !g.hasTxnCopy || index.CopyHolds(aborted, t.FS, g.path(layout.TxnCopySuffix), g.BaseOffset) {
		return nil
	}
	return t.writeCopy(g, aborted)
}

// writeCopy writes the copy of a transaction index, which stands in its file: a crash in between leaves two that differ. On a full
// disk a copy stays that does not fit, and has the next start look into the log again.
func (t *Task) writeCopy(g *Segment, aborted []index.AbortedTxn) error {
	name := g.path(layout.TxnCopySuffix)
	if len(aborted) == 0 {
		if !g.hasTxnCopy {
			return nil
		}
		g.hasTxnCopy = false
		return t.FS.Remove(name)
	}
	err := vfs.WriteFileAtomic(t.FS, name, t.Dir, index.EncodeAbortedCopy(aborted))
	if vfs.IsFull(err) {
		t.Logger.Warn("copy of the transaction index not written; retrying at the next start", "file", name, "error", err)
		return nil
	}
	g.hasTxnCopy = g.hasTxnCopy || err == nil
	return err
}
