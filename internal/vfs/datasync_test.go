package vfs

import (
	"errors"
	"go/version"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"runtime/pprof"
	"strings"
	"sync"
	"testing"

	"golang.org/x/sys/unix"
)

func TestDatasyncGoVersion(t *testing.T) {
	t.Parallel()
	const reviewed = "go1.27"
	release, _, _ := strings.Cut(runtime.Version(), " ") // experiments may follow
	if version.Lang(release) != reviewed {
		t.Errorf("datasync.go was reviewed for %s, and this is %s. Check in runtime/proc.go that entersyscallblock and exitsyscall "+
			"still have no arguments or results and that the first releases the P, and that syscall.RawSyscall6 is still nosplit. "+
			"Then update this test, or call unix.Fdatasync instead.", reviewed, runtime.Version())
	}
}

func TestDatasyncTellsItsError(t *testing.T) {
	t.Parallel()
	f, err := OS.OpenFile(os.DevNull, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = f.Close() }() // nothing was written
	if err := f.Datasync(); !errors.Is(err, unix.EINVAL) || !strings.Contains(err.Error(), os.DevNull) {
		t.Errorf("a sync of a device that has none: %v", err)
	}
}

// The runtime walks and shrinks the stacks of goroutines that are in a sync, and would end the process if it found one changed.
func TestDatasyncBesideCollectionsAndProfiles(t *testing.T) {
	t.Parallel()
	var syncs sync.WaitGroup
	for range 8 {
		f, err := OS.OpenFile(filepath.Join(t.TempDir(), "a"), Create)
		if err != nil {
			t.Fatal(err)
		}
		syncs.Go(func() {
			for at := range int64(20) {
				_, err := f.WriteAt([]byte{1}, at)
				if err := errors.Join(err, f.Datasync()); err != nil {
					t.Error(err)
				}
			}
			if err := f.Close(); err != nil {
				t.Error(err)
			}
		})
	}
	for range 10 {
		runtime.GC()
		if err := pprof.Lookup("goroutine").WriteTo(io.Discard, 2); err != nil {
			t.Error(err)
		}
	}
	syncs.Wait()
}
