package recovery_test

import (
	"fmt"
	"math"
	"testing"

	"kaas/codec/batch"
	"kaas/internal/testkit/testutil"
	"kaas/logstore"
)

// withGap has one record, and then no segment for the given number of offsets.
func withGap(t *testing.T, offsets int64) builder {
	return directoryOf(t, "file 0.log 0", "stopped", fmt.Sprintf("file %d.log", 1+offsets))
}

func expectGaps(want int64) func(*testing.T, *logstore.Store) {
	return func(t *testing.T, s *logstore.Store) {
		if got := s.Losses().Gaps; got != want {
			t.Errorf("%d gaps, want %d", got, want)
		}
	}
}

func expectAppendAt(offset int64) func(*testing.T, *logstore.Store) {
	return func(t *testing.T, s *logstore.Store) {
		p := s.Get("t", 0)
		v := batch.View(batchAt(t, offset))
		v.SetBaseOffset(0)
		_, err := p.AppendRecords(v, logstore.AppendOptions{LeaderEpoch: p.LeaderEpoch()})
		testutil.Must(t, err)
		testutil.Await(t, "the commit", func() bool { return p.HighWatermark() > offset })
		expect(t, "after an append", consume(t, p), fmt.Sprintf("0 %d to %d", offset, offset+1))
	}
}

func TestGapThatNoSegmentCanSpanIsClosed(t *testing.T) {
	t.Parallel()
	for _, offsets := range []int64{math.MaxInt32, math.MaxInt32 + 1, 10_000_000_000} {
		t.Run(fmt.Sprint(offsets), func(t *testing.T) {
			b := withGap(t, offsets)
			for _, gaps := range []int64{1, 0} {
				read, _ := start(t, b.root, expectGaps(gaps))
				expect(t, "records", read, fmt.Sprint("0 to ", 1+offsets))
			}
			serve(t, b.root, expectAppendAt(1+offsets))
		})
	}
}

func TestAbsurdGapDoesNotFillTheDisk(t *testing.T) {
	t.Parallel()
	threeSegments := func(t *testing.T, s *logstore.Store) {
		if n := len(s.Get("t", 0).Segments().All); n != 3 {
			t.Errorf("%d segments", n)
		}
	}
	serve(t, withGap(t, 1<<62).root, threeSegments, expectGaps(1), expectAppendAt(1+1<<62))
}
