package vfs

import (
	"errors"
	"os"
	"testing"

	"golang.org/x/sys/unix"

	"kaas/internal/testkit/testutil"
)

func TestSyncToLeavesLaterWrites(t *testing.T) {
	t.Parallel()
	m := NewRecording()
	f, err := m.OpenFile("/a", Create)
	if err != nil {
		t.Fatal(err)
	}
	_, first := f.WriteAt([]byte("sent"), 0)
	_, second := f.WriteAt([]byte("later"), 4)
	err = errors.Join(first, second, f.WriteOut(0, 9), f.SyncTo(4), m.SyncDir("/"), f.Close())
	if err != nil {
		t.Fatal(err)
	}
	if got := string(m.find("/a").durable.content); got != "sent" {
		t.Errorf("%q is durable", got)
	}
}

func TestSyncToCoversAPartOfAWrite(t *testing.T) {
	t.Parallel()
	m := NewRecording()
	f, err := m.OpenFile("/a", Create)
	if err != nil {
		t.Fatal(err)
	}
	_, err = f.WriteAt([]byte("sent later"), 0)
	if err := errors.Join(err, f.SyncTo(4), f.Close()); err != nil {
		t.Fatal(err)
	}
	d := &m.find("/a").durable
	if string(d.content) != "sent" || string(d.afterWriteBack()) != "sent later" {
		t.Errorf("%q of %q is durable", d.content, d.afterWriteBack())
	}
}

func TestSplitSyncTellsItsErrors(t *testing.T) {
	t.Parallel()
	f, err := OS.OpenFile(os.DevNull, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = f.Close() }() // nothing was written
	if f.WriteOut(0, 1) == nil || f.SyncTo(1) == nil {
		t.Error("a device without a disk was synced")
	}
}

func TestSyncsAreSplitOnlyWhereThatIsKnownToWork(t *testing.T) {
	t.Parallel()
	if SplitsSyncs(OS, "/proc") || SplitsSyncs(OS, "/missing") || SplitsSyncs(Uncached(OS), t.TempDir()) {
		t.Error("syncs are split on an unknown file system")
	}
}

// The kernel must write the pages itself, whether or not WriteOut has.
func TestSyncToCleansAllPagesBeforeItsEnd(t *testing.T) {
	t.Parallel()
	const size = 8 << 20 // several of the largest folios
	_, f := onDisk(t, nil)
	_, err := f.WriteAt(make([]byte, size), 0)
	testutil.Must(t, errors.Join(err, f.SyncTo(size)))
	var pages unix.Cachestat_t
	if err := unix.Cachestat(uint(f.FD()), &unix.CachestatRange{}, &pages, 0); err != nil {
		t.Skip("not on this kernel: it needs cachestat:", err)
	}
	if pages.Dirty+pages.Writeback > 0 {
		t.Errorf("after the sync: %+v", pages)
	}
}
