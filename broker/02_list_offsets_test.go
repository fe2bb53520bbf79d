package broker

import (
	"runtime"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/codec/batch"
	"kaas/internal/delay"
)

type offsetQuery struct {
	partition    int32
	timestamp    int64
	currentEpoch int32
}

func listOffsetsOf(version int16, topic string, queries ...offsetQuery) *kmsg.ListOffsetsRequest {
	request := kmsg.NewPtrListOffsetsRequest()
	request.SetVersion(version)
	request.ReplicaID = -1
	rt := kmsg.NewListOffsetsRequestTopic()
	rt.Topic = topic
	for _, q := range queries {
		p := kmsg.NewListOffsetsRequestTopicPartition()
		p.Partition, p.Timestamp, p.CurrentLeaderEpoch = q.partition, q.timestamp, q.currentEpoch
		rt.Partitions = append(rt.Partitions, p)
	}
	request.Topics = append(request.Topics, rt)
	return request
}

func listOffsetsNow(t testing.TB, b *Broker, request *kmsg.ListOffsetsRequest) []kmsg.ListOffsetsResponseTopicPartition {
	t.Helper()
	return receive[*kmsg.ListOffsetsResponse](t, request, send(t, b, testConnection(), request)).Topics[0].Partitions
}

// The table is what Apache Kafka 4.4 answers.
func TestListOffsetsInEveryVersion(t *testing.T) {
	t.Parallel()
	b := newDataBroker(t, testTopics{"t": 1, "empty": 1})
	builder := batch.Builder{}
	for _, ms := range []int64{5000, 9000, 7000} {
		builder.Append(ms, nil, []byte("x"))
	}
	records, err := builder.Build(nil)
	if err != nil {
		t.Fatal(err)
	}
	put(t, b, "t", 0, "first") // now
	request := produceOne(t, b, 9, -1, "t", 0, records)
	receive[*kmsg.ProduceResponse](t, request, send(t, b, testConnection(), request))
	unsupported := kerr.UnsupportedVersion.Code
	for version := int16(1); version <= 11; version++ {
		for _, tc := range []struct {
			timestamp int64
			since     int16 // version that knows it
			offset    int64
			epoch     int32
			stamped   bool
		}{
			{timestampLatest, 1, 4, 0, false},
			{timestampEarliest, 1, 0, 0, false},
			{timestampMax, 7, 0, 0, true},
			{timestampEarliestLocal, 8, 0, 0, false},
			{timestampLatestTiered, 9, -1, -1, false},
			{timestampEarliestToUpload, 11, -1, -1, false},
			{-7, 99, -1, -1, false},
			{0, 1, 0, 0, true},
			{time.Now().UnixMilli() + 1_000_000, 1, -1, -1, false},
		} {
			got := listOffsetsNow(t, b, listOffsetsOf(version, "t", offsetQuery{0, tc.timestamp, -1}))[0]
			if version < tc.since {
				if got.ErrorCode != unsupported || got.Offset != -1 || got.Timestamp != -1 {
					t.Fatalf("v%d %d: %+v, want error %d", version, tc.timestamp, got, unsupported)
				}
				continue
			}
			if got.ErrorCode != 0 || got.Offset != tc.offset || (got.Timestamp != -1) != tc.stamped {
				t.Fatalf("v%d %d: %+v, want offset %d", version, tc.timestamp, got, tc.offset)
			}
			if version >= listOffsetsWithLeaderEpoch && got.LeaderEpoch != tc.epoch {
				t.Fatalf("v%d %d: leader epoch %d, want %d", version, tc.timestamp, got.LeaderEpoch, tc.epoch)
			}
		}
	}
	for timestamp, want := range map[int64]int64{timestampLatest: 0, timestampEarliest: 0, timestampMax: -1, 0: -1} {
		if got := listOffsetsNow(t, b, listOffsetsOf(7, "empty", offsetQuery{0, timestamp, -1}))[0]; got.ErrorCode != 0 || got.Offset != want {
			t.Fatalf("empty partition, %d: %+v", timestamp, got)
		}
	}
}

func TestListOffsetsErrors(t *testing.T) {
	t.Parallel()
	b := newDataBroker(t, testTopics{"t": 2})
	got := listOffsetsNow(t, b, listOffsetsOf(7, "t", offsetQuery{0, timestampLatest, -1}, offsetQuery{0, timestampEarliest, -1},
		offsetQuery{5, timestampLatest, -1}, offsetQuery{1, timestampLatest, 99}))
	if len(got) != 3 || got[0].ErrorCode != kerr.InvalidRequest.Code || got[1].ErrorCode != kerr.UnknownTopicOrPartition.Code || got[2].ErrorCode != kerr.UnknownLeaderEpoch.Code {
		t.Fatalf("%+v", got)
	}
	if got := listOffsetsNow(t, b, listOffsetsOf(7, "nope", offsetQuery{0, timestampLatest, -1})); got[0].ErrorCode != kerr.UnknownTopicOrPartition.Code {
		t.Fatalf("%+v", got)
	}
	b.Authorizer = deny{"DESCRIBE TOPIC t": true}
	if got := listOffsetsNow(t, b, listOffsetsOf(7, "t", offsetQuery{0, 5, -1})); got[0].ErrorCode != kerr.TopicAuthorizationFailed.Code || got[0].Offset != -1 {
		t.Fatalf("%+v", got)
	}
}

func TestOffsetForLeaderEpochInEveryVersion(t *testing.T) {
	t.Parallel()
	b := newDataBroker(t, testTopics{"t": 1})
	put(t, b, "t", 0, "a", "b")
	for version := int16(2); version <= 4; version++ {
		for _, tc := range []struct {
			partition, epoch, current int32
			wantEpoch                 int32
			wantEnd                   int64
			code                      int16
		}{
			{0, -1, -1, -1, -1, 0},
			{0, -2, -1, -2, 0, 0},
			{0, 0, -2, -1, -1, kerr.FencedLeaderEpoch.Code},
			{0, 0, -1, 0, 2, 0},
			{0, 0, 0, 0, 2, 0},
			{0, 1, -1, -1, -1, 0},
			{0, 0, 4, -1, -1, kerr.UnknownLeaderEpoch.Code},
			{3, 0, -1, -1, -1, kerr.UnknownTopicOrPartition.Code},
		} {
			request := kmsg.NewPtrOffsetForLeaderEpochRequest()
			request.SetVersion(version)
			request.ReplicaID = -1
			rt := kmsg.NewOffsetForLeaderEpochRequestTopic()
			rt.Topic = "t"
			p := kmsg.NewOffsetForLeaderEpochRequestTopicPartition()
			p.Partition, p.LeaderEpoch, p.CurrentLeaderEpoch = tc.partition, tc.epoch, tc.current
			rt.Partitions = append(rt.Partitions, p)
			request.Topics = append(request.Topics, rt)
			got := receive[*kmsg.OffsetForLeaderEpochResponse](t, request, send(t, b, testConnection(), request)).Topics[0].Partitions[0]
			if got.ErrorCode != tc.code || got.LeaderEpoch != tc.wantEpoch || got.EndOffset != tc.wantEnd {
				t.Fatalf("v%d %+v: %+v", version, tc, got)
			}
		}
	}
}

// Requests that are too large for the event loop are answered by the workers.
func TestLargeOffsetRequestsLeaveTheLoop(t *testing.T) {
	t.Parallel()
	b := newDataBroker(t, testTopics{"t": 1})
	queries := make([]offsetQuery, 8000)
	for i := range queries {
		queries[i] = offsetQuery{int32(i), timestampLatest, -1}
	}
	list := listOffsetsOf(7, "t", queries...)
	epochs := kmsg.NewPtrOffsetForLeaderEpochRequest()
	epochs.SetVersion(4)
	topic := kmsg.NewOffsetForLeaderEpochRequestTopic()
	topic.Topic = "t"
	topic.Partitions = make([]kmsg.OffsetForLeaderEpochRequestTopicPartition, 8000)
	epochs.Topics = append(epochs.Topics, topic)
	if got := listOffsetsNow(t, b, list); len(got) != 8000 || got[0].ErrorCode != 0 || got[7999].ErrorCode != kerr.UnknownTopicOrPartition.Code {
		t.Fatalf("%d answers", len(got))
	}
	if got := receive[*kmsg.OffsetForLeaderEpochResponse](t, epochs, send(t, b, testConnection(), epochs)); len(got.Topics[0].Partitions) != 8000 {
		t.Fatalf("%d answers", len(got.Topics[0].Partitions))
	}
	resume := occupyColdWorkers(b)
	listed, asked := send(t, b, testConnection(), list), send(t, b, testConnection(), epochs)
	if isEnded(listed) || isEnded(asked) {
		t.Error("a large request did not wait for a cold worker")
	}
	close(resume)
	receive[*kmsg.ListOffsetsResponse](t, list, listed)
	receive[*kmsg.OffsetForLeaderEpochResponse](t, epochs, asked)
}

// occupyColdWorkers keeps them busy until the channel is closed.
func occupyColdWorkers(b *Broker) chan struct{} {
	resume := make(chan struct{})
	for range fetchColdWorkers {
		b.data.cold.Push(&delay.Job{Run: func() { <-resume }})
	}
	return resume
}

// A client that has appended without waiting for the commit finds its records
// below the end offset that it asks for next.
func TestListOffsetsCoversWhatWasAppendedBefore(t *testing.T) {
	t.Parallel()
	b := newDataBroker(t, testTopics{"t": 1})
	c := testConnection()
	for i := range int64(200) {
		request := produceOne(t, b, 9, 1, "t", 0, testBatch("v"))
		receive[*kmsg.ProduceResponse](t, request, send(t, b, c, request))
		query := listOffsetsOf(4, "t", offsetQuery{partition: 0, timestamp: timestampLatest, currentEpoch: -1})
		if got := listOffsetsNow(t, b, query)[0].Offset; got != i+1 {
			t.Fatalf("the end offset after %d appends is %d", i+1, got)
		}
	}
}

// The record with the largest timestamp is nowhere while its transaction is open, for who reads committed records only: Kafka 4.4 does not
// look for the next one.
func TestLargestTimestampInAnOpenTransaction(t *testing.T) {
	t.Parallel()
	b := newDataBroker(t, testTopics{"t": 1, "u": 1})
	// Without any timestamp it is the first record.
	timeless := batch.Builder{}
	timeless.Append(-1, nil, []byte("x"))
	timeless.Append(-1, nil, []byte("y"))
	records, err := timeless.Build(nil)
	if err != nil {
		t.Fatal(err)
	}
	produce := produceOne(t, b, 9, -1, "u", 0, records)
	for _, want := range []int64{-1, 0} {
		if got := listOffsetsNow(t, b, listOffsetsOf(7, "u", offsetQuery{0, timestampMax, -1}))[0]; got.Offset != want || got.Timestamp != -1 || got.LeaderEpoch != int32(want) {
			t.Fatalf("without timestamps: %+v, want offset %d", got, want)
		}
		if want < 0 {
			receive[*kmsg.ProduceResponse](t, produce, send(t, b, testConnection(), produce))
		}
	}
	log := b.catalog.Topic("t").Partitions[0].Log
	put(t, b, "t", 0, "plain")
	for put := time.Now().UnixMilli(); time.Now().UnixMilli() == put; { // the next one is of a later millisecond
		runtime.Gosched()
	}
	transactional(t, log, 1, 0, "open")
	awaitCommitted(t, log)
	request := listOffsetsOf(7, "t", offsetQuery{0, timestampMax, -1})
	if got := listOffsetsNow(t, b, request)[0]; got.Offset != 1 {
		t.Fatalf("uncommitted: %+v", got)
	}
	if got := listOffsetsNow(t, b, isolated(request))[0]; got.Offset != -1 || got.Timestamp != -1 || got.ErrorCode != 0 {
		t.Fatalf("committed, open: %+v", got)
	}
	endTransaction(t, log, 1, true)
	awaitCommitted(t, log)
	if got := listOffsetsNow(t, b, isolated(request))[0]; got.Offset < 1 {
		t.Fatalf("committed, ended: %+v", got)
	}
}
