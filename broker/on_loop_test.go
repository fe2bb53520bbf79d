package broker

import (
	"runtime/debug"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/codec"
	"kaas/internal/testkit/testutil"
	"kaas/meta/config"
)

// endedOnLoop is a Metrics that says for each request of an API whether an event loop has ended it.
type endedOnLoop [fetchKey + 1]chan bool

func (e endedOnLoop) RequestRefused(string) {}

func (e endedOnLoop) RequestEnded(_ int, api *codec.API, _ int, _ time.Duration) {
	e[api.Key] <- strings.Contains(string(debug.Stack()), "kaas/netio.(*loop)")
}

func startWatchingLoops(t *testing.T) (*testBroker, endedOnLoop) {
	ended := endedOnLoop{make(chan bool, 100), make(chan bool, 100)}
	tb := startBroker(t, func(_ *config.Broker, o *Options) { o.Metrics = ended })
	tb.createTopic("t", lonePartitions+1, nil)
	return tb, ended
}

func produceToPartitions(t *testing.T, b *Broker, partitions int32) *kmsg.ProduceRequest {
	request := produceOne(t, b, 9, -1, "t", 0, testBatch("x"))
	topic := &request.Topics[0]
	for index := int32(1); index < partitions; index++ {
		p := topic.Partitions[0]
		p.Partition = index
		topic.Partitions = append(topic.Partitions, p)
	}
	return request
}

// wakeFetch parks a fetch of so many partitions at their ends, and commits a record for it.
func wakeFetch(t *testing.T, tb *testBroker, consumer *rawConn, partitions int32) {
	ends := map[int32]int64{}
	for index := range partitions {
		ends[index] = tb.catalog.Topic("t").Partitions[index].Log.LogEndOffset()
	}
	fetch := fetchOf(t, tb.Broker, fetchSpec{version: 12, topic: "t", partitions: ends, epoch: -1,
		minBytes: 1, maxWait: 60_000})
	consumer.send(fetch, 1)
	testutil.Await(t, "the fetch is parked", func() bool { return tb.data.purgatory.Deadlines.Len() == 1 })
	// An append past the loops, one of which would otherwise wake the fetch.
	produce := produceToPartitions(t, tb.Broker, 1)
	receive[*kmsg.ProduceResponse](t, produce, send(t, tb.Broker, testConnection(), produce))
	consumer.receive(fetch, 1)
}

func TestLoopsFinishWideAndPipelinedProduces(t *testing.T) {
	t.Parallel()
	tb, ended := startWatchingLoops(t)
	c := tb.dial()
	wide := produceToPartitions(t, tb.Broker, lonePartitions+1)
	for range 20 {
		c.send(wide, 1)
		c.receive(wide, 1)
		if !<-ended[produceKey] {
			t.Fatal("a commit has built the response to a wide Produce")
		}
	}
	// A parked fetch keeps the responses behind it in flight.
	c.send(fetchOf(t, tb.Broker, fetchSpec{version: 12, topic: "t", partitions: map[int32]int64{1: 20},
		epoch: -1, minBytes: 1, maxWait: 60_000}), 2)
	narrow := produceToPartitions(t, tb.Broker, 1)
	for range 20 {
		c.send(narrow, 3)
		if !<-ended[produceKey] {
			t.Fatal("a commit has built the response to a pipelined Produce")
		}
	}
}

func TestLoopsRunWokenWideFetches(t *testing.T) {
	t.Parallel()
	tb, ended := startWatchingLoops(t)
	consumer := tb.dial()
	for range 20 {
		wakeFetch(t, tb, consumer, lonePartitions+1)
		if !<-ended[fetchKey] {
			t.Fatal("a commit has built the response to a wide Fetch")
		}
	}
}

// The loop may still be awake when a commit ends, so one direct answer among the tries is enough.
func TestCommitAnswersALoneRequestItself(t *testing.T) {
	t.Parallel()
	tb, ended := startWatchingLoops(t)
	c := tb.dial()
	produce := produceToPartitions(t, tb.Broker, 1)
	testutil.Await(t, "a commit has answered a Produce", func() bool {
		c.send(produce, 1)
		c.receive(produce, 1)
		return !<-ended[produceKey]
	})
	testutil.Await(t, "a commit has answered a Fetch", func() bool {
		wakeFetch(t, tb, c, 1)
		return !<-ended[fetchKey]
	})
}
