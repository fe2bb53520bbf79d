//go:build faults

package faults

import (
	"context"
	"os"
	"testing"
	"time"

	"kaas/internal/testkit/testutil"
)

// startTarget is the time of one broker of v0.4.0. A broker that is alone skips the proof of the
// fence, which takes longer than all the rest, so its present time is no measure for three.
const startTarget = 6 * time.Second

// TestCephBrokersStartTogether starts three brokers at once on an empty volume, as the chart does.
func TestCephBrokersStartTogether(t *testing.T) {
	testutil.Nightly(t, "starts two clusters")
	t.Run("one", func(t *testing.T) { checkFirstStart(t, 1, startTarget) })
	t.Run("three", func(t *testing.T) { checkFirstStart(t, brokerCount, 2*startTarget) })
}

func checkFirstStart(t *testing.T, count int, target time.Duration) {
	r := prepareCluster(t, os.Getenv("KAAS_BIN"), 0, "").withDefaults()
	r.brokers = r.brokers[:count]
	began := r.now()
	r.startBrokers()
	for _, b := range r.brokers {
		r.await(b.name+" is ready", func() error { return b.output.expect(began, `"msg":"ready"`) })
	}
	r.must(context.Cause(r.ctx))
	r.say("all of %d are ready after %s", count, besideTarget(r.now()-began, target))
	for _, b := range r.brokers {
		for _, restart := range b.restarts(began) {
			t.Errorf("%s has started again: %s", b.name, restart.text)
		}
	}
}
