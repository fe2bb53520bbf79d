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
		return c.kubectl("get", "kafkacluster", "kaas", "-o", "jsonpath={.status."+path+"}")
	}
	awaitCondition := func(want string) {
		t.Helper()
		eventually(t, "Ready is "+want, func() bool { return status("conditions[0].status") == want })
	}
	awaitCondition("True")
	id, empty := status("clusterId"), t.TempDir()
	launch := func(dir string) {
		c.settings = []string{"log.dirs=" + dir}
		c.running[0] = c.launch(0, "--kubeconfig", c.proxy.Kubeconfig)
	}
	awaitReason := func(text string) {
		t.Helper()
		eventually(t, "/readyz says "+text, func() bool { return strings.Contains(c.get(0, "/readyz"), text) })
	}
	c.stop(0)

	c.proxy.Cut()
	launch(empty)
	awaitReason("it is not known yet")
	c.proxy.Resume()
	awaitReason("the volume of cluster.id " + id + " is expected")
	awaitCondition("False")
	c.kill(0)
	if entries, err := os.ReadDir(empty); len(entries) > 0 || err != nil {
		t.Errorf("the empty volume has %v (%v)", entries, err)
	}

	c.settings = nil
	c.start(0)
	load.follow()()
	c.stop(0)

	launch(empty)
	awaitReason("delete lease -l kaas.io/broker-of=kaas")
	c.kubectl("delete", "lease", "-l", "kaas.io/broker-of=kaas")
	c.awaitReady(0)
	awaitCondition("True")
	newID := status("clusterId")
	c.stop(0)

	// The first volume is now another cluster's. Without the API server, the broker finds that out later.
	for _, outage := range []bool{false, true} {
		if outage {
			c.proxy.Cut()
		}
		if launch(filepath.Join(c.dir, "data")); outage {
			c.awaitReady(0)
			c.proxy.Resume()
		}
		awaitReason("belongs to cluster.id " + id + ", but the volume of cluster.id " + newID + " is expected")
		awaitCondition("False")
		c.kill(0)
	}
}
