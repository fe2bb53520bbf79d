package compaction

import (
	"context"
	"errors"
	"fmt"
	"math"

	"kaas/codec/batch"
	"kaas/internal/clock"
	"kaas/internal/vfs"
	"kaas/logstore/index"
	"kaas/logstore/logfile"
	"kaas/logstore/producer"
	"kaas/logstore/segment"
)

// cleanerSyncBytes is how much a cleaner writes between two syncs: commits of producers wait for what is not synced.
// A disk takes what one sync writes as one request, and the block of a commit behind it: 4 MiB took 2.5 to 2.8 ms.
const cleanerSyncBytes = 512 << 10

// ErrTooLarge: a round makes no progress, or a segment would outgrow its positions.
var ErrTooLarge = errors.New("too large to be cleaned")

// Source is one segment to read, up to SizeBytes. It is open only while it is read: a log may have more of them than a process
// has descriptors.
type Source struct {
	Open      func() (vfs.File, error)
	Name      string // for errors
	SizeBytes int64
	EndOffset int64
	// StartAt is where BuildMap begins to read.
	StartAt int64
}

// Round is one cleaning of one log: BuildMap over the dirty part, then Clean for each group of segments from the start of
// the log, in order.
type Round struct {
	NowMs             int64
	DeleteRetentionMs int64
	DedupeBytes       int64   // memory of the map
	LoadFactor        float64 // how full it may get
	BufferBytes       int     // of reads and writes
	Throttle          *clock.Throttle
	// Producers are the last batches of the producers that the log knows.
	Producers map[int64]producer.LastBatch
	// MaxRecordBytes is max.decompressed.message.bytes: a larger record fails the round, as in Kafka. 0: no limit.
	MaxRecordBytes int32
	// Aborted, if set, is asked as the round goes on. BuildMap and Clean then need no lists.
	Aborted AbortedLog

	keys      *offsetMap
	end       int64 // end of the round: batches up to it are cleaned against the map
	txns      *transactions
	scanner   keyScanner
	kept      []uint64 // of selectRecords
	out       []byte
	batchKeys []slot // scratch of mapBatch
	turn      turn
	// keepsTombstones: an earlier batch was too large to be cleaned.
	keepsTombstones bool

	// Stats of the round.
	Stats Stats
}

// Stats count what a round did.
type Stats struct {
	Keys                     int
	RecordsRead, RecordsKept int64
	BytesRead, BytesWritten  int64
	RecordsWithoutKey        int64 // dropped: the topic was not always compacted
}

// BuildMap reads the records from offset from on and notes the newest offset of each key. end is where the round ends: the
// end of the sources, or earlier when the map is full (then at least one key was taken, and end may lie inside a batch).
func (r *Round) BuildMap(ctx context.Context, sources []Source, from int64, aborted []index.AbortedTxn) (end int64, err error) {
	slots, err := r.slotsFor(ctx, sources)
	if err != nil {
		return 0, err
	}
	r.keys = newOffsetMap(slots, r.LoadFactor)
	r.keys.latest = from - 1
	txns := newTransactions(r.Aborted)
	txns.add(aborted)
	for _, s := range sources {
		full := false
		err := s.scan(logfile.Scanner{At: s.StartAt, ChunkBytes: r.BufferBytes}, func(sc *logfile.Scanner) (at int64, err error) {
			full, at, err = r.mapSource(ctx, sc, from, txns)
			return at, err
		})
		if err != nil {
			return 0, err
		}
		if full {
			break
		}
		r.keys.latest = max(r.keys.latest, s.EndOffset-1)
	}
	r.Stats.Keys = r.keys.count
	r.end = r.keys.latest + 1
	r.txns = newTransactions(r.Aborted)
	if r.end <= from {
		return 0, fmt.Errorf("%w: the map of %d keys took no record; raise log.cleaner.dedupe.buffer.size", ErrTooLarge, r.keys.limit)
	}
	return r.end, nil
}

// slotsFor counts the records by their batch headers, so that a small log takes a small map.
func (r *Round) slotsFor(ctx context.Context, sources []Source) (int, error) {
	most := r.DedupeBytes / SlotBytes
	records := int64(0)
	enough := func() bool { return float64(records) >= float64(most)*r.LoadFactor }
	for i := 0; i < len(sources) && !enough(); i++ {
		err := sources[i].scan(logfile.Scanner{At: sources[i].StartAt, HeadersOnly: true}, func(sc *logfile.Scanner) (at int64, err error) {
			for !enough() && ctx.Err() == nil {
				v, at, err := sc.Next()
				if err != nil || v == nil {
					return at, err
				}
				records += max(int64(v.RecordCount()), 0) // its CRC is checked later
				r.turn.worked(len(v))
			}
			return sc.At, ctx.Err()
		})
		if err != nil {
			return 0, err
		}
	}
	return int(min(float64(most), math.Ceil(float64(records)/r.LoadFactor)+2)), nil
}

// scan has do read the source with sc; the error that do returns is of a position.
func (s *Source) scan(sc logfile.Scanner, do func(sc *logfile.Scanner) (at int64, err error)) (err error) {
	f, err := s.Open()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	sc.File, sc.Size = f, s.SizeBytes
	at, err := do(&sc)
	sc.Close()
	if err != nil {
		err = fmt.Errorf("%s at %d: %w", s.Name, at, err)
	}
	return err
}

// mapSource is Cleaner.buildOffsetMapForSegment.
func (r *Round) mapSource(ctx context.Context, sc *logfile.Scanner, from int64, txns *transactions) (full bool, at int64, err error) {
	for {
		v, at, err := sc.Next()
		if err == nil && v != nil {
			err = logfile.Validate(v)
		}
		if err != nil || v == nil {
			return false, at, err
		}
		if err := r.Throttle.Wait(ctx, len(v)); err != nil {
			return false, at, err
		}
		r.Stats.BytesRead += int64(len(v))
		r.turn.worked(len(v))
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

// Output is the segment that Clean writes.
type Output struct {
	segment.Cleaned
	BaseOffset    int64
	IndexInterval int64
	Changed       bool // some batch is gone or not what it was

	unsynced int64 // bytes since the last sync
}

// Clean writes what is left of a group of segments. aborted are the aborted transactions that overlap the group. The last
// batch of the group is kept, without records if need be, so the new segment ends at the offset where the group ended:
// recovery relies on it to know which segments it replaced.
func (r *Round) Clean(ctx context.Context, group []Source, aborted []index.AbortedTxn, o *Output) error {
	r.txns.add(aborted)
	builder := index.NewBuilder(o.BaseOffset, o.IndexInterval)
	r.out = r.out[:0]
	for i := range group {
		err := group[i].scan(logfile.Scanner{ChunkBytes: r.BufferBytes}, func(sc *logfile.Scanner) (at int64, err error) {
			return r.cleanSource(ctx, sc, i == len(group)-1, o, &builder)
		})
		if err != nil {
			return err
		}
	}
	if err := r.flush(ctx, o); err != nil {
		return err
	}
	builder.Finish()
	o.Index, o.MaxTimestampMs, o.MaxTimestampAt = builder.Index, builder.MaxTimestampMs, builder.MaxTimestampAt
	o.Aborted = r.txns.takeKept()
	return nil
}

func (r *Round) cleanSource(ctx context.Context, sc *logfile.Scanner, last bool, o *Output, b *index.Builder) (at int64, err error) {
	for {
		v, at, err := sc.Next()
		if err == nil && v != nil {
			err = logfile.Validate(v) // a batch is summed up anew below: a flipped bit must not get a right CRC
		}
		if err == nil && v != nil {
			err = r.Throttle.Wait(ctx, len(v))
		}
		if err == nil && v != nil {
			r.Stats.BytesRead += int64(len(v))
			r.turn.worked(len(v))
			err = r.batch(v, last && sc.At >= sc.Size, o, b)
		}
		if err == nil && len(r.out) >= r.BufferBytes {
			err = r.flush(ctx, o)
		}
		if err != nil || v == nil {
			return at, err
		}
	}
}

func (r *Round) flush(ctx context.Context, o *Output) error {
	if len(r.out) == 0 {
		return nil
	}
	if err := r.Throttle.Wait(ctx, len(r.out)); err != nil {
		return err
	}
	if _, err := o.File.WriteAt(r.out, o.SizeBytes); err != nil {
		return err
	}
	r.turn.worked(cleanerTurnBytes)
	o.SizeBytes += int64(len(r.out))
	// A journaling file system lets the commit of a producer wait until what others wrote before it has reached the disk, so
	// there must never be much of it.
	if o.unsynced += int64(len(r.out)); o.unsynced >= cleanerSyncBytes {
		if err := o.File.Datasync(); err != nil {
			return err
		}
		o.unsynced = 0
	}
	r.Stats.BytesWritten += int64(len(r.out))
	r.out = r.out[:0]
	return nil
}

// batch appends what is left of v to out.
func (r *Round) batch(v batch.View, lastOfGroup bool, o *Output, b *index.Builder) error {
	at := len(r.out)
	same, err := r.filter(v, lastOfGroup)
	if err != nil {
		return err
	}
	o.Changed = o.Changed || !same
	if len(r.out) == at {
		return nil
	}
	position := o.SizeBytes + int64(at)
	if o.SizeBytes+int64(len(r.out)) > math.MaxInt32 {
		return fmt.Errorf("%w: a segment of more than %d bytes", ErrTooLarge, math.MaxInt32)
	}
	b.Add(batch.View(r.out[at:]), position)
	return nil
}

// filter is MemoryRecords.filterTo with the RecordFilter of Cleaner.cleanInto. same: v was kept as it is.
func (r *Round) filter(v batch.View, lastOfGroup bool) (same bool, err error) {
	useless, err := r.useless(v)
	if err != nil {
		return false, err
	}
	horizon, hasHorizon := v.DeleteHorizonMs()
	drop := useless
	if v.IsControl() {
		drop = useless && hasHorizon && horizon <= r.NowMs
	}
	keepEmpty := lastOfGroup || v.LastOffset()+1 == r.end || r.lastOfProducer(v)
	if drop {
		r.empty(v, keepEmpty)
		return false, nil
	}
	if v.BaseOffset() >= r.end && !v.IsControl() && v.RecordCount() > 0 {
		// A segment can take many rounds. Its tombstones get their horizon in the one that maps them.
		r.out = append(r.out, v...)
		return true, nil
	}
	kept, tombstones, err := r.selectRecords(v)
	if err != nil {
		return r.keepOpaque(v, err)
	}
	if kept == 0 {
		r.empty(v, keepEmpty)
		return false, nil
	}
	r.Stats.RecordsKept += int64(kept)
	newHorizon := int64(-1)
	// A horizon is for good, so "never" sets none: delete.retention.ms may be lowered later.
	if !hasHorizon && (tombstones && !v.IsControl() || useless) && r.DeleteRetentionMs < clock.NeverMs {
		newHorizon = r.NowMs + r.DeleteRetentionMs
	}
	if kept == v.RecordCount() && newHorizon < 0 {
		r.out = append(r.out, v...)
		return true, nil
	}
	if err := r.rewrite(v, newHorizon); err != nil {
		return r.keepOpaque(v, err)
	}
	return false, nil
}

func (r *Round) empty(v batch.View, keep bool) {
	if keep {
		r.out = batch.AppendEmpty(r.out, v)
	}
}

// useless: records of an aborted transaction, or a marker of a transaction of which nothing is left.
func (r *Round) useless(v batch.View) (bool, error) {
	if err := r.txns.load(v); err != nil {
		return false, err
	}
	if v.IsControl() {
		return r.txns.control(v)
	}
	return r.txns.data(v), nil
}

// lastOfProducer: the batch holds the last sequence of a producer, or, of one that has none, its epoch.
func (r *Round) lastOfProducer(v batch.View) bool {
	if !v.HasProducerID() {
		return false
	}
	last, ok := r.Producers[v.ProducerID()]
	if !ok {
		return false
	}
	if last.LastOffset >= 0 {
		return v.LastOffset() == last.LastOffset
	}
	return v.IsControl() && v.ProducerEpoch() == last.Epoch
}
