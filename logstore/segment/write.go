package segment

import (
	"errors"
	"io/fs"
	"path/filepath"

	"kaas/internal/vfs"
	"kaas/logstore/index"
	"kaas/logstore/layout"
)

// WriteSealed writes the indexes of a sealed segment and lets go of their memory. The caller holds a reference.
func (g *Segment) WriteSealed() error {
	m := g.mem.Load()
	if m == nil {
		return nil
	}
	if err := g.WriteIndexes(m, 0, 0); err != nil {
		return err
	}
	aborted, err := g.AbortedTxns()
	if err != nil {
		return err
	}
	if sums := sumsOf(m, len(aborted)).Encode(); g.env.shared {
		err = vfs.WriteFileAtomic(g.choreFS(), g.Path(layout.SumsSuffix), g.dir, sums)
	} else {
		err = g.writeIndex(layout.SumsSuffix, sums, 0)
	}
	if err != nil {
		return err
	}
	// A lookup that loaded mem before keeps its arrays; one that comes later maps the files.
	g.DropWritable()
	return nil
}

// MadeNames says once that an index file was made since it was asked last, whose name only a sync of the directory makes durable: before
// the recovery point passes what the file tells of. The caller is who writes the files of the index.
func (g *Segment) MadeNames() (made bool) {
	made, g.madeNames = g.madeNames, false
	return made
}

// WriteIndexes writes the entries from fromOffsets and fromTimes on and cuts what the files have beyond.
func (g *Segment) WriteIndexes(m *index.Writable, fromOffsets, fromTimes int) (err error) {
	defer func() { g.indexesSynced = err == nil }()
	offsets, times := m.Offsets.View(), m.Times.View()
	if (g.recovered || g.env.shared) && fromOffsets == 0 && fromTimes == 0 {
		// A file that is cut below a reader's map raises SIGBUS: those who still have the segment as it was keep the old files.
		// So does another broker that has linked them.
		dir := filepath.Dir(g.Path(layout.IndexSuffix))
		if err := vfs.WriteFileAtomic(g.choreFS(), g.Path(layout.IndexSuffix), dir, index.EncodeOffsets(offsets)); err != nil {
			return err
		}
		return vfs.WriteFileAtomic(g.choreFS(), g.Path(layout.TimeIndexSuffix), dir, index.EncodeTimes(times))
	}
	if err := g.writeIndex(layout.IndexSuffix, index.EncodeOffsets(offsets[fromOffsets:]), int64(fromOffsets)*index.OffsetEntryBytes); err != nil {
		return err
	}
	return g.writeIndex(layout.TimeIndexSuffix, index.EncodeTimes(times[fromTimes:]), int64(fromTimes)*index.TimeEntryBytes)
}

func (g *Segment) writeIndex(suffix string, b []byte, at int64) error {
	f, err := g.choreFS().OpenFile(g.Path(suffix), 0)
	// Only the two indexes are written again as a rule. Another file is left from a failed attempt.
	grows := suffix == layout.IndexSuffix || suffix == layout.TimeIndexSuffix
	mayHaveFailed := err == nil && !(grows && g.indexesSynced)
	if errors.Is(err, fs.ErrNotExist) {
		g.madeNames = true
		f, err = g.choreFS().OpenFile(g.Path(suffix), vfs.Create)
	}
	if err != nil {
		return err
	}
	_, err = f.WriteAt(b, at)
	if err == nil {
		err = f.Truncate(at + int64(len(b)))
	}
	if err == nil {
		err = f.Datasync()
	}
	if closeErr := f.Close(); err == nil {
		err = closeErr
	}
	if err != nil || !mayHaveFailed {
		return err
	}
	err = vfs.EnsureOnDisk(g.choreFS(), g.env.logger, g.Path(suffix), vfs.ExpectBytes(at, b))
	if err != nil {
		g.madeNames = true // it may have failed after its rename
	}
	return err
}

// Cleaned is a segment that compaction has written.
type Cleaned struct {
	File           vfs.File
	SizeBytes      int64
	Index          *index.Writable
	Aborted        []index.AbortedTxn
	MaxTimestampMs int64 // -1: no record
	MaxTimestampAt int64
}

// WriteCleaned makes the new files durable under their temporary names.
func (g *Segment) WriteCleaned(o *Cleaned) error {
	if err := o.File.Datasync(); err != nil {
		return err
	}
	if err := g.writeIndex(layout.IndexSuffix+layout.CleanedSuffix, index.EncodeOffsets(o.Index.Offsets.View()), 0); err != nil {
		return err
	}
	if err := g.writeIndex(layout.TimeIndexSuffix+layout.CleanedSuffix, index.EncodeTimes(o.Index.Times.View()), 0); err != nil {
		return err
	}
	if err := g.writeIndex(layout.SumsSuffix+layout.CleanedSuffix, sumsOf(o.Index, len(o.Aborted)).Encode(), 0); err != nil || len(o.Aborted) == 0 {
		return err
	}
	if err := g.writeIndex(layout.TxnCopySuffix+layout.CleanedSuffix, index.EncodeAbortedCopy(o.Aborted), 0); err != nil {
		return err
	}
	return g.writeIndex(layout.TxnIndexSuffix+layout.CleanedSuffix, index.EncodeAbortedAll(o.Aborted), 0)
}

// TakeOver sets what a sealed segment knows of itself. Nobody else has it yet.
func (g *Segment) TakeOver(o *Cleaned, last *Segment) {
	g.SizeBytes.Store(o.SizeBytes)
	g.EndOffset.Store(last.EndOffset.Load())
	g.Sealed.Store(true)
	g.mem.Store(o.Index) // until the files have their names
	g.aborted.Store(&o.Aborted)
	g.HasTxnIndex = len(o.Aborted) > 0
	g.MaxTimestampMs, g.MaxTimestampAt = o.MaxTimestampMs, o.MaxTimestampAt
	g.CreatedMs = last.CreatedMs
	g.Age = Age{AppendedMs: last.Age.AppendedMs}
	g.compacted = true
}
