package bufpool

import "kaas/internal/perloop"

// loopCacheBytes is what an event loop keeps of each class below firstLargeClass. A loop releases
// most buffers in the event that took them, so it needs few. Larger buffers are too rare to contend.
const loopCacheBytes = 32 << 10

// LoopCacheBytes is the most that the cache of one event loop holds.
const LoopCacheBytes = firstLargeClass * loopCacheBytes

var loopCaches perloop.Of[[firstLargeClass]class]

// GetOn is Get for work of an event loop. A small buffer comes from that loop's cache and returns
// to it, so that loops do not share a lock. Any goroutine may call it, and release the buffer.
func GetOn(loop, n int) *Buf {
	if n > loopCacheBytes {
		return Get(n)
	}
	cache := &loopCaches.Get(loop)[classOf(n)]
	cache.mu.Lock()
	b := cache.pop()
	cache.mu.Unlock()
	if b == nil {
		b = Get(n)
	} else {
		b.begin(n)
	}
	b.cache = cache
	return b
}

// putInCache reports whether the cache that the buffer came through has taken it.
func (b *Buf) putInCache() bool {
	cache := b.cache
	b.cache = nil
	cache.mu.Lock()
	fits := (cache.count+1)*len(b.memory) <= loopCacheBytes
	if fits {
		cache.push(b)
	}
	cache.mu.Unlock()
	return fits
}
