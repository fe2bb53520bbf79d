package segment

import (
	"kaas/internal/vfs"
	"kaas/logstore/index"
	"kaas/logstore/layout"
)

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
	if err := g.Index.writeFile(layout.IndexSuffix+layout.CleanedSuffix, index.EncodeOffsets(o.Index.Offsets.View()), 0); err != nil {
		return err
	}
	if err := g.Index.writeFile(layout.TimeIndexSuffix+layout.CleanedSuffix, index.EncodeTimes(o.Index.Times.View()), 0); err != nil {
		return err
	}
	if err := g.Index.writeFile(layout.SumsSuffix+layout.CleanedSuffix, sumsOf(o.Index, len(o.Aborted)).Encode(), 0); err != nil || len(o.Aborted) == 0 {
		return err
	}
	if err := g.Index.writeFile(layout.TxnCopySuffix+layout.CleanedSuffix, index.EncodeAbortedCopy(o.Aborted), 0); err != nil {
		return err
	}
	return g.Index.writeFile(layout.TxnIndexSuffix+layout.CleanedSuffix, index.EncodeAbortedAll(o.Aborted), 0)
}

// TakeOver makes a new segment the sealed result of a compaction, whose last source is last. Nobody
// else has the segment yet.
func (g *Segment) TakeOver(o *Cleaned, last *Segment) {
	g.SizeBytes.Store(o.SizeBytes)
	g.EndOffset.Store(last.EndOffset.Load())
	g.Sealed.Store(true)
	g.Index.mem.Store(o.Index) // until the files have their names
	g.Txns.aborted.Store(&o.Aborted)
	g.Txns.HasFile = len(o.Aborted) > 0
	g.MaxTimestampMs, g.MaxTimestampAt = o.MaxTimestampMs, o.MaxTimestampAt
	g.createdMs = last.createdMs
	g.Age = Age{AppendedMs: last.Age.AppendedMs}
	g.compacted = true
}
