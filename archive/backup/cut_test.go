package backup

import (
	"context"
	"log/slog"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/meta"
)

// While the last log is opened, a transaction ends that has written to the logs read before it.
func TestCutReadsAgainWhatATransactionDependsOn(t *testing.T) {
	const transactions, offsets = meta.TransactionStateTopic + "-0", meta.ConsumerOffsetsTopic + "-0"
	for name, ending := range map[string]kmsg.TxnMetadataValue{
		"its records, and those that its offsets name": {State: kmsg.TransactionStatePrepareCommit, Topics: []kmsg.TxnMetadataValueTopic{
			{Topic: meta.ConsumerOffsetsTopic, Partitions: []int32{0}}, {Topic: "out", Partitions: []int32{0}}}},
		"the markers of an earlier decision": {State: kmsg.TransactionStateCompleteCommit},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			for _, name := range []string{transactions, offsets, "in-0", "out-0"} {
				f.append(name, 0, nil)
			}
			ended := false
			hook := &vfs.Faulty{FS: vfs.OS, Before: func(op vfs.Op) error {
				if !ended && strings.HasPrefix(op.Name, filepath.Join(f.data, "orders-0")) {
					ended = true
					f.append("in-0", 0, batches(0, 1))
					f.append("out-0", 0, batches(0, 1))
					f.append(offsets, 0, oneBatch(0, (&kmsg.OffsetCommitKey{Version: 1, Group: "g", Topic: "in"}).AppendTo(nil), []byte{}))
					f.append(transactions, 0, oneBatch(0, []byte("id"), ending.AppendTo(nil)))
				}
				return nil
			}}
			places, _, err := newScanner(slog.New(slog.DiscardHandler)).scan(f.data, 0)
			testutil.Must(t, err)
			logs := map[string]*partitionLog{}
			for _, p := range places {
				p.volume.FS = hook
				logs[p.name] = &partitionLog{place: p, descriptors: new(descriptors), known: map[int64]segment{}}
				defer logs[p.name].unpin()
			}
			c := newCut(logs)
			c.data = []*partitionLog{logs["in-0"], logs["out-0"], logs["orders-0"]}
			testutil.Must(t, c.find(t.Context()))
			for _, name := range []string{transactions, offsets, "in-0", "out-0"} {
				if logs[name].end() != 1 {
					t.Errorf("%s ends at %d, want 1", name, logs[name].end())
				}
			}
		})
	}
}

func TestHoldsOfSuccessiveCutsAreApart(t *testing.T) {
	f := newFixture(t)
	f.append(meta.TransactionStateTopic+"-0", 0, nil)
	a := archive(t, nil, f.data)
	a.round()
	var holds []time.Time
	var held bool
	a.term.hold = func(context.Context) func() {
		if !held { // not a renewal
			held, holds = true, append(holds, time.Now())
		}
		return func() { held = false }
	}
	ending := kmsg.TxnMetadataValue{State: kmsg.TransactionStateCompleteCommit}
	var end, until int64
	a.term.source = hooked{source: a.term.source, beforeRead: func() {
		if end < until {
			f.append(meta.TransactionStateTopic+"-0", 0, oneBatch(end, []byte("id"), ending.AppendTo(nil)))
			end++
		}
	}, change: func(*place) {}}
	for range 3 {
		until += 10 * backupPassesBeforeHold
		a.round()
	}
	if len(holds) == 0 {
		t.Fatal("no cut has needed a hold")
	}
	for i, at := range holds[1:] {
		if apart := at.Sub(holds[i]); apart < backupHoldInterval {
			t.Errorf("two holds are %v apart", apart)
		}
	}
}
