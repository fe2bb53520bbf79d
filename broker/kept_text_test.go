package broker

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/codec/batch"
	"kaas/coord/share"
	"kaas/internal/testkit/testutil"
)

func TestIdleConnectionsKeepNoLongText(t *testing.T) {
	const connections, textBytes = 50, 30_000
	tb := startBroker(t, nil)
	records := buildBatch(batch.Builder{Transactional: true, HasProducer: true, ProducerID: 5}, "x")
	requests := func(text string) []kmsg.Request {
		topic := kmsg.ProduceRequestTopic{
			Topic:      "unknown",
			Partitions: []kmsg.ProduceRequestTopicPartition{{Records: records}},
		}
		return []kmsg.Request{
			&kmsg.ApiVersionsRequest{Version: 3, ClientSoftwareName: text, ClientSoftwareVersion: text},
			&kmsg.ProduceRequest{Version: 9, Acks: 1, TransactionID: &text,
				Topics: []kmsg.ProduceRequestTopic{topic}},
			&kmsg.ShareFetchRequest{Version: 1, GroupID: &text, MemberID: new("m"), MaxRecords: 1},
			&kmsg.ShareAcknowledgeRequest{Version: 1, GroupID: &text, MemberID: new("m"),
				ShareSessionEpoch: -1},
		}
	}
	var all []*rawConn
	for range connections {
		all = append(all, tb.dial())
	}
	heapAfter := func(text func(int) string) int64 {
		for i, c := range all {
			for _, request := range requests(text(i)) {
				c.send(request, 1)
				c.receive(request, 1)
			}
		}
		return testutil.LiveHeapBytes()
	}
	short := heapAfter(func(i int) string { return fmt.Sprint(i) })
	long := heapAfter(func(i int) string { return fmt.Sprint(i, strings.Repeat("x", textBytes)) })
	if each := (long - short) / connections; each > textBytes/2 {
		t.Errorf("each connection keeps %d bytes more", each)
	}
}

func TestShareGroupWithALongNameLeavesTheMemory(t *testing.T) {
	t.Parallel()
	f := newShareFixture(t, 1)
	group := strings.Repeat("g", 1_000)
	f.store.Initialize(share.Key{Group: group, TopicID: f.topic}, 1, 0, func(*kerr.Error) {})
	f.produce(0, 1, 1)
	c := f.consumer("a")
	fetch := c.fetchRequest(1)
	fetch.GroupID = &group
	c.start(fetch).is("p0 0-0#1 [0-0]")
	c.epoch = -1
	last := c.ackRequest()
	last.GroupID = &group
	c.start(last).is("")
	f.awaitLoaded(1)
	c.disconnect()
	f.awaitLoaded(0)
}
