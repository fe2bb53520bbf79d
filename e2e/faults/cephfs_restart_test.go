//go:build faults

package faults

import (
	"context"
	"os"
	"testing"

	"kaas/internal/testkit/testutil"
)

// TestCephRollingRestart makes partitions return to nodes that have cached them under an old path.
func TestCephRollingRestart(t *testing.T) {
	testutil.Nightly(t, "restarts brokers on CephFS")
	l := startCluster(t, os.Getenv("KAAS_BIN"), 0).startLoad(readPlan(t).seed)
	l.awaitBalance()
	for round := range readRounds(t) {
		b, began := l.brokers[round%brokerCount], l.now()
		b.awaitExit(b.end("TERM"))
		l.say("%s has stopped after %.1f s", b.name, (l.now() - began).Seconds())
		b.resume()
		l.awaitRecovery()
		l.awaitBalance()
		l.must(context.Cause(l.ctx))
	}
	l.finish()
	for _, b := range l.brokers {
		if lines := b.output.find(0, "a partition cannot be"); len(lines) > 0 {
			t.Errorf("%s has logged %d lines such as %s", b.name, len(lines), lines[0].text)
		}
	}
}
