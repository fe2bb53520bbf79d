package broker

import (
	"net"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/codec"
	"kaas/internal/testkit/testutil"
)

// sendAll sends the requests in one write, with their indexes as correlation ids.
func (c *rawConn) sendAll(requests ...kmsg.Request) {
	var frames []byte
	for i, request := range requests {
		frames = append(frames, kmsg.NewRequestFormatter().AppendRequest(nil, request, int32(i))...)
	}
	c.write(frames)
}

func (c *rawConn) mustFetch(request *kmsg.FetchRequest, correlationID int32, want ...string) {
	c.t.Helper()
	partition := c.receive(request, correlationID).(*kmsg.FetchResponse).Topics[0].Partitions[0]
	if got, _ := valuesOf(c.t, partition.RecordBatches); !slices.Equal(got, want) {
		c.t.Errorf("fetched %q, want %q", got, want)
	}
}

func awaitInFlight(t *testing.T, b *Broker, want int64) {
	t.Helper()
	testutil.Await(t, "the requests have arrived", func() bool {
		return b.requestsInFlight() == want
	})
}

func fetchFromStart(t *testing.T, b *Broker, maxWaitMs int32) *kmsg.FetchRequest {
	return fetchOf(t, b, fetchSpec{version: 12, topic: "t", partitions: map[int32]int64{0: 0},
		epoch: -1, minBytes: 1, maxWait: maxWaitMs})
}

func TestProducesOverlapAndAFetchKeepsItsPlace(t *testing.T) {
	t.Parallel()
	gate := newSyncGate()
	b := newDataBrokerOn(t, gate.files(), testTopics{"t": 1})
	address := serve(t, b, b.Logger)
	produce := func(value string) kmsg.Request { return produceOne(t, b, 9, -1, "t", 0, testBatch(value)) }
	fetch := fetchFromStart(t, b, 0)
	gate.set(true, nil)
	defer gate.set(false, nil)
	c := dialRaw(t, address)
	c.sendAll(produce("a"), produce("b"), fetch, produce("c"))
	testutil.Must(t, c.Conn.(*net.TCPConn).CloseWrite()) // requests that wait are answered all the same
	awaitInFlight(t, b, 3)
	log := b.Store.Get("t", 0)
	testutil.Await(t, "two appends precede the commit", func() bool { return log.LogEndOffset() == 2 })
	for range 2 { // one for each event loop
		other := dialRaw(t, address)
		other.sendAll(fetch)
		other.mustFetch(fetch, 0)
	}

	gate.set(false, nil)
	c.receive(produce("a"), 0)
	c.receive(produce("b"), 1)
	c.mustFetch(fetch, 2, "a", "b")
	c.receive(produce("c"), 3)
}

func TestParkedFetchHoldsNothingBack(t *testing.T) {
	t.Parallel()
	b := newDataBroker(t, testTopics{"t": 1})
	c := dialRaw(t, serve(t, b, b.Logger))
	fetch := fetchFromStart(t, b, 600_000)
	c.sendAll(fetch, metadataRequest(9, "t"), produceOne(t, b, 9, -1, "t", 0, testBatch("later")))
	c.mustFetch(fetch, 0, "later")
}

func TestFetchSeesItsConnectionsUnacknowledgedRecords(t *testing.T) {
	t.Parallel()
	b := newDataBroker(t, testTopics{"t": 1})
	c := dialRaw(t, serve(t, b, b.Logger))
	fetch := fetchFromStart(t, b, 0)
	c.sendAll(produceOne(t, b, 9, 0, "t", 0, testBatch("own")), fetch)
	c.mustFetch(fetch, 1, "own")
}

func TestResponsesAroundAProduceWithoutOne(t *testing.T) {
	t.Parallel()
	b := newDataBroker(t, testTopics{"t": 1})
	c := dialRaw(t, serve(t, b, b.Logger))
	silent, metadata := produceOne(t, b, 9, 0, "t", 0, testBatch("a")), metadataRequest(9, "t")
	fetch := fetchFromStart(t, b, 600_000) // it parks, so that the other responses leave in one write
	c.sendAll(fetch, metadata, silent, silent, metadata, silent, metadata)
	c.receive(fetch, 0)
	for _, id := range []int32{1, 4, 6} {
		c.receive(metadata, id)
	}
	c.sendAll(metadata)
	c.receive(metadata, 0)
}

func TestPlainProduceStaysBehindATransaction(t *testing.T) {
	t.Parallel()
	b := newTxnBroker(t)
	first := newTxnProducer(t, b, "id").request(12, 0, 0, "first")
	c := dialRaw(t, serve(t, b, b.Logger))
	c.sendAll(first, produceOne(t, b, 12, -1, "t", 0, testBatch("second")))
	for i := range int32(2) {
		got := c.receive(first, i).(*kmsg.ProduceResponse).Topics[0].Partitions[0]
		if got.BaseOffset != int64(i) {
			t.Errorf("request %d: %+v", i, got)
		}
	}
}

func TestOnlyTheNextTransactionOverlapsWithMarkers(t *testing.T) {
	t.Parallel()
	for request, want := range map[kmsg.Request]bool{
		&kmsg.ProduceRequest{Version: 12, TransactionID: new("id")}:        true,
		&kmsg.ProduceRequest{Version: 12, TransactionID: new("other")}:     false,
		&kmsg.ProduceRequest{Version: 12}:                                  false,
		&kmsg.ProduceRequest{Version: 11, TransactionID: new("id")}:        false,
		&kmsg.AddPartitionsToTxnRequest{Version: 2, TransactionalID: "id"}: true,
		&kmsg.AddPartitionsToTxnRequest{Version: 3, TransactionalID: "id"}: true,
		&kmsg.AddOffsetsToTxnRequest{Version: 4, TransactionalID: "id"}:    true,
		&kmsg.EndTxnRequest{Version: 5, TransactionalID: "id"}:             false,
	} {
		header := codec.Header{Key: request.Key(), Version: request.GetVersion()}
		r := &codec.Request{Header: header, Body: request.AppendTo(nil)}
		if got := beginsTransaction(r, "id"); got != want {
			t.Errorf("%T %+v: %t", request, request, got)
		}
	}
}
