package broker

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/codec/batch"
	"kaas/internal/testkit/testutil"
)

// These benchmarks measure the requests that leave the event loop. They use a socket on loopback and a
// log in memory, so they show the broker's own cost without that of a disk.

func (c *rawConn) mustProduce(request kmsg.Request, correlationID int32) {
	if p := c.receive(request, correlationID).(*kmsg.ProduceResponse).Topics[0].Partitions[0]; p.ErrorCode != 0 {
		c.t.Fatalf("%+v", p)
	}
}

// BenchmarkTransaction commits transactions of pipelined Produce requests. The first one of each waits
// for the coordinator.
func BenchmarkTransaction(b *testing.B) {
	for _, produces := range []int32{1, clientWindow} {
		b.Run(fmt.Sprint("produces=", produces), func(b *testing.B) {
			broker := newTxnBroker(b)
			p := newTxnProducer(b, broker, "id")
			c := dialRaw(b, serve(b, broker, broker.Logger))
			for b.Loop() {
				var requests []kmsg.Request
				for sequence := range produces {
					requests = append(requests, p.request(12, 0, sequence, "value"))
				}
				c.sendAll(requests...)
				for i, request := range requests {
					c.mustProduce(request, int32(i))
				}
				end := &kmsg.EndTxnRequest{Version: 5, TransactionalID: p.txn, ProducerID: p.id, ProducerEpoch: p.epoch, Commit: true}
				c.send(end, 0)
				ended := c.receive(end, 0).(*kmsg.EndTxnResponse)
				if ended.ErrorCode != 0 {
					b.Fatalf("%+v", ended)
				}
				p.id, p.epoch = ended.ProducerID, ended.ProducerEpoch
			}
		})
	}
}

// BenchmarkPipelinedDecoding keeps a client's window full of lz4 batches that are too large to validate
// on the event loop.
func BenchmarkPipelinedDecoding(b *testing.B) {
	random, values := rand.New(rand.NewPCG(testutil.Seed(b), 0)), make([]string, 300)
	for i := range values {
		values[i] = fmt.Sprintf("%01000d", random.Int64())
	}
	records := buildBatch(batch.Builder{Compression: batch.LZ4}, values...)
	for _, compressionType := range []string{"producer", "zstd"} {
		b.Run("compression.type="+compressionType, func(b *testing.B) {
			broker := newDataBroker(b, nil)
			overrides := map[string]string{"compression.type": compressionType}
			testutil.Must(b, broker.TopicCreator.EnsureTopic(b.Context(), "t", 1, overrides))
			request := produceOne(b, broker, 12, -1, "t", 0, records)
			c := dialRaw(b, serve(b, broker, broker.Logger))
			for range clientWindow - 1 {
				c.send(request, 0)
			}
			for b.Loop() {
				c.send(request, 0)
				c.mustProduce(request, 0)
			}
			for range clientWindow - 1 {
				c.mustProduce(request, 0)
			}
		})
	}
}
