//go:build e2e

package e2e

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"kaas/internal/testkit/harness"
)

// secureSource is one Kafka node. kaas reaches it with TLS and SCRAM. The test's own clients use
// the plaintext listener, as a super user.
type secureSource struct {
	*harness.Broker
	secure string
	ca     *certificateAuthority
}

func startSecureSource(t *testing.T) *secureSource {
	t.Helper()
	s := &secureSource{secure: freeAddress(t), ca: newCertificateAuthority(t)}
	s.Broker = startReference(t,
		"listeners=PLAINTEXT://{address},SASL_SSL://"+s.secure,
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SASL_SSL:SASL_SSL,CONTROLLER:PLAINTEXT",
		"ssl.keystore.type=PEM", "ssl.keystore.location="+s.ca.issue(t, "source", time.Hour),
		"sasl.enabled.mechanisms=SCRAM-SHA-512",
		"listener.name.sasl_ssl.scram-sha-512.sasl.jaas.config="+jaasModules+"scram.ScramLoginModule required;",
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS",
		// Two defaults that differ from kaas's. No topic overrides them.
		"log.retention.hours=2400", "message.max.bytes=3000000",
		"log.cleaner.backoff.ms=100", "transaction.abort.timed.out.transaction.cleanup.interval.ms=500",
		"offsets.topic.num.partitions=3", "transaction.state.log.num.partitions=2")
	return s
}

// sourceProducer sends what it is given at once in one batch for each partition.
func sourceProducer(t *testing.T, b *harness.Broker, options ...kgo.Opt) *kgo.Client {
	t.Helper()
	return b.Client(t, append([]kgo.Opt{
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ManualFlushing(), kgo.ProducerBatchMaxBytes(3_000_000),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.MetadataMinAge(10 * time.Millisecond),
		kgo.RetryBackoffFn(func(int) time.Duration { return 100 * time.Millisecond }),
	}, options...)...)
}

// sendBatch writes records with a sourceProducer.
func sendBatch(ctx context.Context, producer *kgo.Client, records ...*kgo.Record) error {
	var sent kgo.FirstErrPromise
	for _, r := range records {
		producer.Produce(ctx, r, sent.Promise())
	}
	return errors.Join(producer.Flush(ctx), sent.Err())
}

// numbered makes count records for each of a topic's first partitions.
func numbered(topic string, partitions int32, count int) []*kgo.Record {
	var records []*kgo.Record
	for partition := range partitions {
		for i := range count {
			records = append(records, &kgo.Record{
				Topic: topic, Partition: partition, Key: fmt.Append(nil, "key-", i),
				Value:   fmt.Append(nil, time.Now().UnixNano(), strings.Repeat(" value", 20)),
				Headers: []kgo.RecordHeader{{Key: "number", Value: fmt.Append(nil, i)}},
			})
		}
	}
	return records
}

// inEachOrderPartition makes one record with the value for each partition of orders.
func inEachOrderPartition(value string) []*kgo.Record {
	records := numbered("orders", orderPartitions, 1)
	for _, r := range records {
		r.Value = []byte(value)
	}
	return records
}

// writeOrders puts lastAtSource into the middle of a batch, with a backlog behind it.
func writeOrders(t *testing.T, b *harness.Broker) {
	t.Helper()
	records := numbered("orders", orderPartitions, 137)
	records = append(records, inEachOrderPartition(lastAtSource)...)
	records = append(records, numbered("orders", orderPartitions, 1_000)...)
	must(t, sendBatch(testContext(t), sourceProducer(t, b), records...))
}

// writeCompacted returns when Kafka's cleaner has removed whole batches and parts of others. Each
// key is then left once, so that no cleaner changes the topic again.
func writeCompacted(t *testing.T, b *harness.Broker) {
	t.Helper()
	b.CreateTopic(t, "compacted", 1, map[string]*string{
		"cleanup.policy": ptr("compact"), "segment.ms": ptr("60000"), "min.cleanable.dirty.ratio": ptr("0.01"),
	})
	ctx, producer := testContext(t), sourceProducer(t, b)
	// The timestamps are old, so that the last record begins a new segment.
	old := time.Now().Add(-time.Hour)
	for _, keys := range []string{"a b", "c d e", "a b", "a b", "d f", "a", "b -f"} {
		var records []*kgo.Record
		for _, key := range strings.Fields(keys) {
			r := &kgo.Record{Topic: "compacted", Timestamp: old, Value: []byte(keys)}
			name, tombstone := strings.CutPrefix(key, "-")
			r.Key = []byte(name)
			if tombstone {
				r.Value = nil
			}
			records = append(records, r)
		}
		must(t, sendBatch(ctx, producer, records...))
	}
	must(t, sendBatch(ctx, producer, numbered("compacted", 1, 1)...))
	ranges := offsetRanges(t, b, "compacted")
	eventually(t, time.Minute, func() error {
		var offsets []int64
		for _, r := range readRanges(t, b, ranges, kgo.ReadUncommitted())[topicPartition{"compacted", 0}] {
			offsets = append(offsets, r.Offset)
		}
		if got, want := fmt.Sprint(offsets), "[2 4 9 11 12 13 14]"; got != want {
			return fmt.Errorf("the compacted topic has the offsets %s, want %s", got, want)
		}
		return nil
	})
}

// trim moves the log start of the topic trimmed, whose batches have 100 records.
func trim(t *testing.T, b *harness.Broker, start int64) {
	t.Helper()
	var below kadm.Offsets
	below.AddOffset("trimmed", 0, start, -1)
	deleted, err := b.Admin(t).DeleteRecords(testContext(t), below)
	must(t, errors.Join(err, deleted.Error()))
}

// fillSource writes what the source has before the copy begins, and returns the topics.
func fillSource(t *testing.T, b *harness.Broker, random *rand.Rand) []string {
	t.Helper()
	b.CreateTopic(t, "orders", orderPartitions, nil)
	b.CreateTopic(t, "zstd", 2, map[string]*string{"compression.type": ptr("zstd")})
	b.CreateTopic(t, "stamped", 1, map[string]*string{"message.timestamp.type": ptr("LogAppendTime")})
	b.CreateTopic(t, "ledger", 2, nil)
	for _, topic := range []string{"trimmed", "large", "private"} {
		b.CreateTopic(t, topic, 1, nil)
	}
	writeOrders(t, b)
	ctx, producer := testContext(t), sourceProducer(t, b)
	for range 4 {
		must(t, sendBatch(ctx, producer, numbered("trimmed", 1, 100)...))
	}
	trim(t, b, 150)
	large := make([]byte, 2<<20)
	for i := range large {
		large[i] = byte(random.Uint32())
	}
	must(t, sendBatch(ctx, producer, &kgo.Record{Topic: "large", Value: large}))
	must(t, sendBatch(ctx, producer, append(numbered("large", 1, 3), numbered("private", 1, 10)...)...))
	writeCompacted(t, b)
	return []string{"orders", "zstd", "stamped", "ledger", "trimmed", "large", "compacted"}
}

// startLoad repeats each step on a goroutine of its own. stop lets the current rounds finish.
func startLoad(t *testing.T, steps ...func(ctx context.Context, round int) error) (stop func()) {
	ctx := testContext(t)
	stopped := make(chan struct{})
	var running sync.WaitGroup
	for _, step := range steps {
		running.Go(func() {
			for round := 0; ; round++ {
				if err := step(ctx, round); err != nil {
					if ctx.Err() == nil {
						t.Errorf("the load has failed: %v", err)
					}
					return
				}
				select {
				case <-stopped:
					return
				case <-time.After(100 * time.Millisecond): // paces the load
				}
			}
		})
	}
	stop = sync.OnceFunc(func() {
		close(stopped)
		running.Wait()
	})
	t.Cleanup(stop)
	return stop
}

// plainLoad writes to the first partitions of a topic, with an idempotent producer.
func plainLoad(t *testing.T, b *harness.Broker, topic string, partitions int32, codec kgo.CompressionCodec) func(context.Context, int) error {
	producer := sourceProducer(t, b, kgo.ProducerBatchCompression(codec))
	return func(ctx context.Context, _ int) error {
		return sendBatch(ctx, producer, numbered(topic, partitions, 10)...)
	}
}

// transactionalLoad writes to both partitions of ledger, and aborts every third transaction.
func transactionalLoad(t *testing.T, b *harness.Broker, id string) func(context.Context, int) error {
	producer := sourceProducer(t, b, kgo.TransactionalID(id))
	return func(ctx context.Context, round int) error {
		if err := producer.BeginTransaction(); err != nil {
			return err
		}
		if err := sendBatch(ctx, producer, numbered("ledger", 2, 3)...); err != nil {
			return err
		}
		return producer.EndTransaction(ctx, round%3 != 1)
	}
}

// mustHaveEveryKind keeps the comparison from passing on a source that lacks the hard cases.
func mustHaveEveryKind(t *testing.T, b *harness.Broker) {
	t.Helper()
	ranges := offsetRanges(t, b, "zstd", "stamped", "ledger")
	all := readRanges(t, b, ranges, kgo.ReadUncommitted())
	if attributes := all[topicPartition{"zstd", 0}][0].Attrs; attributes.CompressionType() != uint8(kgo.CodecZstd) {
		t.Errorf("the topic zstd has the codec %d", attributes.CompressionType())
	}
	if attributes := all[topicPartition{"stamped", 0}][0].Attrs; attributes.TimestampType() != 1 {
		t.Errorf("the topic stamped has the timestamp type %d", attributes.TimestampType())
	}
	ledger := topicPartition{"ledger", 0}
	if committed := readRanges(t, b, ranges, kgo.ReadCommitted()); len(committed[ledger]) == len(all[ledger]) {
		t.Error("the topic ledger has no aborted records")
	}
}
