package vfs

import (
	"bytes"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"kaas/internal/testkit/testutil"
)

var (
	content = bytes.Repeat([]byte("0123456"), readbackChunkBytes/3)
	discard = slog.New(slog.DiscardHandler)
)

func write(t *testing.T, fsys FS, name string, b []byte) File {
	f, err := fsys.OpenFile(name, Create)
	testutil.Must(t, err)
	t.Cleanup(func() { testutil.Must(t, f.Close()) })
	_, err = f.WriteAt(b, 0)
	testutil.Must(t, err)
	return f
}

func onDisk(t *testing.T, b []byte) (string, File) {
	name := filepath.Join(t.TempDir(), "file")
	if !SplitsSyncs(OS, filepath.Dir(name)) {
		t.Skip("not on this file system: it needs ext4 or XFS")
	}
	f := write(t, OS, name, b)
	testutil.Must(t, f.Datasync())
	return name, f
}

func unwritten(t *testing.T) (*Mem, File) {
	m := NewRecording()
	t.Cleanup(func() { testutil.Must(t, m.Close()) })
	write(t, m, "/file", content)
	m.LeaveUnwritten("/file")
	f := write(t, m, "/file", content)
	testutil.Must(t, f.Datasync())
	return m, f
}

func TestCheckComparesEachRange(t *testing.T) {
	name := filepath.Join(t.TempDir(), "file")
	write(t, OS, name, content)
	end := len(content)
	for _, r := range [][2]int{{0, 1}, {4095, 4097}, {4096, 8192}, {5, end}, {end - 1, end}} {
		b := bytes.Clone(content[r[0]:r[1]])
		testutil.Must(t, CheckOnDisk(OS, name, ExpectBytes(int64(r[0]), b)))
		b[len(b)-1]++
		want := ExpectBytes(7, content[:7])
		want.Add(int64(r[0]), b)
		if err := CheckOnDisk(OS, name, want); !errors.Is(err, ErrDiskDiffers) {
			t.Errorf("a wrong byte in %v: %v", r, err)
		}
	}
	if err := CheckOnDisk(OS, name, ExpectBytes(int64(end), []byte{0})); !errors.Is(err, ErrDiskDiffers) {
		t.Errorf("a byte after the end: %v", err)
	}
}

func TestEnsureReplacesAMappedFile(t *testing.T) {
	m, f := unwritten(t)
	mapped, err := f.Map(len(content))
	testutil.Must(t, err)
	testutil.Must(t, EnsureOnDisk(m, discard, "/file", ExpectBytes(7000, content[7000:7100])))
	disk, err := m.Clone(nil)
	testutil.Must(t, err)
	got, err := ReadFile(disk, "/file", 1<<30)
	if err != nil || !bytes.Equal(got, content) || !bytes.Equal(mapped, content) {
		t.Errorf("the disk or the map has other bytes: %v", err)
	}
	testutil.Must(t, errors.Join(f.Unmap(mapped), disk.Close()))
}

func TestEnsureFailsIfTheCacheHasLostTheBytesToo(t *testing.T) {
	m, _ := unwritten(t)
	write(t, m, "/file", make([]byte, len(content)))
	if err := EnsureOnDisk(m, discard, "/file", ExpectBytes(0, content)); !errors.Is(err, ErrDiskDiffers) {
		t.Errorf("got %v", err)
	}
	if _, err := m.Stat("/file.tmp"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the copy was left: %v", err)
	}
}

type nearlyFull struct{ FS }

func (nearlyFull) Usage(string) (total, usable int64, err error) { return 1 << 30, 4096, nil }

func TestEnsureDoesNotFillTheVolume(t *testing.T) {
	m, _ := unwritten(t)
	if err := EnsureOnDisk(nearlyFull{m}, discard, "/file", ExpectBytes(0, content)); !IsFull(err) {
		t.Errorf("got %v", err)
	}
}

func TestZerosInAnUnwrittenExtentProveNothing(t *testing.T) {
	b := append(bytes.Clone(content[:4096]), 0)
	name, f := onDisk(t, b[:4096])
	testutil.Must(t, errors.Join(unix.Fallocate(f.FD(), 0, 4096, 1), f.Datasync()))
	if err := CheckOnDisk(OS, name, ExpectBytes(0, b)); !errors.Is(err, ErrDiskDiffers) {
		t.Errorf("got %v", err)
	}
	testutil.Must(t, os.Chmod(name, 0o600))
	testutil.Must(t, EnsureOnDisk(OS, discard, name, ExpectBytes(0, b)))
	testutil.Must(t, CheckOnDisk(OS, name, ExpectBytes(0, b)))
	if info, err := os.Stat(name); err != nil || info.Mode() != 0o600 {
		t.Errorf("the copy has another mode: %v, %v", info, err)
	}
}

type withoutDirect struct{ FS }

func (w withoutDirect) OpenFile(name string, flag Flag) (File, error) {
	if flag&Direct != 0 {
		return nil, unix.EINVAL
	}
	return w.FS.OpenFile(name, flag)
}

func TestMappedPagesAreNotTrustedWithoutDirectReads(t *testing.T) {
	name, f := onDisk(t, content)
	mapped, err := f.Map(len(content))
	testutil.Must(t, err)
	if !bytes.Equal(mapped, content) || !MayBeCached(OS, name) {
		t.Fatal("the map is not in the page cache")
	}
	testutil.Must(t, EnsureOnDisk(withoutDirect{OS}, discard, name, ExpectBytes(0, content)))
	if linked, err := f.Linked(); linked || err != nil {
		t.Errorf("the file was not replaced: %v", err)
	}
	testutil.Must(t, f.Unmap(mapped))
}

func TestFileThatWasNeverReadIsNotCached(t *testing.T) {
	name, f := onDisk(t, nil)
	testutil.Must(t, f.Truncate(1<<20))
	if MayBeCached(OS, name) {
		t.Error("it counts as cached")
	}
}
