package bufpool

import "testing"

func TestLoopCacheIsBoundedAndTrimmed(t *testing.T) {
	const loop, size = 7, 1 << 10
	cache := &loopCaches.Get(loop)[classOf(size)]
	cachedBytes := func() int {
		cache.mu.Lock()
		defer cache.mu.Unlock()
		return cache.count * size
	}
	var held []*Buf
	for range 3 * loopCacheBytes / size {
		held = append(held, GetOn(loop, size))
	}
	for _, b := range held {
		b.Release()
	}
	if got := cachedBytes(); got != loopCacheBytes {
		t.Errorf("the cache has %d bytes, want %d", got, loopCacheBytes)
	}
	trim()
	trim()
	if got := cachedBytes(); got != 0 {
		t.Errorf("%d bytes are cached after two trims without use", got)
	}
	overflowed := Get(size)
	overflowed.Release()
	if got := cachedBytes(); got != 0 {
		t.Errorf("a buffer of Get has gone to the cache of a loop")
	}
}
