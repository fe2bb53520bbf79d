//go:build !race

package broker

import (
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/codec"
	"kaas/internal/bufpool"
)

// A refusal is built while the response that was too large is still in memory. Lists that grow
// by append exceed these bounds. The test counts the process's allocations, so it is not parallel.
func TestRefusalOfALargeReadIsSmall(t *testing.T) {
	const entries = 100_000
	b := newGroupBroker(t)
	apis := b.coordinators.APIs()
	ids := make([]string, entries)
	for request, maxBytes := range map[kmsg.Request]uint64{
		&kmsg.DescribeGroupsRequest{Groups: ids}:                   450,
		&kmsg.ConsumerGroupDescribeRequest{Groups: ids}:            450,
		&kmsg.ShareGroupDescribeRequest{Version: 1, GroupIDs: ids}: 450,
		&kmsg.StreamsGroupDescribeRequest{Groups: ids}:             450,
		&kmsg.DescribeTransactionsRequest{TransactionalIDs: ids}:   300,
		&kmsg.DescribeShareGroupOffsetsRequest{
			Groups: make([]kmsg.DescribeShareGroupOffsetsRequestGroup, entries),
		}: 250,
		&kmsg.DescribeProducersRequest{
			Topics: []kmsg.DescribeProducersRequestTopic{{Partitions: make([]int32, entries)}},
		}: 500,
	} {
		api := &apis[slices.IndexFunc(apis, func(a codec.API) bool { return a.Key == request.Key() })]
		wire := kmsg.NewRequestFormatter().AppendRequest(nil, request, 1)[4:]
		frame := bufpool.Get(len(wire))
		copy(frame.B, wire)
		header, body, err := codec.ParseHeader(frame.B)
		if err != nil {
			t.Fatal(err)
		}
		sink := newReplySink()
		refused := codec.NewRequest(api, header, body, frame, testSession(), sink, time.Time{}, b)

		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		api.Refuse(refused, kerr.InvalidRequest.Code, 0)
		<-sink.ended
		runtime.ReadMemStats(&after)
		if sink.closed != nil || len(sink.reply) < entries {
			t.Fatalf("%s: %d bytes, %v", api.Name, len(sink.reply), sink.closed)
		}
		perEntry := (after.TotalAlloc - before.TotalAlloc) / entries
		if perEntry > maxBytes {
			t.Errorf("%s allocates %d bytes per entry, want at most %d", api.Name, perEntry, maxBytes)
		}
	}
}
