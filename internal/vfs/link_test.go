package vfs

import (
	"errors"
	"io"
	"io/fs"
	"testing"
)

func TestMemLinkSharesTheFile(t *testing.T) {
	m := NewMem()
	if err := errors.Join(WriteFileAtomic(m, "/a", "/", []byte("text")), m.Link("/a", "/b")); err != nil {
		t.Fatal(err)
	}
	if err := m.Link("/a", "/b"); !errors.Is(err, fs.ErrExist) {
		t.Errorf("a link onto a file: %v", err)
	}
	if err := m.Remove("/a"); err != nil {
		t.Fatal(err)
	}
	if b, err := ReadFile(m, "/b", 10); string(b) != "text" || errors.Join(err, m.Close()) != nil {
		t.Errorf("%q, %v", b, err)
	}
}

func TestMovedDirectoryHasOneNameAfterACrash(t *testing.T) {
	for _, synced := range []string{"/", "/from", "/to"} {
		m := NewRecording()
		if err := errors.Join(m.MkdirAll("/from/d"), m.Mkdir("/to"), m.SyncDir("/"), m.SyncDir("/from"), m.Rename("/from/d", "/to/d"), m.SyncDir(synced)); err != nil {
			t.Fatal(err)
		}
		for outcome := range 4 {
			choices := outcome
			c, err := m.Clone(func(n int) (picked int) {
				picked, choices = choices%n, choices/n
				return picked
			})
			if err != nil {
				t.Fatal(err)
			}
			_, old := c.Stat("/from/d")
			_, moved := c.Stat("/to/d")
			if (old == nil) == (moved == nil) || synced != "/" && moved != nil {
				t.Errorf("%s synced, outcome %d: old name %v, new name %v", synced, outcome, old, moved)
			}
		}
	}
}

func TestUncachedReadsNeedNoAlignment(t *testing.T) {
	m := NewMem()
	data := make([]byte, 2*DirectAlignment+100)
	for i := range data {
		data[i] = byte(i % 251)
	}
	if err := WriteFileAtomic(m, "/a", "/", data); err != nil {
		t.Fatal(err)
	}
	f, err := Uncached(m).OpenFile("/a", ReadOnly)
	if err != nil {
		t.Fatal(err)
	}
	for _, at := range []int{0, 7, DirectAlignment - 1, len(data) - 5000, len(data) - 3, len(data), len(data) + 9} {
		b := make([]byte, 5000)
		n, err := f.ReadAt(b, int64(at))
		want := data[min(at, len(data)):min(at+len(b), len(data))]
		if string(b[:n]) != string(want) || (err == io.EOF) != (n < len(b)) {
			t.Errorf("at %d: %d bytes, want %d; %v", at, n, len(want), err)
		}
	}
	if err := errors.Join(f.Close(), m.Close()); err != nil {
		t.Error(err)
	}
}
