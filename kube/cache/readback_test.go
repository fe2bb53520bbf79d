package cache

import (
	"errors"
	"strings"
	"syscall"
	"testing"

	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/meta"
)

func TestFileInUnwrittenBlocksIsReplacedAtTheStart(t *testing.T) {
	const dir = "/cache"
	disk := vfs.NewRecording()
	defer disk.Close()
	testutil.Must(t, vfs.MakeDir(disk, dir))
	load := func(fsys vfs.FS) *cacheFile {
		f := &cacheFile{fs: fsys, dir: dir, header: header{Version: formatVersion}}
		testutil.Must(t, f.load())
		return f
	}
	add := func(f *cacheFile, name string) error {
		f.set(key{Kind: meta.KindTopic, Name: name}, entry{object: &meta.KafkaTopic{}})
		return errors.Join(f.flush(), f.close())
	}
	faulty := &vfs.Faulty{FS: disk}
	f := load(faulty)
	testutil.Must(t, f.rewrite())
	faulty.Before = func(op vfs.Op) error {
		if op.Kind != vfs.OpDatasync {
			return nil
		}
		disk.LeaveUnwritten(op.Name)
		return syscall.EIO
	}
	if err := add(f, strings.Repeat("n", vfs.DirectAlignment)); !errors.Is(err, syscall.EIO) {
		t.Fatalf("the failed flush returned %v", err)
	}
	testutil.Must(t, add(load(disk), "after"))

	rebooted, err := disk.Clone(nil)
	testutil.Must(t, err)
	defer rebooted.Close()
	f = load(rebooted)
	if len(f.entries) != 2 {
		t.Errorf("%d of 2 entries are left", len(f.entries))
	}
	testutil.Must(t, f.close())
}

func TestFileOutlivesAStickyError(t *testing.T) {
	const dir = "/cache"
	disk := vfs.NewRecording()
	defer disk.Close()
	testutil.Must(t, vfs.MakeDir(disk, dir))
	f := &cacheFile{fs: disk, dir: dir, header: header{Version: formatVersion}}
	testutil.Must(t, errors.Join(f.load(), f.rewrite()))
	disk.SetWriteBehind(vfs.WriteBehind{Sticky: true, Refuse: func(string) error { return syscall.ENOSPC }})
	f.set(key{Kind: meta.KindTopic, Name: "a"}, entry{object: &meta.KafkaTopic{}})
	if err := f.flush(); !vfs.IsFull(err) {
		t.Fatalf("on a full volume: %v", err)
	}
	disk.SetWriteBehind(vfs.WriteBehind{Sticky: true})
	testutil.Must(t, errors.Join(f.flush(), f.close()))
	f = &cacheFile{fs: disk, dir: dir, header: f.header}
	testutil.Must(t, f.load())
	if len(f.entries) != 1 {
		t.Errorf("%d entries", len(f.entries))
	}
	testutil.Must(t, f.close())
}
