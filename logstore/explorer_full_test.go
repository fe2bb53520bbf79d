package logstore

import (
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"golang.org/x/sys/unix"

	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore/commit"
	"kaas/logstore/layout"
)

// refuseGrowth is a volume on which no file can grow while full says so.
func refuseGrowth(m *vfs.Mem, full func() bool) func(vfs.Op) error {
	return func(op vfs.Op) error {
		if op.Kind != vfs.OpWrite || !full() {
			return nil
		}
		if st, err := m.Stat(op.Name); err == nil && op.Offset+int64(op.Len) <= st.SizeBytes {
			return nil
		}
		return unix.ENOSPC
	}
}

// fullVolume has filled up while its logs had acknowledged records in memory. It has space again
// once records are removed from it.
type fullVolume struct {
	*ledger
	single, rolled *ledgerLog // with one segment, and with two
	full           atomic.Bool
}

func (v *fullVolume) before(op vfs.Op) error {
	records := strings.Contains(op.Name, layout.LogSuffix+".") || strings.Contains(op.Name, layout.DeleteDirSuffix)
	if op.Kind == vfs.OpRemove && records {
		v.full.Store(false)
	}
	return refuseGrowth(v.x.m, v.full.Load)(op)
}

// exploreFullStart: logs that cannot be written are interrupted, serve all records, make space, and
// go on with a journal.
func exploreFullStart(interrupt, makeSpace func(*fullVolume)) func(*testing.T, *explorer) {
	return func(t *testing.T, x *explorer) {
		v := newFullVolume(t, x)
		interrupt(v)
		v.h.s.checkpoint()
		for _, g := range v.logs {
			g.commit()
			if _, err := g.try(g.small(), acksAll); !errors.Is(err, ErrStorage) {
				t.Fatalf("an append to a full volume: %v", err)
			}
		}
		expect(t, v.h.partition("other"), "buffered")
		makeSpace(v)
		for _, g := range v.logs {
			g.awaitFiles()
		}
		commits := v.h.s.dirs[0].Commits
		testutil.Eventually(t, func() error {
			if commits.Status().State == commit.JournalOff {
				return errors.New("the old journal is still kept")
			}
			return nil
		})
		v.single.produce(1)
		awaitWriteBack(t, commits)
		blocks := commits.Status().LastBlock
		v.single.produce(1)
		v.rolled.produce(1)
		if status := commits.Status(); status.State != commit.JournalReady || status.LastBlock == blocks {
			t.Errorf("no journal is in use: %+v", status)
		}
		succeed(t, v.h.s.FinishDeletions(topicID))
	}
}

func newFullVolume(t *testing.T, x *explorer) *fullVolume {
	a, b := newLedger(t, x)
	a.produce(2)
	x.disarm()
	v := &fullVolume{ledger: a.ledger, single: a, rolled: b}
	v.h.partition("other")
	b.configure(smallSegments)
	b.produce(6)
	v.h.restart() // the new journal has room for all that follows
	v.h.makeJournals()
	v.openLogs()
	other := v.h.partition("other")
	v.full.Store(true)
	x.fault.Store(new(v.before))
	a.inOneRound(func() {
		for _, g := range []*ledgerLog{a, a, b, b} {
			g.send(g.small(), acksAll)
		}
	})
	b.commit()
	putWith(t, other, records("buffered"), acksAll)
	x.armed.Store(true)
	return v
}

func afterKill(v *fullVolume) {
	v.h.crash()
	v.openLogs()
}

func afterStop(v *fullVolume) {
	if err := v.h.s.Close(v.t.Context()); !errors.Is(err, ErrStorage) {
		v.t.Errorf("a stop that cannot write its buffers: %v", err)
	}
	v.h.open()
	v.openLogs()
}

// afterFailure has one write of each log fail, so that it is recovered in place.
func afterFailure(v *fullVolume) {
	for _, g := range v.logs {
		var failed atomic.Bool
		v.x.fault.Store(new(func(op vfs.Op) error {
			if g.isLog(op, vfs.OpWrite) && !failed.Swap(true) {
				return &vfs.ShortWrite{Len: op.Len * 3 / 4, Err: unix.EIO}
			}
			return v.before(op)
		}))
		p := g.p.Load()
		testutil.Eventually(v.t, func() error {
			if p.OpenCount() == 1 {
				return fmt.Errorf("%s is not recovered: %w", g.topic, p.Err())
			}
			return p.Err()
		})
	}
}

func afterKillAndFailure(v *fullVolume) {
	afterKill(v)
	afterFailure(v)
}

func growVolume(v *fullVolume)        { v.full.Store(false) }
func deleteSealed(v *fullVolume)      { v.rolled.deleteRecords(7) }
func expireOnlySegment(v *fullVolume) { v.single.expireAll() }
func deleteOnlySegment(v *fullVolume) { v.single.deleteRecords(4) }
func deleteOtherTopic(v *fullVolume)  { succeed(v.t, v.h.s.Delete("other", 0)) }
