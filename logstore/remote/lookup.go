package remote

import (
	"context"

	"kaas/codec/batch"
	"kaas/logstore/layout"
	"kaas/logstore/remotelog"
	"kaas/logstore/segment"
)

// Lookup is the remote part of one lookup by time in [Start, Limit).
type Lookup struct {
	Bucket
	Start, Limit   int64
	Env            *segment.Env
	MaxRecordBytes int32

	begun bool // a batch was read
}

// batchSince returns the first batch of g that ends at or after from and has a timestamp at or after
// timestampMs. ok is false if there is none.
//
// A lookup nearly always needs one block, and leaves the wait for it to its caller. It waits itself for
// any further block, because starting again could need more blocks at once than the cache holds.
func (l *Lookup) batchSince(ctx context.Context, g *remotelog.Segment,
	timestampMs, from int64) (records segment.Records, ok bool, err error) {
	if l.Reader == nil {
		return records, false, ErrNoReader
	}
	if err := ctx.Err(); err != nil || from >= min(g.EndOffset, l.Limit) {
		return records, false, err
	}
	var r remotelog.Range
	read := func() (err error) {
		if r, err = l.Reader.ReadSince(l.Log, g, timestampMs, max(from, g.BaseOffset)); err != nil {
			return remoteError(g, err)
		}
		return nil
	}
	if l.begun {
		err = remotelog.Await(ctx, read)
	} else {
		err = read()
	}
	l.begun = true
	if err != nil || r.Len == 0 {
		return records, false, err
	}
	s := segment.BlockSlice(r, l.Limit)
	defer s.Release()
	v := make(batch.View, r.Len)
	if err := s.CopyTo(v); err != nil {
		return records, false, err
	}
	name := layout.PartitionDir(l.Log.Topic, l.Log.Partition)
	records = segment.Records{Env: l.Env, Batch: v, Name: name, MaxRecordBytes: l.MaxRecordBytes}
	return records, v.BaseOffset() < l.Limit, nil
}

// FirstSince searches the remote segments in [from, localStart) for the first record at or after
// timestampMs.
func (l *Lookup) FirstSince(ctx context.Context, list *List,
	timestampMs, from, localStart int64) (found segment.TimestampOffset, ok bool, err error) {
	segments, err := list.Between(from, localStart)
	for i := range segments {
		g := &segments[i]
		for at := l.Start; g.MaxTimestampMs >= timestampMs; {
			records, more, err := l.batchSince(ctx, g, timestampMs, at)
			if err != nil {
				return found, false, err
			}
			if !more {
				break
			}
			if found, ok, err = records.FirstSince(timestampMs, l.Start, l.Limit); ok || err != nil {
				return found, ok, err
			}
			at = records.Batch.LastOffset() + 1
		}
	}
	return found, false, err
}

// Newest returns the first record with the largest timestamp among best and the records of the segments.
// It reads only segments that can beat what it has, the most promising first.
func (l *Lookup) Newest(ctx context.Context, segments []remotelog.Segment,
	best segment.TimestampOffset) (segment.TimestampOffset, error) {
	for read := map[*remotelog.Segment]bool{}; ; {
		var g *remotelog.Segment
		for i := range segments {
			s := &segments[i]
			if (g == nil || s.MaxTimestampMs > g.MaxTimestampMs) && s.BaseOffset < l.Limit && !read[s] {
				g = s
			}
		}
		if g == nil || !newer(segment.TimestampOffset{Offset: g.BaseOffset, TimestampMs: g.MaxTimestampMs}, best) {
			return best, nil
		}
		read[g] = true
		t, err := l.newestIn(ctx, g, g.MaxTimestampMs)
		if err == nil && t.TimestampMs < g.MaxTimestampMs { // that record is deleted, or its header lied
			t, err = l.newestIn(ctx, g, max(best.TimestampMs, 0))
		}
		if err != nil {
			return best, err
		}
		if newer(t, best) {
			best = t
		}
	}
}

// newestIn returns the first record of g with the largest timestamp, looking only into batches that
// reach sinceMs. Its timestamp is -1 if there is none.
func (l *Lookup) newestIn(ctx context.Context, g *remotelog.Segment,
	sinceMs int64) (segment.TimestampOffset, error) {
	best := segment.TimestampOffset{TimestampMs: -1}
	for at := l.Start; best.TimestampMs < g.MaxTimestampMs; {
		records, more, err := l.batchSince(ctx, g, max(sinceMs, best.TimestampMs+1), at)
		if err != nil || !more {
			return best, err
		}
		t, _, err := records.Largest(l.Start)
		if err != nil {
			return best, err
		}
		if newer(t, best) {
			best = t
		}
		at = records.Batch.LastOffset() + 1
	}
	return best, nil
}

// newer reports whether a is a better answer to MAX_TIMESTAMP than b.
func newer(a, b segment.TimestampOffset) bool {
	return a.TimestampMs > b.TimestampMs ||
		a.TimestampMs == b.TimestampMs && a.TimestampMs >= 0 && a.Offset < b.Offset
}
