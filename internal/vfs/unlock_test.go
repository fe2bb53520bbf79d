package vfs

import (
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"kaas/internal/testkit/testutil"
)

// The duplicates stand for those of a child process that has not called exec yet.
func TestUnlockWithDuplicatedDescriptors(t *testing.T) {
	t.Parallel()
	name := filepath.Join(t.TempDir(), ".lock")
	lock, err := OS.Lock(name)
	testutil.Must(t, err)
	for _, f := range []*os.File{lock.(*osLock).dir, lock.(*osLock).file} {
		duplicate, err := unix.FcntlInt(f.Fd(), unix.F_DUPFD_CLOEXEC, 0)
		testutil.Must(t, err)
		t.Cleanup(func() { testutil.Must(t, unix.Close(duplicate)) })
	}
	testutil.Must(t, lock.Unlock())
	lock, err = OS.Lock(name)
	testutil.Must(t, err)
	testutil.Must(t, lock.Unlock())
}
