package recovery_test

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"kaas/internal/testkit/testutil"
	"kaas/logstore"
	"kaas/logstore/layout"
	"kaas/logstore/logtest"
)

func TestIdempotenceAcrossRestarts(t *testing.T) {
	t.Parallel()
	h := logtest.Start(t, logtest.OnDisk(t))
	p := h.Partition("a")
	send := func(sequence int32) (logstore.AppendResult, error) {
		return p.AppendRecords(logtest.Produced(7, 0, sequence, false, "x", "y"), logstore.AppendOptions{})
	}
	for i := int32(0); i < 12; i += 2 {
		if r, err := send(i); err != nil || r.BaseOffset != int64(i) || r.Duplicate {
			t.Fatalf("sequence %d: %+v %v", i, r, err)
		}
	}
	if r, err := send(4); err != nil || r.BaseOffset != 4 || r.LastOffset != 5 || !r.Duplicate {
		t.Fatalf("a duplicate in the window: %+v %v", r, err)
	}
	if _, err := send(20); !errors.Is(err, logstore.ErrOutOfOrderSequence) {
		t.Fatalf("a gap: %v", err)
	}
	last, err := p.AppendRecords(logtest.Produced(9, 3, 1000, false, "z"), logstore.AppendOptions{})
	if err != nil {
		t.Fatalf("an unknown producer may begin anywhere: %v", err)
	}
	if _, err := p.AppendRecords(logtest.Produced(9, 2, 1001, false, "z"), logstore.AppendOptions{}); !errors.Is(err, logstore.ErrInvalidProducerEpoch) {
		t.Fatalf("an old epoch: %v", err)
	}
	testutil.Must(t, logtest.Await(p, last))
	for name, again := range map[string]func(){"clean stop": h.Restart, "kill": h.Crash, "kill again": h.Crash} {
		again()
		p = h.Partition("a")
		for _, sequence := range []int32{2, 4, 6, 8, 10} { // all that a client may have under way; Kafka knows the last one only
			if r, err := send(sequence); err != nil || !r.Duplicate || r.BaseOffset != int64(sequence) {
				t.Fatalf("%s: batch %d of the window again: %+v %v", name, sequence, r, err)
			}
		}
		if _, err := send(0); !errors.Is(err, logstore.ErrOutOfOrderSequence) {
			t.Fatalf("%s: a batch before the window: %v", name, err)
		}
		if _, err := send(30); !errors.Is(err, logstore.ErrOutOfOrderSequence) {
			t.Fatalf("%s: a gap: %v", name, err)
		}
		if p.LogEndOffset() != 13 {
			t.Fatalf("%s: end %d", name, p.LogEndOffset())
		}
	}
}

// TestSnapshotsOfEarlierStopsGo: as in Kafka, those of segments stay, and of the others the newest.
func TestSnapshotsOfEarlierStopsGo(t *testing.T) {
	t.Parallel()
	h := logtest.Start(t, logtest.OnDisk(t))
	small := func(c *logstore.Config) { c.SegmentBytes = 400 }
	p := h.Partition("t", small)
	for i := range 14 {
		logtest.Put(t, p, logtest.Produced(7, 0, int32(i), false, fmt.Sprint(i)))
		if i%3 == 2 {
			h.Restart()
			p = h.Partition("t", small)
		}
	}
	h.Restart()
	p = h.Partition("t", small)
	bases := map[int64]bool{}
	for _, g := range p.Segments().All {
		bases[g.BaseOffset] = true
	}
	entries, err := h.Options.FS.List(p.Path())
	if err != nil {
		t.Fatal(err)
	}
	var strays []int64
	for _, e := range entries {
		if at, suffix, ok := layout.ParseSegmentFile(e.Name); ok && suffix == layout.SnapshotSuffix && !bases[at] {
			strays = append(strays, at)
		}
	}
	if !slices.Equal(strays, []int64{14}) {
		t.Fatalf("snapshots that belong to no segment: %v, segments %v", strays, bases)
	}
	if r, err := p.AppendRecords(logtest.Produced(7, 0, 13, false, "13"), logstore.AppendOptions{}); err != nil || !r.Duplicate {
		t.Fatalf("%+v %v", r, err)
	}
}

// v0.6.0 has restored this log without a gap, and it has had records and a failover since.
func TestEpochWithRecordsLeavesNoGap(t *testing.T) {
	t.Parallel()
	const restored = 200_000_000
	h := logtest.Start(t, logtest.OnDisk(t))
	p := h.Partition("t")
	logtest.Put(t, p, logtest.Records("old"))
	p.Epochs().Raise(restored)
	logtest.Put(t, p, logtest.Records("new"))
	p.Epochs().Raise(restored + 1)
	h.Restart()
	if next := logtest.Put(t, h.Partition("t"), logtest.Records("next")).BaseOffset; next != 2 {
		t.Errorf("the log goes on at offset %d", next)
	}
}
