package lease

import (
	"testing"
	"time"

	"kaas/cluster/assignment"
	"kaas/internal/limits"
)

const (
	testSession   = 3 * time.Second
	testHeartbeat = 500 * time.Millisecond
)

// timeline plays the watch of incarnation 1.
type timeline struct {
	*history
	now time.Time
}

func newTimeline() *timeline {
	return &timeline{newHistory(1, testSession), time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)}
}

// run lets these incarnations renew for a while. The clocks of the others are a day behind.
func (l *timeline) run(d time.Duration, renewing ...assignment.IncarnationID) {
	for range d / testHeartbeat {
		l.now = l.now.Add(testHeartbeat)
		l.sending(l.now)
		for _, id := range renewing {
			stated := l.now
			if id != 1 {
				stated = stated.Add(-24 * time.Hour)
			}
			l.observeBroker(Record{Broker: Broker{Incarnation: id}, Renewed: stated, Duration: testSession}, l.now)
		}
	}
}

// expiresAfter checks that incarnation 2 expires after exactly this much more time, in which only 1 renews.
func (l *timeline) expiresAfter(t *testing.T, d time.Duration) {
	t.Helper()
	for passed := time.Duration(0); passed < d; passed += testHeartbeat {
		if l.status(2, l.now).Expired {
			t.Fatalf("expired after %v, want %v", passed, d)
		}
		l.run(testHeartbeat, 1)
	}
	if got := l.status(2, l.now); !got.Expired || got.Live {
		t.Fatalf("after %v: %+v", d, got)
	}
}

func TestLeaseExpiresAfterItsDuration(t *testing.T) {
	t.Parallel()
	l := newTimeline()
	l.run(time.Minute, 1, 2)
	if got := l.status(2, l.now); !got.Live || !got.Started {
		t.Errorf("%+v", got)
	}
	l.expiresAfter(t, testSession)
}

func TestOutageOrOwnPauseExpiresNobody(t *testing.T) {
	t.Parallel()
	l := newTimeline()
	l.run(time.Minute, 1, 2)
	l.run(time.Minute)
	l.expiresAfter(t, testHeartbeat+testSession)
}

func TestLaggingWatchExpiresNobody(t *testing.T) {
	t.Parallel()
	l := newTimeline()
	l.run(time.Minute, 1, 2)
	for range 20 { // own renewals arrive regularly, but those of 2 would be just as late
		l.run(testHeartbeat)
		l.observeBroker(Record{Broker: Broker{Incarnation: 1}, Renewed: l.now.Add(-2 * time.Second), Duration: testSession}, l.now)
		if l.status(2, l.now).Expired {
			t.Fatal("expired")
		}
	}
}

func TestLeaseNeverSeenRenewedGetsTheGracePeriod(t *testing.T) {
	t.Parallel()
	l := newTimeline()
	l.run(testHeartbeat, 1, 2)
	if l.status(2, l.now).Live {
		t.Error("a Lease that was only listed counts as live")
	}
	l.expiresAfter(t, limits.ControllerGrace)
}

func TestOnlyTheRosterSaysThatABrokerIsDead(t *testing.T) {
	t.Parallel()
	l := newTimeline()
	l.run(time.Minute, 1, 2)
	l.run(time.Hour, 2) // the own mount hangs, and the other can still read
	c := assignment.NewChange(assignment.NewState("c"))
	c.Controller = 2
	expect := func(when string, want bool) {
		l.run(testHeartbeat)
		broker := Broker{Incarnation: 2, Roster: rosterOf(c.State, 2)}
		l.observeBroker(Record{Broker: broker, Renewed: l.now, Duration: testSession}, l.now)
		if got := l.declaredDead.Swap(false); got != want {
			t.Errorf("%s: declared dead is %v", when, got)
		}
	}
	expect("not known yet", false)
	self := c.AddIncarnation(assignment.Incarnation{Phase: assignment.Running})
	expect("running", false)
	self.Phase = assignment.Dead
	expect("dead", true)
	c.RemoveIncarnation(self.ID)
	expect("cleaned up", true)
}

func TestSilenceIsExcusedWhileNobodyCanWrite(t *testing.T) {
	t.Parallel()
	l := newTimeline()
	working := func() time.Time { return l.now.Truncate(time.Second) }
	l.written = working
	l.run(time.Minute, 1, 2, 3)
	hung := l.now // 3 dies, and the reads of 2 begin to hang
	l.written = func() time.Time { return hung }
	l.run(brokerFenceAge-2*testHeartbeat, 1, 2)
	l.run(time.Minute, 1)
	if got := l.status(3, l.now); !got.Expired || got.Excused {
		t.Errorf("the broker that died before the stall: %+v", got)
	}
	l.written = working
	for range testSession / testHeartbeat {
		if got := l.status(2, l.now); !got.Expired || !got.Excused {
			t.Fatalf("before it has had time to renew: %+v", got)
		}
		l.run(testHeartbeat, 1)
	}
	if got := l.status(2, l.now); !got.Expired || got.Excused {
		t.Errorf("a session after the stall: %+v", got)
	}
}

func TestRenewalsOfASuccessorDoNotCount(t *testing.T) {
	t.Parallel()
	l := newTimeline()
	l.run(time.Minute, 1, 2)
	l.run(testSession, 1, 3)
	l.expiresAfter(t, 0)
}
