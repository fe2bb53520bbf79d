//go:build faults

package faults

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
)

// TestCephResetFailsTheFence evicts a node whose mount recovers between two reads of the fence.
// The broker must stop even so, because the mount has dropped its buffered writes.
func TestCephResetFailsTheFence(t *testing.T) {
	testutil.Nightly(t, "needs a Ceph cluster of its own")
	r := prepareCluster(t, os.Getenv("KAAS_BIN"), 0, "")
	mount := filepath.Join(r.dir, "mount-0")
	volume, name := vfs.VolumeAt(vfs.OS, mount), filepath.Join(mount, "fence")
	r.must(volume.PutIfAbsent(name, vfs.TextBlock("live"), 0o664))
	fence, err := volume.OpenBlock(name)
	r.must(err)
	defer fence.Close()
	_, err = fence.Read(false)
	r.must(err)
	segment, err := os.Create(filepath.Join(mount, "segment"))
	r.must(err)
	defer segment.Close()

	r.volume("ceph", "tell", "mds.0", "client", "evict", "client_metadata.mount_point="+mount)
	r.await("the mount is reset", func() error {
		if _, err := segment.WriteAt([]byte("record"), 0); !errors.Is(err, syscall.EBADF) {
			return fmt.Errorf("a write to an open file returns %v", err)
		}
		_, err := volume.ReadFile(name, vfs.BlockBytes)
		return err
	})
	r.must(context.Cause(r.ctx))
	if _, err := fence.Read(false); !errors.Is(err, syscall.EBADF) {
		t.Errorf("the read of the fence returns %v, want %v", err, syscall.EBADF)
	}
}
