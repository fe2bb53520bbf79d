package logstore

import (
	"context"
	"iter"

	"kaas/internal/base/remotelog"
	"kaas/logstore/segment"
)

// OffsetForTimestamp finds the first record whose timestamp is at or after timestampMs (KIP-79), exact to the record: the
// one batch that holds it is decoded, which Counters.TimeLookupBatches counts. It may block; keep it off event loops.
// Like Read, it may return a remotelog.Pending.
func (p *Partition) OffsetForTimestamp(ctx context.Context, timestampMs int64, iso Isolation) (TimestampOffset, bool, error) {
	if err := p.lookupErr(iso); err != nil {
		return TimestampOffset{}, false, err
	}
	limit := p.limit(iso)
	start := p.logStart.Load()
	remote, next := p.remoteLookup(start, limit.Offset), start
	for g := range p.held(start) {
		// Segments may be evicted during the lookup, so remote ones can precede any local one.
		if found, ok, err := remote.FirstSince(ctx, p.remote.List(), timestampMs, next, g.BaseOffset); err != nil {
			return TimestampOffset{}, false, p.wrap(err)
		} else if ok {
			return found, true, nil
		}
		next = max(next, g.EndOffset.Load())
		if g.BaseOffset >= limit.Offset {
			break
		}
		largest, _, err := p.largestTimestamp(g)
		if err != nil {
			return TimestampOffset{}, false, p.wrap(err)
		}
		if largest < timestampMs {
			continue
		}
		found, ok, err := p.lookup(g).FirstSince(ctx, timestampMs, start, limit.Offset)
		if err != nil {
			return TimestampOffset{}, false, p.wrap(err)
		}
		if ok {
			return found, true, nil
		}
	}
	return TimestampOffset{}, false, nil
}

func (p *Partition) lookup(g *segment.Segment) segment.Lookup {
	return segment.Lookup{Segment: g, MaxRecordBytes: p.config.Load().MaxDecompressedBytes}
}

// held yields the segments from the one that holds offset on, each with a reference while the body runs. When one was
// deleted or compacted away meanwhile it goes on in the list of now, where the one before ended.
func (p *Partition) held(offset int64) iter.Seq[*segment.Segment] {
	return func(yield func(*segment.Segment) bool) {
		list := p.segments.Load()
		for i := max(list.Find(offset), 0); i < len(list.All); i++ {
			g := list.All[i]
			p.store.roomForFiles()
			if !g.Acquire() {
				list = p.segments.Load() // empty if the partition is closed
				i = max(list.Find(offset), 0) - 1
				continue
			}
			offset = max(offset, g.EndOffset.Load())
			more := yield(g)
			g.Release()
			if !more {
				return
			}
		}
	}
}

// largestTimestamp is the largest timestamp of a segment and the last offset of the first batch that carries it. The caller holds
// a reference.
func (p *Partition) largestTimestamp(g *segment.Segment) (timestampMs, lastOffset int64, err error) {
	if err := p.lockOrStalled(); err != nil {
		return 0, 0, err
	}
	p.markLocked()
	defer p.mu.Unlock()
	err = g.LoadMaxTimestamp()
	return g.MaxTimestampMs, g.MaxTimestampAt, err
}

// MaxTimestamp finds the first record that carries the largest timestamp (KIP-734). Like Read, it may return a remotelog.Pending.
func (p *Partition) MaxTimestamp(ctx context.Context, iso Isolation) (TimestampOffset, bool, error) {
	if err := p.lookupErr(iso); err != nil {
		return TimestampOffset{}, false, err
	}
	limit := p.limit(iso)
	start := p.logStart.Load()
	best := TimestampOffset{TimestampMs: -1}
	var remote []remotelog.Segment
	next := start
	for g := range p.held(start) {
		if next < g.BaseOffset { // at the first one, and again if segments were evicted during the lookup
			var err error
			if remote, err = p.remote.List().Between(start, g.BaseOffset); err != nil {
				return TimestampOffset{}, false, p.wrap(err)
			}
		}
		next = max(next, g.EndOffset.Load())
		if g.BaseOffset >= limit.Offset {
			break
		}
		largest, largestAt, err := p.largestTimestamp(g)
		if err != nil {
			return TimestampOffset{}, false, p.wrap(err)
		}
		if largest <= best.TimestampMs {
			continue
		}
		t, ok, err := p.lookup(g).Newest(ctx, largest, largestAt, start, limit.Offset, best.TimestampMs)
		if err != nil {
			return TimestampOffset{}, false, p.wrap(err)
		}
		if ok {
			best = t
		}
	}
	lookup := p.remoteLookup(start, limit.Offset)
	best, err := lookup.Newest(ctx, remote, best)
	if err != nil {
		return TimestampOffset{}, false, p.wrap(err)
	}
	return best, best.TimestampMs >= 0, nil
}
