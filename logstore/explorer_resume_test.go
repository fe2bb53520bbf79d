package logstore

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"

	"golang.org/x/sys/unix"

	"kaas/codec/batch"
	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore/commit"
	"kaas/logstore/journal"
	"kaas/logstore/layout"
)

// holdSyncs makes the syncs of a log wait until release is called.
func holdSyncs(g *ledgerLog) (before func(vfs.Op) error, release func()) {
	released := make(chan struct{})
	return func(op vfs.Op) error {
		if g.isLog(op, vfs.OpDatasync) || g.isLog(op, vfs.OpWriteOut) {
			<-released
		}
		return nil
	}, sync.OnceFunc(func() { close(released) })
}

// exploreResume: a start goes on with the journal, and records are appended before, during and after
// the write-back that it has deferred. The starts after the second failure resume the journal too.
func exploreResume(beforeKill func(a *ledgerLog)) func(*testing.T, *explorer) {
	return func(t *testing.T, x *explorer) {
		a, b := newLedger(t, x)
		a.resumes = true
		commits := func() *commit.Pipeline { return a.h.s.dirs[0].Commits }
		a.produce(2)
		x.disarm()
		a.h.o.ReopenIntervalMs = 3_600_000 // a failure lasts until the kill
		a.h.restart()                      // the new journal has room for all that follows
		a.h.makeJournals()
		a.openLogs()
		b.produce(1)
		beforeKill(a)
		id := commits().Status().ID
		a.h.kill()

		hold, release := holdSyncs(a)
		defer release()
		x.fault.Store(&hold)
		x.armed.Store(true)
		a.h.o.ReopenIntervalMs = 2
		a.h.open()
		a.openLogs()
		p := a.p.Load()
		if commits().Status().ID != id || p.Synced() == p.HighWatermark() {
			t.Fatalf("the start has not deferred the sync: %+v", commits().Status())
		}
		a.produce(1)
		b.produce(1)
		release()
		awaitWriteBack(t, commits())
		testutil.Eventually(t, p.Err)
		for range 2 * smallJournal / journal.Alignment { // until the first entries are overwritten
			b.produce(1)
			awaitWriteBack(t, commits())
		}
		a.produce(1)
	}
}

func onlyJournaled(a *ledgerLog) { a.produce(1) }

// failedWriteBack leaves pages that no later sync writes.
func failedWriteBack(a *ledgerLog) {
	a.send(a.record(batch.Builder{}, 3*vfs.DirectAlignment/2), acksAll)
	a.commit()
	a.x.fault.Store(new(func(op vfs.Op) error {
		if !a.isLog(op, vfs.OpDatasync) {
			return nil
		}
		a.x.m.LeaveUnwritten(op.Name)
		return unix.EIO
	}))
	a.p.Load().Files().Sync()
	a.lostPages = true
}

// A start's operations that wait for the disk must not grow with the logs that the journal has.
func TestStartLeavesTheSyncsToTheWriteBack(t *testing.T) {
	t.Parallel()
	const logs = 20
	var opening atomic.Bool
	var syncs atomic.Int64
	h := recorded(t, recordingVolume(t), func(op vfs.Op) error {
		if opening.Load() && (op.Kind == vfs.OpDatasync || op.Kind == vfs.OpSyncDir) {
			syncs.Add(1)
		}
		return nil
	}, func(o *Options) { o.JournalBytes = 1 << 20 })
	for i := range logs {
		put(t, h.partition(fmt.Sprint("t", i)), records("x"))
	}
	h.kill()

	s, err := newStore(h.o) // Open would begin the write-back
	succeed(t, err)
	succeed(t, s.openDirs())
	opening.Store(true)
	_, err = s.recoverDir(context.Background(), s.dirs[0])
	opening.Store(false)
	succeed(t, err)
	succeed(t, s.failOpen(nil))
	for _, p := range s.All() {
		p.Close()
	}
	s.committer.Close()
	if syncs.Load() >= logs/2 {
		t.Errorf("%d syncs for %d logs", syncs.Load(), logs)
	}
}

// The entries of the previous run are cancelled like those of this one.
func TestDeletedLogLeavesAResumedJournal(t *testing.T) {
	t.Parallel()
	h := recorded(t, recordingVolume(t), nil)
	put(t, h.partition("t"), records("old"))
	h.crash()
	succeed(t, h.s.Delete("t", 0))
	h.partition("t")
	h.crash()
	expect(t, h.partition("t"))
}

// The crash came between the rename of a deletion and its forget.
func TestJournalWithEntriesOfNoLogIsReplaced(t *testing.T) {
	t.Parallel()
	m := recordingVolume(t)
	h := recorded(t, m, nil)
	put(t, h.partition("kept"), records("1"))
	put(t, h.partition("t"), records("old"))
	_, errs := h.s.setAside(layout.DeleteDirSuffix, h.partition("t"))
	succeed(t, errs[0])
	h.crash()
	expectOfSynced(t, m, "kept", "1")
	h.partition("t")
	h.crash()
	expect(t, h.partition("t"))
}

// New blocks in the place of a lost one could join the old ones after it to the chain.
func TestJournalWithUnreachableBlocksIsReplaced(t *testing.T) {
	t.Parallel()
	m := recordingVolume(t)
	h := recorded(t, m, nil)
	for range 3 {
		put(t, h.partition("t"), records("x"))
	}
	status := h.s.dirs[0].Commits.Status()
	h.kill()
	f, err := m.OpenFile("/data/"+journal.Names[0], 0)
	succeed(t, err)
	_, err = f.WriteAt(make([]byte, journal.Alignment), status.UsedBytes-2*journal.Alignment)
	succeed(t, errors.Join(err, f.Close()))
	emptyWitness(t, m)
	h.open()
	if h.s.dirs[0].Commits.Status().ID == status.ID {
		t.Error("the journal was resumed")
	}
}
