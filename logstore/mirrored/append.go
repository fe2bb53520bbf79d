package mirrored

import (
	"errors"
	"fmt"
	"math"

	"kaas/codec/batch"
	"kaas/codec/offsetgap"
	"kaas/logstore/partition"
	"kaas/logstore/recovery"
)

// ErrOverlaps says that a batch of the source has offsets that the copy has used already.
var ErrOverlaps = errors.New("a batch overlaps the end of the copy")

// copiedRunBytes bounds the batches of one write, and so how long the partition stays locked.
const copiedRunBytes = 1 << 20

// Append appends batches of the source unchanged, at their offsets. end is the log end for which
// they were fetched. A last batch that is cut short is dropped.
//
// It checks each batch's CRC and the order, and applies producer state. The source has enforced
// the rules for sizes, timestamps and sequences, and nothing is decompressed. Recovery and doctor
// take a gap in a segment for damage, so gaps are filled with batches without records. Those
// that the source has left after a loss, which are sourceGaps, stay gaps.
//
// After an error, the batches before the one that caused it stay. It may raise LeaderEpoch.
func (c rules) Append(end int64, records []byte, sourceGaps ...offsetgap.Range) error {
	for {
		first, rest, err := nextCopied(records)
		if first == nil {
			return c.wrapCopied(end, err)
		}
		if first.BaseOffset() < end {
			if !first.IsFiller() {
				return c.wrapCopied(end, fmt.Errorf("%w: it has the offsets %d to %d",
					ErrOverlaps, first.BaseOffset(), first.LastOffset()))
			}
			// A source that is kaas may have made a longer gap out of one that the copy ends in.
			if err := c.fillGap(end, first.LastOffset()+1, first, sourceGaps); err != nil {
				return err
			}
			end, records = max(end, first.LastOffset()+1), rest
			continue
		}
		if err := c.KeepEpochAbove(first.PartitionLeaderEpoch()); err != nil {
			return err
		}
		if err := c.fillGap(end, first.BaseOffset(), first, sourceGaps); err != nil {
			return err
		}
		run := c.nextRun(first, records)
		if err := c.log.Append(&run); err != nil {
			return err
		}
		end, records = first.BaseOffset()+run.Offsets, records[len(run.Records):]
	}
}

func (c rules) wrapCopied(offset int64, err error) error {
	if err == nil {
		return nil
	}
	return c.log.Wrap(fmt.Errorf("at offset %d: %w", offset, err))
}

// nextCopied returns the first batch if it is whole and intact.
func nextCopied(records []byte) (v batch.View, rest []byte, err error) {
	v, rest, err = batch.Next(records)
	switch {
	case errors.Is(err, batch.ErrShort):
		return nil, nil, nil
	case errors.Is(err, batch.ErrMagic):
		return nil, nil, partition.ErrUnsupportedMagic
	case err == nil:
		err = v.Validate()
	}
	if err == nil && (v.BaseOffset() < 0 || v.BaseOffset() > math.MaxInt64-math.MaxUint32) {
		err = fmt.Errorf("base offset %d", v.BaseOffset())
	}
	if err != nil {
		return nil, nil, fmt.Errorf("%w: %w", partition.ErrCorruptMessage, err)
	}
	return v, rest, nil
}

// nextRun returns the first batch of records with those that can share its append: they follow it
// without a gap and in the same epoch. A marker goes alone, because its entry in the transaction
// index is made from the producer state before the append.
func (c rules) nextRun(first batch.View, records []byte) partition.Checked {
	limit := min(copiedRunBytes, c.log.SegmentBytes()/4)
	run := partition.Checked{MaxTimestamp: -1, Controls: first.IsControl()}
	for v := first; ; {
		size := len(run.Records) + len(v)
		run.Records = records[:size]
		run.Offsets = v.LastOffset() + 1 - first.BaseOffset()
		run.MaxTimestamp = max(run.MaxTimestamp, v.MaxTimestamp())
		run.Producers = run.Producers || v.HasProducerID()

		next, _, err := batch.Next(records[size:])
		joins := err == nil && !first.IsControl() && !next.IsControl() && size+len(next) <= limit &&
			next.BaseOffset() == v.LastOffset()+1 &&
			next.LastOffset()-first.BaseOffset() < math.MaxInt32 &&
			next.PartitionLeaderEpoch() == first.PartitionLeaderEpoch()
		if !joins || next.Validate() != nil { // Append reports what is wrong with it
			return run
		}
		v = next
	}
}

// fillGap appends a batch without records for the offsets [from, to). It gets the epoch of the
// batch behind it, and a timestamp just below its own: segments then roll and expire as they
// would without it, and no search for the largest timestamp ends at one.
func (c rules) fillGap(from, to int64, next batch.View, sourceGaps offsetgap.List) error {
	return c.fill(from, to, next.PartitionLeaderEpoch(), max(next.MaxTimestamp()-1, 0), sourceGaps)
}

// fill makes a gap of the offsets if they are one at the source, or more than a segment can span.
func (c rules) fill(from, to int64, epoch int32, timestampMs int64, sourceGaps offsetgap.List) error {
	if from >= to {
		return nil
	}
	if to-from > math.MaxInt32 || to-from > 1 && sourceGaps.EndsAt(to) {
		return c.log.CopyGap(from, to, epoch, timestampMs)
	}
	filler := batch.View(recovery.EmptyBatch(from, to, epoch))
	filler.SetMaxTimestamp(timestampMs)
	return c.log.Append(&partition.Checked{Records: filler, Offsets: to - from, MaxTimestamp: timestampMs})
}

// fillSkipped moves the log end from end to the offset of skipped.
func (c rules) fillSkipped(end int64, epoch int32, sourceGaps ...offsetgap.Range) error {
	m := c.log.Mirror().File
	if !m.Following() {
		return c.log.Wrap(partition.ErrNotFollowing)
	}
	return c.fill(end, m.SkippedTo, epoch, 0, sourceGaps)
}
