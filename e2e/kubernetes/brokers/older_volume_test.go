//go:build kubernetes

package brokers

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

func TestOldClaimIsRefusedAfterAMoveToItsCopy(t *testing.T) {
	c := newCluster(t, 0)
	c.createTopic(1)
	c.stop(0)
	old, copied := filepath.Join(c.dir, "data"), filepath.Join(t.TempDir(), "data")
	must(t, exec.Command("cp", "-a", old, copied).Run())
	c.settings = []string{"log.dirs=" + copied}
	c.start(0)
	c.stop(0)

	// Any broker notices it, also one that has never run.
	c.settings = nil
	c.running[1] = c.launch(1, "--kubeconfig", c.proxy.Kubeconfig)
	eventually(t, "/readyz names the older copy", func() bool {
		return strings.Contains(c.get(1, "/readyz"), old+" is an older copy")
	})
	c.kubectl("delete", "lease", "-l", "kaas.io/broker-of=kaas")
	c.awaitReady(1)
}
