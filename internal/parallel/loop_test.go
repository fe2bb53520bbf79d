package parallel

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
)

func TestLoopCallsEachNumberOnceAtEachUse(t *testing.T) {
	t.Parallel()
	var calls [100]atomic.Int32
	loop := NewLoop(func(i int) { calls[i].Add(1) })
	for _, n := range []int{100, 0, 1, 2, 37} {
		for _, limit := range []int{0, 1, 4, 200} {
			loop.Run(n, limit)
			for i := range calls {
				if got := calls[i].Swap(0); got > 1 || (got == 1) != (i < n) {
					t.Fatalf("%d numbers, limit %d: %d was called %d times", n, limit, i, got)
				}
			}
		}
	}
}

func TestLoopWorksInTheBackgroundUpToItsLimit(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var started atomic.Int32
		release := make(chan struct{})
		loop := NewLoop(func(int) {
			started.Add(1)
			<-release
		})
		loop.Start(10, 3)
		synctest.Wait()
		if got := started.Load(); got != 3 {
			t.Errorf("%d calls run at once, want 3", got)
		}
		close(release)
		loop.Wait()
		if got := started.Load(); got != 10 {
			t.Errorf("Wait has returned after %d calls of 10", got)
		}
	})
}
