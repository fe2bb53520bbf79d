//go:build e2e

package e2e

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"kaas/internal/testkit/harness"
	"kaas/internal/testkit/testutil"
)

// A consumer that is behind has a worker for each of its partitions, whose handler takes 2 ms. The
// clients here fetch again only when the workers have finished a response.
const (
	backlogTopic      = "backlog"
	backlogPartitions = 8
	handlerTime       = 2 * time.Millisecond
	// kafkasSendBuffer is in Kafka's sample server.properties.
	kafkasSendBuffer = "socket.send.buffer.bytes=102400"
)

// workTimes are the seconds since the first record, and the seconds in all handlers.
type workTimes struct{ elapsed, busy float64 }

// A backlogClient handles so many records in a new group.
type backlogClient func(t *testing.T, b *harness.Broker, records int) workTimes

func backlogClients(t *testing.T) map[string]backlogClient {
	goClients := buildGoClients(t)
	timesOf := func(t *testing.T, output string) (times workTimes) {
		_, err := fmt.Sscan(output, &times.elapsed, &times.busy)
		must(t, err)
		return times
	}
	return map[string]backlogClient{
		"franz-go": workWithFranz,
		"sarama": func(t *testing.T, b *harness.Broker, records int) workTimes {
			return timesOf(t, run(t, nil, goClients, "-client", "sarama", "-broker", b.Address,
				"-topic", backlogTopic, "-records", fmt.Sprint(records), "work"))
		},
		"kafkajs": func(t *testing.T, b *harness.Broker, records int) workTimes {
			node := needProgram(t, "node", "micromamba install nodejs=26")
			return timesOf(t, run(t, nil, "env", "NODE_PATH="+installedClients(t)+"/node_modules", node,
				fromRoot(t, "e2e/clients/kafkajs_workers.js"), b.Address, backlogTopic, fmt.Sprint(records)))
		},
	}
}

func workWithFranz(t *testing.T, b *harness.Broker, records int) workTimes {
	client := b.Client(t, kgo.ConsumeTopics(backlogTopic), kgo.ConsumerGroup(fmt.Sprint("franz-", time.Now().UnixNano())))
	defer client.Close()
	var taken, busy atomic.Int64
	var first time.Time
	for taken.Load() < int64(records) {
		fetches := client.PollFetches(testContext(t))
		must(t, fetches.Err())
		if first.IsZero() {
			first = time.Now()
		}
		var workers sync.WaitGroup
		fetches.EachPartition(func(p kgo.FetchTopicPartition) {
			workers.Go(func() {
				for i := 0; i < len(p.Records) && taken.Add(1) <= int64(records); i++ {
					began := time.Now()
					time.Sleep(handlerTime)
					busy.Add(int64(time.Since(began)))
				}
			})
		})
		workers.Wait()
	}
	return workTimes{time.Since(first).Seconds(), time.Duration(busy.Load()).Seconds()}
}

// writeBacklog writes records of 1,000 bytes, in batches of 16 KiB.
func writeBacklog(t *testing.T, b *harness.Broker, records int) {
	b.CreateTopic(t, backlogTopic, backlogPartitions, nil)
	awaitInternalTopics(t, b)
	client := b.Client(t, kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(16<<10))
	backlog, value := make([]*kgo.Record, records), make([]byte, 1000)
	for i := range backlog {
		backlog[i] = &kgo.Record{Topic: backlogTopic, Partition: int32(i % backlogPartitions), Value: value}
	}
	must(t, client.ProduceSync(testContext(t), backlog...).FirstErr())
}

// The number of busy workers hardly depends on the machine's load, which slows the handlers too. It
// is about 1 if a response has only one partition.
func TestBacklogKeepsAllWorkersBusy(t *testing.T) {
	t.Parallel()
	const records, leastWorkers = 12_000, 3
	b := startBrokerWithoutDisk(t, kafkasSendBuffer, "offsets.topic.num.partitions=1")
	writeBacklog(t, b, 2*records)
	for name, work := range backlogClients(t) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			times := work(t, b, records)
			workers := times.busy / times.elapsed
			t.Logf("%.0f records a second, %.1f busy workers", records/times.elapsed, workers)
			if workers < leastWorkers {
				t.Errorf("%.1f of %d workers are busy", workers, backlogPartitions)
			}
		})
	}
}

// It compares rates, so it does not run in parallel with other tests.
func TestBacklogRateAsKafka(t *testing.T) {
	testutil.Nightly(t, "measures three clients on three brokers, for a minute and a half")
	const records, leastRatio = 24_000, 0.8
	const oneShard = "offsets.topic.num.partitions=1"
	kafka := startReference(t, oneShard)
	brokers := map[string]*harness.Broker{
		"kaas":                          startBroker(t, oneShard),
		"kaas with " + kafkasSendBuffer: startBroker(t, oneShard, kafkasSendBuffer),
	}
	writeBacklog(t, kafka, 2*records)
	for _, b := range brokers {
		writeBacklog(t, b, 2*records)
	}
	for client, work := range testutil.Sorted(backlogClients(t)) {
		t.Run(client, func(t *testing.T) {
			want := records / work(t, kafka, records).elapsed
			t.Logf("Kafka: %.0f records a second", want)
			for name, b := range testutil.Sorted(brokers) {
				got := records / work(t, b, records).elapsed
				t.Logf("%s: %.0f records a second", name, got)
				if got < leastRatio*want {
					t.Errorf("%s reaches %.0f %% of Kafka's rate", name, 100*got/want)
				}
			}
		})
	}
}
