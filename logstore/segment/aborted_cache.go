package segment

import (
	"sync"

	"kaas/logstore/index"
)

// cachedSegmentBytes stands for a segment that only the cache still refers to.
const cachedSegmentBytes = 1 << 10

// abortedCache bounds the transaction indexes that sealed segments have in memory. The one that
// came first is dropped first, and read again when it is needed.
type abortedCache struct {
	limitBytes int64 // 0: no limit

	mu sync.Mutex
	// +checklocks:mu
	queue []*Segment
	// +checklocks:mu
	bytes int64
}

// LimitAborted bounds the aborted transactions of sealed segments in memory. Call it before the
// first segment is made.
func (e *Env) LimitAborted(bytes int64) { e.abortedCache.limitBytes = bytes }

// AbortedCount is how many aborted transactions the segment has in memory.
func (g *Segment) AbortedCount() int {
	if a := g.aborted.Load(); a != nil {
		return len(*a)
	}
	return 0
}

// AbortedWritten says that the files of a sealed segment have its aborted transactions, which may
// therefore leave the memory.
func (g *Segment) AbortedWritten() {
	if g.storedAborted.Load() == 0 && !g.Linked {
		g.env.abortedCache.add(g)
	}
}

func (g *Segment) cachedBytes() int64 {
	return g.storedAborted.Load()*index.AbortedEntryBytes + cachedSegmentBytes
}

func (c *abortedCache) add(g *Segment) {
	count := g.AbortedCount()
	if count == 0 || c.limitBytes == 0 {
		return
	}
	g.storedAborted.Store(int64(count))
	c.mu.Lock()
	defer c.mu.Unlock()
	c.queue = append(c.queue, g)
	c.bytes += g.cachedBytes()
	for c.bytes > c.limitBytes && len(c.queue) > 1 {
		oldest := c.queue[0]
		c.queue[0] = nil
		c.queue = c.queue[1:]
		c.bytes -= oldest.cachedBytes()
		oldest.aborted.Store(nil)
	}
}
