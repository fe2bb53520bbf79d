package logstore

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"kaas/internal/budget"
	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore/journal"
	"kaas/logstore/layout"
	"kaas/logstore/partition"
	"kaas/logstore/recovery"
	"kaas/logstore/reopen"
	"kaas/logstore/segment"
)

func memoryForSegments(count int64) func(*Options) {
	return func(o *Options) {
		o.Memory = &budget.Budget{Segments: budget.NewShare("", count*segment.HeapBytes)}
	}
}

func rollEachBatch(c *Config) { c.SegmentMs, c.RetentionMs = 1, -1 }

// putSpaced appends batches whose timestamps are further apart than rollEachBatch allows.
func putSpaced(t *testing.T, p *Partition, count int, value string) {
	t.Helper()
	for range count {
		put(t, p, keyed(0, 1000+2*p.LogEndOffset(), "k="+value))
	}
}

func localSegments(p *Partition) int { return len(p.Segments().All) }

func TestRollsWaitForMemory(t *testing.T) {
	t.Parallel()
	for key, rolls := range map[string]func(*Config){
		"segment.ms":            rollEachBatch,
		"segment.bytes":         func(c *Config) { c.SegmentBytes = 20_000 },
		"segment.index.bytes":   func(c *Config) { c.SegmentIndexBytes = 16 },
		"max.compaction.lag.ms": func(c *Config) { c.CleanupCompact, c.MaxCompactionLagMs = true, 1 },
	} {
		h := start(t, inMemory(t), memoryForSegments(0))
		p := h.partition("t", rolls)
		for offset := range int64(300) {
			putSpaced(t, p, 1, strings.Repeat("x", 16<<10))
			if got := values(t, p, offset, ReadUncommitted); len(got) != 1 {
				t.Fatalf("%s: %d records at the tail", key, len(got))
			}
		}
		// The first roll is free. The next ones come after 1, 1 and 2 MiB.
		refusals := h.o.Memory.Segments.Usage().Refusals
		if localSegments(p) != 5 || refusals != 4 || h.s.segments.Cache.MapsInUse() > 40 {
			t.Errorf("%s: %d segments, %d refusals, %d maps", key, localSegments(p), refusals, h.s.segments.Cache.MapsInUse())
		}
		if n := strings.Count(h.logs.String(), "memory for segments is full"); n != 1 {
			t.Errorf("%s: %d warnings", key, n)
		}
		h.crash()
		if got := values(t, h.partition("t"), 0, ReadUncommitted); len(got) != 300 {
			t.Errorf("%s: %d records after a crash", key, len(got))
		}
	}
}

func TestLogsShrinkWithoutMemoryForSegments(t *testing.T) {
	t.Parallel()
	clock, nowMs, advance := movable()
	h := start(t, inMemory(t), clock, memoryForSegments(0))
	expiring := h.partition("expiring", func(c *Config) { c.SegmentMs, c.RetentionMs = 1, 5000 })
	compact := h.partition("compact", compacted, func(c *Config) { c.MaxCompactionLagMs = 1 })
	for range 50 {
		advance(1000)
		put(t, expiring, stamped(nowMs(), "v"))
		put(t, compact, keyed(0, nowMs(), "k=v"))
		h.s.ApplyRetention()
		cleanNow(t, compact)
	}
	if start := expiring.LogStartOffset(); start < 38 || start > 44 {
		t.Errorf("retention has reached offset %d", start)
	}
	if left := everything(t, compact, ReadUncommitted); len(left) != 2 {
		t.Errorf("compaction has left %d records", len(left))
	}
}

func TestTieringWithoutMemoryForSegments(t *testing.T) {
	t.Parallel()
	l := newTieredLog(t, 0, memoryForSegments(0))
	l.configure(func(c *Config) { c.SegmentBytes, c.LocalRetentionMs = 1<<30, 1 })
	for range 10 {
		putSpaced(t, l.p, 1, strings.Repeat("x", 300<<10))
		l.b.evict(t, l.p)
		l.b.evict(t, l.p)
	}
	l.restart()
	l.configure()
	share := l.o.Memory.Segments
	if tiers := l.p.Tier.Tiers(); tiers.LocalStartOffset != 9 || share.UsedBytes() != 3*partition.RemoteSegmentBytes {
		t.Errorf("%+v take %d bytes", tiers, share.UsedBytes())
	}
	if _, err := l.p.DeleteRecords(9); err != nil || share.UsedBytes() != 0 {
		t.Errorf("%d bytes after their deletion: %v", share.UsedBytes(), err)
	}
}

func TestSegmentsAreCountedOnce(t *testing.T) {
	t.Parallel()
	h := start(t, inMemory(t), memoryForSegments(100), func(o *Options) {
		o.Dirs, o.ReopenIntervalMs = []string{"/a", "/b"}, 1
	})
	counted := func(when string, want int64) {
		t.Helper()
		testutil.Eventually(t, func() error {
			if used := h.o.Memory.Segments.UsedBytes(); used != want*segment.HeapBytes {
				return fmt.Errorf("%d bytes after %s, want %d segments", used, when, want)
			}
			return nil
		})
	}
	p := h.partition("t", rollEachBatch)
	putSpaced(t, p, 11, "v")
	counted("rolls", 10)
	p.Fail(errors.New("a fault"))
	testutil.Await(t, "the recovery", func() bool { return p.Err() == nil })
	counted("a recovery", 10)
	succeed(t, h.s.MoveTo("t", 0, "/b"))
	h.s.mover.Wait()
	h.s.segments.Deletions.ReleaseDue(math.MaxInt64)
	counted("a move", 10)
	h.stop()
	counted("a stop", 0)
	memoryForSegments(1)(&h.o)
	h.open()
	counted("a start with less memory", 10)
	_, err := h.partition("t").DeleteRecords(4)
	succeed(t, err)
	counted("DeleteRecords", 10)
	h.s.segments.Deletions.ReleaseDue(math.MaxInt64)
	counted("file.delete.delay.ms", 6)
	succeed(t, h.s.Delete("t", 0))
	counted("a deletion", 0)
}

func TestSegmentEstimateCoversTheHeap(t *testing.T) {
	const count = 500
	h := start(t, func(o *Options) { o.Dirs = []string{testutil.MemoryDir(t)} })
	p := h.partition("t", rollEachBatch)
	grow := func() int64 {
		putSpaced(t, p, count, "v")
		succeed(t, partition.WriteSeals(&p.Log))
		return testutil.LiveHeapBytes()
	}
	before := grow()
	each := (grow() - before) / count
	t.Logf("%d bytes for each segment", each)
	if each > segment.HeapBytes {
		t.Errorf("a segment takes %d bytes", each)
	}
}

func TestActiveSegmentsShareTheMemoryForAborted(t *testing.T) {
	t.Parallel()
	h := start(t, inMemory(t), memoryForSegments(34)) // a quarter holds 204 aborted transactions
	for i, topic := range []string{"fits", "rolls"} {
		p := h.partition(topic)
		for n := range int32(150) {
			put(t, p, produced(1, 0, n, true, "v"))
			endTxn(t, p, 1, 0, false)
		}
		if localSegments(p) != i+1 {
			t.Errorf("%s has %d segments", topic, localSegments(p))
		}
	}
	h.stop()
	if used := h.o.Memory.Segments.UsedBytes(); used != 0 {
		t.Errorf("%d bytes stay counted", used)
	}
}

// The transactions span the windows in which the cleaner loads the aborted ones.
func TestCleanerHoldsFewAbortedTransactions(t *testing.T) {
	t.Parallel()
	h := start(t, inMemory(t), func(o *Options) {
		o.Memory = &budget.Budget{LimitBytes: 4 * partition.MemoryPerAbortedBytes}
	})
	p := h.partition("t", compacted, func(c *Config) { c.SegmentBytes = 1 << 30 })
	filler := strings.Fields(strings.Repeat("filler=kept ", 1500))
	put(t, p, transactional(100, "long", "aborted"))
	for id := range int64(30) {
		put(t, p, transactional(id, fmt.Sprint(id/3), []string{"kept", "aborted", "aborted"}[id%3]))
		put(t, p, keyed(0, 1000, filler...))
		endTxn(t, p, id, 0, id%3 == 0)
	}
	endTxn(t, p, 100, 0, false)
	h.partition("t", compacted, rollEachBatch, func(c *Config) { c.SegmentBytes = 1 << 30 })
	put(t, p, keyed(0, h.s.nowMs()+1000, "rolls=kept"))
	cleanNow(t, p)
	left := slices.DeleteFunc(everything(t, p, ReadUncommitted), func(r kept) bool { return r.control })
	if len(left) != 12 || slices.ContainsFunc(left, func(r kept) bool { return r.value != "kept" }) {
		t.Errorf("%d records are left: %v", len(left), left[:min(len(left), 20)])
	}
	for _, g := range p.Segments().All {
		if aborted, err := g.Txns.Entries(); err != nil || len(aborted) > 5 {
			t.Errorf("a segment has %d aborted transactions: %v", len(aborted), err)
		}
	}
	if aborted := abortedOf(t, p, 0, p.LogEndOffset()); len(aborted) != 21 {
		t.Errorf("%d aborted transactions are known", len(aborted))
	}
}

func TestTakeoverWithoutMemoryForTheJournal(t *testing.T) {
	t.Parallel()
	for _, where := range []string{"log directory", "kept", "overwritten", "removed"} {
		m := memoryVolume(t)
		a := incarnation(t, m, "/v/a", roomyJournal)
		b := incarnation(t, m, "/v/b", func(o *Options) { o.Memory = &budget.Budget{LimitBytes: 1 << 20} })
		var h history
		old := a.create()
		h.write(t, old, 3)
		if where == "log directory" || where == "kept" { // only the journal has the records
			a.kill()
			f, err := m.OpenFile(layout.SegmentFile("/v/a/t-0", 0, layout.LogSuffix), vfs.Truncate)
			succeed(t, err)
			succeed(t, f.Close())
		}
		if where == "kept" {
			c, err := journal.Load(m, a.dir(), math.MaxUint64)
			succeed(t, err)
			succeed(t, errors.Join(c.Extract("t", 0, "/v/a/t-0", 1), c.Remove()))
		}
		sealed, err := b.s.OpenSealed(a.dir())
		succeed(t, err)
		switch where {
		case "overwritten":
			other := a.partition("other")
			for range 300 {
				put(t, other, records("v"))
			}
		case "removed":
			a.stop()
		}
		_, err = b.s.Stage(context.Background(), b.dir(), leadAt(1), sealed, "")
		succeed(t, err)
		if err := h.verify(b.adopt(1)); err != nil || b.s.sealedJournals.UsedBytes() != 0 {
			t.Errorf("%s: %v, with %+v", where, err, b.s.sealedJournals.Usage())
		}
		b.expectQuiet()
	}
}

func TestStartLeavesSmallSnapshotsToTheJanitor(t *testing.T) {
	t.Parallel()
	h := start(t, inMemory(t))
	p := h.partition("t", rollEachBatch)
	defer p.BeginCheckpoint().End() // writing them would block
	putSpaced(t, p, 100, "v")
	returned := make(chan struct{})
	go func() {
		defer close(returned)
		reopen.WriteLargeSnapshots(&p.Log, recovery.Stats{SnapshotBytes: 100 * 150})
	}()
	select {
	case <-returned:
	case <-time.After(time.Minute):
		t.Error("the start waits for the files of 100 segments with one producer")
	}
}

func TestLongStartLogsItsProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var logs logBuffer
		progress := logStartProgress(slog.New(slog.NewTextHandler(&logs, nil)), "/data", 50)
		progress.opened.Add(7)
		time.Sleep(2*startProgressInterval + time.Second)
		progress.stop()
		if strings.Count(logs.String(), "opened=7 partitions=50") != 2 {
			t.Error(logs.String())
		}
	})
}
