package logstore

import (
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore/checkpoint"
)

func TestDeletedRecordsStayOutOfAPartitionWithTheSameID(t *testing.T) {
	t.Parallel()
	for _, newRecords := range []int64{0, 1} {
		disk := recordingVolume(t)
		testutil.Must(t, errors.Join(disk.MkdirAll("/data"), disk.SyncDir("/")))
		on := func(fsys vfs.FS) func(*Options) {
			return func(o *Options) { o.Dirs, o.FS, o.JournalBytes = []string{"/data"}, fsys, smallJournal }
		}
		h := start(t, on(disk))
		h.makeJournals()
		write := func(count int64, value string) *Partition {
			p := h.partition("t", func(*Config) {})
			for range count {
				_, err := p.AppendRecords(records(value), AppendOptions{})
				testutil.Must(t, errors.Join(err, awaitErr(p, p.LogEndOffset())))
			}
			return p
		}
		old := write(3, "old")
		testutil.Must(t, old.store.Delete("t", 0))
		write(newRecords, "new")

		crashed, err := disk.Clone(nil)
		testutil.Must(t, err)
		if end := start(t, on(closeAtEnd(t, crashed))).partition("t", func(*Config) {}).LogEndOffset(); end != newRecords {
			t.Errorf("the log ends at %d, want %d", end, newRecords)
		}
	}
}

func TestPartitionsThatAreDeletedTogetherShareTheirSyncs(t *testing.T) {
	t.Parallel()
	disk := recordingVolume(t)
	testutil.Must(t, errors.Join(disk.MkdirAll("/data"), disk.SyncDir("/")))
	var syncs atomic.Int32
	counting := &vfs.Faulty{FS: disk, Before: func(op vfs.Op) error {
		if op.Kind == vfs.OpDatasync || op.Kind == vfs.OpSyncDir {
			syncs.Add(1)
		}
		if op.Kind == vfs.OpRename && strings.HasSuffix(op.Name, "/stuck-0") {
			return syscall.EIO
		}
		return nil
	}}
	on := func(fsys vfs.FS) func(*Options) {
		return func(o *Options) { o.Dirs, o.FS = []string{"/data"}, fsys }
	}
	h := start(t, on(counting))
	stuck := h.partition("stuck", func(*Config) {}).Key()
	keys := []checkpoint.Key{stuck, {Topic: "unknown"}, stuck}
	for i := range 50 {
		keys = append(keys, h.partition(fmt.Sprint("t", i), func(*Config) {}).Key())
	}
	syncs.Store(0)
	failed := h.s.DeleteAll(keys)
	if n := syncs.Load(); n > 10 || len(failed) != 1 || !errors.Is(failed[stuck], syscall.EIO) {
		t.Errorf("%d syncs, and the errors %v", n, failed)
	}

	crashed, err := disk.Clone(nil)
	testutil.Must(t, err)
	if left := start(t, on(closeAtEnd(t, crashed))).s.All(); len(left) != 1 || left[0].Key() != stuck {
		t.Errorf("%d partitions are left after a crash, want only %v", len(left), stuck)
	}
}
