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
	c.Stop(0)
	old, copied := filepath.Join(c.Brokers.Dir, "data"), filepath.Join(t.TempDir(), "data")
	must(t, exec.Command("cp", "-a", old, copied).Run())
	c.Overrides = []string{"log.dirs=" + copied}
	c.Start(0)
	c.Stop(0)

	// Any broker notices it, also one that has never run.
	c.Overrides = nil
	c.Launch(1)
	eventually(t, "/readyz names the older copy", func() bool {
		return strings.Contains(c.Node(1).Get("/readyz"), old+" is an older copy")
	})
	c.Kubectl("delete", "lease", "-l", "kaas.io/broker-of=kaas")
	c.Node(1).AwaitReady()
}
