//go:build kubernetes

package brokers

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestWrongVolumeIsRefusedUntilStartingOver(t *testing.T) {
	c := newCluster(t, 0)
	c.createTopic(1)
	load := c.startLoad(1)
	load.follow()()
	status := func(path string) string {
		return c.Kubectl("get", "kafkacluster", "kaas", "-o", "jsonpath={.status."+path+"}")
	}
	awaitCondition := func(want string) {
		t.Helper()
		eventually(t, "Ready is "+want, func() bool { return status("conditions[0].status") == want })
	}
	awaitCondition("True")
	id, empty := status("clusterId"), t.TempDir()
	launch := func(dir string) {
		c.Overrides = []string{"log.dirs=" + dir}
		c.Launch(0)
	}
	awaitReason := func(text string) {
		t.Helper()
		eventually(t, "/readyz says "+text, func() bool { return strings.Contains(c.Node(0).Get("/readyz"), text) })
	}
	c.Stop(0)

	c.BrokerProxy.Cut()
	launch(empty)
	awaitReason("it is not known yet")
	c.BrokerProxy.Resume()
	awaitReason("the volume of cluster.id " + id + " is expected")
	awaitCondition("False")
	c.Kill(0)
	if entries, err := os.ReadDir(empty); len(entries) > 0 || err != nil {
		t.Errorf("the empty volume has %v (%v)", entries, err)
	}

	c.Overrides = nil
	c.Start(0)
	load.follow()()
	c.Stop(0)

	launch(empty)
	awaitReason("delete lease -l kaas.io/broker-of=kaas")
	c.Kubectl("delete", "lease", "-l", "kaas.io/broker-of=kaas")
	awaitReason("kaas.io/start-empty=")
	_, command, _ := strings.Cut(c.Node(0).Get("/readyz"), "with: kubectl ")
	c.Kubectl(strings.Fields(command)[:7]...)
	c.Node(0).AwaitReady()
	awaitCondition("True")
	newID := status("clusterId")
	c.Stop(0)

	// The first volume is now another cluster's. Without the API server, the broker finds that out later.
	for _, outage := range []bool{false, true} {
		if outage {
			c.BrokerProxy.Cut()
		}
		if launch(filepath.Join(c.Brokers.Dir, "data")); outage {
			c.Node(0).AwaitReady()
			c.BrokerProxy.Resume()
		}
		awaitReason("belongs to cluster.id " + id + ", but the volume of cluster.id " + newID + " is expected")
		awaitCondition("False")
		c.Kill(0)
	}
}
