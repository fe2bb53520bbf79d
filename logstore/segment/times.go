package segment

import (
	"context"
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
			if at, err = g.Locate(from); err != nil {
				return best, false, err
			}
			sc = logfile.Scanner{File: f, At: at, Size: g.SizeBytes.Load(), HeadersOnly: true}
			continue
		}
		named = false // the record that carries it may be deleted: look at every batch
	}
}
