package sharedvolume

import (
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"kaas/cluster/assignment"
	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore/checkpoint"
	"kaas/logstore/layout"
	"kaas/meta"
)

// shortListings cannot empty a partition's directory until that is revalidated, like ceph-fuse 16.
type shortListings struct {
	vfs.FS
	revalidated sync.Map
}

func (f *shortListings) Revalidate(dir string) error {
	f.revalidated.Store(dir, true)
	return nil
}

func (f *shortListings) RemoveAll(dir string) error {
	if _, ok := f.revalidated.Load(dir); !ok && strings.HasSuffix(dir, layout.DeleteDirSuffix) {
		return syscall.ENOTEMPTY
	}
	return f.FS.RemoveAll(dir)
}

func TestCleanUpRevalidatesAShortListing(t *testing.T) {
	p := openPool(t, Options{Dirs: []string{t.TempDir()}, fs: &shortListings{FS: vfs.OS}})
	dead := start(t, p, 1)
	start(t, p, 2)
	dir := dead.Dirs[0] + "/taken-0"
	write(t, "records", dir, "0.log")
	testutil.Must(t, checkpoint.WritePartitionMetadata(vfs.OS, dir, meta.NewUUID()))
	setPhase(t, p, dead.ID, assignment.Dead)
	testutil.Must(t, p.CleanUp(t.Context()))
	if names := list(t, p.Home().Path, incarnationsName); !slices.Equal(names, []string{"2"}) {
		t.Errorf("the incarnations are %v", names)
	}
}
