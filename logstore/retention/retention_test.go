package retention_test

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"kaas/internal/vfs"
	"kaas/logstore"
	"kaas/logstore/layout"
	"kaas/logstore/logtest"
)

func TestRetention(t *testing.T) {
	t.Parallel()
	var now atomic.Int64
	now.Store(time.Now().UnixMilli())
	h := logtest.Start(t, func(o *logstore.Options) { o.Clock = func() time.Time { return time.UnixMilli(now.Load()) } })
	p := h.Partition("a", func(c *logstore.Config) { c.SegmentBytes, c.RetentionMs, c.FileDeleteDelayMs = 200, 1000, 0 })
	for i := range 10 {
		logtest.Put(t, p, logtest.Stamped(now.Load()+int64(i), fmt.Sprint(i), strings.Repeat("x", 50)))
	}
	h.Store.ApplyRetention()
	if p.LogStartOffset() != 0 {
		t.Fatalf("nothing has expired, and the log starts at %d", p.LogStartOffset())
	}
	now.Add(1005) // 0 … 4 are older than a second
	h.Store.ApplyRetention()
	if p.LogStartOffset() != 10 || p.LogEndOffset() != 20 {
		t.Fatalf("log from %d to %d", p.LogStartOffset(), p.LogEndOffset())
	}
	now.Add(10_000)
	h.Store.ApplyRetention()
	if p.LogStartOffset() != 20 || p.LogEndOffset() != 20 || p.SizeBytes() != 0 {
		t.Fatalf("all has expired: log from %d to %d, %d bytes", p.LogStartOffset(), p.LogEndOffset(), p.SizeBytes())
	}
	for name, again := range map[string]func(){"stop": h.Restart, "kill": func() { crash(t, h) }} {
		again()
		p = h.Partition("a")
		if p.LogStartOffset() != 20 || p.LogEndOffset() != 20 {
			t.Fatalf("%s: log from %d to %d", name, p.LogStartOffset(), p.LogEndOffset())
		}
	}
	if r := logtest.Put(t, p, logtest.Records("next")); r.BaseOffset != 20 {
		t.Fatalf("%+v", r)
	}
}

func TestNoRetentionWithoutAConfiguration(t *testing.T) {
	t.Parallel()
	h := logtest.Start(t)
	logtest.Put(t, h.Partition("ledger"), logtest.Records("of 1970"))
	h.Restart()
	h.Store.ApplyRetention()
	p := h.Store.Get("ledger", 0)
	if c := p.Config(); p.LogStartOffset() != 0 || c.CleanupDelete || c.CleanupCompact {
		t.Fatalf("log start %d with %+v", p.LogStartOffset(), c)
	}
	h.Partition("ledger")
	if h.Store.ApplyRetention(); p.LogStartOffset() != 1 {
		t.Errorf("log start %d with a retention of 7 days", p.LogStartOffset())
	}
}

func TestRetentionWritesOneCheckpoint(t *testing.T) {
	t.Parallel()
	var written atomic.Int64
	h := logtest.Start(t, logtest.WithFaults(func(op vfs.Op) error {
		if op.Kind == vfs.OpRename && strings.Contains(op.Name, layout.RecoveryPointName) {
			written.Add(1)
		}
		return nil
	}))
	for i := range 20 {
		logtest.Put(t, h.Partition(fmt.Sprint("t", i)), logtest.Records("of 1970"))
	}
	written.Store(0)
	h.Store.ApplyRetention()
	for _, p := range h.Store.All() {
		if p.LogStartOffset() != 1 || p.SizeBytes() != 0 {
			t.Errorf("%s starts at %d and has %d bytes", p.Topic, p.LogStartOffset(), p.SizeBytes())
		}
	}
	if written.Load() != 1 {
		t.Errorf("%d checkpoints for 20 partitions", written.Load())
	}
}

// Their syncs can share a commit of the file system only if they are in flight together.
func TestRetentionDeletesInSeveralPartitionsAtOnce(t *testing.T) {
	t.Parallel()
	var armed atomic.Bool
	var arrived atomic.Int32
	together := make(chan struct{})
	h := logtest.Start(t, logtest.WithFaults(func(op vfs.Op) error {
		renamesLog := op.Kind == vfs.OpRename && strings.HasSuffix(op.Name, layout.LogSuffix)
		if !armed.Load() || !renamesLog || !strings.Contains(op.Name, "/expiring") {
			return nil
		}
		if arrived.Add(1) == 2 {
			close(together)
		}
		select {
		case <-together:
		case <-time.After(30 * time.Second):
			t.Error("the partitions were handled one after the other")
		}
		return nil
	}), func(o *logstore.Options) { o.JournalBytes = 1 << 20 })
	awaitJournal(t, h)
	var parts []*logstore.Partition
	for _, topic := range []string{"expiring1", "expiring2"} {
		p := h.Partition(topic, func(c *logstore.Config) {
			c.SegmentBytes, c.RetentionBytes, c.RetentionMs = 100, 1, -1
		})
		logtest.Put(t, p, logtest.Records("expires"))
		logtest.Put(t, p, logtest.Records("stays"))
		parts = append(parts, p)
	}
	armed.Store(true)
	h.Store.ApplyRetention()
	armed.Store(false)
	for _, p := range parts {
		if count := len(p.Segments().All); count != 1 {
			t.Errorf("%s has %d segments, want 1", p.Topic, count)
		}
	}
	if arrived.Load() != 2 {
		t.Errorf("%d segments were renamed, want 2", arrived.Load())
	}
}

// One partition rolls a new segment whenever the janitor writes out the last one.
func TestRetentionRunsBesideEndlessRolls(t *testing.T) {
	t.Parallel()
	const maxRolls = 200
	var busy, retained *logstore.Partition
	var rolls atomic.Int64
	starved := make(chan bool, 1)
	fillSegment := func(p *logstore.Partition) {
		r, err := p.AppendRecords(logtest.Records(strings.Repeat("x", 120)), logstore.AppendOptions{})
		if err == nil && p == retained {
			err = logtest.Await(p, r)
		}
		if err != nil {
			t.Error(err)
		}
	}
	before := func(op vfs.Op) error {
		if op.Kind != vfs.OpCreate || !strings.Contains(op.Name, "/busy-0/") || !strings.Contains(op.Name, layout.SumsSuffix) || rolls.Load() < 0 {
			return nil
		}
		n := rolls.Add(1)
		if n <= 2 {
			fillSegment(retained)
		}
		if retained.LogStartOffset() > 0 || n == maxRolls {
			rolls.Store(-1)
			starved <- n == maxRolls
			return nil
		}
		fillSegment(busy)
		return nil
	}
	h := logtest.Start(t, logtest.WithFaults(before), func(o *logstore.Options) {
		o.InitialDelayMs, o.RetentionCheckIntervalMs = 1, 1
	})
	busy = h.Partition("busy", func(c *logstore.Config) { c.SegmentBytes, c.RetentionMs = 200, -1 })
	retained = h.Partition("retained", func(c *logstore.Config) { c.SegmentBytes, c.RetentionMs, c.RetentionBytes = 200, -1, 1 })
	fillSegment(busy)
	fillSegment(busy)
	if <-starved {
		t.Errorf("retention did not run during %d rolls of another partition", maxRolls)
	}
}
