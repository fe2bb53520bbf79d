//go:build e2e

package e2e

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/klauspost/compress/s2"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/internal/testkit/harness"
	"kaas/internal/testkit/testutil"
)

// inflatedRecord is a record with a value of zeros, as the bytes before and behind that value.
func inflatedRecord(offsetDelta int64, key string, valueBytes int) (before, behind []byte) {
	fields := appendVarBytes(binary.AppendVarint([]byte{0, 0}, offsetDelta), []byte(key))
	fields = binary.AppendVarint(fields, int64(valueBytes))
	return append(binary.AppendVarint(nil, int64(len(fields)+valueBytes+1)), fields...), []byte{0}
}

// inflatingZstd is a batch of some KB: a small record with the key "old", and one with valueBytes of zeros.
func inflatingZstd(timestampMs int64, windowLog byte, key string, valueBytes int) []byte {
	frame := []byte{0x28, 0xb5, 0x2f, 0xfd, 0, (windowLog - 10) << 3}
	block := func(kind, size int, content []byte) { // kind: 0 raw, 1 raw and last, 2 one repeated byte
		frame = append(append(frame, byte(size<<3|kind), byte(size>>5), byte(size>>13)), content...)
	}
	small, end := inflatedRecord(0, "old", 0)
	large, _ := inflatedRecord(1, key, valueBytes)
	head := bytes.Join([][]byte{small, end, large}, nil)
	block(0, len(head), head)
	for left := valueBytes; left > 0; left -= 128 << 10 {
		block(2, min(left, 128<<10), []byte{0})
	}
	block(1, len(end), end)
	return batchOf(timestampMs, 4, 2, frame)
}

func inflatingSnappy(timestampMs int64, valueBytes int) []byte {
	before, behind := inflatedRecord(0, "k", valueBytes)
	return batchOf(timestampMs, 2, 1, s2.EncodeSnappy(nil, bytes.Join([][]byte{before, make([]byte, valueBytes), behind}, nil)))
}

func setTopicConfig(t *testing.T, b *harness.Broker, topic, key, value string) {
	t.Helper()
	responses, err := b.Admin(t).AlterTopicConfigs(testContext(t), []kadm.AlterConfig{{Name: key, Value: &value}}, topic)
	must(t, err)
	must(t, responses[0].Err)
}

// produceToEach sends the batch to partitions [from, to) in one request, and checks each answer.
func produceToEach(t *testing.T, b *harness.Broker, topic string, from, to int32, records []byte, want *kerr.Error) {
	t.Helper()
	conn, err := net.Dial("tcp", b.Address)
	must(t, err)
	defer func() { _ = conn.Close() }()
	request := &kmsg.ProduceRequest{Version: 9, Acks: -1, TimeoutMillis: 60_000, Topics: []kmsg.ProduceRequestTopic{{Topic: topic}}}
	for partition := from; partition < to; partition++ {
		request.Topics[0].Partitions = append(request.Topics[0].Partitions, kmsg.ProduceRequestTopicPartition{Partition: partition, Records: records})
	}
	for _, p := range exchange(t, conn, request).(*kmsg.ProduceResponse).Topics[0].Partitions {
		if got := kerr.TypedErrorForCode(p.ErrorCode); got != want || want != nil && p.ErrorMessage == nil {
			t.Errorf("%s-%d: %v (%s), want %v", topic, p.Partition, got, quoted(p.ErrorMessage), want)
		}
	}
}

// TestInflatingBatchesTakeBoundedMemory sends batches of some KB that hold 250 MB to produce, recoding, time lookups and
// compaction, four at a time. The broker's peak of resident memory stays below what one of them holds.
func TestInflatingBatchesTakeBoundedMemory(t *testing.T) {
	if targetIsKafka() {
		t.Skip("the limits are kaas' own")
	}
	const valueBytes, mostMiB, atOnce = 250_000_000, 230, 4
	b := startBroker(t, "log.cleaner.backoff.ms=50", "log.cleaner.threads=4")
	now := time.Now().UnixMilli()
	each := func(do func(partition int32)) {
		var all sync.WaitGroup
		for partition := range int32(atOnce) {
			all.Go(func() { do(partition) })
		}
		all.Wait()
	}
	for _, c := range []struct {
		topic, key, value string
		records           []byte
		want              *kerr.Error
	}{
		{"streamed", "segment.ms", "1000", inflatingZstd(now, 21, "large", valueBytes), nil},
		{"largest-window", "segment.ms", "1000", inflatingZstd(now, 27, "large", valueBytes), nil},
		{"beyond-the-window", "segment.ms", "1000", inflatingZstd(now, 30, "large", 1000), kerr.InvalidRecord},
		{"beyond-the-limit", "segment.ms", "1000", inflatingZstd(now, 21, "large", 2_000_000_000), kerr.MessageTooLarge},
		{"record-limit", "max.decompressed.message.bytes", "1000000", inflatingZstd(now, 21, "large", valueBytes), kerr.InvalidRecord},
		{"to-plain", "compression.type", "uncompressed", inflatingZstd(now, 21, "large", valueBytes), kerr.MessageTooLarge},
		{"to-gzip", "compression.type", "gzip", inflatingZstd(now, 21, "large", valueBytes), nil},
		{"snappy", "max.message.bytes", "10000000", inflatingSnappy(now, 30<<20), nil},
		{"snappy-beyond-the-limit", "max.message.bytes", "10000000", inflatingSnappy(now, 100<<20), kerr.MessageTooLarge},
	} {
		b.CreateTopic(t, c.topic, atOnce, map[string]*string{c.key: &c.value})
		each(func(partition int32) { produceToEach(t, b, c.topic, partition, partition+1, c.records, c.want) })
		t.Logf("%s: %d bytes a batch, peak %d MiB", c.topic, len(c.records), peakResidentMiB(t, b))
	}
	b.CreateTopic(t, "wide", 300, map[string]*string{"compression.type": ptr("uncompressed")})
	produceToEach(t, b, "wide", 0, 300, inflatingZstd(now, 21, "large", 1_000_000), nil)

	for _, topic := range testutil.Size([]string{"largest-window"}, []string{"streamed", "largest-window"}) {
		// A newer "old" in the next segment makes the cleaner write the large batch again.
		for _, later := range []int64{2000, 4000} {
			produceToEach(t, b, topic, 0, atOnce, inflatingZstd(now+later, 21, "small", 1), nil)
		}
		setTopicConfig(t, b, topic, "cleanup.policy", "compact")
		admin := b.Admin(t)
		eventually(t, 2*time.Minute, func() error {
			listed, err := admin.ListOffsetsAfterMilli(testContext(t), now, topic)
			must(t, err)
			must(t, listed.Error())
			for _, o := range listed[topic] {
				if o.Offset != 1 {
					return fmt.Errorf("%s-%d begins at offset %d, want the large record at 1", topic, o.Partition, o.Offset)
				}
			}
			return nil
		})
	}
	peak := peakResidentMiB(t, b)
	t.Logf("after time lookups and compaction: peak %d MiB", peak)
	if peak > mostMiB {
		t.Errorf("the broker had %d MiB resident, want at most %d", peak, mostMiB)
	}
}

func peakResidentMiB(t *testing.T, b *harness.Broker) int {
	t.Helper()
	status, err := os.ReadFile(filepath.Join("/proc", strconv.Itoa(b.Pid()), "status"))
	must(t, err)
	kiB, err := strconv.Atoi(string(regexp.MustCompile(`VmHWM:\s*(\d+)`).FindSubmatch(status)[1]))
	must(t, err)
	return kiB >> 10
}
