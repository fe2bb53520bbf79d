package broker

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/cluster/assignment"
	"kaas/internal/testkit/testutil"
)

func TestProduceOvertakenByAMoveGetsTheNewLeader(t *testing.T) {
	for _, version := range []int16{11, 13} {
		b := newAssignedBroker(t, 1)
		b.change(func(_ *assignment.Change, p *assignment.Partition) { p.MoveTo = 2 })
		// This is what a request finds that was checked for a move just before the partition was withdrawn.
		b.catalog.Topic("t").Partitions[0].Removed.Store(true)
		produce := produceOne(t, b.Broker, version, -1, "t", 0, testBatch("x"))
		sink := send(t, b.Broker, testConnection(), produce)

		b.Withdraw(assignedTopic, 0)
		testutil.Must(t, b.Settle(t.Context()))
		b.change(func(_ *assignment.Change, p *assignment.Partition) { p.Holder, p.Epoch, p.MoveTo = 2, 1, 0 })
		p := receive[*kmsg.ProduceResponse](t, produce, sink).Topics[0].Partitions[0]
		if p.ErrorCode != kerr.NotLeaderForPartition.Code || p.CurrentLeader.LeaderID != 2 || p.CurrentLeader.LeaderEpoch != 1 {
			t.Errorf("version %d: %+v", version, p)
		}
	}
}
