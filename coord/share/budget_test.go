package share

import (
	"log/slog"
	"runtime"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/coord"
	"kaas/coord/coordtest"
	"kaas/internal/budget"
	"kaas/internal/testkit/testutil"
)

// Not parallel: it measures the heap.
func TestFullShareRefusesOnlyNewSharePartitions(t *testing.T) {
	share, log := budget.NewShare("groups", 1<<20), coordtest.NewLog()
	steps, err := coord.NewSteps(NewMachine(MachineConfig{
		UpdatesPerSnapshot: 10, PruneIntervalMs: 1000,
		Memory: coord.NewLedger(share, slog.New(slog.DiscardHandler), ""),
	}), log, 0, 0)
	testutil.Must(t, err)
	handle := func(op Op, partition int32) (refusal *kerr.Error) {
		r := &StateRequest{Op: op, Key: Key{Group: "workers", Partition: partition}}
		r.State.Batches = []StateBatch{{First: 1, Last: 2, State: Acknowledged}}
		testutil.Must(t, steps.Turn(0, 0, func(m *Machine, turn *coord.Turn) {
			m.Handle(turn, r, func(_ State, err *kerr.Error) { refusal = err })
		}))
		return refusal
	}
	var n int32
	for n < 100_000 && handle(OpInitialize, n) == nil {
		n++
	}
	if err := handle(OpInitialize, n); err != kerr.GroupMaxSizeReached || share.FreeBytes() < 0 {
		t.Fatalf("%v after %d share partitions: %+v", err, n, share.Usage())
	}
	for _, op := range []Op{OpRestore, OpInitialize, OpWrite} {
		if err := handle(op, n); err != nil {
			t.Errorf("operation %d: %v", op, err)
		}
	}

	counted, heap := share.UsedBytes(), testutil.LiveHeapBytes()
	for partition := range n + 1 {
		key := appendKey(nil, snapshotRecord, Key{Group: "workers", Partition: partition})
		testutil.Must(t, steps.Machine.Replay(&coord.Record{Key: key}))
	}
	heap -= testutil.LiveHeapBytes()
	runtime.KeepAlive(steps)
	if heap > counted*11/10 || counted > heap*3/2 || share.UsedBytes() != 0 {
		t.Errorf("deletions freed %d bytes; %d were counted, and %d still are", heap, counted, share.UsedBytes())
	}
}
