package logstore

import (
	"errors"
	"fmt"
	"math"

	"kaas/codec/batch"
	"kaas/internal/base/contain"
	"kaas/internal/base/limits"
	"kaas/internal/base/vfs"
	"kaas/logstore/checkpoint"
	"kaas/logstore/layout"
	"kaas/logstore/producer"
	"kaas/logstore/recovery"
	"kaas/logstore/validate"
)

// copiedRunBytes bounds the batches of one write, and so how long the partition stays locked.
const copiedRunBytes = 1 << 20

var (
	// ErrCopyOverlaps says that a batch of the source has offsets that the copy has used already.
	ErrCopyOverlaps = errors.New("a batch overlaps the end of the copy")
	// ErrEndMoved says that the log does not end where the caller saw it end, as after a recovery.
	ErrEndMoved = errors.New("the log end has moved")
)

// AppendCopied appends batches of the source unchanged, at their offsets. end is the log end for
// which they were fetched. A last batch that is cut short is dropped.
//
// It checks each batch's CRC and the order, and applies producer state. The source has enforced
// the rules for sizes, timestamps and sequences, and nothing is decompressed. Recovery and doctor
// take a gap in a segment for damage, so gaps are filled with batches without records.
//
// After an error, the batches before the one that caused it stay. It may raise LeaderEpoch.
func (p *Partition) AppendCopied(end int64, records []byte) error {
	for {
		first, rest, err := nextCopied(records)
		if first == nil {
			return p.wrapCopied(end, err)
		}
		if first.BaseOffset() < end {
			if !first.IsFiller() {
				return p.wrapCopied(end, fmt.Errorf("%w: it has the offsets %d to %d",
					ErrCopyOverlaps, first.BaseOffset(), first.LastOffset()))
			}
			// A source that is kaas may have made a longer gap out of one that the copy ends in.
			if err := p.fillGap(end, first.LastOffset()+1, first); err != nil {
				return err
			}
			end, records = max(end, first.LastOffset()+1), rest
			continue
		}
		if err := p.KeepEpochAbove(first.PartitionLeaderEpoch()); err != nil {
			return err
		}
		if err := p.fillGap(end, first.BaseOffset(), first); err != nil {
			return err
		}
		size, info := p.measureRun(first, rest)
		if err := p.appendRun(records[:size], &info); err != nil {
			return err
		}
		end, records = first.BaseOffset()+info.Records, records[size:]
	}
}

func (p *Partition) wrapCopied(offset int64, err error) error {
	if err == nil {
		return nil
	}
	return p.wrap(fmt.Errorf("at offset %d: %w", offset, err))
}

// nextCopied returns the first batch if it is whole and intact.
func nextCopied(records []byte) (v batch.View, rest []byte, err error) {
	v, rest, err = batch.Next(records)
	switch {
	case errors.Is(err, batch.ErrShort):
		return nil, nil, nil
	case errors.Is(err, batch.ErrMagic):
		return nil, nil, ErrUnsupportedMagic
	case err == nil:
		err = v.Validate()
	}
	if err == nil && (v.BaseOffset() < 0 || v.BaseOffset() > math.MaxInt64-math.MaxUint32) {
		err = fmt.Errorf("base offset %d", v.BaseOffset())
	}
	if err != nil {
		return nil, nil, fmt.Errorf("%w: %w", ErrCorruptMessage, err)
	}
	return v, rest, nil
}

// measureRun finds the batches that can be appended together with first: those that follow it
// without a gap and in the same epoch. A marker goes alone, because its entry in the transaction
// index is made from the producer state before the append.
func (p *Partition) measureRun(first batch.View, rest []byte) (size int, info validate.Info) {
	limit := min(copiedRunBytes, int(p.config.Load().SegmentBytes)/4)
	info = validate.Info{MaxTimestamp: -1, AppendTimeMs: -1, Controls: first.IsControl()}
	for v := first; ; {
		size += len(v)
		info.Records = v.LastOffset() + 1 - first.BaseOffset()
		info.MaxTimestamp = max(info.MaxTimestamp, v.MaxTimestamp())
		info.Producers = info.Producers || v.HasProducerID()

		next, after, err := batch.Next(rest)
		joins := err == nil && !first.IsControl() && !next.IsControl() && size+len(next) <= limit &&
			next.BaseOffset() == v.LastOffset()+1 &&
			next.LastOffset()-first.BaseOffset() < math.MaxInt32 &&
			next.PartitionLeaderEpoch() == first.PartitionLeaderEpoch()
		if !joins || next.Validate() != nil { // AppendCopied reports what is wrong with it
			return size, info
		}
		v, rest = next, after
	}
}

func (p *Partition) appendRun(run []byte, info *validate.Info) error {
	o := AppendOptions{Origin: originCopy, LeaderEpoch: batch.View(run).PartitionLeaderEpoch()}
	_, err := p.appendValid(run, info, o, appendRoute{toFile: true}, p.config.Load(), p.store.nowMs())
	return err
}

// fillGap appends batches without records for the offsets [from, to). They get the epoch of the
// batch behind them, and a timestamp just below its own: segments then roll and expire as they
// would without them, and no search for the largest timestamp ends at one.
func (p *Partition) fillGap(from, to int64, next batch.View) error {
	return p.fill(from, to, next.PartitionLeaderEpoch(), max(next.MaxTimestamp()-1, 0))
}

func (p *Partition) fill(from, to int64, epoch int32, timestampMs int64) error {
	if to-from > limits.MirrorGapOffsets {
		return p.wrap(fmt.Errorf("%w: the source goes on at offset %d, more than %d after %d",
			ErrInvalidRecord, to, int64(limits.MirrorGapOffsets), from))
	}
	for from < to {
		count := min(to-from, math.MaxInt32) // all that one segment can span
		filler := batch.View(recovery.EmptyBatch(from, from+count, epoch))
		filler.SetMaxTimestamp(timestampMs)
		info := validate.Info{Records: count, MaxTimestamp: timestampMs, AppendTimeMs: -1}
		if err := p.appendRun(filler, &info); err != nil {
			return err
		}
		from += count
	}
	return nil
}

// admitCopied decides over an append of originCopy, and reads its marker if it is one.
//
// +checklocks:p.mu
func (p *Partition) admitCopied(v batch.View) error {
	if m := p.mirror.Load(); !m.Following() || m.Stopped != "" {
		return ErrNotFollowing
	}
	if v.BaseOffset() != p.end.Offset() {
		return fmt.Errorf("%w: it is %d, not %d", ErrEndMoved, p.end.Offset(), v.BaseOffset())
	}
	p.markers = p.markers[:0]
	if v.IsControl() && v.HasProducerID() {
		m, err := producer.ParseMarker(v)
		if err != nil {
			return fmt.Errorf("%w: the marker at offset %d: %w", ErrCorruptMessage, v.BaseOffset(), err)
		}
		p.markers = append(p.markers, m)
	}
	return nil
}

// FollowLogStart moves the log start of a copy to the source's, as far as the high watermark allows.
func (p *Partition) FollowLogStart(sourceStart int64) error {
	if m := p.mirror.Load(); !m.Following() || m.Stopped != "" {
		return p.wrap(ErrNotFollowing)
	}
	_, err := p.deleteRecords(min(max(sourceStart, 0), p.end.High()))
	return err
}

// SkipTo prepares a copy for going on at the source's log start, which lies beyond its end. It
// deletes all records, as the source has, and forgets the producers: the markers of their open
// transactions may be among the skipped offsets. The records go first, because those of an open
// transaction would otherwise become visible. SkipTo may be repeated.
//
// The log end stays, since the source's start can lie inside a batch. AppendCopied or FillSkipped
// moves it.
func (p *Partition) SkipTo(sourceStart int64) error {
	defer contain.Fatal()
	if err := p.syncAll(); err != nil {
		return err
	}
	end := p.end.Offset()
	if sourceStart <= end {
		return nil
	}
	if err := p.FollowLogStart(end); err != nil {
		return err
	}
	if err := p.forgetProducers(end); err != nil {
		return p.wrap(fmt.Errorf("%w: %w", ErrStorage, err))
	}
	return p.updateCopy(func(m *checkpoint.Mirror) {
		if end > 0 {
			m.SkippedOffsets += max(sourceStart-max(end, m.SkippedTo), 0)
		}
		m.SkippedTo = max(m.SkippedTo, sourceStart)
		m.CaughtUpMs = p.store.nowMs()
	})
}

// forgetProducers durably empties the producer state of a log without records.
func (p *Partition) forgetProducers(end int64) error {
	if end == 0 {
		return nil
	}
	p.headMu.Lock()
	defer p.headMu.Unlock()
	p.writeOutMu.Lock()
	defer p.writeOutMu.Unlock()
	if err := p.writeOutLocked(); err != nil { // it may have a snapshot for this offset
		return err
	}
	if err := p.Err(); err != nil {
		return err
	}
	if p.logStart.Load() != end || p.end.Offset() != end {
		return ErrEndMoved
	}
	none := producer.New()
	name := layout.SegmentFile(p.path(), end, layout.SnapshotSuffix)
	if err := vfs.WriteFileAtomic(p.store.fs, name, p.path(), none.Encode()); err != nil {
		return err
	}
	none.SnapshotTaken(end)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.setProducers(none)
	p.end.ForgetTransactions()
	return nil
}

// FillSkipped moves the log end to the offset of SkipTo, for a source that has no record there yet.
func (p *Partition) FillSkipped() error {
	m := p.mirror.Load()
	if !m.Following() {
		return p.wrap(ErrNotFollowing)
	}
	return p.fill(p.end.Offset(), m.SkippedTo, max(p.RecordEpoch(), 0), 0)
}
