package broker

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/codec/batch"
	"kaas/internal/crc32c"
	"kaas/internal/testkit/testutil"
)

// newRecodingBroker has a topic for each compression.type, of its name.
func newRecodingBroker(t testing.TB) *Broker {
	t.Helper()
	b := newDataBroker(t, testTopics{"plain": 1})
	for _, kind := range []string{"producer", "uncompressed", "gzip", "snappy", "lz4", "zstd"} {
		overrides := map[string]string{"compression.type": kind, "max.message.bytes": "20000"}
		if err := b.TopicCreator.EnsureTopic(t.Context(), kind, 1, overrides); err != nil {
			t.Fatal(err)
		}
	}
	return b
}

// batchesOf are the batches of partition 0.
func batchesOf(t testing.TB, b *Broker, topic string) (all []batch.View) {
	t.Helper()
	records := fetchNow(t, b, fetchSpec{version: 12, topic: topic, partitions: map[int32]int64{0: 0}}).Topics[0].Partitions[0].RecordBatches
	for len(records) > 0 {
		v, rest, err := batch.Next(records)
		if err != nil {
			t.Fatal(err)
		}
		all, records = append(all, v), rest
	}
	return all
}

func produceAnswer(t testing.TB, b *Broker, c *connection, topic string, records []byte) kmsg.ProduceResponseTopicPartition {
	t.Helper()
	request := produceOne(t, b, 9, -1, topic, 0, records)
	return receive[*kmsg.ProduceResponse](t, request, send(t, b, c, request)).Topics[0].Partitions[0]
}

func TestBatchesAreRecodedToTheTopicsCodec(t *testing.T) {
	t.Parallel()
	b := newRecodingBroker(t)
	for topic, want := range map[string]batch.Compression{"uncompressed": batch.None, "gzip": batch.Gzip, "snappy": batch.Snappy, "lz4": batch.LZ4, "zstd": batch.Zstd} {
		c, values := testConnection(), []string{}
		recoded := b.Store.Counters().RecodedBatches.Load()
		for source := batch.None; source <= batch.Zstd; source++ {
			value := strings.Repeat(fmt.Sprintf("%s from %d ", topic, source), 50)
			values = append(values, value)
			one := buildBatch(batch.Builder{Compression: source, HasProducer: true, ProducerID: 9, BaseSequence: int32(source)}, value)
			for range 2 { // the second is a retry
				if a := produceAnswer(t, b, c, topic, bytes.Clone(one)); a.ErrorCode != 0 || a.BaseOffset != int64(source) {
					t.Fatalf("%s from %d: %+v", topic, source, a)
				}
			}
		}
		got := batchesOf(t, b, topic)
		if len(got) != len(values) {
			t.Fatalf("%s: %d batches, want %d", topic, len(got), len(values))
		}
		for i, v := range got {
			if v.Compression() != want || v.BaseSequence() != int32(i) || v.ProducerID() != 9 || !v.VerifyCRC() {
				t.Errorf("%s: batch %d has codec %d, producer %d, sequence %d, a good CRC: %v", topic, i, v.Compression(), v.ProducerID(), v.BaseSequence(), v.VerifyCRC())
			}
			if read, _ := valuesOf(t, v); len(read) != 1 || read[0] != values[i] {
				t.Errorf("%s: batch %d has %q", topic, i, read)
			}
		}
		if n := b.Store.Counters().RecodedBatches.Load() - recoded; n != 8 { // four codecs, each sent twice
			t.Errorf("%s: %d batches were encoded anew, want 8", topic, n)
		}
	}
}

// Batches that are sent as their topics want them are not encoded again, and with compression.validation.enable=false not decompressed.
func TestPlainTrafficIsNotDecoded(t *testing.T) {
	t.Parallel()
	b := newDataBroker(t, testTopics{})
	for topic, codec := range map[string]batch.Compression{"lz4": batch.LZ4, "producer": batch.Zstd, "gzip": batch.Gzip, "uncompressed": batch.None} {
		overrides := map[string]string{"compression.type": topic, "compression.validation.enable": "false"}
		if err := b.TopicCreator.EnsureTopic(t.Context(), topic, 1, overrides); err != nil {
			t.Fatal(err)
		}
		for range 3 {
			if a := produceAnswer(t, b, testConnection(), topic, buildBatch(batch.Builder{Compression: codec}, "x", "y")); a.ErrorCode != 0 {
				t.Fatalf("%s: %+v", topic, a)
			}
		}
		batchesOf(t, b, topic)
	}
	c := b.Store.Counters()
	if c.RecodedBatches.Load()+c.KeyCheckBatches.Load()+c.CountCheckBatches.Load() != 0 {
		t.Errorf("encoded anew %d, decoded for keys %d, for counts %d", c.RecodedBatches.Load(), c.KeyCheckBatches.Load(), c.CountCheckBatches.Load())
	}
}

// What a producer has sent without waiting stays in its order, whether a batch has to be encoded or not, and over topics.
func TestRequestsStayInOrderAroundARecode(t *testing.T) {
	t.Parallel()
	b := newRecodingBroker(t)
	c := testConnection()
	c.ID = 77
	large := strings.Repeat("0123456789abcdef", 1000)
	var requests []*kmsg.ProduceRequest
	var sinks []*replySink
	for i := range 60 {
		codec := batch.Zstd // as the topic wants it
		if i%3 == 0 {
			codec = batch.Gzip
		}
		topic, sequence := "zstd", int32(i/2)
		if i%2 == 1 {
			topic = "plain"
		}
		one := buildBatch(batch.Builder{Compression: codec, HasProducer: true, ProducerID: 5, BaseSequence: sequence}, fmt.Sprint(i, large))
		requests = append(requests, produceOne(t, b, 9, -1, topic, 0, one))
		sinks = append(sinks, send(t, b, c, requests[i]))
	}
	for i, sink := range sinks {
		if a := receive[*kmsg.ProduceResponse](t, requests[i], sink).Topics[0].Partitions[0]; a.ErrorCode != 0 || a.BaseOffset != int64(i/2) {
			t.Fatalf("request %d: %+v", i, a)
		}
	}
	testutil.Await(t, "the queue is empty", c.produces.Empty) // its goroutine ends after the last append
}

func TestRecodeRefusals(t *testing.T) {
	t.Parallel()
	b := newRecodingBroker(t)
	large := buildBatch(batch.Builder{Compression: batch.Gzip}, strings.Repeat("a", 30_000))
	for name, tc := range map[string]struct {
		topic   string
		records []byte
		code    *kerr.Error
	}{
		"larger than max.message.bytes as the topic wants it": {"uncompressed", large, kerr.MessageTooLarge},
		"larger before":         {"zstd", buildBatch(batch.Builder{}, strings.Repeat("a", 30_000)), kerr.MessageTooLarge},
		"a wrong checksum":      {"zstd", damaged(large, 17, large[17]^1), kerr.CorruptMessage},
		"a payload of no codec": {"zstd", resummed(append(bytes.Clone(large[:batch.HeaderBytes]), "no gzip at all"...)), kerr.InvalidRecord},
	} {
		a := produceAnswer(t, b, testConnection(), tc.topic, tc.records)
		if a.ErrorCode != tc.code.Code || a.BaseOffset != -1 {
			t.Errorf("%s: %+v, want %v", name, a, tc.code)
		}
	}
	if a := produceAnswer(t, b, testConnection(), "zstd", bytes.Clone(large)); a.ErrorCode != 0 || a.BaseOffset != 0 {
		t.Errorf("after the refusals: %+v", a)
	}
	if a := produceAnswer(t, b, testConnection(), "uncompressed", testBatch("x")); a.ErrorCode != 0 || a.BaseOffset != 0 {
		t.Errorf("after the refusals: %+v", a)
	}
}

// resummed has its length and a right checksum again.
func resummed(b []byte) []byte {
	const lengthAt, crcAt, attributesAt = 8, 17, 21
	binary.BigEndian.PutUint32(b[lengthAt:], uint32(len(b)-batchOverheadBytes))
	binary.BigEndian.PutUint32(b[crcAt:], crc32c.Sum(b[attributesAt:]))
	return b
}
