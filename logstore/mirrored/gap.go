package mirrored

import (
	"kaas/codec/batch"
	"kaas/logstore/partition"
)

// gapReadBytes is how much of a gap is read at a time. A gap is seldom more than one filler.
const gapReadBytes = 64 * batch.HeaderBytes

// EndOfGap returns the first offset from epochEnd on that has a batch of the source. Outside the
// copied part of a log, that is epochEnd itself.
//
// The source knows where an epoch began even after compaction has removed the batches around that
// offset. A copy sees only the gap, and its table lets the epoch begin where the gap does. A
// consumer may have read further in the earlier epoch, and would take that for a truncation. No
// record lies between the two offsets, so it misses nothing if it is told the end of the gap.
//
// The result never passes the promotion, behind which the two clusters do differ. It comes from the
// batches alone, so it is the same after a recovery, a takeover or a restore.
func (c Copy) EndOfGap(epochEnd int64, noWait bool) (int64, error) {
	high := c.log.HighWatermark() // loaded first, so that it has no record from after a promotion
	limit := c.log.Mirror().CopiedEnd(high)
	if epochEnd < 0 || epochEnd >= limit {
		return epochEnd, nil
	}
	if noWait {
		return epochEnd, partition.ErrWouldBlock
	}
	offset := max(epochEnd, c.log.LogStartOffset())
	for found := false; !found && offset < limit; {
		var err error
		offset, found, err = c.passFillers(offset, limit)
		if err != nil {
			return epochEnd, err
		}
	}
	return min(offset, limit), nil
}

// passFillers reads once, and returns the offset behind the fillers at the start of what it got.
// found says that another batch begins there. Compaction may have removed the fillers.
func (c Copy) passFillers(offset, limit int64) (next int64, found bool, err error) {
	reader := c.log.Reader()
	s, err := reader.Read(partition.ReadRequest{
		Offset:      offset,
		MaxBytes:    gapReadBytes,
		MinOneBatch: true,
		Isolation:   partition.ReadUncommitted,
	})
	if err != nil || s.Len == 0 {
		return limit, false, err
	}
	defer s.Release()
	err = reader.EachHeader(&s, false, func(header batch.View) bool {
		found = !header.IsFiller()
		if found {
			next = max(offset, header.BaseOffset())
		} else {
			next = max(offset, header.LastOffset()) + 1
		}
		return !found
	})
	return next, found, err
}
