package coordinators

import (
	"testing"
	"time"

	"kaas/internal/limits"
	"kaas/internal/testkit/testutil"
)

func TestHoldReachesOtherBrokersAndEnds(t *testing.T) {
	k := newTestCluster(t)
	k.addTopic("data", k.a)
	k.initProducer(k.a)
	// On a loaded machine the request can arrive after HoldTransactions has stopped waiting for it.
	testutil.Await(t, "a hold that delays the coordinator on another broker", func() bool {
		began := time.Now()
		k.c.HoldTransactions(t.Context()) // its caller dies
		testutil.Must(t, k.a.enlist("data", 0, true))
		return time.Since(began) >= limits.BackupHoldTime
	})

	release := k.c.HoldTransactions(t.Context())
	k.a.transactions.Hold(time.Hour) // so that only the release can end it
	defer k.a.transactions.Hold(0)
	enlisted := make(chan error, 1)
	go func() { enlisted <- k.a.enlist("data", 0, true) }()
	release()
	testutil.Await(t, "the release ends the hold", func() bool { return len(enlisted) > 0 })
	testutil.Must(t, <-enlisted)
}
