//go:build compat

package compat

import (
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"testing"

	"kaas/cluster/sharedvolume"
	"kaas/internal/testkit/testutil"
)

// TestClusterLayout migrates the directories of released brokers. A standalone broker must refuse the
// result without changing it, and serve everything again after the way back.
func TestClusterLayout(t *testing.T) {
	t.Parallel()
	newest := newestBinary(t)
	for _, commit := range releases(t) {
		for _, archive := range []string{"stopped", "killed"} {
			t.Run(commit+"/"+archive, func(t *testing.T) {
				t.Parallel()
				dir := unpack(t, commit, archive)
				dirs := []string{filepath.Join(dir, "data")}
				pool := value(sharedvolume.Open(t.Context(), sharedvolume.Options{Dirs: dirs}))(t)
				testutil.Must(t, pool.Close())

				before := readTree(t, dirs[0])
				newBroker(t, newest, dir).mustRefuse("was used in cluster mode")
				if !maps.Equal(readTree(t, dirs[0]), before) {
					t.Error("the refused start has changed the directory")
				}

				node := pool.Log().Current().Incarnations[1].NodeID
				testutil.Must(t, sharedvolume.ToStandalone(t.Context(), dirs, node, nil))
				b := startBroker(t, newest, dir)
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
