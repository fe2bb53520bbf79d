package tiering

import (
	"kaas/archive/bucket"
	"kaas/internal/budget"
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
	totalBytes             int64
}

func boundsOf(memory *budget.Allowance) bounds {
	percent := memory.LimitBytes() / 100
	downloads := int(min(max(40*percent/downloadHeapBytes, 2), cacheDownloads))
	return bounds{
		downloads:  downloads,
		prefetches: downloads * cachePrefetches / cacheDownloads,
		waiting:    int(max(5*percent/entryHeapBytes, 1)),
		tableBytes: 32 * percent,
		indexBytes: 13 * percent,
		totalBytes: memory.LimitBytes(),
	}
}

func tableHeapBytes(t *bucket.Table) int64 { return entryHeapBytes + rowHeapBytes*int64(len(t.Blocks)) }

func indexHeapBytes(blockBytes int64, blocks int) int64 {
	return blockBytes/indexedPerHeapByte + entryHeapBytes*int64(blocks)
}

func (u usage) indexedBytes() int64 { return u.bytes - u.unindexedBytes }

// hasHeapFor reports whether more blocks fit into the heap. They may use what the share lends.
// +checklocks:c.mu
func (c *Cache) hasHeapFor(bytes int64, files int) bool {
	lentBytes := c.held.RoomBytes() - c.bounds.totalBytes
	return indexHeapBytes(c.usage.indexedBytes()+bytes, c.usage.files+files) <= c.bounds.indexBytes+lentBytes
}

// dropIndexes keeps the least recently used blocks without their indexes, which are most of their
// heap. So a large cache fits a small memory limit. A reload makes the index again.
// +checklocks:c.mu
func (c *Cache) dropIndexes() {
	for e, next := entryAt(c.lists[spare].Front()); e != nil; e, next = entryAt(next) {
		if indexHeapBytes(c.usage.indexedBytes(), 0) <= c.bounds.indexBytes/2 {
			return
		}
		if !e.unindexed && !e.file.isPinned() {
			e.file.marks = nil
			e.unindexed = true
			c.usage.unindexedBytes += e.spec.SizeBytes
		}
	}
}

// +checklocks:c.mu
func (c *Cache) countAsIndexed(e *entry) {
	if e.unindexed {
		e.unindexed = false
		c.usage.unindexedBytes -= e.spec.SizeBytes
	}
}

// countMemory brings the share up to date.
// +checklocks:c.mu
func (c *Cache) countMemory() {
	waiting := c.queued() + c.lists[failed].Len()
	c.held.Set(c.usage.tableBytes + indexHeapBytes(c.usage.indexedBytes(), c.usage.files) +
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
