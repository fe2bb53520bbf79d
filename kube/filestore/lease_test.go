package filestore

import (
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"kaas/internal/vfs"
)

// ramfs grants leases and is not among the file systems that are known as local, so it
// stands in for NFS, CIFS and FUSE.
func TestLeasesOnKnownLocalFileSystemsOnly(t *testing.T) {
	t.Parallel()
	if leasesAreLocal("/proc/version") {
		t.Error("procfs counts as local")
	}
	for kind, want := range map[string]bool{"tmpfs": true, "ramfs": false} {
		dir := t.TempDir()
		mount(t, kind, dir, kind, 0)
		file, err := os.Create(filepath.Join(dir, "a.yaml"))
		if err != nil {
			t.Fatal(err)
		}
		if got := openForWriting(vfs.OS, file.Name()); got != want {
			t.Errorf("%s: a lease told of the writer: %v", kind, got)
		}
		if err := file.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// mount mounts until unmount is called or the test ends. It skips a test that may not mount.
func mount(t *testing.T, source, target, kind string, flags uintptr) (unmount func()) {
	t.Helper()
	if err := unix.Mount(source, target, kind, flags, ""); err != nil {
		t.Skipf("mount %s: %v", target, err)
	}
	mounted := true
	unmount = func() {
		if mounted {
			mounted = false
			if err := unix.Unmount(target, unix.MNT_DETACH); err != nil {
				t.Error(err)
			}
		}
	}
	t.Cleanup(unmount)
	return unmount
}
