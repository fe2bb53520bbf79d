//go:build e2e

package e2e

import (
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"

	"github.com/klauspost/compress/s2"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"
)

// dataHeader is a batch as it came, its records as bytes.
type dataHeader struct {
	baseOffset  int64
	size        int // of all of it
	leaderEpoch int32
	magic       int8
	sound       bool // its checksum is right
	attributes  uint16
	lastDelta   int32
	base, max   int64 // timestamps
	producer    int64
	epoch       int16
	sequence    int32
	count       int32
	payload     []byte
}

func (h *dataHeader) lastOffset() int64 { return h.baseOffset + int64(h.lastDelta) }

// headersOf are the whole batches in an answer.
func headersOf(records []byte) (all []dataHeader) {
	for rest := wholeBatches(records); len(rest) >= 61; {
		b := rest[:12+binary.BigEndian.Uint32(rest[8:])]
		rest = rest[len(b):]
		if len(b) < 61 {
			all = append(all, dataHeader{size: len(b), payload: b})
			continue
		}
		all = append(all, dataHeader{
			baseOffset: int64(binary.BigEndian.Uint64(b)), size: len(b), leaderEpoch: int32(binary.BigEndian.Uint32(b[12:])), magic: int8(b[16]),
			sound:      crc32.Checksum(b[21:], castagnoli) == binary.BigEndian.Uint32(b[17:]),
			attributes: binary.BigEndian.Uint16(b[21:]), lastDelta: int32(binary.BigEndian.Uint32(b[23:])),
			base: int64(binary.BigEndian.Uint64(b[27:])), max: int64(binary.BigEndian.Uint64(b[35:])),
			producer: int64(binary.BigEndian.Uint64(b[43:])), epoch: int16(binary.BigEndian.Uint16(b[51:])),
			sequence: int32(binary.BigEndian.Uint32(b[53:])), count: int32(binary.BigEndian.Uint32(b[57:])), payload: b[61:],
		})
	}
	return all
}

func sumOf(b []byte) uint32 { return crc32.Checksum(b, castagnoli) }

// dataBatch is a batch that a walk sends.
type dataBatch struct {
	dataHeader
	records []dataRecord
	// what was done to it; stricter: see dataFault.
	what     []string
	stricter bool
	// change is done to its bytes at last.
	change func(b []byte) []byte
}

type dataRecord struct {
	attributes     byte
	timestampDelta int64
	offsetDelta    int64
	key, value     []byte
	headers        [][2][]byte
}

func (r *dataRecord) appendTo(b []byte) []byte {
	body := append([]byte{}, r.attributes)
	body = binary.AppendVarint(body, r.timestampDelta)
	body = binary.AppendVarint(body, r.offsetDelta)
	body = appendVarBytes(body, r.key)
	body = appendVarBytes(body, r.value)
	body = binary.AppendVarint(body, int64(len(r.headers)))
	for _, h := range r.headers {
		body = appendVarBytes(appendVarBytes(body, h[0]), h[1])
	}
	return append(binary.AppendVarint(b, int64(len(body))), body...)
}

func appendVarBytes(b, value []byte) []byte {
	if value == nil {
		return binary.AppendVarint(b, -1)
	}
	return append(binary.AppendVarint(b, int64(len(value))), value...)
}

// encode makes the bytes for a side, whose id of a producer it takes.
func (d *dataBatch) encode(producer int64) []byte {
	b := make([]byte, 61, 61+len(d.payload))
	binary.BigEndian.PutUint64(b, uint64(d.baseOffset))
	binary.BigEndian.PutUint32(b[12:], uint32(d.leaderEpoch))
	b[16] = byte(d.magic)
	binary.BigEndian.PutUint16(b[21:], d.attributes)
	binary.BigEndian.PutUint32(b[23:], uint32(d.lastDelta))
	binary.BigEndian.PutUint64(b[27:], uint64(d.base))
	binary.BigEndian.PutUint64(b[35:], uint64(d.max))
	binary.BigEndian.PutUint64(b[43:], uint64(producer))
	binary.BigEndian.PutUint16(b[51:], uint16(d.epoch))
	binary.BigEndian.PutUint32(b[53:], uint32(d.sequence))
	binary.BigEndian.PutUint32(b[57:], uint32(d.count))
	b = append(b, d.payload...)
	binary.BigEndian.PutUint32(b[8:], uint32(len(b)-12))
	binary.BigEndian.PutUint32(b[17:], crc32.Checksum(b[21:], castagnoli))
	if d.change != nil {
		b = d.change(b)
	}
	return b
}

func (d *dataBatch) String() string {
	return fmt.Sprintf("%d records, %d bytes, attributes %#x, time %d %d, producer %d %d %d %s",
		d.count, 61+len(d.payload), d.attributes, d.base, d.max, d.producer, d.epoch, d.sequence, strings.Join(d.what, ", "))
}

// someBatch that is good, if the topic takes it.
func (w *dataWalk) someBatch(topic *dataTopic) *dataBatch {
	r := w.random
	d := &dataBatch{dataHeader: dataHeader{magic: 2, producer: -1, epoch: -1, sequence: -1}}
	d.base = w.someTime()
	codec := pick(r, 0, 0, 0, 1, 2, 3, 4)
	d.attributes = uint16(codec)
	size := pick(r, 5, 5, 5, 60, 60, 300)
	if topic.configs["segment.bytes"] != "" && topic.configs["max.message.bytes"] == "" {
		size = pick(r, 5, 60, 300, 30_000, 100_000, 250_000, 1<<20) // so that segments end
	}
	d.max = -1
	for i := range pick(r, 1, 1, 2, 3, 5, 40) {
		one := dataRecord{offsetDelta: int64(i), key: w.someBytes(5), value: w.someBytes(size)}
		if i > 0 && d.base >= 0 {
			one.timestampDelta = pick(r, int64(0), 1, 5, 1000, -3)
		}
		if one.key == nil && topic.compacted() && !w.rarely(30) {
			one.key = []byte{}
		}
		for range pick(r, 0, 0, 0, 1, 3) {
			one.headers = append(one.headers, [2][]byte{append([]byte{}, w.someBytes(3)...), w.someBytes(4)})
		}
		d.records = append(d.records, one)
		d.max = max(d.max, d.base+one.timestampDelta)
		if size > 10_000 && len(d.records) == 3 {
			break
		}
	}
	d.count, d.lastDelta = int32(len(d.records)), int32(len(d.records)-1)
	d.pack(w)
	return d
}

// someTime is never about now, since a broker stamps that.
func (w *dataWalk) someTime() int64 {
	minute := int64(60_000)
	return pick(w.random, w.startMs-10*minute, w.startMs-10*minute, w.startMs-9*minute, w.startMs-30*minute, w.startMs+20*minute,
		w.startMs-50*minute-int64(w.random.IntN(1000)), w.startMs-90*minute, w.startMs+70*minute, w.startMs+200*minute, -1, -1, 0, 1234, w.startMs-20*24*60*minute)
}

// someBytes are at most so many; they may be none, or null.
func (w *dataWalk) someBytes(most int) []byte {
	switch w.random.IntN(12) {
	case 0:
		return nil
	case 1:
		return []byte{}
	}
	b := make([]byte, 1+w.random.IntN(most))
	for i := range b {
		b[i] = byte(w.random.IntN(26)) + 'a'
	}
	return b
}

// plain are the records as they stand in a batch that is not compressed.
func (d *dataBatch) plain() (plain []byte) {
	for i := range d.records {
		plain = d.records[i].appendTo(plain)
	}
	return plain
}

func (d *dataBatch) pack(w *dataWalk) { d.payload = w.compressed(byte(d.attributes&7), d.plain()) }

// compressed packs as clients do, each in its own way.
func (w *dataWalk) compressed(codec byte, plain []byte) []byte {
	var out bytes.Buffer
	check := func(err error) {
		if err != nil {
			panic(err) // a buffer takes everything
		}
	}
	switch codec {
	case 1:
		g, err := gzip.NewWriterLevel(&out, pick(w.random, 1, 6, 9, gzip.HuffmanOnly))
		check(err)
		_, err = g.Write(plain)
		check(err)
		check(g.Close())
	case 2:
		if w.rarely(2) {
			return s2.EncodeSnappy(nil, plain)
		}
		out.Write([]byte{0x82, 'S', 'N', 'A', 'P', 'P', 'Y', 0, 0, 0, 0, 1, 0, 0, 0, 1}) // as Java's clients frame it
		for block := range slices.Chunk(plain, 32<<10) {
			packed := s2.EncodeSnappy(nil, block)
			out.Write(binary.BigEndian.AppendUint32(nil, uint32(len(packed))))
			out.Write(packed)
		}
	case 3:
		l := lz4.NewWriter(&out)
		check(l.Apply(lz4.BlockSizeOption(pick(w.random, lz4.Block64Kb, lz4.Block256Kb, lz4.Block4Mb)), lz4.ChecksumOption(w.rarely(2)), lz4.BlockChecksumOption(w.rarely(2))))
		_, err := l.Write(plain)
		check(err)
		check(l.Close())
	case 4:
		return zstdPackers[w.random.IntN(len(zstdPackers))].EncodeAll(plain, nil)
	default:
		return plain
	}
	return out.Bytes()
}

var zstdPackers = func() (all []*zstd.Encoder) {
	for _, level := range []zstd.EncoderLevel{zstd.SpeedFastest, zstd.SpeedDefault, zstd.SpeedBestCompression} {
		e, err := zstd.NewWriter(nil, zstd.WithEncoderLevel(level), zstd.WithEncoderConcurrency(1))
		if err != nil {
			panic(err)
		}
		all = append(all, e)
	}
	return all
}()
