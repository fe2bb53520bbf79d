package broker

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/internal/testkit/testutil"
)

// Produces that came at once wake a fetch of several partitions once, at their end: it finds the news of all of them. An
// append of another loop meanwhile relies on that, too.
func TestWakesAreDeferredToTheEndOfFrames(t *testing.T) {
	t.Parallel()
	b := newDataBroker(t, testTopics{"t": 3})
	topic := b.catalog.Topic("t")
	for i := range topic.Partitions {
		log := topic.Partitions[i].Log
		config := *log.Config()
		config.FlushMessages = 1 << 40 // visible at once
		log.SetConfig(config)
	}
	request := fetchOf(t, b, fetchSpec{version: 11, topic: "t", partitions: map[int32]int64{0: 0, 1: 0, 2: 0}, epoch: -1, minBytes: 1, maxWait: 600_000})
	sink := send(t, b, testConnection(), request)
	producer := testConnection()
	for partition := range int32(3) {
		c := producer
		if producer.inFrame = partition < 2; partition == 2 {
			c = testConnection() // of another loop
			topic.Partitions[2].Fetches.DeferWakes()
		}
		produce := produceOne(t, b, 9, 1, "t", partition, testBatch("x"))
		receive[*kmsg.ProduceResponse](t, produce, send(t, b, c, produce))
		if isEnded(sink) {
			t.Fatal("answered before the end of what came at once")
		}
	}
	topic.Partitions[2].Fetches.EndDeferral()
	producer.wakes.wake(b)
	for _, p := range receive[*kmsg.FetchResponse](t, request, sink).Topics[0].Partitions {
		if values, _ := valuesOf(t, p.RecordBatches); len(values) != 1 {
			t.Errorf("partition %d: %d records, want 1", p.Partition, len(values))
		}
	}
	if len(producer.wakes.partitions) != 0 {
		t.Error("a wake is left")
	}
	assertNothingParked(t, b)
}

// Readers follow several partitions by long-polls with random bounds while
// writers append, connections close and sessions come and go: every record
// arrives once, in order, and nothing stays parked.
func TestReadersFollowWriters(t *testing.T) {
	t.Parallel()
	const partitions, perPartition, readers = 4, 150, 6
	b := newDataBroker(t, testTopics{"t": partitions})
	seed := testutil.Seed(t)
	var wait sync.WaitGroup
	for p := range int32(partitions) {
		wait.Go(func() {
			random := rand.New(rand.NewPCG(seed, uint64(p)))
			for i := range perPartition {
				put(t, b, "t", p, fmt.Sprintf("%d", i))
				if random.IntN(20) == 0 {
					runtime.Gosched()
				}
			}
		})
	}
	for reader := range readers {
		wait.Go(func() { followAll(t, b, rand.New(rand.NewPCG(seed, uint64(100+reader))), partitions, perPartition) })
	}
	wait.Wait()
	assertNothingParked(t, b)
}

func followAll(t *testing.T, b *Broker, random *rand.Rand, partitions int32, count int64) {
	next := make(map[int32]int64)
	for p := range partitions {
		next[p] = 0
	}
	session := sessionClient{version: int16(7 + random.IntN(12))}
	c := testConnection()
	for {
		asked := make(map[int32]int64)
		for p, offset := range next {
			if offset < count {
				asked[p] = offset
			}
		}
		if len(asked) == 0 {
			return
		}
		spec := fetchSpec{version: session.version, topic: "t", partitions: asked, epoch: -1, minBytes: int32(1 + random.IntN(300)), maxWait: int32(1 + random.IntN(30)), isolation: int8(random.IntN(2))}
		request := fetchOf(t, b, spec)
		sink := send(t, b, c, request)
		if random.IntN(10) == 0 {
			// The connection goes while the fetch waits, or just after.
			c.fetches.Close()
			c = testConnection()
			waitFor(t, sink)
			continue
		}
		got := receive[*kmsg.FetchResponse](t, request, sink)
		for p, answer := range partitionsOf(got) {
			if answer.ErrorCode != 0 {
				t.Errorf("error %d", answer.ErrorCode)
				return
			}
			values, offsets := valuesOf(t, answer.RecordBatches)
			for i, value := range values {
				if offsets[i] != next[p] || value != fmt.Sprint(offsets[i]) {
					t.Errorf("partition %d: value %q at %d, want %d", p, value, offsets[i], next[p])
					return
				}
				next[p]++
			}
		}
	}
}
