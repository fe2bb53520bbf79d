package logstore

import (
	"context"
	"fmt"

	"kaas/codec/batch"
	"kaas/internal/base/remotelog"
	"kaas/logstore/layout"
	"kaas/logstore/segment"
)

var errNoRemoteReader = fmt.Errorf("%w: these records are only in object storage, and the broker has none; set object.storage.url", ErrStorage)

func (p *Partition) remoteLog() remotelog.Log {
	return remotelog.Log{Topic: p.topic, TopicID: p.topicID, Partition: p.id}
}

// remoteError turns an error of the remote reader into one of the store.
func remoteError(g *remotelog.Segment, err error) error {
	if remotelog.PendingOf(err) != nil {
		return err
	}
	return fmt.Errorf("%w: the remote segment at offset %d: %w", ErrStorage, g.BaseOffset, err)
}

// readRemote is read for an offset below localStart. If next is above offset, the read has to be
// repeated there, because no record lies between the two.
func (p *Partition) readRemote(offset, localStart, limit int64, maxBytes int, minOneBatch, noWait bool) (s Slice, next int64, err error) {
	segments, err := p.remoteBetween(offset, localStart)
	switch {
	case err != nil:
		return s, offset, p.wrap(err)
	case offset < p.logStart.Load(): // retention may have shortened the list since the caller checked
		return s, offset, p.outOfRange(offset)
	case len(segments) == 0:
		return s, localStart, nil
	case p.store.options.Remote == nil:
		return s, offset, p.wrap(errNoRemoteReader)
	}
	g := &segments[0]
	r, err := p.store.options.Remote.Read(p.remoteLog(), segments, max(offset, g.BaseOffset), limit, maxBytes, minOneBatch)
	switch {
	case err != nil:
		return s, offset, p.wrap(remoteError(g, err))
	case r.Len == 0 && r.More:
		return s, offset, nil
	case r.Len == 0:
		return s, g.EndOffset, nil
	}
	s = segment.BlockSlice(r, limit)
	if next, err = endOfEmptyBatches(&s, noWait); err == nil && (next <= offset || next >= limit) {
		return s, offset, nil
	}
	if s.Release(); err != nil {
		return Slice{}, offset, p.wrap(err)
	}
	return Slice{}, next, nil
}

// remoteLookup is the remote part of one lookup by time in [start, limit).
type remoteLookup struct {
	p            *Partition
	start, limit int64
	begun        bool // a batch was read
}

// batchSince returns the first batch of g that ends at or after from and has a timestamp at or after
// timestampMs. ok is false if there is none.
//
// A lookup nearly always needs one block, and leaves the wait for it to its caller. It waits itself for
// any further block, because starting again could need more blocks at once than the cache holds.
func (l *remoteLookup) batchSince(ctx context.Context, g *remotelog.Segment, timestampMs, from int64) (records segment.Records, ok bool, err error) {
	p := l.p
	if p.store.options.Remote == nil {
		return records, false, errNoRemoteReader
	}
	if err := ctx.Err(); err != nil || from >= min(g.EndOffset, l.limit) {
		return records, false, err
	}
	var r remotelog.Range
	read := func() (err error) {
		if r, err = p.store.options.Remote.ReadSince(p.remoteLog(), g, timestampMs, max(from, g.BaseOffset)); err != nil {
			return remoteError(g, err)
		}
		return nil
	}
	if l.begun {
		err = remotelog.Await(ctx, read)
	} else {
		err = read()
	}
	if l.begun = true; err != nil || r.Len == 0 {
		return records, false, err
	}
	s := segment.BlockSlice(r, l.limit)
	defer s.Release()
	v := make(batch.View, r.Len)
	if err := s.CopyTo(v); err != nil {
		return records, false, err
	}
	records = segment.Records{Env: p.store.segments, Batch: v, Name: layout.PartitionDir(p.topic, p.id), MaxRecordBytes: p.config.Load().MaxDecompressedBytes}
	return records, v.BaseOffset() < l.limit, nil
}

// firstSince searches the remote segments in [from, localStart) for the first record at or after timestampMs.
func (l *remoteLookup) firstSince(ctx context.Context, timestampMs, from, localStart int64) (found TimestampOffset, ok bool, err error) {
	segments, err := l.p.remoteBetween(from, localStart)
	for i := range segments {
		g := &segments[i]
		for at := l.start; g.MaxTimestampMs >= timestampMs; {
			records, more, err := l.batchSince(ctx, g, timestampMs, at)
			if err != nil {
				return found, false, err
			}
			if !more {
				break
			}
			if found, ok, err = records.FirstSince(timestampMs, l.start, l.limit); ok || err != nil {
				return found, ok, err
			}
			at = records.Batch.LastOffset() + 1
		}
	}
	return found, false, err
}

// newest returns the first record with the largest timestamp among best and the records of the segments.
// It reads only segments that can beat what it has, the most promising first.
func (l *remoteLookup) newest(ctx context.Context, segments []remotelog.Segment, best TimestampOffset) (TimestampOffset, error) {
	for read := map[*remotelog.Segment]bool{}; ; {
		var g *remotelog.Segment
		for i := range segments {
			if s := &segments[i]; (g == nil || s.MaxTimestampMs > g.MaxTimestampMs) && s.BaseOffset < l.limit && !read[s] {
				g = s
			}
		}
		if g == nil || !newer(TimestampOffset{Offset: g.BaseOffset, TimestampMs: g.MaxTimestampMs}, best) {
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
func (l *remoteLookup) newestIn(ctx context.Context, g *remotelog.Segment, sinceMs int64) (TimestampOffset, error) {
	best := TimestampOffset{TimestampMs: -1}
	for at := l.start; best.TimestampMs < g.MaxTimestampMs; {
		records, more, err := l.batchSince(ctx, g, max(sinceMs, best.TimestampMs+1), at)
		if err != nil || !more {
			return best, err
		}
		t, _, err := records.Largest(l.start)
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
func newer(a, b TimestampOffset) bool {
	return a.TimestampMs > b.TimestampMs || a.TimestampMs == b.TimestampMs && a.TimestampMs >= 0 && a.Offset < b.Offset
}
