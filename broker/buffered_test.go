package broker

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/codec/batch"
	"kaas/internal/budget"
	"kaas/internal/testkit/testutil"
	"kaas/logstore"
)

// newBufferingBroker has a topic t of two partitions, and a journal that is ready.
func newBufferingBroker(t *testing.T, tailBytes int64) (*Broker, *budget.Share) {
	tails := budget.NewShare("tails", tailBytes)
	o := logstore.Options{JournalBytes: 1 << 20, Memory: &budget.Budget{Tails: tails}}
	b := newDataBrokerWith(t, o, testTopics{"t": 2, "warm": 1})
	testutil.Await(t, "appends are buffered", func() bool {
		put(t, b, "warm", 0, "x")
		return tails.UsedBytes() > 0
	})
	return b, tails
}

// Rolls and a small share make requests leave the loop, also between their two partitions.
func TestProduceKeepsItsOrderAcrossRoutes(t *testing.T) {
	t.Parallel()
	b, tails := newBufferingBroker(t, 8<<10)
	for partition := range int32(2) {
		log := b.Store.Get("t", partition)
		c := *log.Config()
		c.SegmentBytes, c.LogAppendTime = 100<<10, partition == 1
		log.SetConfig(c)
	}
	c := testConnection()
	for first := 0; first < 300; first += clientWindow {
		var requests []*kmsg.ProduceRequest
		var sinks []*replySink
		for i := first; i < first+clientWindow; i++ {
			value := strings.Repeat("v", []int{10, 1000, 10, 10_000, 10, 3000, 40_000}[i%7])
			records := buildBatch(batch.Builder{HasProducer: true, ProducerID: 1, BaseSequence: int32(i)}, value)
			request := produceOne(t, b, 9, []int16{-1, -1, -1, 1}[i%4], "t", 0, records)
			second := produceOne(t, b, 9, -1, "t", 1, records).Topics[0].Partitions[0]
			request.Topics[0].Partitions = append(request.Topics[0].Partitions, second)
			requests, sinks = append(requests, request), append(sinks, send(t, b, c, request))
		}
		for i, request := range requests {
			for _, p := range receive[*kmsg.ProduceResponse](t, request, sinks[i]).Topics[0].Partitions {
				if p.ErrorCode != 0 || p.BaseOffset != int64(first+i) {
					t.Fatalf("request %d: %+v", first+i, p)
				}
			}
		}
	}
	if tails.Usage().Waits == 0 {
		t.Error("the share was never full")
	}
}
