//go:build e2e

package e2e

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/internal/testkit/harness"
)

// recodedBatch is a batch of an idempotent producer.
func recodedBatch(t *testing.T, nowMs int64, codec byte, sequence int32, values ...string) []byte {
	b := batchOf(nowMs, codec, int32(len(values)), packed(t, codec, rawBatch(nowMs, nil, values...)[61:]))
	binary.BigEndian.PutUint64(b[43:], 4711)
	binary.BigEndian.PutUint16(b[51:], 0)
	binary.BigEndian.PutUint32(b[53:], uint32(sequence))
	binary.BigEndian.PutUint32(b[17:], crc32.Checksum(b[21:], castagnoli))
	return b
}

// storedBatches are what must be the same of batches on both sides: their headers but for length, leader epoch and CRC, since libraries pack
// differently.
func storedBatches(records []byte) (shown []string) {
	for len(records) > 0 {
		size := 12 + int(binary.BigEndian.Uint32(records[8:]))
		header := slices.Clone(records[:61])
		clear(header[8:16])
		clear(header[17:21])
		shown = append(shown, fmt.Sprintf("%x", header))
		records = records[size:]
	}
	return shown
}

// compareRecoded: a topic's compression.type, and batches in each codec.
func compareRecoded(t *testing.T, brokers [2]*harness.Broker) {
	now := time.Now().UnixMilli()
	for kind, number := range map[string]byte{"uncompressed": 0, "gzip": 1, "snappy": 2, "lz4": 3, "zstd": 4, "producer": 255} {
		p := newPair(t, brokers, "recode-"+kind, 1, "compression.type", kind, "max.message.bytes", "5000")
		send := func(what string, records []byte) {
			t.Helper()
			p.same(t, kind+", "+what, func(side int) kmsg.Request { return p.produce(side, 9, -1, 0, slices.Clone(records)) }, func(r kmsg.Response) kmsg.Response {
				response := evenProduce(r).(*kmsg.ProduceResponse)
				for i := range response.Topics[0].Partitions {
					p := &response.Topics[0].Partitions[i]
					p.ErrorMessage = nil // sizes are those of each library
					if p.ErrorCode == kerr.UnknownServerError.Code {
						p.ErrorCode = kerr.InvalidRecord.Code // Kafka lets the exception of a codec through
					}
				}
				return response
			})
		}
		sequence := int32(0)
		for _, codec := range codecs {
			good := recodedBatch(t, now, codec, sequence, "a", strings.Repeat("b", 300), "")
			send(fmt.Sprintf("codec %d", codec), good)
			send(fmt.Sprintf("codec %d again", codec), good)
			send(fmt.Sprintf("codec %d out of order", codec), recodedBatch(t, now, codec, sequence+10, "a"))
			sequence += 3
			send(fmt.Sprintf("codec %d, larger than a message may be when it is not compressed", codec), recodedBatch(t, now, codec, sequence, strings.Repeat("c", 6000)))
			if codec != 0 && kind != "uncompressed" {
				sequence++ // it went in
			}
			if kind == "producer" || codec == number || codec == 0 {
				continue
			}
			broken := recodedBatch(t, now, codec, sequence, strings.Repeat("c", 600))
			broken = broken[:len(broken)-7]
			binary.BigEndian.PutUint32(broken[8:], uint32(len(broken)-12))
			binary.BigEndian.PutUint32(broken[17:], crc32.Checksum(broken[21:], castagnoli))
			send(fmt.Sprintf("codec %d cut short", codec), broken)
			send(fmt.Sprintf("codec %d, a record too few", codec), batchOf(now, codec, 3, packed(t, codec, rawBatch(now, nil, "a", "b")[61:])))
		}
		var stored [2][]string
		for side := range sides {
			stored[side] = storedBatches(p.stored(t, side))
		}
		if !slices.Equal(stored[0], stored[1]) {
			t.Errorf("%s: %s has the batches\n%s\n%s\n%s", kind, sides[0], strings.Join(stored[0], "\n"), sides[1], strings.Join(stored[1], "\n"))
		}
		if kind != "producer" && len(stored[0]) > 0 {
			for _, header := range stored[0] {
				if !strings.HasPrefix(header[42:], fmt.Sprintf("%04x", number)) {
					t.Errorf("%s: a batch has the attributes %s", kind, header[42:46])
				}
			}
		}
	}
}

// stored are the bytes of partition 0.
func (p *pair) stored(t *testing.T, side int) []byte {
	t.Helper()
	request := kmsg.NewPtrFetchRequest()
	request.SetVersion(12)
	request.MaxWaitMillis, request.MinBytes, request.MaxBytes = 1000, 1, 1<<24
	partition := kmsg.NewFetchRequestTopicPartition()
	partition.PartitionMaxBytes = 1 << 24
	request.Topics = []kmsg.FetchRequestTopic{{Topic: p.topic, Partitions: []kmsg.FetchRequestTopicPartition{partition}}}
	answer := exchange(t, p.conns[side], request).(*kmsg.FetchResponse).Topics[0].Partitions[0]
	if answer.ErrorCode != 0 {
		t.Fatalf("%s: fetch of %s: error %d", sides[side], p.topic, answer.ErrorCode)
	}
	return answer.RecordBatches
}
