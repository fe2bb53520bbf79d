package brokerlease

import (
	"testing"
	"time"

	"kaas/internal/base/limits"
	"kaas/internal/cluster/assignment"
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

func TestOnlyAHangOfTheOwnMountEndsABroker(t *testing.T) {
	t.Parallel()
	for _, pause := range []time.Duration{5 * time.Second, 2 * time.Minute, time.Hour} {
		l := newTimeline()
		l.run(time.Minute, 1, 2)
		hung := l.now
		l.run(brokerFenceAge, 1, 2)
		l.run(pause)
		l.run(limits.VolumeHangTimeout, 2) // its mount is back first
		if l.othersWorkedSince(hung) {
			t.Errorf("a common pause of %v ends the broker", pause)
		}
		if l.run(testHeartbeat, 2); !l.othersWorkedSince(hung) {
			t.Errorf("after a common pause of %v, a broker that stays behind is not ended", pause)
		}
	}
	l := newTimeline()
	l.run(time.Minute, 1, 2)
	hung := l.now
	if l.run(limits.VolumeHangTimeout, 2); !l.othersWorkedSince(hung) {
		t.Error("a broker whose own mount hangs is not ended")
	}
}

func TestRenewalsOfASuccessorDoNotCount(t *testing.T) {
	t.Parallel()
	l := newTimeline()
	l.run(time.Minute, 1, 2)
	l.run(testSession, 1, 3)
	l.expiresAfter(t, 0)
}
