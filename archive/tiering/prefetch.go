package tiering

import (
	"container/list"
	"time"

	"kaas/internal/limits"
	"kaas/logstore/remotelog"
)

const (
	// cacheDownloads is the most requests at once. Prefetching uses at most cachePrefetches of
	// them, so a reader that waits always finds one.
	cacheDownloads  = 24
	cachePrefetches = 16
	// cacheFirstDepth is how many blocks are prefetched for a sequential reader. Each time that it has
	// to wait all the same, the depth grows by the factor cacheDepthGrowth, up to cachePrefetches.
	cacheFirstDepth  = 2
	cacheDepthGrowth = 4
	// cacheSequentialShare: a reader that has read one in this many bytes of its first block is
	// sequential. A look at a few records prefetches nothing.
	cacheSequentialShare = 8
)

// The cache does not know its readers. It takes one to be sequential if it comes to a block from the end
// of the one before, or has read a good part of its first. The depth passes from block to block.

// readAhead is what a block knows of its reader.
type readAhead struct {
	entered  bool  // a reader has come since the block was last released
	finished bool  // the last read reached the block's end
	firstAt  int64 // the position of the reader's first read, or -1
	depth    int   // how many blocks should be prefetched
	// segments are the block's and those behind it, and inReaders is its place in Cache.readers. Both
	// are nil when there is nothing to prefetch.
	segments  []remotelog.Segment
	inReaders *list.Element
}

// enter is called for each Read of a block, ready or not.
// +checklocks:c.mu
func (c *Cache) enter(e *entry, segments []remotelog.Segment, now time.Time) {
	if e.entered {
		return
	}
	e.entered, e.finished, e.firstAt, e.depth = true, false, -1, 0
	before := c.byEnd[position{e.log, e.base}]
	if before == nil || !before.finished || !before.consumed {
		return
	}
	depth := before.depth
	if e.file == nil {
		depth *= cacheDepthGrowth
	} else if now.Sub(e.stored) >= c.timing.idle {
		depth /= 2
	}
	if before.state == reserved {
		c.release(before)
	}
	c.follow(e, segments, depth)
}

// advance is called with the result of each Read of a block.
// +checklocks:c.mu
func (c *Cache) advance(e *entry, r *remotelog.Range, segments []remotelog.Segment) {
	if r.Len == 0 {
		e.finished = !r.More
		return
	}
	end := r.Offset + int64(r.Len)
	e.finished = end == e.spec.SizeBytes
	if e.firstAt < 0 {
		e.firstAt = r.Offset
	} else if e.depth == 0 && e.entered && r.Offset-e.firstAt >= e.spec.SizeBytes/cacheSequentialShare {
		c.follow(e, segments, 0)
	}
}

// follow has the scheduler prefetch behind e.
// +checklocks:c.mu
func (c *Cache) follow(e *entry, segments []remotelog.Segment, depth int) {
	e.depth, e.segments = min(max(depth, cacheFirstDepth), cachePrefetches), segments
	if e.inReaders == nil {
		e.inReaders = c.readers.PushBack(e)
	}
	c.kick()
}

// +checklocks:c.mu
func (c *Cache) unfollow(e *entry) {
	if e.inReaders != nil {
		c.readers.Remove(e.inReaders)
	}
	e.segments, e.inReaders = nil, nil
}

// leave keeps the depth, for the reader that comes to the next block later.
// +checklocks:c.mu
func (c *Cache) leave(e *entry) {
	c.unfollow(e)
	e.entered = false
}

// +checklocks:c.mu
func (c *Cache) setPrefetched(e *entry, prefetched bool) {
	if e.prefetched == prefetched {
		return
	}
	e.prefetched = prefetched
	if e.block == tableOnly {
		return
	}
	n := -1
	if prefetched {
		n = 1
	}
	c.usage.prefetchedBytes += int64(n) * e.spec.SizeBytes
	c.usage.prefetchedFiles += n
}

// prefetch serves the sequential readers in order, until workers or room run out.
// +checklocks:c.mu
func (c *Cache) prefetch(p *pass) {
	// Making room takes only spare blocks, and those are not in the list.
	for e, next := entryAt(c.readers.Front()); e != nil; e, next = entryAt(next) {
		complete, exhausted := c.prefetchBehind(e, p)
		if exhausted {
			return
		}
		if complete {
			c.unfollow(e)
		}
	}
}

// prefetchBehind starts what is missing of the blocks behind e. It is not complete while it waits for the
// table of a later segment.
// +checklocks:c.mu
func (c *Cache) prefetchBehind(e *entry, p *pass) (complete, exhausted bool) {
	complete = true
	left, from := e.depth, e.block+1
	for i := 0; i < len(e.segments) && left > 0; i, from = i+1, 0 {
		s := &e.segments[i]
		t := c.entries[key{s.Locator, tableOnly}]
		if t == nil {
			if !c.hasPrefetchWorker() || !c.makeTableRoom(p) {
				return false, true
			}
			t = c.beginPrefetch(c.addTable(e.log, s), p)
		}
		if t.state == failed {
			break
		}
		if t.table == nil {
			complete = false
			left -= 1 + int(s.SizeBytes/limits.BucketBlockBytes)
			continue
		}
		for j := from; j < len(t.table.Blocks) && left > 0; j, left = j+1, left-1 {
			if c.entries[key{s.Locator, j}] != nil {
				continue
			}
			if !c.hasPrefetchWorker() || !c.makePrefetchRoom(p, t.table.Blocks[j].SizeBytes) {
				return false, true
			}
			c.beginPrefetch(c.addBlock(e.log, s, t.table, j), p)
		}
	}
	return complete, false
}

// +checklocks:c.mu
func (c *Cache) hasPrefetchWorker() bool {
	return c.lists[prefetching].Len() < c.bounds.prefetches && c.running() < c.bounds.downloads
}

// makePrefetchRoom leaves half of the cache to the blocks that are being read.
// +checklocks:c.mu
func (c *Cache) makePrefetchRoom(p *pass, bytes int64) bool {
	return c.usage.prefetchedBytes+bytes <= p.roomBytes/2 && c.usage.prefetchedFiles < c.options.MaxFiles/2 && c.makeRoom(p, bytes, 1)
}

// +checklocks:c.mu
func (c *Cache) beginPrefetch(e *entry, p *pass) *entry {
	e.used = p.now
	c.setPrefetched(e, true)
	c.begin(e, prefetching, p)
	return e
}
