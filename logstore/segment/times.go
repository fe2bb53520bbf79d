package segment

import (
	"context"
	"errors"
	"fmt"

	"kaas/codec/batch"
	"kaas/logstore/layout"
	"kaas/logstore/logfile"
)

// TimestampOffset is the answer of a lookup by time.
type TimestampOffset struct {
	Offset      int64
	TimestampMs int64
	LeaderEpoch int32
}

// Lookup searches a segment by time.
type Lookup struct {
	*Segment
	// MaxRecordBytes is max.decompressed.message.bytes: at a larger record the lookup fails, as in Kafka. 0: no limit.
	MaxRecordBytes int32
}

// FirstSince is Lookup.FirstSince without a limit on records.
func (g *Segment) FirstSince(ctx context.Context, timestampMs, start, limit int64) (none TimestampOffset, ok bool, err error) {
	return Lookup{Segment: g}.FirstSince(ctx, timestampMs, start, limit)
}

// Newest is Lookup.Newest without a limit on records.
func (g *Segment) Newest(ctx context.Context, largest, largestAt, start, limit, floor int64) (best TimestampOffset, ok bool, err error) {
	return Lookup{Segment: g}.Newest(ctx, largest, largestAt, start, limit, floor)
}

// FirstSince searches the segment for the first record at or after timestampMs in [start, limit). The caller holds a
// reference.
func (g Lookup) FirstSince(ctx context.Context, timestampMs, start, limit int64) (none TimestampOffset, ok bool, err error) {
	from, err := g.offsetBeforeTime(timestampMs)
	if err != nil {
		return none, false, err
	}
	at, err := g.Locate(max(from, start))
	if err != nil {
		return none, false, err
	}
	f, err := g.Open()
	if err != nil {
		return none, false, err
	}
	sc := logfile.Scanner{File: f, At: at, Size: g.SizeBytes.Load(), HeadersOnly: true}
	defer sc.Close()
	for {
		if err := ctx.Err(); err != nil {
			return none, false, err
		}
		v, at, err := sc.Next()
		if err != nil {
			return none, false, fmt.Errorf("%w: %s at %d: %w", ErrStorage, g.Path(layout.LogSuffix), at, err)
		}
		if v == nil || v.BaseOffset() >= limit {
			return none, false, nil
		}
		if v.MaxTimestamp() < timestampMs || v.LastOffset() < start {
			continue
		}
		found, ok, err := g.firstRecord(at, v.SizeBytes(), func(r *batch.Scanner) bool {
			return r.TimestampMs >= timestampMs && r.Offset >= start && r.Offset < limit
		})
		if err != nil || ok {
			return found, ok, err
		}
	}
}

// firstRecord decodes the batch at position at and returns the first record that matches. A batch that was stored without
// validation may hold something else than records: no consumer gets one from it, and no answer comes from it, but those of the
// other batches must.
func (g Lookup) firstRecord(at int64, size int, match func(*batch.Scanner) bool) (none TimestampOffset, ok bool, err error) {
	f, err := g.Open()
	if err != nil {
		return none, false, err
	}
	b := make([]byte, size)
	if _, err := f.ReadAt(b, at); err != nil {
		return none, false, err
	}
	v := batch.View(b)
	g.env.lookups.TimeLookupBatches.Add(1)
	var s batch.Scanner
	s.Open(v, batch.Bounds{MaxRecordBytes: g.MaxRecordBytes})
	defer s.Close()
	next, found := v.BaseOffset(), false
	for !found && s.Next() {
		next, found = s.Offset+1, match(&s)
	}
	switch err := s.Err(); {
	case errors.Is(err, batch.ErrRecordTooLarge):
		return none, false, fmt.Errorf("offset %d: %w", next, err)
	case errors.Is(err, batch.ErrTooLarge):
		// Consumers can read the rest of it. The first offset that was not looked at makes them miss no record.
		g.passOver(at, err)
		s.Offset, s.TimestampMs = min(next, v.LastOffset()), v.MaxTimestamp()
		found = match(&s)
	case err != nil:
		g.passOver(at, err)
	}
	if !found {
		return none, false, nil
	}
	return TimestampOffset{Offset: s.Offset, TimestampMs: s.TimestampMs, LeaderEpoch: v.PartitionLeaderEpoch()}, true, nil
}

func (g *Segment) passOver(at int64, err error) {
	g.env.lookups.UndecodableBatches.Add(1)
	g.env.logger.Debug("timestamp lookup skips a batch", "file", g.Path(layout.LogSuffix), "position", at, "reason", err)
}

// Newest finds the record of the segment whose timestamp is the largest in [start, limit) and above floor. It reads
// headers only from the batch that the time index names last below the limit: the one that ends at largestAt and carries largest. The
// caller holds a reference.
func (g Lookup) Newest(ctx context.Context, largest, largestAt, start, limit, floor int64) (best TimestampOffset, ok bool, err error) {
	from, named := largestAt, true
	if largestAt < start || largestAt >= limit {
		from, named = start, false // rare: the record that carries it may not be seen, so look at every batch
	}
	at, err := g.Locate(from)
	if err != nil {
		return best, false, err
	}
	f, err := g.Open()
	if err != nil {
		return best, false, err
	}
	sc := logfile.Scanner{File: f, At: at, Size: g.SizeBytes.Load(), HeadersOnly: true}
	defer sc.Close()
	best.TimestampMs = floor
	for {
		if err := ctx.Err(); err != nil {
			return best, false, err
		}
		v, at, err := sc.Next()
		if err != nil {
			return best, false, fmt.Errorf("%w: %s at %d: %w", ErrStorage, g.Path(layout.LogSuffix), at, err)
		}
		if v == nil || v.BaseOffset() >= limit {
			return best, ok, nil
		}
		if v.LastOffset() < from || v.MaxTimestamp() <= best.TimestampMs {
			continue
		}
		t, found, err := g.largestRecord(at, v.SizeBytes(), start)
		if err != nil {
			return best, false, err
		}
		if found && t.TimestampMs > best.TimestampMs {
			best, ok = t, true
		}
		if named && found && t.TimestampMs == largest && v.BaseOffset() >= start {
			return best, ok, nil // the index names it, and all of it may be seen
		}
		// Compaction took its records, or its header lied about them: the batches before it count.
		if named && from > start {
			named, from = false, start
			if at, err = g.Locate(from); err != nil {
				return best, false, err
			}
			sc = logfile.Scanner{File: f, At: at, Size: g.SizeBytes.Load(), HeadersOnly: true}
			continue
		}
		named = false // the record that carries it may be deleted: look at every batch
	}
}

// largestRecord decodes the batch at position at and returns its first record from start on with the largest timestamp.
func (g Lookup) largestRecord(at int64, size int, start int64) (best TimestampOffset, ok bool, err error) {
	best.TimestampMs = -1
	_, _, err = g.firstRecord(at, size, func(r *batch.Scanner) bool {
		if r.Offset >= start && r.TimestampMs > best.TimestampMs {
			best.Offset, best.TimestampMs, ok = r.Offset, r.TimestampMs, true
		}
		return false
	})
	best.LeaderEpoch = g.epochAt(at)
	return best, ok, err
}

// epochAt is the leader epoch of the batch at a position; -1 when it can't be read.
func (g *Segment) epochAt(at int64) int32 {
	f, err := g.Open()
	if err != nil {
		return -1
	}
	var b [4]byte
	if _, err := f.ReadAt(b[:], at+12); err != nil {
		return -1
	}
	return be32(b[:])
}
