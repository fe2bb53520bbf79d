//go:build compat

package compat

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/e2e/process"
	"kaas/internal/testkit/testutil"
)

// storedNamespace is the namespace of the stored clusters.
const storedNamespace = "kafka"

// startBrokers starts the two brokers of a cluster on one volume.
func startBrokers(t *testing.T, binary, dir string, flags ...string) []*instance {
	brokers := []*instance{startNode(t, binary, dir, 0, flags...), startNode(t, binary, dir, 1, flags...)}
	awaitAddresses(t, brokers)
	return brokers
}

// awaitAddresses waits until every broker announces the current addresses of all.
func awaitAddresses(t *testing.T, brokers []*instance) {
	for _, asked := range brokers {
		seed := asked.client().SeedBrokers()[0]
		testutil.Await(t, "the brokers know each other", func() bool {
			response, err := kmsg.NewPtrMetadataRequest().RequestWith(asked.ctx, seed)
			return err == nil && len(response.Brokers) == len(brokers) && !slices.ContainsFunc(response.Brokers, func(b kmsg.MetadataResponseBroker) bool {
				return fmt.Sprint(b.Host, ":", b.Port) != brokers[b.NodeID].Address
			})
		})
	}
}

// startNode turns balancing off, because a group is in no list while its coordinator moves.
func startNode(t *testing.T, binary, dir string, node int, flags ...string) *instance {
	return startBroker(t, binary, dir, append([]string{"--override", fmt.Sprint("node.id=", node), "--override", "auto.leader.rebalance.enable=false"}, flags...)...)
}

func storedPassword(t *testing.T, dir string) string {
	return string(value(os.ReadFile(filepath.Join(dir, "password")))(t))
}

// withoutAPIServer returns the flags of a cluster whose API server does not answer.
func withoutAPIServer(t *testing.T) []string {
	kubeconfig := filepath.Join(t.TempDir(), "kubeconfig")
	testutil.Must(t, os.WriteFile(kubeconfig, []byte(`{current-context: c, contexts: [{name: c, context: {cluster: c}}],
  clusters: [{name: c, cluster: {server: "https://`+value(process.FreeAddress())(t)+`"}}]}`), 0o600))
	return []string{"--kubeconfig", kubeconfig, "--namespace", storedNamespace}
}

// TestReleasedVolumeOpensWhole has no API server, so the brokers know only what the volume says.
func TestReleasedVolumeOpensWhole(t *testing.T) {
	t.Parallel()
	binary := program(t, "KAAS_BIN")
	flags := withoutAPIServer(t)
	for _, commit := range laterReleases(t) {
		for _, archive := range []string{"cluster-stopped", "cluster-killed"} {
			t.Run(commit+"/"+archive, func(t *testing.T) {
				t.Parallel()
				dir, want := unpack(t, commit, archive), storedContents(t, commit, archive)
				for range 2 { // what the first start has written must open, too
					brokers := startBrokers(t, binary, dir, flags...)
					b := brokers[0]
					b.awaitLines(want)
					b.mustHold(want)
					b.checkLogin()
					b.checkGroups(commit)
					testutil.Must(t, b.login(storedPassword(t, dir)))
					if list := b.trash("list"); !strings.Contains(list, "removed") {
						t.Errorf("the trash has lost its topic:\n%s", list)
					}
					for _, b := range brokers {
						b.stop(syscall.SIGKILL)
					}
				}
			})
		}
	}
}
