package bufpool

import "testing"

// Not parallel: the pool belongs to the process.
func TestIdleBuffersFollowTheMemoryLimit(t *testing.T) {
	const limit = 64 << 20
	LimitIdle(limit)
	defer LimitIdle(0)
	trim()
	trim()
	var held []*Buf
	for size := bufSmallestBytes; size <= 1<<largestShift; size *= 2 {
		for range 2 << 20 / size {
			held = append(held, Get(size))
		}
	}
	for _, b := range held {
		b.Release()
	}
	if idle := Idle(); idle == 0 || idle > limit/20 {
		t.Errorf("%d bytes are idle", idle)
	}
	trim()
	trim()
	if got := largeIdleBytes.Load(); got != 0 {
		t.Errorf("%d bytes are counted in an empty pool", got)
	}
}
