package server

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/internal/testkit/testutil"
)

// The transaction's output counts, so the topic's input must not be read again after a restore.
func TestTrashKeepsTheOffsetsOfATransactionThatIsCommitting(t *testing.T) {
	t.Parallel()
	c := startIn(t, t.TempDir())
	id := c.fill("orders", 3, nil)
	c.commit("orders", 1)

	const name = "copier"
	begin := kmsg.NewPtrInitProducerIDRequest()
	begin.TransactionalID, begin.TransactionTimeoutMillis = new(name), 60_000
	producer, err := begin.RequestWith(t.Context(), c.client)
	testutil.Must(t, err)
	testutil.Must(t, kerr.ErrorForCode(producer.ErrorCode))

	partition := kmsg.NewTxnOffsetCommitRequestTopicPartition()
	partition.Offset, partition.Metadata = 2, new("note")
	send := kmsg.NewPtrTxnOffsetCommitRequest()
	send.TransactionalID, send.Group = name, "readers"
	send.ProducerID, send.ProducerEpoch = producer.ProducerID, producer.ProducerEpoch
	send.Topics = []kmsg.TxnOffsetCommitRequestTopic{
		{Topic: "orders", TopicID: id, Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{partition}},
	}
	sent, err := send.RequestWith(t.Context(), c.client)
	testutil.Must(t, err)
	testutil.Must(t, kerr.ErrorForCode(sent.Topics[0].Partitions[0].ErrorCode))

	putBack := c.removeFile(c.manifest("orders"))
	testutil.Await(t, "the topic has left the view", func() bool { return c.images.Load().Topic("orders") == nil })
	time.Sleep(200 * time.Millisecond) // long enough for a trash that does not wait
	end := kmsg.NewPtrEndTxnRequest()
	end.TransactionalID, end.Commit = name, true
	end.ProducerID, end.ProducerEpoch = producer.ProducerID, producer.ProducerEpoch
	ended, err := end.RequestWith(t.Context(), c.client)
	testutil.Must(t, err)
	testutil.Must(t, kerr.ErrorForCode(ended.ErrorCode))

	testutil.Await(t, "the committed offset is gone", func() bool { return c.committed("orders") == -1 })
	putBack()
	c.awaitTopic("orders", id, 3)
	if got := c.committed("orders"); got != 2 {
		t.Errorf("the committed offset is %d, want 2", got)
	}
}
