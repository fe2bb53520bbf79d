package jobs

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// orders are JSON values of about 200 bytes.
var orders = sync.OnceValue(func() (all [][]byte) {
	const format = `{"order":%d,"customer":"c-%08x","state":"paid","cents":%d,"currency":"EUR",` +
		`"items":[{"sku":"s-%06d","count":%d}],"channel":"web","trace":"%016x%016x"}`
	random := rand.New(rand.NewPCG(1, 2))
	for range 4096 {
		all = append(all, fmt.Appendf(nil, format, random.IntN(1e9), random.Uint32(), random.IntN(1e5),
			random.IntN(1e6), random.IntN(9), random.Uint64(), random.Uint64()))
	}
	return all
})

func order(i int) *kgo.Record { return kgo.SliceRecord(orders()[i%len(orders())]) }

// produce sends n records with a new client, in batches of at most 128 KiB unless options differ.
func (r *run) produce(topic string, n int, record func(i int) *kgo.Record, options ...kgo.Opt) {
	client := r.client(append([]kgo.Opt{
		kgo.DefaultProduceTopic(topic), kgo.ProducerLinger(5 * time.Millisecond),
		kgo.MaxBufferedRecords(100_000), kgo.ProducerBatchMaxBytes(128 << 10),
	}, options...)...)
	defer client.Close()
	result := kgo.AbortingFirstErrPromise(client)
	for i := range n {
		client.Produce(r.ctx, record(i), result.Promise())
	}
	check(client.Flush(r.ctx))
	check(result.Err())
}

func (r *run) consume(topic string, n int) {
	client := r.client(kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	defer client.Close()
	for n > 0 {
		fetches := client.PollFetches(r.ctx)
		check(fetches.Err())
		n -= fetches.NumRecords()
	}
}

func codecs(r *run, n int) {
	for _, c := range []struct {
		name, stored string
		sent         kgo.CompressionCodec
	}{
		{"produce 500,000 JSON records of 200 bytes", "producer", kgo.NoCompression()},
		{"the same, sent with lz4", "producer", kgo.Lz4Compression()},
		{"the same, sent with zstd", "producer", kgo.ZstdCompression()},
		{"the same, to a topic with `compression.type=lz4`", "lz4", kgo.NoCompression()},
		{"the same, to a topic with `compression.type=zstd`", "zstd", kgo.NoCompression()},
	} {
		topic := r.newTopic(4, "compression.type="+c.stored)
		r.step(c.name, func() { r.produce(topic, n, order, kgo.ProducerBatchCompression(c.sent)) })
		r.deleteTopics(topic)
	}
}

func tinyRecords(r *run, n int) {
	topic := r.newTopic(4)
	r.step("produce 5 million records of 10 bytes", func() {
		r.produce(topic, n, func(i int) *kgo.Record { return kgo.SliceRecord(orders()[i%100][:10]) })
	})
	r.deleteTopics(topic)
}

func largeRecords(r *run, n int) {
	topic := r.newTopic(4, "max.message.bytes=10000000")
	value := bytes.Repeat([]byte("0123456789"), 500_000)
	r.step("produce 80 records of 5 MB", func() {
		r.produce(topic, n, func(int) *kgo.Record { return kgo.SliceRecord(value) },
			kgo.ProducerBatchMaxBytes(9<<20), kgo.MaxBufferedBytes(64<<20))
	})
	r.step("consume those records", func() { r.consume(topic, n) })
	r.deleteTopics(topic)
}

func singleRecords(r *run, n int) {
	topic := r.newTopic(1)
	client := r.client(kgo.DefaultProduceTopic(topic), kgo.ConsumeTopics(topic))
	defer client.Close()
	r.step("produce and consume 5,000 records, one by one", func() {
		for i := range n {
			check(client.ProduceSync(r.ctx, order(i)).FirstErr())
			check(client.PollFetches(r.ctx).Err())
		}
	})
	r.deleteTopics(topic)
}

func transactions(r *run, n int) {
	const records = 8
	topic := r.newTopic(records)
	client := r.client(kgo.DefaultProduceTopic(topic), kgo.TransactionalID(newName()),
		kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
	defer client.Close()
	transact := func(end kgo.TransactionEndTry) {
		var batch []*kgo.Record
		for i := range records {
			batch = append(batch, order(i))
		}
		check(client.BeginTransaction())
		check(client.ProduceSync(r.ctx, batch...).FirstErr())
		check(client.EndTransaction(r.ctx, end))
	}
	transact(kgo.TryAbort) // loads the coordinator
	r.step("1,000 transactions on 8 partitions, of which half abort", func() {
		for i := range n {
			transact(i%2 == 1)
		}
	})
	r.step("consume the committed records", func() { r.consume(topic, n/2*records) })
	r.deleteTopics(topic)
}

func compaction(r *run, n int) {
	segmentBytes := max(8*n, 1<<20)
	topic := r.newTopic(1, fmt.Sprint("segment.bytes=", segmentBytes), "min.cleanable.dirty.ratio=0.01")
	r.produce(topic, n, func(i int) *kgo.Record {
		return kgo.KeySliceRecord(fmt.Append(nil, "key-", i%(n/10)), order(i).Value)
	})
	size := func() (sum int64) {
		for _, dirs := range must(r.admin.DescribeAllLogDirs(r.ctx, kadm.TopicsSet{topic: {0: {}}})) {
			sum += dirs.Size()
		}
		return sum
	}
	// The active segment is not compacted.
	compacted := size()/8 + int64(segmentBytes)
	r.step("compact 2 million records to a tenth", func() {
		r.alterTopic(topic, "cleanup.policy", "compact")
		r.await(func() bool { return size() <= compacted })
	})
	r.deleteTopics(topic)
}
