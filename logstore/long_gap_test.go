package logstore

import (
	"fmt"
	"math"
	"testing"

	"kaas/internal/base/vfs"
	"kaas/logstore/layout"
)

// startWithGap has one record, and then no segment for the given number of offsets.
func startWithGap(t *testing.T, offsets int64) *harness {
	h := start(t, inMemory(t))
	p := h.partition("t")
	put(t, p, records("before"))
	dir := p.Path()
	h.stop()
	active := layout.SegmentFile(dir, 1+offsets, layout.LogSuffix)
	succeed(t, vfs.WriteFileAtomic(h.o.FS, active, dir, nil))
	h.open()
	return h
}

func TestGapThatNoSegmentCanSpanIsClosed(t *testing.T) {
	t.Parallel()
	for _, offsets := range []int64{math.MaxInt32, math.MaxInt32 + 1, 10_000_000_000} {
		t.Run(fmt.Sprint(offsets), func(t *testing.T) {
			h := startWithGap(t, offsets)
			for _, wantGaps := range []int64{1, 0} {
				p := h.partition("t")
				if gaps := h.s.Losses().Gaps; gaps != wantGaps || p.LogEndOffset() != 1+offsets {
					t.Fatalf("%d gaps, want %d; the log ends at %d", gaps, wantGaps, p.LogEndOffset())
				}
				readAll(t, p, true)
				h.stop()
				h.open()
			}
			put(t, h.partition("t"), records("after"))
			expect(t, h.partition("t"), "before", "after")
		})
	}
}

func TestAbsurdGapDoesNotFillTheDisk(t *testing.T) {
	t.Parallel()
	h := startWithGap(t, 1<<62)
	p := h.partition("t")
	if segments := len(p.Segments().All); segments != 3 || h.s.Losses().Gaps != 1 {
		t.Errorf("%d segments and %d gaps", segments, h.s.Losses().Gaps)
	}
	put(t, p, records("after"))
	expect(t, p, "before", "after")
}
