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

// FirstSince searches the segment for the first record at or after timestampMs in [start, limit). The caller holds a
// reference.
func (g Lookup) FirstSince(ctx context.Context, timestampMs, start, limit int64) (none TimestampOffset, ok bool, err error) {
	from, err := g.Index.offsetBeforeTime(timestampMs)
	if err != nil {
		return none, false, err
	}
	at, err := g.Index.Locate(max(from, start))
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
		records, err := g.records(at, v.SizeBytes())
		if err != nil {
			return none, false, err
		}
		found, ok, err := records.FirstSince(timestampMs, start, limit)
		if err != nil || ok {
			return found, ok, err
		}
	}
}

// records reads the batch of size bytes at position at.
func (g Lookup) records(at int64, size int) (Records, error) {
	r := Records{Env: g.env, Batch: make(batch.View, size), Name: g.Path(layout.LogSuffix), MaxRecordBytes: g.MaxRecordBytes}
	f, err := g.Open()
	if err == nil {
		_, err = f.ReadAt(r.Batch, at)
	}
	return r, err
}

// Newest finds the record of the segment whose timestamp is the largest in [start, limit) and above floor. It reads
// headers only from the batch that the time index names last below the limit: the one that ends at largestAt and carries largest. The
// caller holds a reference.
func (g Lookup) Newest(ctx context.Context, largest, largestAt, start, limit, floor int64) (best TimestampOffset, ok bool, err error) {
	from, named := largestAt, true
	if largestAt < start || largestAt >= limit {
		from, named = start, false // rare: the record that carries it may not be seen, so look at every batch
	}
	at, err := g.Index.Locate(from)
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
		records, err := g.records(at, v.SizeBytes())
		if err != nil {
			return best, false, err
		}
		t, found, err := records.Largest(start)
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
			if at, err = g.Index.Locate(from); err != nil {
				return best, false, err
			}
			sc = logfile.Scanner{File: f, At: at, Size: g.SizeBytes.Load(), HeadersOnly: true}
			continue
		}
		named = false // the record that carries it may be deleted: look at every batch
	}
}

// Records searches the records of one batch by time.
type Records struct {
	Env   *Env
	Batch batch.View
	Name  string // of the batch's segment or partition, for the log
	// MaxRecordBytes is as in Lookup.
	MaxRecordBytes int32
}

// FirstSince returns the first record at or after timestampMs in [start, limit).
func (r Records) FirstSince(timestampMs, start, limit int64) (TimestampOffset, bool, error) {
	return r.first(func(s *batch.Scanner) bool {
		return s.TimestampMs >= timestampMs && s.Offset >= start && s.Offset < limit
	})
}

// Largest returns the first record from start on with the largest timestamp.
func (r Records) Largest(start int64) (best TimestampOffset, ok bool, err error) {
	best = TimestampOffset{TimestampMs: -1, LeaderEpoch: r.Batch.PartitionLeaderEpoch()}
	_, _, err = r.first(func(s *batch.Scanner) bool {
		if s.Offset >= start && s.TimestampMs > best.TimestampMs {
			best.Offset, best.TimestampMs, ok = s.Offset, s.TimestampMs, true
		}
		return false
	})
	return best, ok, err
}

// first decodes the batch and returns the first record that matches. A batch that was stored without
// validation may hold something else than records: no consumer gets one from it, and no answer comes from it, but those of the
// other batches must.
func (r Records) first(match func(*batch.Scanner) bool) (none TimestampOffset, ok bool, err error) {
	v := r.Batch
	r.Env.lookups.TimeLookupBatches.Add(1)
	var s batch.Scanner
	s.Open(v, batch.Bounds{MaxRecordBytes: r.MaxRecordBytes})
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
		r.passOver(err)
		s.Offset, s.TimestampMs = min(next, v.LastOffset()), v.MaxTimestamp()
		found = match(&s)
	case err != nil:
		r.passOver(err)
	}
	if !found {
		return none, false, nil
	}
	return TimestampOffset{Offset: s.Offset, TimestampMs: s.TimestampMs, LeaderEpoch: v.PartitionLeaderEpoch()}, true, nil
}

func (r Records) passOver(err error) {
	r.Env.lookups.UndecodableBatches.Add(1)
	r.Env.logger.Debug("timestamp lookup skips a batch", "log", r.Name, "offset", r.Batch.BaseOffset(), "reason", err)
}
