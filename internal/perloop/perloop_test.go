package perloop

import (
	"sync"
	"sync/atomic"
	"testing"
	"unsafe"
)

func TestAllSeesWhatEveryLoopHasCounted(t *testing.T) {
	t.Parallel()
	const loops = 3 * Copies
	var counters Of[atomic.Int64]
	for range counters.All() {
		t.Fatal("a copy that nobody has asked for is visited")
	}
	var counting sync.WaitGroup
	for loop := range loops {
		counting.Go(func() { counters.Get(loop).Add(1) })
	}
	counting.Wait()
	copies := 0
	for counter := range counters.All() {
		copies++
		if got := counter.Load(); got != loops/Copies {
			t.Errorf("a copy has counted %d loops, want %d", got, loops/Copies)
		}
	}
	if copies != Copies {
		t.Errorf("%d copies were visited, want %d", copies, Copies)
	}
}

func TestCopiesShareNoCacheLine(t *testing.T) {
	t.Parallel()
	var counters Of[int64]
	distance := uintptr(unsafe.Pointer(counters.Get(1))) - uintptr(unsafe.Pointer(counters.Get(0)))
	if distance < 128 {
		t.Errorf("two copies are %d bytes apart", distance)
	}
}
