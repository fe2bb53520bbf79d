package undo

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/archive/bucket"
	"kaas/internal/testkit/testutil"
	"kaas/logstore/checkpoint"
	"kaas/meta"
)

func TestCopyKeepsItsOpenTransactions(t *testing.T) {
	f := newFixture(t)
	f.add("orders-0", ordersID, record(0, nil, nil), record(1, nil, nil), record(2, nil, nil))
	// A local transaction with the same producer id decides nothing about the source's.
	f.add("__transaction_state-0", meta.UUID{1: 1}, transaction(1, kmsg.TransactionStatePrepareCommit))
	m := checkpoint.Mirror{Phase: checkpoint.MirrorFollowing, SourceCluster: "source", ServingEpoch: 500}
	f.cut.Partitions[0].Files = []bucket.File{{Path: checkpoint.MirrorName, Mode: 0o644, Content: m.Encode()}}
	r, err := f.undo("orders")
	testutil.Must(t, err)

	p := f.serve(r.Entry)
	if !p.Mirror().File.Following() || p.LastStableOffset() != 1 || p.LogEndOffset() != 3 {
		t.Errorf("the log is stable up to %d and ends at %d; %+v", p.LastStableOffset(), p.LogEndOffset(), p.Mirror().File)
	}
	if p.Mirrored().RecordEpoch() != 0 || p.LeaderEpoch() < m.ServingEpoch {
		t.Errorf("the last copied epoch is %d, and the serving epoch %d", p.Mirrored().RecordEpoch(), p.LeaderEpoch())
	}
}
