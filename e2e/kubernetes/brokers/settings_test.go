//go:build kubernetes

package brokers

import "testing"

func TestRollingRestartWeakensNothingByAnAbsentKey(t *testing.T) {
	c := newCluster(t)
	c.Overrides = []string{"log.retention.hours=-1"}
	c.Start(0, 1, 2) // they record it at once

	c.Stop(2)
	c.Overrides = nil
	c.exits(c.Launch(2), "\nlog.retention.ms=-1\n")

	c.Overrides = []string{"log.retention.hours=168"}
	c.Start(2)
	c.Stop(1)
	c.Overrides = nil
	c.Start(1)
}
