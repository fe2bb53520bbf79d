package logstore

import (
	"kaas/logstore/mirrored"
	"kaas/logstore/partition"
)

// Errors of mirrored partitions.
var (
	// ErrMirrored refuses a write to a partition that is not promoted.
	ErrMirrored = partition.ErrMirrored
	// ErrHasRecords refuses to make a copy of a partition that has been written to.
	ErrHasRecords = partition.ErrHasRecords
	// ErrCopyOverlaps says that a batch of the source has offsets that the copy has used already.
	ErrCopyOverlaps = mirrored.ErrOverlaps
)

// Mirrored returns the partition as the copy of one in another cluster.
func (p *Partition) Mirrored() mirrored.Copy { return mirrored.Of(&p.Log) }

// NoteSourceEnd records the high watermark of a copy's source, in memory.
func (p *Partition) NoteSourceEnd(end int64) { p.sourceEndPlusOne.Store(end + 1) }

// SourceEnd is what NoteSourceEnd was told last since the log was opened.
func (p *Partition) SourceEnd() (end int64, known bool) {
	end = p.sourceEndPlusOne.Load() - 1
	return end, end >= 0
}
