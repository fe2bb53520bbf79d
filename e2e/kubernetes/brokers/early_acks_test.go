//go:build kubernetes

package brokers

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"kaas/codec/offsetgap"
)

func TestFailoverLeavesAGapOnlyAfterEarlyAcks(t *testing.T) {
	c := newCluster(t, 0, 1)
	c.createTopic(2)
	manual := kgo.RecordPartitioner(kgo.ManualPartitioner())
	durable := c.client(manual)
	early := c.client(manual, kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite())
	produce := func(client *kgo.Client, partition int32) int64 {
		record, err := client.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Partition: partition}).First()
		must(t, err)
		return record.Offset
	}
	// failOver returns the offsets of the last record before the failover and of the first after it.
	failOver := func(client *kgo.Client) (before, after int64) {
		onSecond := func(l leader) bool { return l.node == 1 }
		partition := int32(slices.IndexFunc(c.settled().leaders, onSecond))
		before = produce(client, partition)
		c.Kill(1)
		c.settled()
		return before, produce(client, partition)
	}
	if before, after := failOver(durable); after != before+1 {
		t.Errorf("with acks=all, offset %d follows %d", after, before)
	}
	c.Start(1)
	if before, after := failOver(early); after-before < offsetgap.MinOffsets {
		t.Errorf("with acks=1, offset %d follows %d", after, before)
	}
}
