package partition

import (
	"context"

	"kaas/logstore/remote"
	"kaas/logstore/remotelog"
	"kaas/logstore/segment"
)

// OffsetForTimestamp finds the first record whose timestamp is at or after timestampMs (KIP-79).
// It decodes one batch and may block. Like Read, it may return a remotelog.Pending.
func (r Reader) OffsetForTimestamp(ctx context.Context, timestampMs int64,
	iso Isolation) (found segment.TimestampOffset, ok bool, err error) {
	l, none := r.log, segment.TimestampOffset{}
	if err := r.checkForLookup(iso); err != nil {
		return none, false, err
	}
	limit, start := r.limit(iso).Offset, l.LogStartOffset()
	remote, next := r.remoteLookup(start, limit), start
	for g := range r.Segments(start) {
		// Segments may be evicted during the lookup, so remote ones can precede any local one.
		found, ok, err := remote.FirstSince(ctx, l.Remote(), timestampMs, next, g.BaseOffset)
		if err != nil {
			return none, false, l.Wrap(err)
		}
		if ok {
			return found, true, nil
		}
		next = max(next, g.EndOffset.Load())
		if g.BaseOffset >= limit {
			break
		}
		largestMs, _, err := r.LargestTimestamp(g)
		if err != nil {
			return none, false, l.Wrap(err)
		}
		if largestMs < timestampMs {
			continue
		}
		found, ok, err = r.lookup(g).FirstSince(ctx, timestampMs, start, limit)
		if err != nil {
			return none, false, l.Wrap(err)
		}
		if ok {
			return found, true, nil
		}
	}
	return none, false, nil
}

// MaxTimestamp finds the first record that has the largest timestamp (KIP-734). Like Read, it may
// return a remotelog.Pending.
func (r Reader) MaxTimestamp(ctx context.Context, iso Isolation) (segment.TimestampOffset, bool, error) {
	l, none := r.log, segment.TimestampOffset{}
	if err := r.checkForLookup(iso); err != nil {
		return none, false, err
	}
	limit, start := r.limit(iso).Offset, l.LogStartOffset()
	best := segment.TimestampOffset{TimestampMs: -1}
	var remote []remotelog.Segment
	next := start
	for g := range r.Segments(start) {
		if next < g.BaseOffset { // at the first one, and again if segments were evicted meanwhile
			var err error
			if remote, err = l.Remote().Between(start, g.BaseOffset); err != nil {
				return none, false, l.Wrap(err)
			}
		}
		next = max(next, g.EndOffset.Load())
		if g.BaseOffset >= limit {
			break
		}
		largestMs, largestAt, err := r.LargestTimestamp(g)
		if err != nil {
			return none, false, l.Wrap(err)
		}
		if largestMs <= best.TimestampMs {
			continue
		}
		found, ok, err := r.lookup(g).Newest(ctx, largestMs, largestAt, start, limit, best.TimestampMs)
		if err != nil {
			return none, false, l.Wrap(err)
		}
		if ok {
			best = found
		}
	}
	lookup := r.remoteLookup(start, limit)
	best, err := lookup.Newest(ctx, remote, best)
	if err != nil {
		return none, false, l.Wrap(err)
	}
	return best, best.TimestampMs >= 0, nil
}

// LargestTimestamp returns the largest timestamp of a segment, and the last offset of the first
// batch that has it. The caller holds a reference.
func (r Reader) LargestTimestamp(g *segment.Segment) (timestampMs, lastOffset int64, err error) {
	l := r.log
	if err := l.lockOrStalled(); err != nil {
		return 0, 0, err
	}
	l.markLocked()
	defer l.mu.Unlock()
	err = g.LoadMaxTimestamp()
	return g.MaxTimestampMs, g.MaxTimestampAt, err
}

func (r Reader) lookup(g *segment.Segment) segment.Lookup {
	return segment.Lookup{Segment: g, MaxRecordBytes: r.log.Config().MaxDecompressedBytes}
}

func (r Reader) remoteLookup(start, limit int64) remote.Lookup {
	return remote.Lookup{
		Bucket:         r.Bucket(),
		Start:          start,
		Limit:          limit,
		Env:            r.log.Env.Segments,
		MaxRecordBytes: r.log.Config().MaxDecompressedBytes,
	}
}
