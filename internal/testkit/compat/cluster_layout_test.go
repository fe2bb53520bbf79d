//go:build compat

package compat

import (
	"context"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"kaas/cluster/sharedvolume"
	"kaas/internal/testkit/testutil"
)

// TestClusterLayout migrates the directories of released brokers. The release must refuse the result
// without changing it, and serve everything again after the way back.
func TestClusterLayout(t *testing.T) {
	for _, commit := range releasesToBuild(t) {
		_, released := checkout(t, commit)
		for _, archive := range []string{"stopped", "killed"} {
			t.Run(commit+"/"+archive, func(t *testing.T) {
				dir := unpack(t, commit, archive)
				dirs := []string{filepath.Join(dir, "data")}
				pool := value(sharedvolume.Open(t.Context(), sharedvolume.Options{Dirs: dirs}))(t)
				testutil.Must(t, pool.Close())

				before := readTree(t, dirs[0])
				ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
				defer cancel()
				out, err := exec.CommandContext(ctx, released, "broker", "--override", "log.dirs="+dirs[0],
					"--override", "http.address=", "--override", "listeners=PLAINTEXT://127.0.0.1:0").CombinedOutput()
				refusal := "kaas-cluster-1" // a format that the release does not know
				if slices.Contains(laterReleases(t), commit) {
					refusal = "was used in cluster mode"
				}
				if err == nil || ctx.Err() != nil || !strings.Contains(string(out), refusal) {
					t.Errorf("the release ended with %v: %s", err, out)
				}
				if !maps.Equal(readTree(t, dirs[0]), before) {
					t.Error("the release has changed the directory")
				}

				node := pool.Log().Current().Incarnations[1].NodeID
				testutil.Must(t, sharedvolume.ToStandalone(t.Context(), dirs, node, nil))
				b := startBroker(t, released, dir)
				b.mustHold(storedContents(t, commit, archive))
				b.checkTransactions()
			})
		}
	}
}

func readTree(t *testing.T, root string) map[string]string {
	tree := map[string]string{}
	testutil.Must(t, filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		if tree[path] = ""; err == nil && !entry.IsDir() {
			tree[path] = string(value(os.ReadFile(path))(t))
		}
		return err
	}))
	return tree
}
