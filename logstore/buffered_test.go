//go:build !nofence

package logstore

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"kaas/codec/batch"
	"kaas/internal/budget"
	"kaas/internal/limits"
	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore/journal"
	"kaas/logstore/layout"
	"kaas/logstore/partition"
)

// holdingTails is a journaled store whose tails are written only on demand.
func holdingTails(t *testing.T, before func(vfs.Op) error, change ...func(*Options)) *harness {
	t.Helper()
	h := journaled(t, before, change...)
	for _, d := range h.s.dirs {
		d.Commits.Tails.Stop()
	}
	return h
}

func putAwaited(t *testing.T, p *Partition, b []byte) {
	t.Helper()
	r, err := p.AppendRecords(b, AppendOptions{AwaitsCommit: true})
	if err == nil {
		err = awaitAppend(p, r)
	}
	if err != nil {
		t.Fatal(err)
	}
}

func missingInFile(t *testing.T, p *Partition) int64 {
	t.Helper()
	g := p.Segments().Active()
	file, err := vfs.ReadFile(p.store.fs, g.Path(layout.LogSuffix), 1<<30)
	if err != nil {
		t.Fatal(err)
	}
	return g.SizeBytes.Load() - int64(len(file))
}

func writesLog(op vfs.Op) bool {
	return op.Kind == vfs.OpWrite && strings.HasSuffix(op.Name, layout.LogSuffix)
}

// A log with buffered bytes answers each read as its twin does, whose file has everything.
func TestReadsDoNotDependOnWhereTheBytesAre(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel()
	for _, network := range []bool{false, true} {
		memory := budget.New(1 << 30)
		h := holdingTails(t, nil, func(o *Options) {
			o.Memory = &memory
			if network {
				o.FS = networkFS{o.FS}
			}
		})
		rolls := func(c *Config) { c.SegmentBytes = 300 << 10 }
		p, twin := h.partition("buffered", rolls), h.partition("written", rolls)
		random := rand.New(rand.NewPCG(1, 2))
		inMemory, inBoth := 0, 0
		count := func(buffered, all int) {
			if buffered > 0 && buffered == all {
				inMemory++
			} else if buffered > 0 {
				inBoth++
			}
		}
		lastWritten := int64(0)
		for i := range 1500 {
			b := stamped(int64(1000+i), fmt.Sprint(i), strings.Repeat("v", random.IntN(1000)))
			put(t, twin, bytes.Clone(b))
			if random.IntN(200) == 0 {
				// Behind a late write-back the journal is full, and each commit empties the tail.
				awaitWriteBack(t, h.s.dirs[0].Commits)
				put(t, p, b)
				lastWritten = p.HighWatermark() - 1
			} else {
				putAwaited(t, p, b)
			}
			// Random reads cross from the file into memory only as often as write-back lets them.
			if p.HighWatermark()-lastWritten < 20 {
				count(compareReads(t, p, twin, lastWritten, 1<<20, true))
			}
			offset := max(p.HighWatermark()-1-random.Int64N(1<<random.IntN(10)), 0)
			count(compareReads(t, p, twin, offset, random.IntN(1<<random.IntN(20)), i%2 == 0))
			found, ok, err := p.Reader().OffsetForTimestamp(t.Context(), 1000+offset/2, ReadUncommitted)
			if err != nil || !ok || found.Offset != offset/2*2 {
				t.Fatalf("the time of offset %d is at %+v: %v", offset, found, err)
			}
		}
		h.stop()
		if used := memory.Tails.UsedBytes(); inMemory < 100 || inBoth < 10 || used != 0 {
			t.Errorf("%d reads from memory, %d from both places; %d bytes leaked", inMemory, inBoth, used)
		}
	}
}

func compareReads(t *testing.T, p, twin *Partition, offset int64, maxBytes int, minOne bool) (buffered, all int) {
	t.Helper()
	got, err := readAt(p, offset, maxBytes, minOne, ReadUncommitted)
	want, twinErr := readAt(twin, offset, maxBytes, minOne, ReadUncommitted)
	defer got.Release()
	defer want.Release()
	if err != nil || twinErr != nil || got.Len != want.Len || got.More() != want.More() || got.Older() != want.Older() {
		t.Fatalf("%d bytes at %d: got %d, want %d; %v, %v", maxBytes, offset, got.Len, want.Len, err, twinErr)
	}
	buffered, all = len(got.Buffered()), got.Len
	for got.Len > 0 {
		wanted, copied := content(t, &want), make([]byte, got.Len)
		var sizes []int
		var last int64
		err := errors.Join(got.Load(), got.CopyTo(copied), got.EachHeader(false, func(v batch.View) bool {
			sizes, last = append(sizes, v.SizeBytes()), v.LastOffset()
			return true
		}))
		mapped, isMapped := got.AppendMapped(nil)
		if err != nil || !bytes.Equal(copied, wanted) || isMapped && !bytes.Equal(mapped, wanted) {
			t.Fatalf("%d bytes at %d differ: %v", maxBytes, offset, err)
		}
		if upper := got.UpperOffset(); upper <= last {
			t.Fatalf("the upper offset is %d, and the last one %d", upper, last)
		}
		cut := 0
		for _, size := range sizes[:(len(sizes)+1)/2] {
			cut += size
		}
		got.Cut(cut, got.Len)
		want.Cut(cut, want.Len)
	}
	return buffered, all
}

func TestAppendsThatDoNotWaitReachTheFile(t *testing.T) {
	t.Parallel()
	h := holdingTails(t, nil)
	for name, next := range map[string]func(p *Partition){
		"acks1":     func(p *Partition) { put(t, p, records("b")) },
		"duplicate": func(p *Partition) { put(t, p, produced(1, 0, 0, false, "a")) },
		"large":     func(p *Partition) { putAwaited(t, p, records(strings.Repeat("b", 40<<10))) },
		"relaxed": func(p *Partition) {
			h.partition(p.Topic, func(c *Config) { c.FlushMessages = 100 })
			putAwaited(t, p, records("b"))
		},
	} {
		p := h.partition(name)
		putAwaited(t, p, produced(1, 0, 0, false, "a"))
		if missingInFile(t, p) == 0 {
			t.Fatalf("%s: the first batch was not buffered", name)
		}
		next(p)
		if missing := missingInFile(t, p); missing != 0 {
			t.Errorf("%s: the file lacks %d bytes", name, missing)
		}
	}
}

func TestEventLoopsDoNotWaitForAFrozenVolume(t *testing.T) {
	t.Parallel()
	var frozen atomic.Bool
	var uptime atomic.Int64
	thaw, blocked := make(chan struct{}), make(chan struct{}, 1)
	defer close(thaw)
	h := holdingTails(t, func(op vfs.Op) error {
		if frozen.Load() && op.Kind == vfs.OpWrite {
			if writesLog(op) && len(blocked) == 0 {
				blocked <- struct{}{}
			}
			<-thaw
		}
		return nil
	}, func(o *Options) { o.Uptime = func() time.Duration { return time.Duration(uptime.Load()) } })
	small := func(c *Config) { c.SegmentBytes = 1000 }
	p, rolling, offsets := h.partition("a"), h.partition("rolling", small), h.partition("offsets")
	unopened := h.partition("unopened")
	value := strings.Repeat("v", 600)
	for _, each := range []*Partition{p, rolling, offsets} {
		putAwaited(t, each, records(value))
	}
	expect := func(what string, p *Partition, o AppendOptions, want error) {
		t.Helper()
		if _, err := tryAppend(p, records(value), o); !errors.Is(err, want) {
			t.Fatalf("%s: %v, want %v", what, err, want)
		}
	}
	onLoop := AppendOptions{AwaitsCommit: true, NoWait: true}
	coordinator := AppendOptions{AwaitsCommit: true, Origin: OriginCoordinator}
	frozen.Store(true)
	expect("a small batch", p, onLoop, nil)
	expect("a roll", rolling, onLoop, ErrWouldBlock)
	expect("a closed file", unopened, onLoop, ErrWouldBlock)
	uptime.Add(int64(time.Second))
	expect("acks=1", p, AppendOptions{NoWait: true}, ErrWouldBlock)
	testutil.Eventually(t, func() error {
		if !partition.CommitIsSlow(&offsets.Log) {
			return errors.New("the round has not begun")
		}
		return nil
	})
	expect("a coordinator's small batch", offsets, coordinator, nil)

	written := make(chan error, 1)
	t.Cleanup(func() {
		if err := <-written; err != nil {
			t.Error(err)
		}
	})
	go func() {
		_, err := tryAppend(p, records("acks=1"), AppendOptions{})
		written <- err
	}()
	<-blocked
	expect("behind a blocked write", p, onLoop, ErrWouldBlock)
	p.WhenCommitted(&Waiter{Offset: 2, Done: func(*Waiter, error) {}})
	if _, end := p.Epochs().EndOffset(0); end != 2 || !slices.Equal(values(t, p, 0, ReadUncommitted), []string{value}) {
		t.Errorf("the epoch ends at %d, or the committed record is unreadable", end)
	}
	uptime.Add(int64(limits.CommitStalledMs * time.Millisecond))
	expect("a coordinator in a long stall", offsets, coordinator, ErrStalled)
	expect("a producer in a long stall", offsets, onLoop, ErrStalled)
	frozen.Store(false)
}

type nearlyFullFS struct{ vfs.FS }

func (nearlyFullFS) Usage(string) (int64, int64, error) { return 1 << 30, 8 << 20, nil }

func TestNearlyFullVolumeBuffersNothing(t *testing.T) {
	t.Parallel()
	h := holdingTails(t, nil, func(o *Options) { o.FS = nearlyFullFS{o.FS} })
	p := h.partition("a")
	putAwaited(t, p, records("a"))
	if missing := missingInFile(t, p); missing != 0 {
		t.Errorf("the file lacks %d bytes", missing)
	}
}

func TestSyncOnAFullVolumeLeavesBufferedRecordsInTheJournal(t *testing.T) {
	t.Parallel()
	var full atomic.Bool
	h := holdingTails(t, func(op vfs.Op) error {
		if full.Load() && writesLog(op) {
			return syscall.ENOSPC
		}
		return nil
	})
	p := h.partition("a")
	putAwaited(t, p, records("a"))
	full.Store(true)
	h.s.checkpoint()
	if err := p.Files().SyncAll(); !errors.Is(err, partition.ErrNotInFiles) || p.Err() != nil || p.Progress.RecoveryPoint.Load() != 0 {
		t.Errorf("%v; offline: %v; recovery point %d", err, p.Err(), p.Progress.RecoveryPoint.Load())
	}
	if _, err := p.AppendRecords(records("refused"), AppendOptions{AwaitsCommit: true}); !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("an append got %v", err)
	}
	full.Store(false)
	putAwaited(t, p, records("b"))
	h.restart()
	if got := values(t, h.partition("a"), 0, ReadUncommitted); !slices.Equal(got, []string{"a", "b"}) {
		t.Errorf("the log has %q", got)
	}
}

func TestNetworkJournalGrowsWithoutZerosOrSyncsOfLogs(t *testing.T) {
	t.Parallel()
	var logSyncs atomic.Int64
	h := holdingTails(t, func(op vfs.Op) error {
		if op.Kind == vfs.OpDatasync && strings.Contains(op.Name, "/t") && strings.HasSuffix(op.Name, layout.LogSuffix) {
			logSyncs.Add(1)
		}
		return nil
	}, func(o *Options) {
		o.FS, o.JournalBytes = networkFS{o.FS}, 16<<20
		o.Uptime = func() time.Duration { return time.Second }
	})
	const logs, batches = 10, 15
	before := h.s.VolumeLoads()[0].Bytes
	for i := range logs * batches {
		putAwaited(t, h.partition(fmt.Sprint("t", i%logs)), records(strings.Repeat("v", 40_000)))
	}
	if written := h.s.VolumeLoads()[0].Bytes - before; logSyncs.Load() != 0 || written > logs*batches*41_000 {
		t.Errorf("%d syncs of logs, %d bytes written", logSyncs.Load(), written)
	}
	h.crash()
	for i := range logs {
		if got := len(values(t, h.partition(fmt.Sprint("t", i)), 0, ReadUncommitted)); got != batches {
			t.Errorf("log %d has %d of %d records", i, got, batches)
		}
	}
}

func TestStartTellsADamagedJournalFromATornOne(t *testing.T) {
	t.Parallel()
	for value, damaged := range map[string]bool{"middle": true, "last": false} {
		h := holdingTails(t, nil)
		for _, each := range []string{"first", "middle", "last"} {
			putAwaited(t, h.partition("a"), records(each))
		}
		h.kill()
		name := "/data/" + journal.Names[0]
		half, err := vfs.ReadFile(h.o.FS, name, 1<<30)
		if err != nil {
			t.Fatal(err)
		}
		half[bytes.Index(half, []byte(value))]++
		if !damaged { // a torn block is never noted
			emptyWitness(t, h.o.FS)
		}
		if err := vfs.WriteFileAtomic(h.o.FS, name, "/data", half); err != nil {
			t.Fatal(err)
		}
		h.open()
		entries, err := h.o.FS.List("/data")
		kept := slices.ContainsFunc(entries, func(e vfs.Entry) bool { return strings.HasSuffix(e.Name, layout.DamagedSuffix) })
		if err != nil || kept != damaged || strings.Contains(h.logs.String(), "level=ERROR") != damaged {
			t.Errorf("the %s block: set aside %v, %v\n%s", value, kept, err, h.logs)
		}
	}
}
