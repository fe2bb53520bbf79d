package coordinators

import (
	"fmt"
	"testing"
	"time"

	"kaas/codec"
	"kaas/internal/budget"
)

func TestOnlyAFloodWaitsForProducerIDs(t *testing.T) {
	t.Parallel()
	p := producerPace{share: budget.NewShare("", 1)}
	session, now := &codec.Session{Principal: "User:jobs", RemoteHost: "127.0.0.1"}, time.Now()
	flood := func() (atOnce, late int) {
		for n := range 100 {
			wait, granted := p.turn(session, fmt.Append(nil, "producer-", n), now)
			if wait == 0 {
				atOnce++
			} else if granted {
				late++
			}
		}
		return atOnce, late
	}
	expect := func(when string, wantAtOnce, wantLate int) {
		t.Helper()
		if atOnce, late := flood(); atOnce != wantAtOnce || late != wantLate {
			t.Errorf("%s: %d ids at once and %d later", when, atOnce, late)
		}
	}
	expect("with enough memory", 100, 0)
	p.share.CountShortage()
	expect("with little memory", paceBurst, 3)

	other := []byte("payments")
	for pacedClient(session, other)%paceClients == pacedClient(session, []byte("producer-"))%paceClients {
		other = append(other, 's')
	}
	if wait, granted := p.turn(session, other, now); wait != 0 || !granted {
		t.Errorf("another application waits for %v", wait)
	}
	now = now.Add(2 * paceInterval)
	expect("two intervals later", 0, 2)
	now = now.Add(paceLasts)
	expect("after the shortage", 100, 0)
}
