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
	testutil.Await(t, "a release that ends the hold early", func() bool {
		began := time.Now()
		k.c.HoldTransactions(t.Context())()
		testutil.Must(t, k.a.enlist("data", 0, true))
		return time.Since(began) < limits.BackupHoldTime
	})
}
