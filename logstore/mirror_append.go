package logstore

import (
	"errors"
	"fmt"

	"kaas/codec/batch"
	"kaas/internal/base/contain"
	"kaas/internal/base/vfs"
	"kaas/internal/storage/mirrored"
	"kaas/logstore/layout"
	"kaas/logstore/producer"
)

var (
	// ErrCopyOverlaps says that a batch of the source has offsets that the copy has used already.
	ErrCopyOverlaps = mirrored.ErrOverlaps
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
	return p.asCopy().Append(end, records)
}

// admitCopied decides over an append of originCopy, and reads its marker if it is one.
//
// +checklocks:p.mu
func (p *Partition) admitCopied(v batch.View) error {
	if !p.mirror.Copying() {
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
	if !p.mirror.Copying() {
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
	return p.asCopy().Skipped(end, sourceStart)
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
	return p.asCopy().FillSkipped(p.end.Offset(), max(p.RecordEpoch(), 0))
}
