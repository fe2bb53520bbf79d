package sharedvolume

import (
	"errors"
	"path/filepath"
	"testing"

	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore/checkpoint"
	"kaas/logstore/layout"
	"kaas/logstore/remotelog"
	"kaas/meta"
)

// Both partitions have nothing but remote segments, and one is set aside.
func TestMigrationsCarryRemoteSegments(t *testing.T) {
	t.Parallel()
	dirs, topics := []string{testutil.MemoryDir(t)}, map[string]meta.UUID{"orders": ordersID, "stray": strayID}
	for name, id := range topics {
		dir := filepath.Join(dirs[0], layout.PartitionDir(name, 0))
		testutil.Must(t, errors.Join(vfs.MakeDir(vfs.OS, dir), checkpoint.WritePartitionMetadata(vfs.OS, dir, id)))
		testutil.Must(t, remotelog.Write(vfs.OS, dir, &remotelog.File{TopicID: id, LogStart: 5, Segments: []remotelog.Segment{{EndOffset: 20}}}))
	}
	expectRemote := func(dirs []string) {
		t.Helper()
		store := openStore(t, dirs, oldNode)
		for name, id := range topics {
			p, err := store.Ensure(name, id, 0, layout.DefaultConfig())
			if testutil.Must(t, err); p.LogStartOffset() != 5 || p.LogEndOffset() != 20 || p.Tier.Tiers().RemoteSegments != 1 {
				t.Errorf("%s has [%d, %d) and %+v", name, p.LogStartOffset(), p.LogEndOffset(), p.Tier.Tiers())
			}
		}
		testutil.Must(t, errors.Join(store.SetAside("stray", strayID, 0), store.Close(t.Context())))
	}
	expectRemote(dirs)
	pool, err := Open(t.Context(), Options{Dirs: dirs})
	testutil.Must(t, err)
	expectRemote(pool.Dirs(1))
	testutil.Must(t, errors.Join(pool.Close(), ToStandalone(t.Context(), dirs, oldNode, nil)))
	expectRemote(dirs)
}
