package logstore

import (
	"errors"
	"fmt"
	"math"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"kaas/codec/batch"
	"kaas/internal/vfs"
	"kaas/logstore/layout"
	"kaas/logstore/logfile"
	"kaas/logstore/remote"
	"kaas/logstore/remotelog"
)

// everyRead returns the answers to each kind of read at each offset and time.
func everyRead(t *testing.T, p *Partition) (answers []string) {
	t.Helper()
	note := func(err error, answer ...any) {
		t.Helper()
		if err != nil {
			t.Fatalf("%v: %v", answer, err)
		}
		answers = append(answers, fmt.Sprintln(answer...))
	}
	for offset := p.LogStartOffset(); offset < p.LogEndOffset(); offset++ {
		for _, maxBytes := range []int{1, 700, 1 << 20} {
			for _, minOneBatch := range []bool{false, true} {
				s, aborted, err := p.Reader().ReadWithAborted(ReadRequest{Offset: offset, MaxBytes: maxBytes, MinOneBatch: minOneBatch}, nil)
				b, intact := make([]byte, s.Len), 0
				if s.Len > 0 {
					intact, err = p.Reader().CopyIntact(&s, b)
				}
				// The list may also name transactions that begin after the slice.
				if _, last, _ := logfile.ValidPrefix(b, 0, math.MaxInt64); last != nil {
					aborted = slices.DeleteFunc(aborted, func(a AbortedTxn) bool { return a.FirstOffset > last.LastOffset() })
				}
				note(err, "read", offset, maxBytes, minOneBatch, intact, s.More(), s.Older(), s.VisibleEnd, aborted, fmt.Sprintf("%x", b))
				s.Release()
			}
		}
		aborted, err := p.Reader().Aborted(nil, offset, offset+20, nil)
		note(err, "aborted", offset, aborted)
	}
	for ms := int64(995); ms < 1910; ms += 5 {
		found, ok, err := p.Reader().OffsetForTimestamp(t.Context(), ms, ReadCommitted)
		note(err, "time", ms, found, ok)
	}
	found, ok, err := p.Reader().MaxTimestamp(t.Context(), ReadCommitted)
	note(err, "newest", found, ok)
	return answers
}

func TestRemoteSegmentsAnswerAsLocalOnes(t *testing.T) {
	t.Parallel()
	for _, once := range []string{"never compacted", "once compacted"} { // the second has gaps and empty batches
		t.Run(once, func(t *testing.T) {
			t.Parallel()
			b := new(fakeBucket)
			clock, _, _ := movable()
			h := start(t, inMemory(t), clock, b.option)
			write := func(topic string) *Partition {
				p := h.partition(topic, compacted, func(c *Config) { c.SegmentBytes = 1500 })
				for n := range 60 {
					ms := int64(1000 + n*37%45*20) // not in the order of the offsets, and some twice
					value := strings.Repeat("x", n*53%200)
					put(t, p, keyed(batch.Compression(n%2), ms, fmt.Sprintf("k%d=%s", n%23, value), fmt.Sprintf("j%d=%d", n%5, n)))
					if id := int64(n / 12); n%12 == 0 {
						b := batch.Builder{HasProducer: true, ProducerID: id, Transactional: true}
						b.Append(ms, fmt.Append(nil, "txn", id), []byte(value))
						put(t, p, build(&b))
					} else if n%12 == 10 {
						endTxn(t, p, id, 0, id%2 == 1)
					}
				}
				if once == "once compacted" && !cleanNow(t, p) {
					t.Fatal("nothing was compacted")
				}
				return h.partition(topic, evictSealed)
			}
			local, remote := write("local"), write("remote")
			if b.evict(t, remote); remote.Tier.Tiers().RemoteSegments < 4 || len(remote.Segments().All) != 1 {
				t.Fatalf("%+v\n%s", remote.Tier.Tiers(), h.logs)
			}
			for range 4 {
				want, got := everyRead(t, local), everyRead(t, remote)
				for i := range want {
					if got[i] != want[i] {
						t.Fatalf("remote: %.300s\nlocal:  %.300s", got[i], want[i])
					}
				}
				newest, _, err := local.Reader().MaxTimestamp(t.Context(), ReadCommitted)
				succeed(t, err)
				for _, p := range []*Partition{local, remote} { // the largest timestamp goes, and a part of its batch stays
					_, err := p.DeleteRecords(newest.Offset + 1)
					succeed(t, err)
				}
			}
			if n := b.pins.Load(); n != 0 {
				t.Errorf("%d blocks stay pinned", n)
			}
		})
	}
}

func TestLookupByTimeReadsOneBatch(t *testing.T) {
	t.Parallel()
	l := newTieredLog(t, 20)
	put(t, l.p, stamped(l.firstMs, "late"))
	l.b.evict(t, l.p)
	if found, _, err := l.p.Reader().OffsetForTimestamp(t.Context(), l.firstMs+10_500, ReadUncommitted); err != nil || found.Offset != 11 || l.b.reads.Load() != 1 {
		t.Fatalf("%+v after %d reads, %v", found, l.b.reads.Load(), err)
	}
	for _, want := range []int64{19, 21} { // remote, then local
		if found, _, err := l.p.Reader().MaxTimestamp(t.Context(), ReadUncommitted); err != nil || found.Offset != want || l.b.reads.Load() != 2 {
			t.Fatalf("%+v after %d reads, %v", found, l.b.reads.Load(), err)
		}
		l.produce(1)
	}
}

// remoteErrors makes every kind of read that needs the first segment.
func remoteErrors(t *testing.T, p *Partition) (errs []error) {
	_, read := readAt(p, 0, 1<<20, true, ReadUncommitted)
	_, noWait := readNoWait(p, 0, 1<<20, true, ReadUncommitted)
	_, _, committed := p.Reader().ReadWithAborted(ReadRequest{Offset: 0, MaxBytes: 1 << 20, MinOneBatch: true, NoWait: true}, nil)
	_, _, since := p.Reader().OffsetForTimestamp(t.Context(), 1, ReadUncommitted)
	_, _, newest := p.Reader().MaxTimestamp(t.Context(), ReadUncommitted)
	return []error{read, noWait, committed, since, newest}
}

func TestUnreadableRemoteSegmentIsAnError(t *testing.T) {
	t.Parallel()
	pending := make(download)
	for name, c := range map[string]struct {
		damage func(*tieredLog)
		want   error
	}{
		"download":       {func(l *tieredLog) { l.b.failWith(pending) }, pending},
		"missing object": {func(l *tieredLog) { l.b.objects.Clear() }, errNoObject},
		"no bucket":      {func(l *tieredLog) { l.o.Remote = nil; l.restart() }, remote.ErrNoReader},
		"lost list":      {func(l *tieredLog) { removeMatching(l.t, l.s.fs, l.p.Path(), layout.RemoteName); l.restart() }, ErrStorage},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := newTieredLog(t, 4)
			put(t, l.p, records("local"))
			l.b.evict(t, l.p)
			c.damage(l)
			l.configure()
			l.s.ApplyRetention()
			for i, err := range remoteErrors(t, l.p) {
				if !errors.Is(err, c.want) || errors.Is(err, ErrStorage) == (remotelog.PendingOf(err) != nil) {
					t.Errorf("read %d: %v", i, err)
				}
			}
			put(t, l.p, records("more"))
			if got := values(t, l.p, 4, ReadCommitted); !slices.Equal(got, []string{"local", "more"}) || l.p.LogStartOffset() != 0 {
				t.Errorf("from %d; local: %v", l.p.LogStartOffset(), got)
			}
		})
	}
}

func TestLostListIsRebuiltOrDeleted(t *testing.T) {
	t.Parallel()
	l := newTieredLog(t, 9)
	l.b.evict(t, l.p)
	file, _ := l.p.Remote().Trimmed(0, 0)
	whole := *file
	lose := func() {
		removeMatching(t, l.s.fs, l.p.Path(), layout.RemoteName)
		l.restart()
		if l.configure(); l.p.Remote().Lost() == nil {
			t.Fatal("the loss is not noticed")
		}
	}
	lose()
	l.produce(4)
	l.b.evict(t, l.p)
	for _, f := range []remotelog.File{
		{TopicID: topicID}, {TopicID: topicID, Segments: whole.Segments[1:]}, {TopicID: topicID, Segments: whole.Segments[:3]}, {Segments: whole.Segments},
	} {
		if err := l.p.Tier.RebuildRemote(&f); err == nil || l.p.Remote().Lost() == nil {
			t.Fatalf("accepted %+v", f)
		}
	}
	succeed(t, l.p.Tier.RebuildRemote(whole.From(3)))
	l.expectAlways(3, 8)
	lose()
	_, err := l.p.DeleteRecords(8)
	if err != nil || l.p.Remote().Lost() != nil {
		t.Fatal(err, l.p.Remote().Lost())
	}
	l.expectAlways(8, 8)
}

type networkMem struct{ vfs.FS }

func (networkMem) OnNetwork(string) bool { return true }

func TestBlockIsFitForSendfileOnANetworkVolume(t *testing.T) {
	t.Parallel()
	l := newTieredLog(t, 3, func(o *Options) { o.FS = networkMem{o.FS} })
	l.b.evict(t, l.p)
	local, err := readAt(l.p, 2, 1<<20, true, ReadUncommitted)
	if succeed(t, err); !local.OnNetwork() {
		t.Error("a local slice is not on the network")
	}
	local.Release()
	s, err := readNoWait(l.p, 0, 1<<20, true, ReadUncommitted)
	if err != nil || s.Len == 0 || s.OnNetwork() || !s.Resident() || !s.Warm() || s.Load() != nil {
		t.Fatalf("%+v, %v", s, err)
	}
	pin := s.Pin()
	if s.Release(); l.b.pins.Load() != 1 {
		t.Error("the slice has released the pin that it gave away")
	}
	pin.Release()
	l.expect(0, 2)
}

// Not parallel, because it measures the heap.
func TestManyRemoteSegments(t *testing.T) {
	const count = 100_000
	l := newTieredLog(t, 0)
	dir := l.p.Path()
	l.kill()
	f := &remotelog.File{TopicID: topicID}
	for i := range int64(count) {
		f.Segments = append(f.Segments, remotelog.Segment{BaseOffset: i, EndOffset: i + 1, SizeBytes: 1 << 30, MaxTimestampMs: l.firstMs, Locator: fmt.Sprintf("%040d", i)})
	}
	succeed(t, remotelog.Write(l.o.FS, dir, f))
	succeed(t, l.o.FS.Rename(layout.SegmentFile(dir, 0, layout.LogSuffix), layout.SegmentFile(dir, count, layout.LogSuffix)))
	heap := func() int64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	before, began := heap(), time.Now()
	l.open()
	took, each := time.Since(began), (heap()-before)/count
	l.configure()
	t.Logf("the start took %v and %d bytes a segment", took, each)
	if got := l.p.Tier.Tiers(); got.RemoteSegments != count || got.RemoteBytes != count<<30 || each > 250 || l.s.segments.Cache.OpenFiles() > 1 {
		t.Fatalf("%+v, %d bytes each, %d open files", got, each, l.s.segments.Cache.OpenFiles())
	}
	l.produce(3)
	if l.b.evict(t, l.p); l.p.Tier.Tiers().RemoteSegments != count+1 || l.p.LogStartOffset() != 0 {
		t.Fatalf("%+v", l.p.Tier.Tiers())
	}
}
