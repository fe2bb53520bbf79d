package broker

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/codec/batch"
	"kaas/internal/limits"
	"kaas/internal/testkit/testutil"
)

// holdDecoders keeps all decoders busy until release is called.
func holdDecoders(t *testing.T, b *Broker) (release func()) {
	decoders := &b.data.decoders
	for range cap(decoders.busy) {
		decoders.acquire()
	}
	release = sync.OnceFunc(func() {
		for range cap(decoders.busy) {
			decoders.release()
		}
	})
	t.Cleanup(release)
	return release
}

// A batch that inflates leaves the event loop. Later requests of its connection wait for it, those of others do not.
func TestInflatingBatchLeavesTheLoop(t *testing.T) {
	t.Parallel()
	b := newDataBroker(t, testTopics{"t": 1})
	release := holdDecoders(t, b)
	zstd := func(value string) *kmsg.ProduceRequest {
		return produceOne(t, b, 9, 1, "t", 0, buildBatch(batch.Builder{Compression: batch.Zstd}, value))
	}
	c, other := dialRaw(t, serve(t, b, b.Logger)), testConnection()
	large, small, end := zstd(strings.Repeat("a", validateInlinePlainBytes)), zstd("b"), listOffsetsOf(7, "t", offsetQuery{timestamp: timestampLatest, currentEpoch: -1})
	c.sendAll(large, small, end)
	awaitInFlight(t, b, 3)
	if a := receive[*kmsg.ProduceResponse](t, small, send(t, b, other, small)).Topics[0].Partitions[0]; a.ErrorCode != 0 || a.BaseOffset != 0 {
		t.Fatalf("another connection: %+v", a)
	}
	if b.requestsInFlight() != 3 {
		t.Fatal("a request was answered before the decoders were free")
	}
	release()
	for i := range 2 {
		if a := c.receive(small, int32(i)).(*kmsg.ProduceResponse).Topics[0].Partitions[0]; a.ErrorCode != 0 || a.BaseOffset != int64(i+1) {
			t.Errorf("request %d: %+v", i, a)
		}
	}
	if a := c.receive(end, 2).(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0]; a.ErrorCode != 0 || a.Offset != 3 {
		t.Errorf("the end offset behind the batches: %+v", a)
	}
}

// A request that takes several turns of a worker has each partition judged by itself.
func TestValidationInSeveralTurns(t *testing.T) {
	t.Parallel()
	b := newDataBroker(t, testTopics{"t": 4})
	good := buildBatch(batch.Builder{Compression: batch.LZ4}, strings.Repeat("a", validateTurnBytes))
	request := produceOne(t, b, 9, -1, "t", 0, good)
	for i, records := range [][]byte{resummed(slices.Clone(good[:len(good)-20])), testBatch("plain"), good} {
		request.Topics[0].Partitions = append(request.Topics[0].Partitions, kmsg.ProduceRequestTopicPartition{Partition: int32(i + 1), Records: records})
	}
	for i, a := range receive[*kmsg.ProduceResponse](t, request, send(t, b, testConnection(), request)).Topics[0].Partitions {
		if i == 1 && (a.ErrorCode != kerr.InvalidRecord.Code || a.ErrorMessage == nil || !strings.Contains(*a.ErrorMessage, "LZ4")) || i != 1 && a.ErrorCode != 0 {
			t.Errorf("partition %d: %+v", i, a)
		}
	}
}

func TestRecordErrorsAreBounded(t *testing.T) {
	t.Parallel()
	b := newDataBroker(t, testTopics{})
	if err := b.TopicCreator.EnsureTopic(t.Context(), "c", 4, map[string]string{"cleanup.policy": "compact"}); err != nil {
		t.Fatal(err)
	}
	keyless := make([]string, 2*limits.RecordErrors)
	request := produceOne(t, b, 9, -1, "c", 0, testBatch(keyless...))
	for partition := int32(1); partition < 4; partition++ {
		records := buildBatch(batch.Builder{Compression: batch.Compression(partition % 3)}, keyless...)
		request.Topics[0].Partitions = append(request.Topics[0].Partitions, kmsg.ProduceRequestTopicPartition{Partition: partition, Records: records})
	}
	named := 0
	for _, a := range receive[*kmsg.ProduceResponse](t, request, send(t, b, testConnection(), request)).Topics[0].Partitions {
		if a.ErrorCode != kerr.InvalidRecord.Code || len(a.ErrorRecords) == 0 || !strings.Contains(*a.ErrorMessage, fmt.Sprint(len(keyless), " record errors")) {
			t.Errorf("partition %d: error %d, %d record errors", a.Partition, a.ErrorCode, len(a.ErrorRecords))
		}
		named += len(a.ErrorRecords)
	}
	if named != limits.RecordErrors+3 {
		t.Errorf("%d records are named", named)
	}
}

func TestValidationDoesNotAllocate(t *testing.T) {
	testutil.SkipUnderRace(t)
	b := newDataBroker(t, testTopics{"t": 1})
	for codec := range batch.Zstd + 1 {
		produce := repeated(t, b, produceOne(t, b, 9, 1, "t", 0, buildBatch(batch.Builder{Compression: codec}, strings.Repeat("value ", 50), "another")))
		for range 100 {
			produce()
		}
		if n := testing.AllocsPerRun(200, produce); n != 0 {
			t.Errorf("codec %d: %v allocations a request", codec, n)
		}
	}
}

func TestDecodersFollowProcessorsAndMemory(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		processors int
		limitBytes int64
		want       int
	}{{1, 0, 2}, {4, 128 << 20, 4}, {66, 128 << 20, 8}, {66, 1 << 30, 8}, {66, 4 << 30, 32}, {66, 64 << 30, 66}} {
		if got := decoderCount(c.processors, c.limitBytes); got != c.want {
			t.Errorf("%d processors in %d MiB: %d decoders, want %d", c.processors, c.limitBytes>>20, got, c.want)
		}
	}
}
