//go:build e2e

package e2e

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/klauspost/compress/s2"
	"github.com/pierrec/lz4/v4"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/internal/testkit/harness"
)

// evenRefusal makes alike how the brokers say that records can't be read. Kafka sends no message, and
// lets the exception of a codec through as UNKNOWN_SERVER_ERROR.
func evenRefusal(r kmsg.Response) kmsg.Response {
	response := evenProduce(r).(*kmsg.ProduceResponse)
	for i := range response.Topics[0].Partitions {
		p := &response.Topics[0].Partitions[i]
		p.ErrorMessage = nil
		if p.ErrorCode == kerr.UnknownServerError.Code || p.ErrorCode == kerr.InvalidRecord.Code {
			p.ErrorCode, p.LogStartOffset = kerr.InvalidRecord.Code, -1
		}
	}
	return response
}

// oddFrames are unusual and damaged frames of a codec around plain.
func oddFrames(t *testing.T, codec byte, plain []byte) map[string][]byte {
	good := packed(t, codec, plain)
	frames := map[string][]byte{
		"no bytes": nil, "not compressed": plain, "zeros behind it": append(slices.Clone(good), make([]byte, 20)...),
		"two frames": slices.Concat(packed(t, codec, plain[:100]), packed(t, codec, plain[100:])),
	}
	for _, n := range []int{1, 4, 5, 9, 30} {
		frames[fmt.Sprint("cut by ", n)] = good[:len(good)-n]
	}
	skippable := []byte{0x50, 0x2a, 0x4d, 0x18, 1, 0, 0, 0, 0}
	switch codec {
	case 1:
		frames["wrong checksum"] = slices.Concat(good[:len(good)-8], []byte{1, 2, 3, 4}, good[len(good)-4:])
	case 2:
		header := []byte{0x82, 'S', 'N', 'A', 'P', 'P', 'Y', 0, 0, 0, 0, 1, 0, 0, 0, 1}
		block := func(b []byte) []byte {
			b = s2.EncodeSnappy(nil, b)
			return append(binary.BigEndian.AppendUint32(nil, uint32(len(b))), b...)
		}
		frames["xerial"] = slices.Concat(header, block(plain[:100]), block(plain[100:]))
		frames["xerial twice"] = slices.Concat(header, block(plain[:100]), header, block(plain[100:]))
		frames["xerial and 3 bytes"] = slices.Concat(header, block(plain), []byte{0, 0, 0})
		frames["xerial and 4 bytes"] = slices.Concat(header, block(plain), []byte{0, 0, 0, 9})
		frames["xerial of version 0"] = slices.Concat(header[:8], make([]byte, 8), block(plain))
		//lint:ignore SA1019 the test needs a block that is S2 and not Snappy
		frames["S2"] = s2.EncodeBetter(nil, plain)
	case 3:
		for name, option := range map[string]lz4.Option{"block checksums": lz4.BlockChecksumOption(true), "content size": lz4.SizeOption(uint64(len(plain))), "legacy": lz4.LegacyOption(true)} {
			var out bytes.Buffer
			w := lz4.NewWriter(&out)
			must(t, w.Apply(option))
			_, err := w.Write(plain)
			must(t, err)
			must(t, w.Close())
			frames[name] = out.Bytes()
			damaged := slices.Clone(out.Bytes())
			damaged[len(damaged)-9] ^= 1
			frames[name+", the last byte before the end mark changed"] = damaged
		}
		// The header checksums are right for these flags.
		frames["dependent blocks"] = slices.Concat(good[:4], []byte{0x40, 0x40, 0xc0}, good[7:])
		frames["wrong header checksum"] = slices.Concat(good[:6], []byte{0x1a}, good[7:])
		frames["skippable frame first"] = slices.Concat(skippable, good)
	case 4:
		frames["skippable frame first"] = slices.Concat(skippable, good)
		for _, windowLog := range []byte{17, 27, 28} {
			n := len(plain)
			frames[fmt.Sprint("window log ", windowLog)] = append([]byte{0x28, 0xb5, 0x2f, 0xfd, 0, (windowLog - 10) << 3, byte(n<<3 | 1), byte(n >> 5), byte(n >> 13)}, plain...)
		}
	}
	return frames
}

// compareFrames: both brokers take the same frames and records, and store the same headers.
func compareFrames(t *testing.T, brokers [2]*harness.Broker) {
	p := newPair(t, brokers, "frames", 1, "max.decompressed.message.bytes", "5000")
	now := time.Now().UnixMilli()
	send := func(what string, records []byte) {
		t.Helper()
		p.same(t, what, func(side int) kmsg.Request { return p.produce(side, 9, -1, 0, slices.Clone(records)) }, evenRefusal)
	}
	plain := rawBatch(now, nil, strings.Repeat("abcdefgh", 300), strings.Repeat("0123456789", 300))[61:]
	for _, codec := range codecs {
		if codec != 0 {
			frames := oddFrames(t, codec, plain)
			for _, name := range slices.Sorted(maps.Keys(frames)) {
				send(fmt.Sprintf("codec %d, %s", codec, name), batchOf(now, codec, 2, frames[name]))
			}
		}
		for name, fields := range map[string][]byte{
			"null key of length -2": {0, 0, 0, 3, 1, 0}, "-5 headers": {0, 0, 0, 1, 1, 9}, "null header key": {0, 0, 0, 1, 1, 2, 1, 1},
			"value beyond the record": {0, 0, 0, 1, 80, 'v', 0}, "varint of 6 bytes": {0, 0, 0x80, 0x80, 0x80, 0x80, 0x80, 0, 1, 1, 0},
			"padded varint": {0, 0, 0x80, 0x80, 0x80, 0, 1, 1, 0},
		} {
			send(fmt.Sprintf("codec %d, %s", codec, name), batchOf(now, codec, 1, packed(t, codec, append([]byte{byte(2 * len(fields))}, fields...))))
		}
		for _, valueBytes := range []int{4993, 4994} { // the record has 7 more
			before, behind := inflatedRecord(0, "", valueBytes)
			send(fmt.Sprintf("codec %d, a value of %d bytes", codec, valueBytes), batchOf(now, codec, 1, packed(t, codec, slices.Concat(before, make([]byte, valueBytes), behind))))
		}
		for _, largest := range []int64{-1, 0, now + 1<<40} {
			b := batchOf(now, codec, 2, packed(t, codec, plain))
			binary.BigEndian.PutUint64(b[35:], uint64(largest))
			binary.BigEndian.PutUint32(b[17:], crc32.Checksum(b[21:], castagnoli))
			send(fmt.Sprintf("codec %d, largest timestamp %d", codec, largest), b)
		}
	}
	if ours, kafkas := storedBatches(p.stored(t, 0)), storedBatches(p.stored(t, 1)); !slices.Equal(ours, kafkas) {
		t.Errorf("%s has the batches\n%s\n%s\n%s", sides[0], strings.Join(ours, "\n"), sides[1], strings.Join(kafkas, "\n"))
	}
}
