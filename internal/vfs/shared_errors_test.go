package vfs

import (
	"errors"
	"io"
	"io/fs"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

func openShared(t *testing.T, fsys FS, name string, flag Flag) File {
	t.Helper()
	f, err := ShareErrors(fsys, true, nil).OpenFile(name, flag)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = f.Close() })
	return f
}

// withLostWrite returns the writer of the file /log, which has an error that no call has got yet.
func withLostWrite(t *testing.T) (*Mem, File) {
	t.Helper()
	m := NewRecording()
	t.Cleanup(func() { _ = m.Close() })
	m.SetWriteBehind(WriteBehind{AnyCall: true, Refuse: func(string) error { return unix.ENOSPC }})
	writer := openShared(t, m, "/spare", Create)
	_, err := writer.WriteAt([]byte("lost"), 0)
	if err := errors.Join(err, m.Rename("/spare", "/log")); err != nil {
		t.Fatal(err)
	}
	return m, writer
}

func TestErrorOfAnyCallFailsTheWriter(t *testing.T) {
	t.Parallel()
	for name, call := range map[string]func(File) error{
		"close":    File.Close,
		"sync":     File.Datasync,
		"truncate": func(f File) error { return f.Truncate(0) },
		"fstat": func(f File) error {
			_, err := f.Size()
			return err
		},
	} {
		m, writer := withLostWrite(t)
		taken := call(openShared(t, m, "/log", 0))
		later := openShared(t, m, "/log", 0)
		_, writeErr := writer.WriteAt([]byte("x"), 4)
		for i, err := range []error{taken, writeErr, writer.Datasync(), writer.Datasync(), writer.Close()} {
			if !IsFull(err) {
				t.Errorf("%s, call %d: %v", name, i, err)
			}
		}
		if _, err := later.ReadAt(make([]byte, 1), 100); err != io.EOF || !Refused(later.Allocate(0, 1)) {
			t.Fatal(err)
		}
		if err := later.Datasync(); err != nil {
			t.Errorf("%s, a later descriptor: %v", name, err)
		}
	}
}

// slowClose has files whose close returns some time after it has taken the error.
type slowClose struct {
	FS
	File
	taken chan struct{}
}

func (s slowClose) OpenFile(name string, flag Flag) (f File, err error) {
	s.File, err = s.FS.OpenFile(name, flag)
	return s, err
}

func (s slowClose) Close() error {
	err := s.File.Close()
	if IsFull(err) {
		close(s.taken)
		time.Sleep(20 * time.Millisecond)
	}
	return err
}

func TestSyncWaitsForACloseThatHasItsError(t *testing.T) {
	t.Parallel()
	m, writer := withLostWrite(t)
	slow := slowClose{FS: m, taken: make(chan struct{})}
	go openShared(t, slow, "/log", ReadOnly).Close()
	<-slow.taken
	if err := writer.Datasync(); !IsFull(err) {
		t.Errorf("the sync returned %v", err)
	}
}

func TestLostWriteIsNeverAMissingFile(t *testing.T) {
	t.Parallel()
	m := NewRecording()
	defer m.Close()
	m.SetWriteBehind(WriteBehind{Sticky: true, Refuse: func(string) error { return unix.ENOENT }})
	if err := WriteFileAtomic(m, "/a", "/", []byte("x")); err == nil || errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the write returned %v", err)
	}
}
