package broker

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/codec/batch"
	"kaas/internal/budget"
	"kaas/internal/testkit/testutil"
	"kaas/meta"
)

// newGatedTxnBroker is newTxnBroker whose coordinator cannot commit while the gate is shut.
func newGatedTxnBroker(t *testing.T) (*Broker, *syncGate) {
	gate := newSyncGate()
	topics := testTopics{"t": 2, meta.ConsumerOffsetsTopic: 3, meta.TransactionStateTopic: 3}
	b := newDataBrokerOn(t, gate.files(), topics)
	t.Cleanup(func() { gate.set(false, nil) })
	testutil.Await(t, "the transaction coordinators are loaded", func() bool {
		request := kmsg.NewPtrListTransactionsRequest()
		return call[*kmsg.ListTransactionsResponse](t, b, testSession(), request).ErrorCode == 0
	})
	return b, gate
}

func firstPartition(t *testing.T, r *kmsg.ProduceRequest, sink *replySink) kmsg.ProduceResponseTopicPartition {
	t.Helper()
	return receive[*kmsg.ProduceResponse](t, r, sink).Topics[0].Partitions[0]
}

// batchOf is the first batch of the producer's transaction.
func (p *txnProducer) batchOf(compression batch.Compression, value string) []byte {
	return buildBatch(batch.Builder{
		Compression: compression, Transactional: true,
		HasProducer: true, ProducerID: p.id, ProducerEpoch: p.epoch,
	}, value)
}

func TestNothingOvertakesATransactionThatWaitsForItsCoordinator(t *testing.T) {
	t.Parallel()
	b, gate := newGatedTxnBroker(t)
	producer := newTxnProducer(t, b, "id")
	gate.set(true, nil)
	first := producer.request(12, 0, 0, "first")
	plain := produceOne(t, b, 12, 1, "t", 1, testBatch("plain"))
	firstSink := send(t, b, producer.conn, first)
	plainSink := send(t, b, producer.conn, plain)

	other := firstPartition(t, plain, send(t, b, testConnection(), plain))
	if other.ErrorCode != 0 || other.BaseOffset != 0 {
		t.Errorf("another connection: %+v", other)
	}
	if isEnded(firstSink) || isEnded(plainSink) {
		t.Fatal("a request was answered before the coordinator's commit")
	}
	gate.set(false, nil)
	if got := firstPartition(t, first, firstSink); got.ErrorCode != 0 {
		t.Errorf("the transaction: %+v", got)
	}
	if got := firstPartition(t, plain, plainSink); got.ErrorCode != 0 || got.BaseOffset != 1 {
		t.Errorf("the plain request: %+v", got)
	}
	testutil.Await(t, "the queue is empty", producer.conn.produces.Empty)
}

// The first request waits for a decoder and then for its coordinator, and the others behind it.
func TestOneQueueOrdersAllKindsOfWaits(t *testing.T) {
	t.Parallel()
	for _, severalVolumes := range []bool{false, true} {
		b := newTxnBroker(t)
		b.data.severalVolumes = severalVolumes
		producer := newTxnProducer(t, b, "id")
		large := strings.Repeat("a", 2*validateInlinePlainBytes)
		first := producer.request(12, 0, 0, "")
		first.Topics[0].Partitions[0].Records = producer.batchOf(batch.Zstd, large)
		produces := []kmsg.Request{
			first,
			produceOne(t, b, 12, 1, "t", 0, testBatch("plain")),
			produceOne(t, b, 12, -1, "t", 0, buildBatch(batch.Builder{Compression: batch.LZ4}, large)),
			producer.request(12, 0, 1, "second"),
		}
		end := listOffsetsOf(7, "t", offsetQuery{timestamp: timestampLatest, currentEpoch: -1})
		release := holdDecoders(t, b)
		c := dialRaw(t, serve(t, b, b.Logger))
		c.sendAll(append(slices.Clone(produces), end)...)
		testutil.Await(t, "the Produce requests are queued", func() bool {
			return b.data.queuedProduces.Load() == int64(len(produces))
		})
		release()
		for i, request := range produces {
			got := c.receive(request, int32(i)).(*kmsg.ProduceResponse).Topics[0].Partitions[0]
			if got.ErrorCode != 0 || got.BaseOffset != int64(i) {
				t.Errorf("several volumes %t, request %d: %+v", severalVolumes, i, got)
			}
		}
		offsets := c.receive(end, int32(len(produces))).(*kmsg.ListOffsetsResponse)
		if got := offsets.Topics[0].Partitions[0]; got.Offset != int64(len(produces)) {
			t.Errorf("several volumes %t, ListOffsets: %+v", severalVolumes, got)
		}
	}
}

func TestEveryPartitionOfARequestIsRecoded(t *testing.T) {
	t.Parallel()
	const partitions = 3
	for _, severalVolumes := range []bool{false, true} {
		b := newDataBroker(t, nil)
		b.data.severalVolumes = severalVolumes
		gzip := map[string]string{"compression.type": "gzip"}
		testutil.Must(t, b.TopicCreator.EnsureTopic(t.Context(), "t", partitions, gzip))
		request := produceOne(t, b, 9, -1, "t", 0, testBatch("0"))
		for i := int32(1); i < partitions; i++ {
			request.Topics[0].Partitions = append(request.Topics[0].Partitions,
				kmsg.ProduceRequestTopicPartition{Partition: i, Records: testBatch(fmt.Sprint(i))})
		}
		response := receive[*kmsg.ProduceResponse](t, request, send(t, b, testConnection(), request))
		for _, p := range response.Topics[0].Partitions {
			if p.ErrorCode != 0 || b.Store.Get("t", p.Partition).LogEndOffset() != 1 {
				t.Errorf("several volumes %t: %+v", severalVolumes, p)
			}
		}
		if n := b.Store.Counters().RecodedBatches.Load(); n != partitions {
			t.Errorf("several volumes %t: %d batches were recoded", severalVolumes, n)
		}
	}
}

func TestCoordinatorHearsOfAnInvalidBatchFirst(t *testing.T) {
	t.Parallel()
	for _, compression := range []batch.Compression{batch.None, batch.Gzip} {
		b := newTxnBroker(t)
		producer := newTxnProducer(t, b, "id")
		good := producer.batchOf(compression, "v")
		invalid := resummed(append(bytes.Clone(good[:batch.HeaderBytes]), "no records at all"...))
		expect := func(what string, version int16, records []byte, want error) {
			t.Helper()
			request := producer.request(version, 0, 0, "")
			request.Topics[0].Partitions[0].Records = records
			got := firstPartition(t, request, send(t, b, producer.conn, request))
			if kerr.ErrorForCode(got.ErrorCode) != want {
				t.Errorf("codec %d, %s: %+v, want %v", compression, what, got, want)
			}
		}
		expect("the partition is not in the transaction", 9, invalid, kerr.InvalidTxnState)
		expect("the request adds the partition", 12, invalid, kerr.InvalidRecord)
		expect("the invalid batch has added the partition", 9, good, nil)
		expect("the transaction is open", 9, invalid, kerr.InvalidRecord)
	}
}

func TestRecodedBatchesThatWaitForACoordinatorAreBounded(t *testing.T) {
	t.Parallel()
	b, gate := newGatedTxnBroker(t)
	memory := budget.NewShare("requests", 256<<10)
	b.memory.Requests = memory
	uncompressed := map[string]string{"compression.type": "uncompressed"}
	testutil.Must(t, b.TopicCreator.EnsureTopic(t.Context(), "recoded", 1, uncompressed))
	start := func(p *txnProducer) (*kmsg.ProduceRequest, *replySink) {
		records := p.batchOf(batch.Zstd, strings.Repeat("a", 100<<10))
		request := produceOne(t, b, 12, -1, "recoded", 0, records)
		request.TransactionID = &p.txn
		return request, send(t, b, p.conn, request)
	}
	fits, exceeds := newTxnProducer(t, b, "fits"), newTxnProducer(t, b, "exceeds")
	// Its transaction is open in the partition, so its refusal needs no coordinator.
	open, openSink := start(exceeds)
	if got := firstPartition(t, open, openSink); got.ErrorCode != 0 {
		t.Fatalf("%+v", got)
	}

	gate.set(true, nil)
	waiting, waitingSink := start(fits)
	testutil.Await(t, "the recoded batch is charged", func() bool { return memory.UsedBytes() > 0 })
	refused, refusedSink := start(exceeds)
	if got := firstPartition(t, refused, refusedSink); got.ErrorCode != kerr.RequestTimedOut.Code {
		t.Errorf("above the bound: %+v", got)
	}
	gate.set(false, nil)
	if got := firstPartition(t, waiting, waitingSink); got.ErrorCode != 0 {
		t.Errorf("within the bound: %+v", got)
	}
	awaitEmptyShares(t, memory)
}

func TestCloseAppendsWhatIsQueued(t *testing.T) {
	t.Parallel()
	const requests = 10
	tb := startBroker(t, nil)
	tb.createTopic("t", 1, nil)
	b := tb.Broker
	large := buildBatch(batch.Builder{Compression: batch.Gzip}, strings.Repeat("a", 2*validateInlinePlainBytes))
	release, c := holdDecoders(t, b), testConnection()
	for range requests {
		send(t, b, c, produceOne(t, b, 9, 0, "t", 0, large))
	}
	log := b.Store.Get("t", 0)
	time.AfterFunc(100*time.Millisecond, release) // so that the stop finds them in the queue
	tb.shutdown()
	if end := log.LogEndOffset(); end != requests {
		t.Errorf("%d of %d requests are appended", end, requests)
	}
}

func TestCloseOutlastsAQueueThatIsStuck(t *testing.T) {
	t.Parallel()
	tb := startBroker(t, nil)
	tb.createTopic("t", 1, nil)
	b := tb.Broker
	large := buildBatch(batch.Builder{Compression: batch.Gzip}, strings.Repeat("a", 4*validateInlinePlainBytes))
	release := holdDecoders(t, b)
	sink := send(t, b, testConnection(), produceOne(t, b, 9, -1, "t", 0, large))
	tb.shutdown()
	release()
	waitFor(t, sink)
}
