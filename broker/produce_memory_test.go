package broker

import (
	"reflect"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/codec/batch"
	"kaas/internal/budget"
	"kaas/internal/contain"
	"kaas/internal/testkit/testutil"
	"kaas/logstore"
	"kaas/meta"
)

func TestEvictedProducerStaysFenced(t *testing.T) {
	t.Parallel()
	memory := budget.New(1 << 30)
	memory.Producers.Cap(8 << 10)
	var skipped atomic.Int64
	started := time.Now()
	uptime := func() time.Duration { return time.Since(started) + time.Duration(skipped.Load()) }
	topics := testTopics{"t": 1, meta.ConsumerOffsetsTopic: 3, meta.TransactionStateTopic: 3}
	b := newDataBrokerWith(t, logstore.Options{Memory: &memory, Uptime: uptime}, topics)
	testutil.Await(t, "the coordinator", func() bool {
		request := kmsg.NewPtrListTransactionsRequest()
		return call[*kmsg.ListTransactionsResponse](t, b, testSession(), request).ErrorCode == 0
	})
	off := map[string]string{"transaction.partition.verification.enable": "false"}
	if err := b.Config.SetDynamic(off, nil); err != nil {
		t.Fatal(err)
	}
	zombie := newTxnProducer(t, b, "evicted")
	if r := zombie.produce(12, 0, 0, "v"); r.ErrorCode != 0 {
		t.Fatalf("%+v", r)
	}
	successor := newTxnProducer(t, b, "evicted")
	for id := range int64(150) {
		produceAnswer(t, b, testConnection(), "t", buildBatch(batch.Builder{HasProducer: true, ProducerID: id}, "v"))
	}
	testutil.Await(t, "the eviction of the producer", func() bool {
		skipped.Add(int64(time.Minute))
		memory.Reclaim()
		return b.Store.Get("t", 0).Producers().CheckEpochs(zombie.id, zombie.epoch, false, false, 0) == nil
	})
	for _, version := range []int16{9, 12} {
		if r := zombie.produce(version, 0, 0, "v"); r.ErrorCode != kerr.InvalidProducerEpoch.Code {
			t.Errorf("v%d: %+v", version, r)
		}
	}
	if r := successor.produce(12, 0, 0, "v"); r.ErrorCode != 0 {
		t.Errorf("the successor: %+v", r)
	}
}

func TestProduceAnswersAPanicInValidation(t *testing.T) {
	t.Parallel()
	topic := t.Name()
	b, c := newDataBroker(t, testTopics{topic: 1}), testConnection()
	large := make([]byte, 2*validateInlinePlainBytes)
	for place, one := range map[string][]byte{
		"append":     buildBatch(batch.Builder{}, "v"),
		"event loop": buildBatch(batch.Builder{Compression: batch.LZ4}, "v"),
		"worker":     buildBatch(batch.Builder{Compression: batch.LZ4}, string(large)),
	} {
		stop := contain.Inject("validation", topic)
		failed := produceAnswer(t, b, c, topic, one).ErrorCode
		stop()
		next := produceAnswer(t, b, c, topic, one).ErrorCode
		if failed != kerr.UnknownServerError.Code || next != 0 {
			t.Errorf("%s: the codes are %d and %d", place, failed, next)
		}
	}
}

func TestProducePartitionBytesCoverTheStruct(t *testing.T) {
	t.Parallel()
	needed := reflect.TypeFor[producePartition]().Size() + produceReplyPartitionBytes
	if needed > producePartitionBytes {
		t.Errorf("a partition takes %d bytes", needed)
	}
}
