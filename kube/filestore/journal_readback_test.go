package filestore

import (
	"errors"
	"syscall"
	"testing"
	"time"

	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/meta"
)

func TestJournalInUnwrittenBlocksIsReplacedAtTheStart(t *testing.T) {
	const dir = "/resources"
	disk := vfs.NewRecording()
	defer disk.Close()
	testutil.Must(t, vfs.MakeDir(disk, dir))
	open := func(fsys vfs.FS) *journal {
		j, err := openJournal(fsys, dir, dir, testLogger(t), time.Now())
		testutil.Must(t, err)
		return j
	}
	j := open(disk)
	testutil.Must(t, j.put(&journalEntry{Kind: meta.KindTopic, Name: "before"}, true))
	testutil.Must(t, errors.Join(j.flush(), j.file.Close()))
	disk.LeaveUnwritten(j.path())

	j = open(disk)
	testutil.Must(t, j.put(&journalEntry{Kind: meta.KindTopic, Name: "after"}, false))
	testutil.Must(t, j.close())

	rebooted, err := disk.Clone(nil)
	testutil.Must(t, err)
	defer rebooted.Close()
	j = open(rebooted)
	if len(j.entries) != 2 {
		t.Errorf("%d of 2 entries are left", len(j.entries))
	}
	testutil.Must(t, j.close())
}

func TestJournalOutlivesAStickyError(t *testing.T) {
	const dir = "/resources"
	disk := vfs.NewRecording()
	defer disk.Close()
	testutil.Must(t, vfs.MakeDir(disk, dir))
	j, err := openJournal(disk, dir, dir, testLogger(t), time.Now())
	testutil.Must(t, err)
	disk.SetWriteBehind(vfs.WriteBehind{Sticky: true, Refuse: func(string) error { return syscall.ENOSPC }})
	testutil.Must(t, j.put(&journalEntry{Kind: meta.KindTopic, Name: "a"}, false))
	if err := j.flush(); !vfs.IsFull(err) {
		t.Fatalf("on a full volume: %v", err)
	}
	disk.SetWriteBehind(vfs.WriteBehind{Sticky: true})
	testutil.Must(t, errors.Join(j.flush(), j.close()))
	j, err = openJournal(disk, dir, dir, testLogger(t), time.Now())
	testutil.Must(t, err)
	if len(j.entries) != 1 {
		t.Errorf("%d entries", len(j.entries))
	}
	testutil.Must(t, j.close())
}
