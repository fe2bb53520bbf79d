package server

import (
	"os"
	"testing"

	"kaas/internal/testkit/testutil"
)

func TestCopiedClusterVolumeLeavesGapsAndSkipsSchemaIDs(t *testing.T) {
	for name, node := range map[string]string{"resumed": "node.id=1", "taken over": "node.id=2"} {
		t.Run(name, func(t *testing.T) {
			if name == "taken over" {
				testutil.SkipIfShort(t) // the stopped broker first gets 5 s to return
			}
			f := newFakeCluster(t)
			c := f.startBroker("node.id=1")
			id := c.fill("t", 1, keptForEver)
			for _, copied := range []bool{false, true} {
				c.end()
				if copied {
					original := f.dir
					f.dir = t.TempDir()
					testutil.Must(t, os.CopyFS(f.dir, os.DirFS(original)))
					c = f.startBroker(node)
				} else {
					c = f.startBroker("node.id=1")
				}
				c.awaitTopic("t", id, 1)
				note, err := c.volumeRestore()
				testutil.Must(t, err)
				if gaps := c.store.Get("t", 0).Gaps().List(); (gaps != nil) != copied || (note != nil) != copied {
					t.Errorf("copied: %t; the gaps are %v, and the restore note is %v", copied, gaps, note)
				}
			}
		})
	}
}
