package tiering

import (
	"kaas/internal/archive/bucket"
	"kaas/internal/base/allowance"
)

// What the cache keeps in the heap. The blocks themselves are in the page cache.
const (
	entryHeapBytes = 640
	rowHeapBytes   = 44
	// downloadHeapBytes includes the buffers of a TLS connection.
	downloadHeapBytes = bucket.BlockBufferBytes + 64<<10
	// indexedPerHeapByte is how many bytes of a block take one byte of its index.
	indexedPerHeapByte = 800
)

// bounds divide the cache's memory.
type bounds struct {
	downloads, prefetches int
	// waiting bounds the queued tables, the queued blocks, and the failures that are remembered.
	waiting                int
	tableBytes, indexBytes int64
}

func boundsOf(memory *allowance.Allowance) bounds {
	percent := memory.LimitBytes() / 100
	downloads := int(min(max(31*percent/downloadHeapBytes, 2), cacheDownloads))
	return bounds{
		downloads:  downloads,
		prefetches: downloads * cachePrefetches / cacheDownloads,
		waiting:    int(max(5*percent/entryHeapBytes, 1)),
		tableBytes: 32 * percent,
		indexBytes: 22 * percent,
	}
}

func tableHeapBytes(t *bucket.Table) int64 { return entryHeapBytes + rowHeapBytes*int64(len(t.Blocks)) }

func indexHeapBytes(blockBytes int64, blocks int) int64 {
	return blockBytes/indexedPerHeapByte + entryHeapBytes*int64(blocks)
}

// countMemory brings the share up to date.
// +checklocks:c.mu
func (c *Cache) countMemory() {
	waiting := c.queued() + c.lists[failed].Len()
	c.held.Set(c.usage.tableBytes + indexHeapBytes(c.usage.bytes, c.usage.files) +
		int64(waiting*entryHeapBytes+c.running()*downloadHeapBytes))
}

// makeTableRoom reports whether another table may be downloaded. A table that is in use stays for
// its turn. Otherwise many readers would evict each other's tables before any had got its block.
// +checklocks:c.mu
func (c *Cache) makeTableRoom(p *pass) bool {
	for c.usage.tableBytes > c.bounds.tableBytes {
		e := c.oldest(tableReady)
		if p.now.Sub(e.used) < c.timing.idle && p.now.Sub(e.stored) < c.timing.turn {
			return false
		}
		c.drop(e, p)
		c.options.Memory.CountEvictions(1)
	}
	return true
}
