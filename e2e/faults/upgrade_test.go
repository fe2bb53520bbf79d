//go:build faults

package faults

import (
	"context"
	"fmt"
	"os"
	"strings"
	"testing"

	"kaas/internal/testkit/testutil"
)

// TestRollingUpgrade replaces the last release under load, in the order of helm upgrade. With each
// mix of versions, every broker creates a topic, and a node of each version dies.
func TestRollingUpgrade(t *testing.T) {
	testutil.Nightly(t, "an upgrade with faults")
	released, current := os.Getenv("KAAS_RELEASED_BIN"), os.Getenv("KAAS_BIN")
	l := startCluster(t, released, 1024).startLoad(readPlan(t).seed)
	upgrade := func(s *service) {
		l.say("%s is upgraded", s.name)
		s.awaitExit(s.end("TERM"))
		s.command = strings.Replace(s.command, released, current, 1)
		s.resume()
		l.awaitRecovery()
		l.must(context.Cause(l.ctx))
	}
	upgrade(l.operator)
	for id := brokerCount - 1; id > 0; id-- {
		upgrade(l.brokers[id].service)
		for _, victim := range []*brokerService{l.brokers[0], l.brokers[id]} {
			for _, b := range l.brokers {
				l.must(l.useNewTopic(b, fmt.Sprintf("mixed-%d-%d-%d", id, victim.id, b.id)))
			}
			l.say("the controller is %s", l.pickNode(true).name)
			d := l.freeze(victim)
			took := d.awaitWrites()
			l.say("    every partition accepts writes after %.1f s", took.Seconds())
			if took > failoverLimit {
				t.Errorf("the failover took %v, more than %v", took, failoverLimit)
			}
			d.thaw()
			l.awaitRecovery()
		}
	}
	upgrade(l.brokers[0].service)
	l.finish()
}
