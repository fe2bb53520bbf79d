package netio

import (
	"runtime"
	"time"
)

const (
	// A loop that has left its thread to another goroutine, and was without one for longer than netSlowYield, does not do so again
	// for netYieldPauseFactor times as long, netYieldMaxPause at most.
	netSlowYield        = 200 * time.Microsecond
	netYieldPauseFactor = 100
	netYieldMaxPause    = 200 * time.Millisecond
)

// idle is what handlers wish for the moment when all replies have left and the loop is about to wait. Only a loop whose last wait
// found a single event grants it: a busy one gains nothing by another order of its work. Owner: the loop's goroutine.
type idle struct {
	events     int // that the last wait found
	yield      bool
	yieldsFrom time.Time
}

// YieldWhenIdle says that the handler has woken a goroutine which the connection's only reply waits for. That gets the loop's thread,
// so it need not wait for another one to wake: the loop does instead. Owner only.
func (c *Conn) YieldWhenIdle() { c.loop.idle.yield = c.inFlight == 1 }

// grant is called before each wait.
func (i *idle) grant() {
	if i.yield && i.events <= 1 {
		i.giveWay(runtime.Gosched)
	}
	i.yield = false
}

// giveWay pauses after a yield that was slow: no scheduling slot or no processor was free, and the loop's other connections waited.
func (i *idle) giveWay(gosched func()) {
	began := time.Now()
	if began.Before(i.yieldsFrom) {
		return
	}
	gosched()
	if took := time.Since(began); took > netSlowYield {
		i.yieldsFrom = began.Add(took + min(took*netYieldPauseFactor, netYieldMaxPause))
	}
}
