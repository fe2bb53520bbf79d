package netio

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"kaas/internal/base/bufpool"
	"kaas/internal/testkit/testutil"
)

type choreFunc func()

func (f choreFunc) Run() { f() }

// TestRepliesComeFirst: a request's own reply has left before OnFramesEnd, and one that it ends there for another connection before
// its chore.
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
				c.WhenIdle(choreFunc(func() { owed <- c.loop.openSlots.Load() }))
			}
		},
	}, func(c *Config) { c.NumNetworkThreads, c.neverRest = 1, true })
	reader, producer := dial(t, addr), dial(t, addr)
	send(t, producer, frameOf([]byte("both are open")))
	receiveFrame(t, producer)
	send(t, reader, frameOf(nil))
	testutil.Await(t, "the reader waits", func() bool { return parked.Load() != nil })
	send(t, producer, frameOf([]byte("record")))
	testutil.Await(t, "the chore has run", func() bool { return len(owed) == 2 })
	if atEnd, atChore := <-owed, <-owed; atEnd != 1 || atChore != 0 {
		t.Errorf("%d replies were owed at the end of the frames and %d at the chore, want 1 and 0", atEnd, atChore)
	}
}

func TestBusyLoopDropsItsChore(t *testing.T) {
	t.Parallel()
	i := idle{events: 2, chore: choreFunc(func() { t.Error("it ran") })}
	i.grant()
	i.events = 1
	i.grant()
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
