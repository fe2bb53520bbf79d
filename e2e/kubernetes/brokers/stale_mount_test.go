//go:build kubernetes

package brokers

import (
	"path/filepath"
	"strings"
	"testing"

	"kaas/internal/testkit/stalefs"
)

// useStaleMount gives a mount of their own to the brokers that start from now on.
func (c *cluster) useStaleMount(cache stalefs.Cache) {
	c.settings = []string{"log.dirs=" + filepath.Join(stalefs.Mount(c.t, c.dir, cache), "data")}
}

// Broker 1 loses the API server, so it is deposed while it runs and its producers still reach it.
func TestDeposedLeaderOnAStaleMountAcknowledgesNothingLate(t *testing.T) {
	c := newCluster(t)
	c.useStaleMount(stalefs.UntilReopened)
	c.start(0)
	env, err := shared.Get()
	must(t, err)
	link, err := env.Proxy(c.account)
	must(t, err)
	t.Cleanup(link.Close)
	c.useStaleMount(stalefs.UntilReopened)
	leader := c.launch(1, "--kubeconfig", link.Kubeconfig)
	c.running[1] = leader
	c.awaitReady(1)
	c.createTopic(partitions)
	c.settled()
	load := c.startLoad(partitions)

	link.Cut()
	eventually(t, "broker 1 is deposed", func() bool { return strings.Contains(leader.Said.String(), "has ended") })
	c.kill(1)
	load.progress()
	load.follow()()
	if !strings.Contains(leader.Said.String(), "the fence is proved") {
		t.Error("broker 1 has joined without a proof")
	}
}

func TestBrokerRefusesAVolumeWithStaleReads(t *testing.T) {
	c := newCluster(t)
	c.useStaleMount(stalefs.Timed)
	c.start(0)
	c.createTopic(partitions)
	load := c.startLoad(partitions)
	c.useStaleMount(stalefs.Timed)
	c.exits(c.launch(1, "--kubeconfig", c.proxy.Kubeconfig), "the fence does not work on this volume")
	c.settled()
	load.progress()
	load.follow()()
}
