//go:build kubernetes

package brokers

import (
	"path/filepath"
	"strings"
	"testing"

	"kaas/internal/testkit/stalefs"
)

// useStaleMount gives a mount of their own to the brokers that start from now on.
func (c *fixture) useStaleMount(cache stalefs.Cache) {
	c.Overrides = []string{"log.dirs=" + filepath.Join(stalefs.Mount(c.t, c.Brokers.Dir, cache), "data")}
}

// Broker 1 loses the API server, so it is deposed while it runs and its producers still reach it.
func TestDeposedLeaderOnAStaleMountAcknowledgesNothingLate(t *testing.T) {
	c := newCluster(t)
	c.useStaleMount(stalefs.UntilReopened)
	c.Start(0)
	link := c.NewProxy(c.Accounts.Broker)
	c.useStaleMount(stalefs.UntilReopened)
	leader := c.Launch(1, "--kubeconfig", link.Kubeconfig)
	c.Node(1).AwaitReady()
	c.createTopic(partitions)
	c.settled()
	load := c.startLoad(partitions)

	link.Cut()
	eventually(t, "broker 1 is deposed", func() bool { return strings.Contains(leader.LatestLog(), "has ended") })
	c.Kill(1)
	load.progress()
	load.follow()()
	if !strings.Contains(leader.LatestLog(), "the fence is proved") {
		t.Error("broker 1 has joined without a proof")
	}
}

func TestBrokerRefusesAVolumeWithStaleReads(t *testing.T) {
	c := newCluster(t)
	c.useStaleMount(stalefs.Timed)
	c.Start(0)
	c.createTopic(partitions)
	load := c.startLoad(partitions)
	c.useStaleMount(stalefs.Timed)
	c.exits(c.Launch(1), "the fence does not work on this volume")
	delete(c.Running, 1)
	c.settled()
	load.progress()
	load.follow()()
}
