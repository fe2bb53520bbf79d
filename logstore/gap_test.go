package logstore

import (
	"errors"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"kaas/codec/batch"
	"kaas/codec/offsetgap"
	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore/layout"
	"kaas/logstore/recovery"
)

// noteGap restarts the store as after a restore of the partition.
func (h *harness) noteGap(p *Partition) {
	h.t.Helper()
	dir := p.Path()
	h.stop()
	testutil.Must(h.t, recovery.NoteGap(h.s0(), dir, p.Topic))
	h.open()
}

// putBehindGap appends one record, which must open a gap.
func putBehindGap(t testing.TB, p *Partition, b []byte) int64 {
	t.Helper()
	end := p.LogEndOffset()
	offset := put(t, p, b).BaseOffset
	if offset < end+offsetgap.MinOffsets/2 || offset != p.Gaps().ResumeAt() {
		t.Fatalf("the log ended at %d, and the next record has the offset %d", end, offset)
	}
	return offset
}

func expectFrom(t *testing.T, p *Partition, offset int64, want ...string) {
	t.Helper()
	if s, err := readAt(p, offset, 1, true, ReadCommitted); err == nil && s.Len > 0 {
		defer s.Release()
		if last := batch.View(content(t, &s)).LastOffset(); last < offset {
			t.Fatalf("a read at offset %d returns the batch that ends at %d", offset, last)
		}
	}
	if got := values(t, p, offset, ReadCommitted); !p.Reader().InRange(offset) || !slices.Equal(got, want) {
		t.Fatalf("from offset %d: %v, in range: %v; want %v", offset, got, p.Reader().InRange(offset), want)
	}
}

func (h *harness) expectNoComplaint() {
	h.t.Helper()
	if logs := h.logs.String(); strings.Contains(logs, "level=ERROR") || strings.Contains(logs, "level=WARN") {
		h.t.Errorf("a gap was taken for damage:\n%s", logs)
	}
}

func TestGapOpensAtTheFirstRecord(t *testing.T) {
	t.Parallel()
	for name, old := range map[string][]string{"with records": {"a", "b"}, "empty": nil} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h := start(t)
			p := h.partition("t")
			for _, value := range old {
				put(t, p, records(value))
			}
			h.noteGap(p)
			end, epoch := int64(len(old)), h.partition("t").LeaderEpoch()
			for _, reopen := range []func(){h.crash, h.restart} {
				reopen()
				p = h.partition("t")
				if p.HighWatermark() != end || p.LeaderEpoch() != epoch || epoch == 0 {
					t.Fatalf("the idle log ends at %d in epoch %d", p.HighWatermark(), p.LeaderEpoch())
				}
				expectEpochEnd(t, p, 0, 0, end)
				expectFrom(t, p, 60)
			}
			first := putBehindGap(t, p, records("new"))
			for _, reopen := range []func(){func() {}, h.crash, h.restart} {
				reopen()
				p = h.partition("t")
				expectFrom(t, p, 60, "new")
				expectFrom(t, p, end, "new")
				expect(t, p, append(old, "new")...)
			}
			if next := put(t, p, records("next")).BaseOffset; next != first+1 || p.Reader().InRange(first+3) {
				t.Errorf("offset %d follows %d", next, first)
			}
			h.expectNoComplaint()
		})
	}
}

// The distance from such an offset to the segment does not fit into an index entry.
func TestEveryOffsetOfAGapLeadsToItsEnd(t *testing.T) {
	t.Parallel()
	h := start(t, inMemory(t))
	indexed := func(c *Config) { c.IndexIntervalBytes = 1 }
	p := h.partition("t", indexed)
	put(t, p, records("old"))
	h.noteGap(p)
	p = h.partition("t", indexed)
	testutil.Must(t, p.WidenGap(1<<50))
	want := strings.Split("abcdefghijklmnopqrstuvwxyz", "")
	for i, value := range want {
		put(t, p, produced(int64(i), 0, 0, false, value))
	}
	for _, reopen := range []func(){func() {}, h.crash, h.restart} {
		reopen()
		p = h.partition("t", indexed)
		for i := range int64(8) {
			expectFrom(t, p, 1+i<<29, want...)
		}
		if got := len(p.Producers().List()); got != len(want) {
			t.Errorf("%d producers, want %d", got, len(want))
		}
	}
}

func TestConsumerWidensAGapUntilItOpens(t *testing.T) {
	t.Parallel()
	h := start(t, inMemory(t))
	p := h.partition("t")
	put(t, p, records("old"))
	h.noteGap(p)
	p = h.partition("t")
	const seen = 900e12 // behind a gap of v0.7.0
	for position, want := range map[int64]bool{1: false, 60: false, seen: true, math.MaxInt64: false} {
		if got := p.IsNearGapEnd(position); got != want {
			t.Errorf("position %d widens the gap: %t", position, got)
		}
	}
	testutil.Must(t, p.WidenGap(seen))
	h.crash()
	p = h.partition("t")
	if first := putBehindGap(t, p, records("new")); first != seen+offsetgap.MinOffsets {
		t.Errorf("the log goes on at %d", first)
	}
	expectFrom(t, p, seen, "new")
	testutil.Must(t, p.WidenGap(2*seen))
	if p.Reader().InRange(2 * seen) {
		t.Error("a gap was widened after the log had passed it")
	}
	h.expectNoComplaint()
}

func TestGapFollowsTheRateOfTheLog(t *testing.T) {
	t.Parallel()
	const count, perSecond, ageSeconds = 2000, 100, 3600
	lastMs := time.Now().UnixMilli() - ageSeconds*1000
	for _, promoted := range []bool{false, true} {
		h := start(t)
		var batches [][]byte
		for i := range int64(count) {
			batches = append(batches, placed(i, 0, keyed(0, lastMs-(count-i)*1000/perSecond, "a=b")))
		}
		p := h.newCopy()
		copyIn(t, p, batches...)
		if promoted {
			testutil.Must(t, p.Mirrored().ForcePromotion())
		} else {
			testutil.Must(t, p.Mirrored().Promote())
			h.noteGap(p)
			p = h.partition("t")
		}
		const want = 1e6 + 8*perSecond*ageSeconds + 600_000
		if got := p.Gaps().ResumeAt() - count; got < want || got > want*2 {
			t.Errorf("promoted: %t; the gap has %d offsets, want about %d", promoted, got, int64(want))
		}
	}
}

func TestMarkersAndRetriesOpenNoGap(t *testing.T) {
	t.Parallel()
	h := start(t)
	p := h.partition("t")
	put(t, p, produced(1, 0, 0, true, "aborted"))
	put(t, p, produced(2, 0, 0, false, "kept"))
	h.noteGap(p)
	p = h.partition("t")
	put(t, p, produced(2, 0, 0, false, "kept"))
	putWith(t, p, endMarker(1, false), AppendOptions{Origin: OriginCoordinator, LeaderEpoch: p.LeaderEpoch()})
	if p.LogEndOffset() != 3 {
		t.Fatalf("the log ends at %d, want 3", p.LogEndOffset())
	}
	putBehindGap(t, p, produced(2, 0, 1, false, "new"))
	h.crash()
	p = h.partition("t")
	expectFrom(t, p, 2, "new")
	if aborted, err := p.Reader().Aborted(nil, 0, math.MaxInt64, nil); len(aborted) != 1 || err != nil {
		t.Errorf("aborted transactions: %v, %v", aborted, err)
	}
	h.expectNoComplaint()
}

func TestProducerGoesOnAfterItsLostRecords(t *testing.T) {
	t.Parallel()
	h := start(t)
	p := h.partition("t")
	put(t, p, produced(1, 0, 0, false, "a"))
	put(t, p, produced(2, 0, 0, false, "b"))
	h.noteGap(p)
	p = h.partition("t")
	putBehindGap(t, p, produced(1, 0, 50, false, "c"))
	put(t, p, produced(2, 1, 70, false, "d"))
	_, err := p.AppendRecords(produced(1, 0, 60, false, "e"), AppendOptions{LeaderEpoch: p.LeaderEpoch()})
	if !errors.Is(err, ErrOutOfOrderSequence) {
		t.Errorf("a second jump of the sequence: %v", err)
	}
}

func TestPositionInAGapOutlivesTheRecordsBeforeIt(t *testing.T) {
	t.Parallel()
	h := start(t)
	p := h.partition("t")
	put(t, p, records("a", "b"))
	h.noteGap(p)
	p = h.partition("t")
	first := putBehindGap(t, p, records("new", "newer"))
	for _, start := range []int64{60, first} {
		_, err := p.DeleteRecords(start)
		testutil.Must(t, err)
		h.restart()
		p = h.partition("t")
		expectFrom(t, p, 2, "new", "newer")
	}
	_, err := p.DeleteRecords(first + 1)
	testutil.Must(t, err)
	if _, err := readAt(p, 60, 1<<20, true, ReadUncommitted); !errors.Is(err, ErrOffsetOutOfRange) {
		t.Errorf("a consumer that has missed a record gets %v", err)
	}
	h.expectNoComplaint()
}

func TestCompactionAcrossGaps(t *testing.T) {
	t.Parallel()
	h := start(t, inMemory(t))
	p := h.partition("t", compacted)
	put(t, p, keyed(0, 1000, "a=1", "b=1"))
	for _, record := range []string{"a=2", "a=3"} {
		h.noteGap(p)
		p = h.partition("t", compacted)
		putBehindGap(t, p, keyed(0, 1000, record))
	}
	testutil.Must(t, roll(p, 1000))
	put(t, p, keyed(0, 1000, "c=4"))
	compactNow(t, p)
	if got := len(p.Segments().All); got != 4 {
		t.Errorf("%d segments, want one on each side of each gap and the active one", got)
	}
	for _, reopen := range []func(){func() {}, h.crash, h.restart} {
		reopen()
		expect(t, h.partition("t", compacted), "1", "3", "4")
	}
	h.expectNoComplaint()
}

func TestEvictionAcrossAGap(t *testing.T) {
	t.Parallel()
	b := new(fakeBucket)
	clock, _, _ := movable()
	h := start(t, inMemory(t), clock, b.option)
	p := h.partition("t")
	put(t, p, records("a"))
	h.noteGap(p)
	p = h.partition("t", evictSealed)
	putBehindGap(t, p, records("b"))
	behind := []string{"b"}
	for _, remote := range []int{0, 2} { // the segment before the gap waits for the next one
		b.evict(t, p)
		h.restart()
		p = h.partition("t", evictSealed)
		if got := p.Tier.Tiers().RemoteSegments; int(got) != remote {
			t.Fatalf("%d remote segments, want %d", got, remote)
		}
		expectFrom(t, p, 0, append([]string{"a"}, behind...)...)
		expectFrom(t, p, 60, behind...)
		testutil.Must(t, roll(p, 1000))
		put(t, p, records("c"))
		behind = append(behind, "c")
	}
	h.expectNoComplaint()
}

func TestGapSurvivesTakeovers(t *testing.T) {
	t.Parallel()
	m := memoryVolume(t)
	first := incarnation(t, m, "/v/0")
	p := first.create()
	put(t, p, keyed(0, 1000, "a=a"))
	testutil.Must(t, recovery.NoteGap(m, p.Path(), "t"))
	second := incarnation(t, m, "/v/1")
	p, _ = second.takeOver(first.dir(), 1)
	third := incarnation(t, m, "/v/2")
	p, _ = third.takeOver(second.dir(), p.LeaderEpoch()+1)
	offset := putBehindGap(t, p, keyed(0, 1000, "b=b"))
	fourth := incarnation(t, m, "/v/3")
	p, _ = fourth.takeOver(third.dir(), p.LeaderEpoch()+1)
	if next := put(t, p, keyed(0, 1000, "c=c")).BaseOffset; next != offset+1 {
		t.Errorf("offset %d follows %d", next, offset)
	}
	expect(t, p, "a", "b", "c")
	fourth.expectNoComplaint()
}

func TestLossBesideAGapIsReported(t *testing.T) {
	t.Parallel()
	h := start(t)
	p := h.partition("t")
	put(t, p, records("a"))
	h.noteGap(p)
	p = h.partition("t")
	first := putBehindGap(t, p, records("b"))
	testutil.Must(t, roll(p, 1000))
	put(t, p, records("c"))
	h.stop()
	testutil.Must(t, os.Remove(layout.SegmentFile(p.Path(), first, layout.LogSuffix)))
	h.open()
	p = h.partition("t")
	expect(t, p, "a", "c")
	if lost, err := p.Lost(); err != nil || len(lost.Ranges) != 1 || lost.Ranges[0].From != first {
		t.Errorf("lost: %+v, %v; want offset %d", lost, err, first)
	}
}

func TestLogOpensWithoutItsListOfGaps(t *testing.T) {
	t.Parallel()
	h := start(t)
	p := h.partition("t")
	put(t, p, records("a"))
	h.noteGap(p)
	putBehindGap(t, h.partition("t"), records("b"))
	h.stop()
	testutil.Must(t, vfs.OS.Remove(filepath.Join(p.Path(), recovery.GapsName)))
	for _, reported := range []int64{1, 0} {
		h.open()
		expect(t, h.partition("t"), "a", "b")
		if got := h.s.Losses().Gaps; got != reported {
			t.Errorf("%d losses are reported, want %d", got, reported)
		}
		h.stop()
	}
}

func TestOnlyAForcedPromotionLeavesAGap(t *testing.T) {
	t.Parallel()
	for _, forced := range []bool{false, true} {
		h := start(t)
		p := h.newCopy()
		copyIn(t, p, placed(0, 0, records("a")), placed(1<<50, 1, produced(1, 0, 0, true, "open")))
		if forced {
			testutil.Must(t, p.Mirrored().ForcePromotion())
		}
		testutil.Must(t, p.Mirrored().Promote())
		h.crash()
		p = h.partition("t")
		const end = 1<<50 + 2
		if p.HighWatermark() != end || p.Reader().InRange(end+50) != forced {
			t.Fatalf("forced: %v; the log ends at %d", forced, p.HighWatermark())
		}
		if offset := put(t, p, records("new")).BaseOffset; (offset > end) != forced {
			t.Errorf("forced: %v; the next record has the offset %d", forced, offset)
		}
		h.expectNoComplaint()
	}
}
