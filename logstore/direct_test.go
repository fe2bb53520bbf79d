package logstore

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"kaas/codec/batch"
	"kaas/internal/vfs"
	"kaas/logstore/layout"
)

// writtenBytes counts what a store writes to its journal and to its logs.
type writtenBytes struct{ journal, logs atomic.Int64 }

func (w *writtenBytes) count(op vfs.Op) error {
	switch {
	case op.Kind != vfs.OpWrite:
	case strings.HasSuffix(op.Name, ".journal"):
		w.journal.Add(int64(op.Len))
	case strings.HasSuffix(op.Name, layout.LogSuffix):
		w.logs.Add(int64(op.Len))
	}
	return nil
}

func TestLargeBatchesAreWrittenOnce(t *testing.T) {
	t.Parallel()
	var written writtenBytes
	p := journaled(t, written.count).partition("a")
	value := strings.Repeat("v", 63_000)
	for range 20 {
		put(t, p, records(value))
	}
	journal, logs, size := written.journal.Load(), written.logs.Load(), p.SizeBytes()
	for range 20 {
		if put(t, p, records(value)); p.Synced() != p.LogEndOffset() {
			t.Fatalf("%d records are acknowledged, and the files have %d", p.LogEndOffset(), p.Synced())
		}
	}
	journal, logs, size = written.journal.Load()-journal, written.logs.Load()-logs, p.SizeBytes()-size
	if journal != 0 || logs != size {
		t.Errorf("%d bytes of batches wrote %d to the log and %d to the journal", size, logs, journal)
	}
	for range 10 {
		put(t, p, records("small"))
	}
	if p.Synced() == p.LogEndOffset() {
		t.Error("small batches did not return to the journal")
	}
}

func TestVolumeDecidesBetweenJournalAndFiles(t *testing.T) {
	t.Parallel()
	for perByte, wantJournal := range map[time.Duration]bool{20: false, 1: true} { // 50 and 1,000 MB/s
		var uptime atomic.Int64
		h := journaled(t, func(op vfs.Op) error {
			if op.Kind == vfs.OpWrite && strings.HasSuffix(op.Name, ".journal") {
				uptime.Add(int64(op.Len) * int64(perByte))
			}
			return nil
		}, func(o *Options) { o.Uptime = func() time.Duration { return time.Duration(uptime.Load()) } })
		small, p := h.partition("small"), h.partition("a")
		put(t, small, records("first"))
		for range 10 { // the batches are too small for the rule that holds on any volume
			put(t, p, records(strings.Repeat("v", 40_000)))
		}
		if journaled := p.Synced() < p.LogEndOffset(); journaled != wantJournal {
			t.Errorf("%v for each byte: journaled is %t; %+v", perByte, journaled, h.s.VolumeLoads())
		}
		if put(t, small, records("second")); small.Synced() == small.LogEndOffset() {
			t.Error("a small commit did not use the journal")
		}
		got, want := h.s.VolumeLoads()[0].BytesPerSecond, 1e9/float64(perByte)
		// The log's write-back takes no time here, and its bytes count if it overlaps a journal write.
		if got < 0.99*want || got > 2*want {
			t.Errorf("the bandwidth is %g, want %g", got, want)
		}
	}
}

// exploreSwitch: a log goes from the journal to syncs of its own file and back, so its older
// journal entries meet batches that are only in the file.
func exploreSwitch(t *testing.T, x *explorer) {
	n := newNumbers(t, x)
	n.segmentBytes = 4 << 20
	n.open()
	n.produce(3)
	journaled := func() bool { return n.p.Synced() < n.p.LogEndOffset() }
	if !journaled() {
		t.Fatal("the first commits did not use the journal")
	}
	n.asAfterLargeBatches()
	x.armed.Store(true)
	i := n.model.tried.Add(1) - 1
	long := batch.Builder{HasProducer: true, ProducerID: 7, BaseSequence: int32(i)}
	long.Append(1000, make([]byte, 5000), fmt.Append(nil, i))
	put(t, n.p, build(&long))
	n.model.acked.Store(i + 1)
	if n.produce(2); journaled() {
		t.Fatal("commits after large batches used the journal")
	}
	for tries := 0; !journaled(); tries++ {
		if tries == 10 {
			t.Fatal("small commits did not return to the journal")
		}
		n.produce(1)
	}
	n.produce(1)
	x.disarm()
}
