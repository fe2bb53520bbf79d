package netio

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"kaas/internal/bufpool"
	"kaas/internal/testkit/testutil"
)

// TestRepliesComeFirst: a request's own reply has left before OnFramesEnd, and one that it ends there for another connection
// leaves without a further event.
func TestRepliesComeFirst(t *testing.T) {
	t.Parallel()
	var parked atomic.Pointer[Slot]
	owed := make(chan int64, 2)
	_, addr := startServer(t, &testHandler{
		frame: func(c *Conn, frame *bufpool.Buf) error {
			if len(frame.B) > 0 {
				return echo(c, frame)
			}
			frame.Release()
			parked.Store(c.Reserve())
			return nil
		},
		end: func(c *Conn) {
			if s := parked.Load(); s != nil && s.conn != c {
				owed <- c.loop.openSlots.Load()
				finish(s, nil)
			}
		},
	}, func(c *Config) { c.NumNetworkThreads, c.neverRest = 1, true })
	reader, producer := dial(t, addr), dial(t, addr)
	send(t, producer, frameOf([]byte("both are open")))
	receiveFrame(t, producer)
	send(t, reader, frameOf(nil))
	testutil.Await(t, "the reader waits", func() bool { return parked.Load() != nil })
	send(t, producer, frameOf([]byte("record")))
	receiveFrame(t, reader)
	if atEnd := <-owed; atEnd != 1 {
		t.Errorf("%d replies were owed at the end of the frames, want 1", atEnd)
	}
}

func TestSlowYieldPausesYields(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var i idle
		for n, step := range []struct {
			after, takes time.Duration
			want         bool
		}{
			{0, netSlowYield, true},
			{0, time.Millisecond, true},
			{netYieldPauseFactor*time.Millisecond - 1, 0, false},
			{1, time.Hour, true},
			{netYieldMaxPause, 0, true},
		} {
			time.Sleep(step.after)
			yielded := false
			i.giveWay(func() { yielded = true; time.Sleep(step.takes) })
			if yielded != step.want {
				t.Errorf("step %d: yielded: %v", n, yielded)
			}
		}
	})
}
