package assignment

import (
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"

	"kaas/internal/limits"
	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
)

func TestOneOfThreeFirstStartsMakesTheReserve(t *testing.T) {
	root := t.TempDir()
	var renames atomic.Int64
	var starts, found sync.WaitGroup
	found.Add(3)
	for range 3 {
		// Each has found the log empty before any of them writes.
		meet := sync.OnceFunc(func() {
			found.Done()
			found.Wait()
		})
		fsys := &vfs.Faulty{FS: vfs.OS, Before: func(op vfs.Op) error {
			switch op.Kind {
			case vfs.OpCreate:
				meet()
			case vfs.OpRename:
				renames.Add(1)
			}
			return nil
		}}
		dir := filepath.Join(root, "cluster")
		starts.Go(func() { testutil.Must(t, Create(vfs.VolumeAt(fsys, root), dir, NewState("c"))) })
	}
	starts.Wait()
	if got := renames.Load(); got != limits.AssignmentReserveFiles {
		t.Errorf("%d renames for %d files", got, limits.AssignmentReserveFiles)
	}
}

func TestNewControllerMakesTheReserve(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "cluster")
	testutil.Must(t, Create(vfs.Volume{FS: vfs.OS}, dir, NewState("c")))
	b := enter(t, dir, 1)
	b.Connect(b, 1)
	update(t, b, 1, func(c *Change) error {
		c.Controller = 1
		return nil
	})
	testutil.Await(t, "the reserve is there", func() bool {
		names, _ := filepath.Glob(filepath.Join(dir, reservePrefix+"*"))
		return len(names) == limits.AssignmentReserveFiles
	})
}
