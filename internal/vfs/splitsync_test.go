package vfs

import (
	"errors"
	"os"
	"testing"
)

func TestSyncWrittenCoversOnlyWhatWasSent(t *testing.T) {
	t.Parallel()
	m := NewRecording()
	f, err := m.OpenFile("/a", Create)
	if err != nil {
		t.Fatal(err)
	}
	_, first := f.WriteAt([]byte("sent"), 0)
	_, second := f.WriteAt([]byte("later"), 4)
	err = errors.Join(first, second, f.WriteOut(0, 2), f.WriteOut(2, 4), f.SyncWritten(), m.SyncDir("/"), f.Close())
	if err != nil {
		t.Fatal(err)
	}
	if got := string(m.find("/a").durable.content); got != "sent" {
		t.Errorf("%q is durable", got)
	}
}

func TestSyncWrittenCoversTheSentPartOfAWrite(t *testing.T) {
	t.Parallel()
	m := NewRecording()
	f, err := m.OpenFile("/a", Create)
	if err != nil {
		t.Fatal(err)
	}
	_, err = f.WriteAt([]byte("sent later"), 0)
	if err := errors.Join(err, f.WriteOut(0, 4), f.SyncWritten(), f.Close()); err != nil {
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
	if f.WriteOut(0, 1) == nil || f.SyncWritten() == nil {
		t.Error("a device without a disk was synced")
	}
}

func TestSyncsAreSplitOnlyWhereThatIsKnownToWork(t *testing.T) {
	t.Parallel()
	if SplitsSyncs(OS, "/proc") || SplitsSyncs(OS, "/missing") || SplitsSyncs(Uncached(OS), t.TempDir()) {
		t.Error("syncs are split on an unknown file system")
	}
	for release, want := range map[string]bool{
		"4.18.0-553.el8": false, "5.1.21": false, "5.2.0": true, "5.15.0-91-generic": true, "6.1": true, "": false,
	} {
		if writesEveryPage(release) != want {
			t.Errorf("Linux %q: want %t", release, want)
		}
	}
}
