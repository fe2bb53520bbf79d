package recovery

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"kaas/internal/vfs"
	"kaas/logstore/index"
	"kaas/logstore/layout"
	"kaas/logstore/producer"
)

// This file checks and rebuilds transaction indexes.

// AbortedBefore rebuilds the transaction index of the segment at base from its first sizeBytes, for
// the markers before the offset end. It replays the batch headers from the newest snapshot at or
// before the segment, and writes nothing.
//
// The result is exact after compaction and retention too, because a transaction whose records are
// gone has nothing to hide. One that began in a remote segment is in the first snapshot or its copy.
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
func abortedIn(fsys vfs.FS, g PlannedSegment, from, end int64, states *producer.States,
	aborted []index.AbortedTxn) ([]index.AbortedTxn, error) {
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
		position := producer.Position{Offset: v.BaseOffset(), Base: g.Base, At: at}
		if aborted, err = applyBatch(states, sc.File, v, position, 0, aborted); err != nil {
			return nil, err
		}
	}
}

// readAborted reads a segment's transaction index and its copy.
func (d *directory) readAborted(g *Segment) index.AbortedFiles {
	copyName := ""
	if g.hasTxnCopy {
		copyName = g.path(layout.TxnCopySuffix)
	}
	files := index.ReadAborted(d.fs, g.path(layout.TxnIndexSuffix), copyName, g.BaseOffset)
	if len(files.All) == 0 && g.Sealed {
		files.Expect(d.sums(g))
	}
	return files
}

// keptAborted returns the entries of a transaction index that a replay from an offset on does not
// produce, and in before all that the file has. No entry of a damaged file is trusted, because the
// damage may be of another kind than a torn end.
func (d *directory) keptAborted(g *Segment, from int64) (aborted, before []index.AbortedTxn, err error) {
	files := d.readAborted(g)
	if doubt := files.Doubt(); doubt == nil {
		before = files.All
	} else {
		d.logger.Warn("transaction index rebuilt from the log",
			"file", g.path(layout.TxnIndexSuffix), "reason", doubt)
		before = []index.AbortedTxn{{ProducerID: -1}} // equal to nothing
		if g.BaseOffset >= from {
			return nil, before, nil
		}
		if aborted, err = AbortedBefore(d.fs, d.path, g.BaseOffset, g.SizeBytes, from); err == nil || files.Damage != nil {
			return aborted, before, err
		}
		d.logger.Warn("transaction index cannot be verified against the log; using it unchanged",
			"file", g.path(layout.TxnIndexSuffix), "error", err)
	}
	for _, a := range files.All {
		if a.LastOffset < from {
			aborted = append(aborted, a)
		}
	}
	return aborted, before, nil
}

// mendAborted rebuilds the transaction indexes that the replay has not read, if they or their
// copies are damaged. It cannot be left to a reader: each of the two files reveals damage in the
// other only until it is damaged too. Kafka also reads all of them at a start.
func (d *directory) mendAborted(segments []*Segment) error {
	for _, g := range segments {
		if g.Aborted != nil || g.StoredAborted > 0 || !g.HasTxnIndex && !g.hasTxnCopy {
			continue // without either file, the first reader checks the sums
		}
		files := d.readAborted(g)
		doubt := files.Doubt()
		if doubt == nil {
			continue // the first reader loads it again
		}
		name := g.path(layout.TxnIndexSuffix)
		aborted, err := AbortedBefore(d.fs, d.path, g.BaseOffset, g.SizeBytes, math.MaxInt64)
		if err != nil {
			d.logger.Warn("transaction index is damaged and cannot be rebuilt from the log; leaving it unchanged",
				"file", name, "reason", doubt, "error", err)
			continue // the first reader tries again
		}
		g.Aborted = &aborted
		if files.Damage != nil || !slices.Equal(files.All, aborted) {
			err = vfs.WriteFileAtomic(d.fs, name, d.path, index.EncodeAbortedAll(aborted))
			g.HasTxnIndex = g.HasTxnIndex || err == nil
		}
		if vfs.IsFull(err) { // both files stay as they are, so that the next start knows
			d.logger.Warn("cannot rebuild the transaction index; retrying at the next start",
				"file", name, "reason", doubt, "error", err)
			continue
		}
		if err == nil {
			err = d.writeCopy(g, aborted)
		}
		if err != nil {
			return err
		}
		d.logger.Warn("transaction index rebuilt from the log", "file", name, "reason", doubt)
		d.unloadAborted(g)
	}
	return nil
}

// rewriteAborted replaces a transaction index. On a full disk it keeps the correct part of the
// file, and the log serves the rest from memory. The log writes that rest before a snapshot or a
// recovery point lets the next recovery begin after it.
func (d *directory) rewriteAborted(g *Segment, before, aborted []index.AbortedTxn) error {
	name := g.path(layout.TxnIndexSuffix)
	err := vfs.WriteFileAtomic(d.fs, name, d.path, index.EncodeAbortedAll(aborted))
	if err == nil {
		g.HasTxnIndex = true
		return nil
	}
	if !vfs.IsFull(err) || g.Linked {
		return err
	}
	right := 0
	for right < len(before) && right < len(aborted) && before[right] == aborted[right] {
		right++
	}
	g.TxnMissing = len(aborted) - right
	d.logger.Warn("transaction index not written; retrying later",
		"file", name, "missing", g.TxnMissing, "error", err)
	if !g.HasTxnIndex {
		return nil
	}
	f, err := d.fs.OpenFile(name, 0)
	if err != nil {
		return err
	}
	if err = f.Truncate(int64(right) * index.AbortedEntryBytes); err == nil {
		err = f.Datasync()
	}
	return errors.Join(err, f.Close())
}

// replaceAborted replaces a transaction index, and removes the files that vouch for the old one.
func (d *directory) replaceAborted(base int64, aborted []index.AbortedTxn) error {
	if err := d.removeFiles(base, layout.SumsSuffix, layout.TxnCopySuffix); err != nil {
		return err
	}
	if len(aborted) == 0 {
		return d.removeFiles(base, layout.TxnIndexSuffix)
	}
	return vfs.WriteFileAtomic(d.fs, d.file(base, layout.TxnIndexSuffix), d.path, index.EncodeAbortedAll(aborted))
}

// renewCopy rewrites the copy of a transaction index if the index no longer begins with it.
func (d *directory) renewCopy(g *Segment, aborted []index.AbortedTxn) error {
	if !g.hasTxnCopy || index.CopyHolds(aborted, d.fs, g.path(layout.TxnCopySuffix), g.BaseOffset) {
		return nil
	}
	return d.writeCopy(g, aborted)
}

// writeCopy follows the write of the transaction index. A crash in between, or a full disk, leaves
// two files that differ, so the next start reads the log again.
func (d *directory) writeCopy(g *Segment, aborted []index.AbortedTxn) error {
	name := g.path(layout.TxnCopySuffix)
	if len(aborted) == 0 {
		if !g.hasTxnCopy {
			return nil
		}
		g.hasTxnCopy = false
		return d.fs.Remove(name)
	}
	err := vfs.WriteFileAtomic(d.fs, name, d.path, index.EncodeAbortedCopy(aborted))
	if vfs.IsFull(err) {
		d.logger.Warn("copy of the transaction index not written; retrying at the next start",
			"file", name, "error", err)
		return nil
	}
	g.hasTxnCopy = g.hasTxnCopy || err == nil
	return err
}

// unloadAborted drops the aborted transactions of a sealed segment if its files have them. Without
// snapshots or leader epochs the whole log is replayed, and those of all segments may not fit.
func (d *directory) unloadAborted(g *Segment) {
	if !g.Sealed || g.Linked || g.TxnMissing > 0 || len(*g.Aborted) == 0 {
		return
	}
	if files := d.readAborted(g); files.Doubt() == nil && slices.Equal(files.All, *g.Aborted) {
		g.Aborted, g.StoredAborted = nil, len(files.All)
	}
}

// diskLacksAborted reports whether a transaction index that reads right may still be wrong on the
// disk.
func (d *directory) diskLacksAborted(g *Segment) bool {
	if !g.scanned {
		return false
	}
	want := vfs.ExpectBytes(0, index.EncodeAbortedAll(*g.Aborted))
	return vfs.CheckOnDisk(d.fs, g.path(layout.TxnIndexSuffix), want) != nil
}
