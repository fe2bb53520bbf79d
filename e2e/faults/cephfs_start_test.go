//go:build faults

package faults

import (
	"context"
	"os"
	"testing"
	"time"

	"kaas/internal/testkit/testutil"
)

// TestCephBrokersStartTogether starts three brokers at once on an empty volume, as the chart does.
func TestCephBrokersStartTogether(t *testing.T) {
	testutil.Nightly(t, "compares times")
	var one, three time.Duration
	t.Run("one", func(t *testing.T) { one = timeFirstStart(t, 1) })
	t.Run("three", func(t *testing.T) { three = timeFirstStart(t, brokerCount) })
	if one > 0 && three > 2*one {
		t.Errorf("three brokers take %v, more than twice the %v of one", three, one)
	}
}

func timeFirstStart(t *testing.T, count int) time.Duration {
	r := prepareCluster(t, os.Getenv("KAAS_BIN"), 0, "").withDefaults()
	r.brokers = r.brokers[:count]
	began := r.now()
	r.startBrokers()
	for _, b := range r.brokers {
		r.await(b.name+" is ready", func() error { return b.output.expect(began, `"msg":"ready"`) })
	}
	r.must(context.Cause(r.ctx))
	took := r.now() - began
	r.say("all of %d are ready after %.1f s", count, took.Seconds())
	for _, b := range r.brokers {
		for _, restart := range b.restarts(began) {
			t.Errorf("%s has started again: %s", b.name, restart.text)
		}
	}
	return took
}
