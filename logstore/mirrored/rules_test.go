package mirrored

import (
	"errors"
	"math"
	"slices"
	"testing"

	"kaas/codec/batch"
	"kaas/logstore/checkpoint"
	"kaas/logstore/partition"
	"kaas/logstore/producer"
	"kaas/logstore/recovery"
)

// testLog notes the offsets of each append.
type testLog struct {
	file     *checkpoint.Mirror
	runs     [][2]int64
	storeErr error
}

func (l *testLog) LeaderEpoch() int32   { return l.file.ServingEpoch }
func (l *testLog) SegmentBytes() int    { return 4 * 2 * batch.HeaderBytes } // two batches a run
func (l *testLog) NowMs() int64         { return 0 }
func (l *testLog) Wrap(err error) error { return err }

func (l *testLog) Mirror() partition.Mirror { return partition.Mirror{File: l.file} }

func (l *testLog) Store(m *checkpoint.Mirror) error {
	if l.storeErr == nil {
		l.file = m
	}
	return l.storeErr
}

func (l *testLog) Append(run *partition.Checked) error {
	v := batch.View(run.Records)
	if v.PartitionLeaderEpoch() >= l.LeaderEpoch() {
		return errors.New("the serving epoch is not above the batch's")
	}
	l.runs = append(l.runs, [2]int64{v.BaseOffset(), v.BaseOffset() + run.Offsets})
	return nil
}

func (l *testLog) CopyGap(from, to int64, _ int32, _ int64) error {
	l.runs = append(l.runs, [2]int64{from, to})
	return nil
}

func following() (*testLog, rules) {
	l := new(testLog)
	l.file = &checkpoint.Mirror{Phase: checkpoint.MirrorFollowing, ServingEpoch: 5}
	return l, rules{l}
}

func TestAppendCutsRunsAndFillsGaps(t *testing.T) {
	at := func(offset int64) []byte { return recovery.EmptyBatch(offset, offset+1, 0) }
	marker := batch.EndTxnMarker(nil, 1, 0, true, 0, 0)
	damaged := at(1)
	damaged[batch.HeaderBytes-5] ^= 1
	for name, c := range map[string]struct {
		records []byte
		runs    [][2]int64
		err     error
	}{
		"size":          {slices.Concat(at(0), at(1), at(2)), [][2]int64{{0, 2}, {2, 3}}, nil},
		"gap":           {slices.Concat(at(0), at(5)), [][2]int64{{0, 1}, {1, 5}, {5, 6}}, nil},
		"epoch":         {slices.Concat(at(0), recovery.EmptyBatch(1, 2, 5)), [][2]int64{{0, 1}, {1, 2}}, nil},
		"longer filler": {slices.Concat(at(0), recovery.EmptyBatch(0, 4, 0)), [][2]int64{{0, 1}, {1, 4}}, nil},
		"cut short":     {slices.Concat(at(0), at(1)[:30]), [][2]int64{{0, 1}}, nil},
		"damage":        {slices.Concat(at(0), damaged), [][2]int64{{0, 1}}, partition.ErrCorruptMessage},
		"overlap":       {slices.Concat(at(0), marker), [][2]int64{{0, 1}}, ErrOverlaps},
		"huge gap":      {at(1 << 50), [][2]int64{{0, 1 << 50}, {1 << 50, 1<<50 + 1}}, nil},
	} {
		l, mirror := following()
		if err := mirror.Append(0, c.records); !errors.Is(err, c.err) || !slices.Equal(l.runs, c.runs) {
			t.Errorf("%s: got %v, %v; want %v, %v", name, l.runs, err, c.runs, c.err)
		}
	}
}

func TestEpochStaysUnlessItIsStored(t *testing.T) {
	l, c := following()
	l.storeErr = errors.New("full")
	for source, want := range map[int32]error{4: nil, 5: l.storeErr, math.MaxInt32: partition.ErrInvalidRecord} {
		if err := c.KeepEpochAbove(source); !errors.Is(err, want) || l.LeaderEpoch() != 5 {
			t.Errorf("source epoch %d: serving %d, %v", source, l.LeaderEpoch(), err)
		}
	}
}

func TestSkippedOffsetsCountOnce(t *testing.T) {
	l, c := following()
	if err := errors.Join(c.skipped(10, 30), c.skipped(10, 30), c.skipped(10, 35), c.fillSkipped(10, 0)); err != nil {
		t.Fatal(err)
	}
	if n := l.file.SkippedOffsets; n != 25 || !slices.Equal(l.runs, [][2]int64{{10, 35}}) {
		t.Errorf("%d offsets skipped, %v filled", n, l.runs)
	}
}

func TestRepeatedPromotionKeepsItsOffsetAndEpoch(t *testing.T) {
	l, c := following()
	open := []producer.Producer{{ID: 1, TxnFirstOffset: 3}, {ID: 2, TxnFirstOffset: 4}}
	first, err := c.promoting(l.file, 7, open[:1])
	if err != nil || first.ServingEpoch <= 5 {
		t.Fatalf("%+v, %v", first, err)
	}
	l.file = first
	again, err := c.promoting(first, 8, open)
	if err != nil || again.PromotedAt != 7 || again.ServingEpoch != first.ServingEpoch || len(again.Aborted) != 2 {
		t.Errorf("%+v, %v", again, err)
	}
	if err := c.skipped(8, 9); !errors.Is(err, partition.ErrNotFollowing) {
		t.Errorf("a change during the promotion: %v", err)
	}
}
