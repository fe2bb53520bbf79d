package logstore

import (
	"errors"
	"testing"

	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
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
