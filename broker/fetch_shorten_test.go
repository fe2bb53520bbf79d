package broker

import (
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/auth/quota"
	"kaas/codec"
	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/meta/config"
)

// fillBacklog gives each partition of topic t so many batches, and returns a fetch of them all.
func fillBacklog(t *testing.T, b *Broker, batchBytes int, batches ...int) fetchSpec {
	spec := fetchSpec{version: 12, topic: "t", partitions: map[int32]int64{}, epoch: -1, minBytes: 1}
	for p, count := range batches {
		spec.partitions[int32(p)] = 0
		for range count {
			put(t, b, "t", int32(p), strings.Repeat("x", batchBytes))
		}
	}
	return spec
}

// countBatches counts what a response has of each partition, whose batches have one record.
func countBatches(t *testing.T, response *kmsg.FetchResponse) (batches []int, sum int) {
	for _, p := range response.Topics[0].Partitions {
		values, _ := valuesOf(t, p.RecordBatches)
		batches, sum = append(batches, len(values)), sum+len(values)
	}
	return batches, sum
}

func TestFetchIsFilledUpToTheClientsLimits(t *testing.T) {
	t.Parallel()
	for _, sendBuffer := range []int32{640 << 10, 100 << 10, -1} {
		b := newDataBroker(t, testTopics{"t": 3}, func(c *config.Broker) { c.SocketSendBufferBytes = sendBuffer })
		spec := fillBacklog(t, b, 250_000, 5, 5, 5)
		if batches, sum := countBatches(t, fetchNow(t, b, spec)); sum != 3*4 {
			t.Errorf("a send buffer of %d bytes: batches by partition: %v", sendBuffer, batches)
		}
	}
}

// fetchWithin fetches with a budget for responses.
func fetchWithin(t *testing.T, b *Broker, budget *codec.AnswerBudget, spec fetchSpec) *kmsg.FetchResponse {
	request, sink := fetchOf(t, b, spec), newReplySink()
	r := testRequest(t, b, request, sink)
	r.Answers = budget
	b.handleFetch(r)
	waitFor(t, sink)
	return parseReply[*kmsg.FetchResponse](t, request, sink.reply[4:], 1234)
}

func newNetworkBroker(t *testing.T, partitions int32) *Broker {
	memory := vfs.NewMem()
	t.Cleanup(func() { testutil.Must(t, memory.Close()) })
	return newDataBrokerOn(t, &networkVolume{FS: memory}, testTopics{"t": partitions})
}

func TestMemoryShortensAResponseEvenly(t *testing.T) {
	t.Parallel()
	b := newNetworkBroker(t, 6)
	spec := fillBacklog(t, b, 50_000, 20, 20, 0, 20, 20, 1)
	budget := &codec.AnswerBudget{LimitBytes: 16 << 20} // an eighth of it holds 41 batches
	expect := func(when string, each int) {
		t.Helper()
		batches, sum := countBatches(t, fetchWithin(t, b, budget, spec))
		for _, p := range []int{0, 1, 3, 4} {
			if batches[p] < each-1 || batches[5] != 1 || sum > 4*each+1 {
				t.Fatalf("%s: batches by partition: %v, want about %d", when, batches, each)
			}
		}
	}
	expect("alone", 10)

	testutil.Await(t, "the response is released", func() bool { return budget.UsedBytes() == 0 })
	other := otherRequest(budget).CountedBuffer(8 << 20)
	defer other.Release()
	second := otherRequest(budget).CountedBuffer(2560 << 10)
	defer second.Release()
	expect("beside other responses", 5)
}

// The client names its partitions in one order, and has no session that would rotate them.
func TestShortenedResponsesStarveNoPartition(t *testing.T) {
	t.Parallel()
	b := newNetworkBroker(t, 4)
	spec := fillBacklog(t, b, 600_000, 1, 1, 1, 1)
	budget := &codec.AnswerBudget{LimitBytes: 8 << 20}
	served := map[int]bool{}
	for fetches := 0; len(served) < 4; fetches++ {
		batches, sum := countBatches(t, fetchWithin(t, b, budget, spec))
		if sum != 1 || fetches == 200 {
			t.Fatalf("response %d has the batches %v; partitions served: %v", fetches, batches, served)
		}
		for p, count := range batches {
			if count > 0 {
				served[p] = true
			}
		}
	}
}

func TestQuotaShortensAResponseEvenly(t *testing.T) {
	t.Parallel()
	b := newDataBroker(t, testTopics{"t": 4})
	request := fetchOf(t, b, fillBacklog(t, b, 100_000, 10, 10, 10, 10))
	c := testConnection()
	c.quota.Enter(quota.NewManager(func(string) (map[string]float64, bool) {
		return map[string]float64{quota.ConsumerByteRate: 2 << 20}, true
	}), "user", neverMuted{}, nil)
	expect := func(when string, each, all int) {
		t.Helper()
		batches, sum := countBatches(t, receive[*kmsg.FetchResponse](t, request, send(t, b, c, request)))
		if slices.Min(batches) != each || sum != all {
			t.Errorf("%s: batches by partition: %v", when, batches)
		}
	}
	expect("within the quota", 5, 20)
	c.quota.Charge(quota.Consume, 1<<40)
	expect("in debt", 2, 10)
}
