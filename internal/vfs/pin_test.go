package vfs

import (
	"errors"
	"io/fs"
	"os"
	"strings"
	"sync"
	"testing"
)

func TestPinnedDirectoryIsReachedWithoutItsPath(t *testing.T) {
	dir := t.TempDir() + "/dir"
	Pin(dir)() // it is missing
	if err := OS.Mkdir(dir); err != nil {
		t.Fatal(err)
	}
	first, second := Pin(dir), Pin(dir)
	first()
	err := errors.Join(os.Rename(dir, dir+".away"), WriteFileAtomic(OS, dir+"/a", dir, []byte("text")),
		OS.Link(dir+"/a", dir+"/b"), OS.Mkdir(dir+"/c"))
	entries, listErr := OS.List(dir)
	linked, statErr := OS.Stat(dir + "/b")
	if err := errors.Join(err, listErr, statErr); err != nil || len(entries) != 3 || linked.SizeBytes != 4 {
		t.Errorf("the entries are %v, the link is %v: %v", entries, linked, err)
	}
	if _, err := OS.Stat(dir + "/d"); !errors.Is(err, fs.ErrNotExist) || !strings.Contains(err.Error(), dir) {
		t.Errorf("a missing file gives %v", err)
	}
	second()
	if _, err := OS.Stat(dir + "/a"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("after the last unpin the old path gives %v", err)
	}
}

func TestPinsEndWhileTheyAreUsed(t *testing.T) {
	dir := t.TempDir()
	var running sync.WaitGroup
	for range 8 {
		running.Go(func() {
			for range 500 {
				Pin(dir)()
				if _, err := OS.Stat(dir); err != nil {
					t.Error(err)
				}
			}
		})
	}
	running.Wait()
	open, err := os.ReadDir("/proc/self/fd")
	if err != nil {
		t.Fatal(err)
	}
	for _, fd := range open {
		if target, _ := os.Readlink("/proc/self/fd/" + fd.Name()); target == dir {
			t.Errorf("descriptor %s is left open", fd.Name())
		}
	}
}
