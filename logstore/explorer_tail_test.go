package logstore

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"kaas/codec/batch"
	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore/commit"
	"kaas/logstore/journal"
	"kaas/logstore/layout"
)

// The scenarios of the crash explorer for the invariants of segment.Tail.

// inOneRound commits nothing before send has returned, so that its crash points find the appends
// in no block of the journal.
func (g *ledgerLog) inOneRound(send func()) {
	g.t.Helper()
	func() {
		defer holdRounds(g.h.s.dirs[0].Commits)()
		send()
	}()
	g.commit()
}

// awaitFiles returns when the files have all that was acknowledged, without asking for it.
func (g *ledgerLog) awaitFiles() {
	g.t.Helper()
	testutil.Eventually(g.t, func() error {
		end, err := g.endOfFiles(g.x.m)
		if err == nil && end < g.told.Load() {
			err = fmt.Errorf("the files of %s end at offset %d of %d", g.topic, end, g.told.Load())
		}
		return err
	})
}

// wrapJournal commits more blocks than both halves hold.
func (g *ledgerLog) wrapJournal() {
	g.t.Helper()
	for range 2*smallJournal/journal.Alignment + 1 {
		g.produce(1)
		awaitWriteBack(g.t, g.h.s.dirs[0].Commits)
	}
}

// smallSegments hold five small records.
func smallSegments(c *Config) { c.SegmentBytes = 400 }

func exploreMixedAcks(t *testing.T, x *explorer) {
	a, b := newLedger(t, x)
	a.produce(2)
	pinned, err := readAt(a.p.Load(), 0, 1<<20, true, ReadUncommitted)
	succeed(t, err)
	defer pinned.Release()
	before := content(t, &pinned)
	b.produce(1)
	for _, order := range [][]AppendOptions{{acksOne}, {acksAll, acksOne}, {acksAll, acksOne, acksAll}} {
		a.inOneRound(func() {
			for _, o := range order {
				a.send(a.small(), o)
			}
			b.send(b.small(), acksAll)
		})
		b.commit()
	}
	a.produce(1)
	a.awaitFiles()
	b.awaitFiles()
	b.produce(1)
	if !bytes.Equal(content(t, &pinned), before) {
		t.Error("the bytes of a slice changed before its release")
	}
	pinned.Release()
	testutil.Eventually(t, func() error {
		if used := a.h.s.memory.Tails.UsedBytes(); used != 0 {
			return fmt.Errorf("idle logs hold %d bytes", used)
		}
		return nil
	})
}

// exploreRetry: a batch of acks=all is sent again with acks=1, which is answered before the commit.
func exploreRetry(t *testing.T, x *explorer) {
	a, _ := newLedger(t, x)
	a.produce(2)
	a.inOneRound(func() {
		records := a.record(batch.Builder{HasProducer: true, ProducerID: 7}, 0)
		a.send(bytes.Clone(records), acksAll)
		a.send(records, acksOne)
	})
}

func exploreLargeBatches(t *testing.T, x *explorer) {
	a, _ := newLedger(t, x)
	for _, paddingBytes := range []int{5 << 10, smallJournal, commit.MaxEntryBytes} {
		a.produce(1)
		a.inOneRound(func() {
			a.send(a.record(batch.Builder{}, paddingBytes), acksAll)
			a.send(a.small(), acksAll)
		})
	}
}

func exploreMarkers(t *testing.T, x *explorer) {
	a, _ := newLedger(t, x)
	for id, commits := range []bool{true, false, false} {
		producer := batch.Builder{HasProducer: true, ProducerID: int64(id), Transactional: true}
		a.send(a.record(producer, 0), acksAll)
		a.commit()
		marker := batch.EndTxnMarker(nil, int64(id), 0, commits, 1, 1000)
		a.send(marker, AppendOptions{Origin: OriginCoordinator, AwaitsCommit: true})
		a.produce(1)
	}
}

func exploreBufferedRolls(t *testing.T, x *explorer) {
	a, b := newLedger(t, x)
	a.configure(smallSegments)
	b.produce(1)
	a.produce(7)
	a.inOneRound(func() {
		for range 4 {
			a.send(a.small(), acksAll)
		}
	})
}

// exploreRelaxed: a topic stops waiting for syncs while it has buffered bytes, and starts again.
func exploreRelaxed(t *testing.T, x *explorer) {
	a, _ := newLedger(t, x)
	a.produce(2)
	a.inOneRound(func() {
		a.send(a.small(), acksAll)
		a.configure(func(c *Config) { c.FlushMessages = 3 })
		a.produce(2)
		a.send(a.small(), acksOne)
	})
	a.produce(4)
	a.configure(func(c *Config) { c.FlushMessages = 1 })
	a.produce(2)
}

// exploreBufferedCheckpoints: neither a recovery point nor the reuse of a half passes a buffered byte.
func exploreBufferedCheckpoints(t *testing.T, x *explorer) {
	a, b := newLedger(t, x)
	a.produce(3)
	a.h.s.checkpoint()
	a.produce(2)
	b.wrapJournal()
	a.produce(1)
	a.h.restart()
	a.openLogs()
	a.produce(1)
}

// exploreAppendDuringSync: a record is buffered and acknowledged while its file is being synced.
func exploreAppendDuringSync(t *testing.T, x *explorer) {
	a, _ := newLedger(t, x)
	a.produce(2)
	syncing, resume, done := make(chan struct{}), make(chan struct{}), make(chan struct{})
	x.fault.Store(new(func(op vfs.Op) error {
		if a.isLog(op, vfs.OpDatasync) && x.fault.Swap(nil) != nil {
			close(syncing)
			<-resume
		}
		return nil
	}))
	go func() {
		defer close(done)
		a.h.s.checkpoint()
	}()
	<-syncing
	a.produce(1)
	close(resume)
	<-done
	a.commit()
	a.h.s.checkpoint()
	a.commit()
}

func (g *ledgerLog) isLog(op vfs.Op, kind vfs.OpKind) bool {
	return isLogOp(op, kind) && strings.Contains(op.Name, "/"+layout.PartitionDir(g.topic, 0)+"/")
}

func (g *ledgerLog) deleteRecords(before int64) {
	g.t.Helper()
	g.mayStart.Store(before)
	_, err := g.p.Load().DeleteRecords(before)
	succeed(g.t, err)
	g.commit()
}

// expireAll has retention delete every record.
func (g *ledgerLog) expireAll() {
	g.t.Helper()
	end := g.told.Load()
	g.mayStart.Store(end)
	g.configure(func(c *Config) { c.RetentionMs = 1 })
	g.h.s.ApplyRetention()
	g.configure(func(c *Config) { c.RetentionMs = -1 })
	if start := g.p.Load().LogStartOffset(); start != end {
		g.t.Fatalf("the log starts at %d, want %d\n%s", start, end, g.h.logs)
	}
	g.commit()
}

func exploreBufferedDeletion(t *testing.T, x *explorer) {
	a, _ := newLedger(t, x)
	a.configure(smallSegments)
	a.produce(9)
	a.deleteRecords(8) // the log start is a buffered record
	a.deleteRecords(9)
	a.produce(3)
	a.expireAll()
	a.produce(2)
}

func exploreBufferedCompaction(t *testing.T, x *explorer) {
	a, _ := newLedger(t, x)
	a.configure(compacted)
	a.produce(11)
	a.h.s.checkpoint()
	a.produce(2)
	if !cleanNow(t, a.p.Load()) {
		t.Fatal("nothing to clean")
	}
	a.produce(1)
}

func exploreBufferedMove(t *testing.T, x *explorer) {
	a, b := newLedger(t, x, "/other")
	for _, to := range []string{"/other", "/data"} {
		a.produce(2)
		b.produce(1)
		moveTo(t, a.p.Load(), to)
		a.commit()
	}
	a.produce(1)
}

// exploreRefusedWrite: the log's file refuses records that were acknowledged, and later takes them.
func exploreRefusedWrite(cause error) func(*testing.T, *explorer) {
	return func(t *testing.T, x *explorer) {
		a, b := newLedger(t, x)
		a.produce(3)
		x.fault.Store(new(func(op vfs.Op) error {
			if a.isLog(op, vfs.OpWrite) {
				return &vfs.ShortWrite{Len: op.Len / 2, Err: cause}
			}
			return nil
		}))
		if _, err := a.try(a.small(), acksOne); !errors.Is(err, ErrStorage) {
			t.Fatalf("an append that cannot be written: %v", err)
		}
		a.h.s.checkpoint()
		b.wrapJournal()
		if errors.Is(cause, unix.ENOSPC) {
			succeed(t, a.p.Load().Err())
			a.read()
		}
		x.fault.Store(nil)
		a.awaitFiles()
		testutil.Eventually(t, a.p.Load().Err)
		a.read()
		a.produce(2)
	}
}
