package compaction

import (
	"context"
	"errors"
	"fmt"
	"math"

	"kaas/codec/batch"
	"kaas/internal/clock"
	"kaas/logstore/index"
	"kaas/logstore/layout"
	"kaas/logstore/logfile"
	"kaas/logstore/partition"
	"kaas/logstore/producer"
	"kaas/logstore/segment"
)

// syncBytes is how much a cleaner writes between two syncs. A journaling file system makes the
// commits of producers wait for these bytes, and 4 MiB delayed them by 2.5 to 2.8 ms.
const syncBytes = 512 << 10

// errTooLarge says that a round makes no progress, or that a segment would exceed 2 GiB.
var errTooLarge = errors.New("too large to be cleaned")

// cleaner reads and rewrites the segments of one round. Call buildMap for the dirty part, and then
// clean for each group of segments in order. It belongs to one goroutine.
type cleaner struct {
	reader            partition.Reader
	throttle          *clock.Throttle
	nowMs             int64
	deleteRetentionMs int64
	mapBytes          int64   // the most memory that keys may take
	loadFactor        float64 // how full keys may get
	bufferBytes       int     // of reads and writes
	// lastBatches has the last batch of each producer that the log knows.
	lastBatches map[int64]producer.LastBatch
	// maxRecordBytes is max.decompressed.message.bytes, or 0. A larger record fails the round.
	maxRecordBytes int32

	keys      *offsetMap
	end       int64 // keys covers the records below this offset
	txns      *transactions
	scanner   keyScanner
	kept      selection // the result of selectRecords
	out       []byte
	batchKeys []slot // scratch of mapBatch
	yielder   yielder
	lastRead  *segment.Segment
	// nextOffset follows the last batch that this pass has read.
	nextOffset int64
	// keepsTombstones is set once a batch was too large to be cleaned.
	keepsTombstones bool
	stats           roundStats
}

// buildMap notes the newest offset of each key from the offset from on, which is at fromPosition in
// the first segment. It returns where the round ends: at the end of the segments, or earlier if the
// map is full. In that case the end may lie inside a batch.
func (r *cleaner) buildMap(ctx context.Context, dirty []*segment.Segment,
	from, fromPosition int64) (end int64, err error) {
	slots, err := r.slotsFor(ctx, dirty, fromPosition)
	if err != nil {
		return 0, err
	}
	r.keys = newOffsetMap(slots, r.loadFactor)
	r.keys.latest = from - 1
	if len(dirty) > 0 {
		dirtyEnd := dirty[len(dirty)-1].EndOffset.Load()
		r.keys.superseded = newSupersededSet(from, dirtyEnd, r.mapBytes/supersededPart)
	}
	txns := newTransactions(r.reader)
	for _, g := range dirty {
		full := false
		sc := logfile.Scanner{At: fromPosition, ChunkBytes: r.bufferBytes}
		err := r.scan(g, sc, func(sc *logfile.Scanner) (at int64, err error) {
			full, at, err = r.mapSegment(ctx, sc, from, txns)
			return at, err
		})
		if err != nil {
			return 0, err
		}
		if full {
			break
		}
		r.keys.latest = max(r.keys.latest, g.EndOffset.Load()-1)
		fromPosition = 0
	}
	r.stats.keys = r.keys.count
	r.end = r.keys.latest + 1
	r.txns = newTransactions(r.reader)
	r.nextOffset = 0
	if r.end <= from {
		return 0, fmt.Errorf("%w: the map of %d keys took no record; raise log.cleaner.dedupe.buffer.size",
			errTooLarge, r.keys.limit)
	}
	return r.end, nil
}

// slotsFor counts the records by their batch headers, so that a small log takes a small map.
func (r *cleaner) slotsFor(ctx context.Context, dirty []*segment.Segment, fromPosition int64) (int, error) {
	most := r.mapBytes / SlotBytes
	records := int64(0)
	enough := func() bool { return float64(records) >= float64(most)*r.loadFactor }
	for i := 0; i < len(dirty) && !enough(); i++ {
		sc := logfile.Scanner{At: fromPosition, HeadersOnly: true}
		fromPosition = 0
		err := r.scan(dirty[i], sc, func(sc *logfile.Scanner) (at int64, err error) {
			for !enough() && ctx.Err() == nil {
				v, at, err := sc.Next()
				if err != nil || v == nil {
					return at, err
				}
				records += max(int64(v.RecordCount()), 0) // its CRC is checked later
				r.yielder.worked(len(v))
			}
			return sc.At, ctx.Err()
		})
		if err != nil {
			return 0, err
		}
	}
	return int(min(float64(most), math.Ceil(float64(records)/r.loadFactor)+2)), nil
}

// scan calls read with sc set to the file of g, and adds the position that read returns to its error.
// The file is open only meanwhile, because a log may have more segments than a process has descriptors.
func (r *cleaner) scan(g *segment.Segment, sc logfile.Scanner,
	read func(sc *logfile.Scanner) (at int64, err error)) (err error) {
	r.lastRead = g
	f, err := g.OpenAgain()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	sc.File, sc.Size = f, g.SizeBytes.Load()
	defer sc.Close()
	if at, err := read(&sc); err != nil {
		return fmt.Errorf("%s at %d: %w", g.Path(layout.LogSuffix), at, err)
	}
	return nil
}

// nextBatch returns the next batch, or nil at the end. It checks the CRC, because a rewrite would
// give a damaged batch a valid one.
func (r *cleaner) nextBatch(ctx context.Context, sc *logfile.Scanner) (v batch.View, at int64, err error) {
	v, at, err = sc.Next()
	if err != nil || v == nil {
		return nil, at, err
	}
	if err := v.Validate(); err != nil {
		return nil, at, fmt.Errorf("the batch at offset %d: %w", v.BaseOffset(), err)
	}
	if v.BaseOffset() < r.nextOffset || v.LastOffset() >= r.lastRead.EndOffset.Load() {
		// The CRC does not cover the base offset. If that is damaged, records of different keys
		// can have the same offset, and only their keys tell which of them is superseded.
		r.keys.superseded = supersededSet{}
	}
	r.nextOffset = v.LastOffset() + 1
	if err := r.throttle.Wait(ctx, len(v)); err != nil {
		return nil, at, err
	}
	r.stats.bytesRead += int64(len(v))
	r.yielder.worked(len(v))
	return v, at, nil
}

// mapSegment matches Kafka's Cleaner.buildOffsetMapForSegment.
func (r *cleaner) mapSegment(ctx context.Context, sc *logfile.Scanner, from int64,
	txns *transactions) (full bool, at int64, err error) {
	for {
		v, at, err := r.nextBatch(ctx, sc)
		if v == nil {
			return false, at, err
		}
		if err := txns.load(v); err != nil {
			return false, at, err
		}
		if v.IsControl() {
			_, err = txns.control(v)
		} else if !txns.data(v) && v.LastOffset() >= from {
			full, err = r.mapBatch(v, from)
		}
		if err != nil || full {
			return full, at, err
		}
		r.keys.latest = max(r.keys.latest, v.LastOffset())
	}
}

// output is the segment that clean writes.
type output struct {
	segment.Cleaned
	builder  index.Builder
	changed  bool  // a batch was dropped or rewritten
	unsynced int64 // bytes since the last sync
}

// clean writes what is left of a group of segments. It keeps the last batch of the group, if
// necessary without records, so the new segment ends at the same offset as the group. A recovery
// relies on that to know which segments were replaced.
func (r *cleaner) clean(ctx context.Context, group []*segment.Segment, o *output) error {
	r.out = r.out[:0]
	for i, g := range group {
		err := r.scan(g, logfile.Scanner{ChunkBytes: r.bufferBytes}, func(sc *logfile.Scanner) (int64, error) {
			return r.cleanSegment(ctx, sc, i == len(group)-1, o)
		})
		if err != nil {
			return err
		}
	}
	if err := r.flush(ctx, o); err != nil {
		return err
	}
	b := &o.builder
	b.Finish()
	o.Index, o.MaxTimestampMs, o.MaxTimestampAt = b.Index, b.MaxTimestampMs, b.MaxTimestampAt
	o.Aborted = r.txns.takeKept()
	return nil
}

func (r *cleaner) cleanSegment(ctx context.Context, sc *logfile.Scanner, last bool,
	o *output) (at int64, err error) {
	for {
		v, at, err := r.nextBatch(ctx, sc)
		if v != nil {
			err = r.cleanBatch(v, last && sc.At >= sc.Size, o)
		}
		if err == nil && len(r.out) >= r.bufferBytes {
			err = r.flush(ctx, o)
		}
		if err != nil || v == nil {
			return at, err
		}
	}
}

func (r *cleaner) flush(ctx context.Context, o *output) error {
	if len(r.out) == 0 {
		return nil
	}
	if err := r.throttle.Wait(ctx, len(r.out)); err != nil {
		return err
	}
	if _, err := o.File.WriteAt(r.out, o.SizeBytes); err != nil {
		return err
	}
	r.yielder.worked(yieldCheckBytes)
	o.SizeBytes += int64(len(r.out))
	if o.unsynced += int64(len(r.out)); o.unsynced >= syncBytes {
		if err := o.File.Datasync(); err != nil {
			return err
		}
		o.unsynced = 0
	}
	r.stats.bytesWritten += int64(len(r.out))
	r.out = r.out[:0]
	return nil
}

// cleanBatch appends what is left of v to r.out, and adds it to the index.
func (r *cleaner) cleanBatch(v batch.View, lastOfGroup bool, o *output) error {
	at := len(r.out)
	same, err := r.filter(v, lastOfGroup)
	if err != nil {
		return err
	}
	o.changed = o.changed || !same
	if len(r.out) == at {
		return nil
	}
	position := o.SizeBytes + int64(at)
	if o.SizeBytes+int64(len(r.out)) > math.MaxInt32 {
		return fmt.Errorf("%w: a segment of more than %d bytes", errTooLarge, math.MaxInt32)
	}
	o.builder.Add(batch.View(r.out[at:]), position)
	return nil
}

// filter matches Kafka's MemoryRecords.filterTo with the filter of Cleaner.cleanInto. It reports
// whether v was kept unchanged.
func (r *cleaner) filter(v batch.View, lastOfGroup bool) (same bool, err error) {
	obsolete, err := r.obsolete(v)
	if err != nil {
		return false, err
	}
	horizon, hasHorizon := v.DeleteHorizonMs()
	drop := obsolete
	if v.IsControl() {
		drop = obsolete && hasHorizon && horizon <= r.nowMs
	}
	keepEmpty := lastOfGroup || v.LastOffset()+1 == r.end || r.lastOfProducer(v)
	if drop {
		r.dropRecords(v, keepEmpty)
		return false, nil
	}
	if v.BaseOffset() >= r.end && !v.IsControl() && v.RecordCount() > 0 {
		// A segment can take many rounds. Its tombstones get their horizon in the one that maps them.
		r.out = append(r.out, v...)
		return true, nil
	}
	if err := r.selectRecords(v); err != nil {
		return r.keepUndecodable(v, err)
	}
	kept, tombstones := r.kept.count, r.kept.tombstones
	if kept == 0 {
		r.dropRecords(v, keepEmpty)
		return false, nil
	}
	r.stats.recordsKept += int64(kept)
	newHorizon := int64(-1)
	// A horizon cannot be changed later. So an infinite delete.retention.ms sets none, since it may
	// still be lowered.
	if !hasHorizon && (tombstones && !v.IsControl() || obsolete) && r.deleteRetentionMs < clock.NeverMs {
		newHorizon = r.nowMs + r.deleteRetentionMs
	}
	if kept == v.RecordCount() && newHorizon < 0 {
		r.out = append(r.out, v...)
		return true, nil
	}
	if err := r.rewrite(v, newHorizon); err != nil {
		return r.keepUndecodable(v, err)
	}
	return false, nil
}

func (r *cleaner) dropRecords(v batch.View, keep bool) {
	if keep {
		r.out = batch.AppendEmpty(r.out, v)
	}
}

// obsolete reports whether v is part of an aborted transaction, or is the marker of a transaction
// that has no records left.
func (r *cleaner) obsolete(v batch.View) (bool, error) {
	if err := r.txns.load(v); err != nil {
		return false, err
	}
	if v.IsControl() {
		return r.txns.control(v)
	}
	return r.txns.data(v), nil
}

// lastOfProducer reports whether v has the last sequence number of its producer. For a producer
// without one, it reports whether v is a marker with its epoch.
func (r *cleaner) lastOfProducer(v batch.View) bool {
	if !v.HasProducerID() {
		return false
	}
	last, ok := r.lastBatches[v.ProducerID()]
	if !ok {
		return false
	}
	if last.LastOffset >= 0 {
		return v.LastOffset() == last.LastOffset
	}
	return v.IsControl() && v.ProducerEpoch() == last.Epoch
}
