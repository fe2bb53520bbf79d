package logstore

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"golang.org/x/sys/unix"

	"kaas/codec/batch"
	"kaas/internal/vfs"
	"kaas/logstore/compaction"
	"kaas/logstore/layout"
	"kaas/logstore/partition"
	"kaas/logstore/remotelog"
)

// tieredLog is the records "0", "1", … of producer 7, two to a segment. Record n is n seconds younger than record 0.
type tieredLog struct {
	*harness
	b       *fakeBucket
	p       *Partition
	want    []string
	firstMs int64
	advance func(ms int64)
}

func newTieredLog(t *testing.T, count int, change ...func(*Options)) *tieredLog {
	t.Helper()
	clock, nowMs, advance := movable()
	l := &tieredLog{b: new(fakeBucket), firstMs: nowMs(), advance: advance}
	l.harness = start(t, append([]func(*Options){inMemory(t), clock, l.b.option}, change...)...)
	l.configure()
	l.produce(count)
	return l
}

func (l *tieredLog) configure(change ...func(*Config)) {
	l.p = l.partition("t", append([]func(*Config){evictSealed, func(c *Config) { c.SegmentBytes, c.IndexIntervalBytes = 150, 1 }}, change...)...)
}

func (l *tieredLog) record(n int) []byte {
	b := batch.Builder{HasProducer: true, ProducerID: 7, BaseSequence: int32(n)}
	b.Append(l.firstMs+int64(n)*1000, []byte("k"), fmt.Appendf(nil, "%03d", n))
	return build(&b)
}

func (l *tieredLog) produce(count int) {
	for range count {
		put(l.t, l.p, l.record(len(l.want)))
		l.want = append(l.want, fmt.Sprintf("%03d", len(l.want)))
	}
}

// expect checks the log start, the first local offset, the records and the files.
func (l *tieredLog) expect(start, localStart int64) {
	l.t.Helper()
	if got := l.p.Tier.Tiers().LocalStartOffset; l.p.LogStartOffset() != start || got != localStart {
		l.t.Fatalf("the log starts at %d, locally at %d; want %d and %d\n%s", l.p.LogStartOffset(), got, start, localStart, l.logs)
	}
	expect(l.t, l.p, l.want[start:]...)
	all := l.p.Segments().All
	if files := filesMatching(l.t, l.s.fs, l.p.Path(), "*.log"); len(files) != len(all) || l.p.SizeBytes() != partition.SizeOf(all) {
		l.t.Fatalf("%d segments of %d bytes; the size is %d, the files are %v", len(all), partition.SizeOf(all), l.p.SizeBytes(), files)
	}
	if n := l.b.pins.Load(); n != 0 {
		l.t.Fatalf("%d blocks stay pinned", n)
	}
}

// expectAlways is expect, also after a crash and after a clean stop.
func (l *tieredLog) expectAlways(start, localStart int64) {
	l.t.Helper()
	for _, again := range []func(){func() {}, l.crash, l.restart} {
		again()
		l.configure()
		l.expect(start, localStart)
	}
}

func TestEvictionKeepsTheLog(t *testing.T) {
	t.Parallel()
	l := newTieredLog(t, 9)
	l.s.ApplyRetention()
	l.expect(0, 0) // nothing is archived
	held, err := readAt(l.p, 0, 1<<20, true, ReadUncommitted)
	succeed(t, err)
	before, size := content(t, &held), l.p.SizeBytes()
	l.b.evict(t, l.p)
	l.s.segments.FreeDeleted(l.dir())
	after := make([]byte, held.Len)
	if succeed(t, held.CopyTo(after)); !slices.Equal(before, after) {
		t.Error("a reader lost its segment")
	}
	held.Release()
	if c := l.s.Counters(); c.EvictedSegments.Load() != 4 || c.EvictedBytes.Load() != size-l.p.SizeBytes() {
		t.Errorf("evicted %d segments of %d bytes", c.EvictedSegments.Load(), c.EvictedBytes.Load())
	}
	l.expectAlways(0, 8)
	l.produce(4)
	l.b.evict(t, l.p)
	l.expectAlways(0, 12)
}

func TestEvictionStopsAtWhatDiffers(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(all []remotelog.Segment) []remotelog.Segment{
		"missing":     func(all []remotelog.Segment) []remotelog.Segment { return slices.Delete(all, 2, 3) },
		"end":         func(all []remotelog.Segment) []remotelog.Segment { all[2].EndOffset--; return all },
		"size":        func(all []remotelog.Segment) []remotelog.Segment { all[2].SizeBytes++; return all },
		"last header": func(all []remotelog.Segment) []remotelog.Segment { all[2].LastHeaderSum++; return all },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := newTieredLog(t, 9)
			l.p.Tier.SetArchived(change(l.b.archive(t, l.p)))
			l.s.ApplyRetention()
			if said := strings.Contains(l.logs.String(), "differs from its copy"); said == (name == "missing") {
				t.Errorf("the log:\n%s", l.logs)
			}
			l.expectAlways(0, 4)
		})
	}
}

func TestWhatIsNeverEvicted(t *testing.T) {
	t.Parallel()
	l := newTieredLog(t, 9)
	l.b.archive(t, l.p)
	for _, change := range []func(*Config){
		func(c *Config) { c.RemoteStorage = false },
		func(c *Config) { c.RemoteCopyDisable = true },
		func(c *Config) { c.CleanupCompact = true },
		func(c *Config) { c.LocalRetentionBytes = -1 },
	} {
		l.configure(change)
		l.s.ApplyRetention()
		l.expect(0, 0)
	}
	l.configure()
	l.p.Tier.SetArchived(nil)
	l.s.ApplyRetention()
	l.expect(0, 0)
	for _, topic := range []string{"__consumer_offsets", "__transaction_state"} {
		l.p, l.want = l.partition(topic, evictSealed, func(c *Config) { c.SegmentBytes = 150 }), nil
		l.produce(5)
		l.b.evict(t, l.p)
		l.expect(0, 0)
	}
}

func TestEvictionStaysBelowTheLastStableOffset(t *testing.T) {
	t.Parallel()
	l := newTieredLog(t, 3)
	put(t, l.p, produced(1, 0, 0, true, "aborted")) // 3, the last of its segment
	l.produce(4)
	l.b.evict(t, l.p)
	if got := l.p.Tier.Tiers(); got.LocalStartOffset != 2 || got.LastTieredOffset != 1 {
		t.Fatalf("with a transaction open at 3: %+v", got)
	}
	marker := endTxn(t, l.p, 1, 0, false)
	want := []AbortedTxn{{ProducerID: 1, FirstOffset: 3, LastOffset: marker, LastStableOffset: marker + 1}}
	for _, more := range []int{0, 5} { // the marker is local, then remote
		l.produce(more)
		l.b.evict(t, l.p)
		l.crash()
		l.configure()
		s, aborted, err := l.p.Reader().ReadWithAborted(ReadRequest{Offset: 2, MaxBytes: 1 << 20, MinOneBatch: true, NoWait: true}, nil)
		if err != nil || !s.Remote() || !slices.Equal(aborted, want) || l.p.Tier.Tiers().LocalStartOffset > marker != (more > 0) {
			t.Fatalf("%+v: aborted %v, %v", l.p.Tier.Tiers(), aborted, err)
		}
		s.Release()
	}
}

func TestLocalRetentionByTimeRollsTheActiveSegment(t *testing.T) {
	t.Parallel()
	l := newTieredLog(t, 0)
	l.configure(func(c *Config) { c.LocalRetentionBytes, c.LocalRetentionMs = -1, 60_000 })
	for i := range 7 {
		_, err := l.p.AppendRecords(l.record(i), AppendOptions{LeaderEpoch: int32(i / 3)})
		succeed(t, err)
		l.want = append(l.want, fmt.Sprintf("%03d", i))
	}
	await(t, l.p, 7)
	l.advance(63_000) // record 3 is not older than that
	l.b.evict(t, l.p)
	l.expect(0, 2)
	l.advance(60_000)
	l.p.Tier.SetArchived(nil)
	if l.s.ApplyRetention(); len(l.p.Segments().All) != 3 {
		t.Fatal("rolled while the bucket lacks earlier segments")
	}
	l.b.evict(t, l.p)
	l.expect(0, 6)
	l.b.evict(t, l.p)
	for _, again := range []func(){l.crash, l.restart} { // no record is left on the volume
		l.expect(0, 7)
		again()
		l.configure()
		if r, err := l.p.AppendRecords(l.record(6), AppendOptions{LeaderEpoch: 2}); err != nil || !r.Duplicate || r.BaseOffset != 6 {
			t.Fatalf("the last record again: %+v, %v", r, err)
		}
		if _, err := l.p.AppendRecords(l.record(9), AppendOptions{LeaderEpoch: 2}); !errors.Is(err, ErrOutOfOrderSequence) {
			t.Fatalf("a gap in the sequence: %v", err)
		}
		for epoch, want := range []int64{3, 6, 7} {
			if found, end := l.p.Epochs().EndOffset(int32(epoch)); found != int32(epoch) || end != want {
				t.Fatalf("epoch %d: %d ends at %d", epoch, found, end)
			}
		}
	}
}

// The offsets are those that Kafka 4.4 answers.
func TestTiers(t *testing.T) {
	t.Parallel()
	l := newTieredLog(t, 0)
	size := int64(2 * len(l.record(0)))
	check := func(local, last, pending, remote, tiered, lag int64) {
		t.Helper()
		want := remotelog.Tiers{
			LocalStartOffset: local, LastTieredOffset: last, PendingUploadOffset: pending, RemoteBytes: remote * size, RemoteSegments: remote,
			TieredBytes: tiered * size, TieredSegments: tiered, LagBytes: lag * size, LagSegments: lag,
		}
		if got := l.p.Tier.Tiers(); got != want {
			t.Fatalf("got  %+v\nwant %+v", got, want)
		}
	}
	check(0, -1, -1, 0, 0, 0)
	l.produce(5)
	check(0, -1, 0, 0, 0, 2)
	l.b.archive(t, l.p)
	check(0, 3, 4, 0, 2, 0)
	l.p.Tier.SetArchived(nil) // the bucket is away
	check(0, 3, 4, 0, 2, 0)
	l.produce(2)
	l.configure(func(c *Config) { c.RemoteCopyDisable = true })
	l.b.evict(t, l.p)
	check(0, 3, 4, 0, 2, 1)
	l.configure()
	l.p.Tier.SetArchived(l.b.archive(t, l.p)[:2])
	l.s.ApplyRetention()
	check(4, 3, 4, 2, 2, 1)
	l.configure(func(c *Config) { c.RemoteStorage = false })
	check(4, -1, -1, 2, 2, 0)
	l.configure()
	advanceStart(l.p, 6) // as between retention's two steps
	if got := l.p.Tier.Tiers().LastTieredOffset; got != -1 {
		t.Errorf("the last tiered offset is %d, below the log start", got)
	}
}

func TestRetentionCountsRemoteSegments(t *testing.T) {
	t.Parallel()
	l := newTieredLog(t, 21)
	l.b.evict(t, l.p)
	l.produce(4)
	apply := func(change func(*Config), start, localStart int64) {
		t.Helper()
		l.configure(change)
		l.b.failWith(make(download))
		reads := l.b.reads.Load()
		if l.s.ApplyRetention(); l.b.reads.Load() != reads {
			t.Fatal("retention asked the bucket")
		}
		l.b.failWith(nil)
		l.expectAlways(start, localStart)
	}
	recordBytes := int64(len(l.record(0)))
	apply(func(c *Config) { c.RetentionBytes = 20 * recordBytes }, 4, 20)
	l.advance(100_000)
	apply(func(c *Config) { c.RetentionMs, c.RemoteStorage = 91_000, false }, 8, 20) // record 9 is not older than that
	apply(func(c *Config) { c.RetentionMs, c.CleanupDelete = 1, false }, 8, 20)
	for _, to := range []int64{9, 13} { // within a remote segment
		_, err := l.p.DeleteRecords(to)
		succeed(t, err)
		if _, err := readAt(l.p, to-1, 1, true, ReadUncommitted); !errors.Is(err, ErrOffsetOutOfRange) {
			t.Fatalf("below the start: %v", err)
		}
		l.expectAlways(to, 20)
	}
	apply(func(c *Config) { c.RetentionBytes = 3 * recordBytes }, 22, 22)
	for _, name := range []string{layout.RemoteName, layout.RemoteGuardName} {
		if left := filesMatching(t, l.s.fs, l.p.Path(), name); len(left) > 0 {
			t.Errorf("%v is left", left)
		}
	}
}

func TestRemoteSegmentsWithoutTimestampsCountFromTheirLastAppend(t *testing.T) {
	t.Parallel()
	l := newTieredLog(t, 0)
	for _, ms := range []int64{1000, 1000, 1000, -1, 1000} {
		put(t, l.p, stamped(ms, "x"))
		l.want = append(l.want, "x")
	}
	l.b.evict(t, l.p)
	l.configure(func(c *Config) { c.RetentionMs = 600_000 })
	l.s.ApplyRetention()
	l.expect(2, 4)
}

func TestOnlyTheInstructionDeletesRemoteSegments(t *testing.T) {
	t.Parallel()
	l := newTieredLog(t, 9)
	l.b.evict(t, l.p)
	l.produce(4)
	for _, change := range []func(*Config){
		func(c *Config) { c.RemoteStorage = false },
		func(c *Config) { c.DeleteRemote, c.RemoteCopyDisable = true, true },
		func(c *Config) { c.RemoteStorage = false; compacted(c) },
	} {
		l.configure(change)
		l.s.ApplyRetention()
		l.expect(0, 8)
	}
	if first, second := cleanNow(t, l.p), cleanNow(t, l.p); first || second || strings.Count(l.logs.String(), "log not compacted") != 1 {
		t.Fatalf("the cleaner and a log with remote segments:\n%s", l.logs)
	}
	l.p.ClearConfig()
	l.s.ApplyRetention()
	l.expect(0, 8)
	l.configure(compacted, func(c *Config) { c.RemoteStorage, c.DeleteRemote = false, true })
	l.s.ApplyRetention()
	l.expectAlways(8, 8)
	if l.configure(compacted); !cleanNow(t, l.p) {
		t.Fatal("a local log is not compacted")
	}
}

func TestRoundOfTheCleanerEndsAtAnEviction(t *testing.T) {
	t.Parallel()
	l := newTieredLog(t, 9)
	l.configure(compacted, func(c *Config) { c.SegmentBytes = 150 })
	plan, _ := l.s.compactor.Plan(&l.p.Compaction)
	l.configure()
	l.p.Tier.SetArchived(l.b.archive(t, l.p)[:1])
	l.s.ApplyRetention()
	if err := l.s.compactor.Round(context.Background(), &l.p.Compaction, plan); !errors.Is(err, compaction.ErrRemoteSegments) {
		t.Fatalf("the round: %v", err)
	}
	l.expect(0, 2)
}

// faultyLog is a tieredLog whose file operations a test can fail.
func faultyLog(t *testing.T, count int, change ...func(*Options)) (l *tieredLog, fail func(func(vfs.Op) error)) {
	var fault atomic.Pointer[func(vfs.Op) error]
	l = newTieredLog(t, count, append(change, func(o *Options) {
		o.ReopenIntervalMs = 1
		o.FS = &vfs.Faulty{FS: o.FS, Before: func(op vfs.Op) error {
			if f := fault.Load(); f != nil && *f != nil {
				return (*f)(op)
			}
			return nil
		}}
	})...)
	succeed(t, partition.WriteSeals(&l.p.Log))
	return l, func(f func(vfs.Op) error) { fault.Store(&f) }
}

func TestEvictionMakesRoomOnAFullVolume(t *testing.T) {
	t.Parallel()
	l, fail := faultyLog(t, 9)
	var freed atomic.Bool
	fail(func(op vfs.Op) error {
		if op.Kind == vfs.OpRemove && strings.HasSuffix(op.Name, layout.IndexSuffix) {
			freed.Store(true)
		}
		if op.Kind == vfs.OpWrite && !freed.Load() {
			return unix.ENOSPC
		}
		return nil
	})
	l.b.evict(t, l.p)
	l.expectAlways(0, 8)
}

func TestFailedEvictionKeepsTheFiles(t *testing.T) {
	t.Parallel()
	l, fail := faultyLog(t, 9)
	for _, cause := range []error{unix.EIO, unix.ENOSPC} {
		fail(func(op vfs.Op) error {
			if op.Kind == vfs.OpWrite && strings.Contains(op.Name, layout.RemoteName) {
				return cause
			}
			return nil
		})
		l.b.evict(t, l.p)
		l.expect(0, 0)
	}
	l.expectAlways(0, 0)

	var renamed atomic.Bool // the new list has its name, and the sync of that fails
	fail(func(op vfs.Op) error {
		if op.Kind == vfs.OpRename && strings.Contains(op.Name, layout.RemoteName) {
			renamed.Store(true)
		} else if op.Kind == vfs.OpSyncDir && renamed.Swap(false) {
			return unix.EIO
		}
		return nil
	})
	l.b.evict(t, l.p)
	fail(nil)
	new(numbers).eventually(l.p)
	l.expectAlways(0, 8)
}

// Every read sees all of the log while its segments change sides.
func TestReadersDuringEvictions(t *testing.T) {
	t.Parallel()
	l := newTieredLog(t, 0)
	put(t, l.p, produced(1, 0, 0, true, "aborted"))
	endTxn(t, l.p, 1, 0, false)
	const count = 200
	l.produce(count)
	offered := l.b.archive(t, l.p)
	var readers sync.WaitGroup
	var done atomic.Bool
	for range 2 {
		readers.Go(func() {
			for !done.Load() && !t.Failed() {
				at := max(l.p.Tier.Tiers().LocalStartOffset, 2)
				s, _, err := l.p.Reader().ReadWithAborted(ReadRequest{Offset: at, MaxBytes: 1, MinOneBatch: true}, nil)
				if err != nil || s.Len == 0 || batch.View(s.Mem).BaseOffset() != at {
					t.Errorf("read at %d: %d bytes, %v", at, s.Len, err)
				}
				s.Release()
				if found, _, err := l.p.Reader().OffsetForTimestamp(t.Context(), l.firstMs+(at-2)*1000, ReadCommitted); err != nil || found.Offset != at {
					t.Errorf("the time of offset %d: %+v, %v", at, found, err)
				}
				if aborted, err := l.p.Reader().Aborted(nil, 0, count, nil); err != nil || len(aborted) != 1 {
					t.Errorf("aborted: %v, %v", aborted, err)
				}
			}
		})
	}
	for i := range offered {
		l.p.Tier.SetArchived(offered[:i+1])
		l.s.ApplyRetention()
	}
	done.Store(true)
	readers.Wait()
	if n := l.p.Tier.Tiers().RemoteSegments; n != int64(len(offered)) {
		t.Errorf("%d of %d segments were evicted", n, len(offered))
	}
}
