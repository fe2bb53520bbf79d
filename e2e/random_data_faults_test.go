//go:build e2e

package e2e

import (
	"encoding/binary"
	"hash/crc32"
	"slices"
)

// dataFault makes a batch bad, or odd, in one way; stricter: kaas may refuse it where Kafka stores what consumers can't read.
type dataFault struct {
	name     string
	stricter bool
	do       func(w *dataWalk, d *dataBatch)
}

// spoil does one or two of the faults to a batch; those that may end a walk, seldom.
func (w *dataWalk) spoil(d *dataBatch) {
	for range pick(w.random, 1, 1, 1, 1, 2) {
		f := pick(w.random, dataFaults...)
		if f.stricter && !w.rarely(5) {
			continue
		}
		d.what = append(d.what, f.name)
		d.stricter = d.stricter || f.stricter
		f.do(w, d)
	}
}

func (d *dataBatch) then(change func(b []byte) []byte) {
	before := d.change
	d.change = func(b []byte) []byte {
		if before != nil {
			b = before(b)
		}
		return change(b)
	}
}

// at writes bytes somewhere in the batch.
func (d *dataBatch) at(offset int, value ...byte) {
	d.then(func(b []byte) []byte {
		if offset < len(b) {
			copy(b[offset:], value)
		}
		return b
	})
}

var dataFaults = slices.Concat(frameFaults, headerFaults, deepFaults)

var frameFaults = []dataFault{
	{"magic", false, func(w *dataWalk, d *dataBatch) { d.at(16, pick(w.random, byte(0), 1, 3, 0xff)) }},
	{"checksum", false, func(w *dataWalk, d *dataBatch) { d.at(17, byte(w.random.IntN(256)), 1, 2, 3) }},
	{"byte", false, func(w *dataWalk, d *dataBatch) {
		n := w.random.IntN(61 + len(d.payload))
		if n == 8 { // of a length of 16 MB and more
			n++
		}
		d.then(func(b []byte) []byte {
			if n < len(b) {
				b[n] ^= 0x11
			}
			return b
		})
	}},
	{"cut", false, func(w *dataWalk, d *dataBatch) {
		n := pick(w.random, 0, 1, 8, 11, 12, 16, 17, 30, 60, 61, 62, 70)
		d.then(func(b []byte) []byte { return b[:min(n, len(b))] })
	}},
	{"cut off", false, func(w *dataWalk, d *dataBatch) {
		n := pick(w.random, 1, 2, 10, 40)
		d.then(func(b []byte) []byte { return b[:max(0, len(b)-n)] })
	}},
	{"more behind", false, func(w *dataWalk, d *dataBatch) {
		n := pick(w.random, 1, 5, 11, 12, 16, 17, 40, 100)
		fill := pick(w.random, byte(0), 1, 0xff)
		d.then(func(b []byte) []byte { return append(b, slices.Repeat([]byte{fill}, n)...) })
	}},
	{"two batches", false, func(w *dataWalk, d *dataBatch) {
		d.then(func(b []byte) []byte { return append(slices.Clone(b), b...) })
	}},
	{"length", false, func(w *dataWalk, d *dataBatch) {
		by := pick(w.random, int32(-1), 1, 2, -40, 40, 1<<20, -1<<30, 1<<30)
		d.then(func(b []byte) []byte {
			if len(b) >= 12 {
				binary.BigEndian.PutUint32(b[8:], uint32(int32(binary.BigEndian.Uint32(b[8:]))+by))
			}
			return b
		})
	}},
	{"length of its own", false, func(w *dataWalk, d *dataBatch) {
		n := pick(w.random, int32(0), -1, 13, 14, 48, 49, 50)
		d.then(func(b []byte) []byte {
			if len(b) >= 12 {
				binary.BigEndian.PutUint32(b[8:], uint32(n))
			}
			return b
		})
	}},
	{"old format", false, func(w *dataWalk, d *dataBatch) {
		magic := byte(w.random.IntN(2))
		d.then(func([]byte) []byte { return oldMessage(magic, w.startMs) })
	}},
}

// oldMessage is a record of the formats before 0.11, as it should be.
func oldMessage(magic byte, timestampMs int64) []byte {
	body := []byte{magic, 0}
	if magic == 1 {
		body = binary.BigEndian.AppendUint64(body, uint64(timestampMs))
	}
	body = append(binary.BigEndian.AppendUint32(body, 1), 'k')
	body = append(binary.BigEndian.AppendUint32(body, 1), 'v')
	b := binary.BigEndian.AppendUint32(make([]byte, 8), uint32(len(body)+4))
	return append(binary.BigEndian.AppendUint32(b, crc32.ChecksumIEEE(body)), body...)
}

var headerFaults = []dataFault{
	{"base offset", false, func(w *dataWalk, d *dataBatch) { d.baseOffset = pick(w.random, int64(1), 5, -1, 1<<40) }},
	{"leader epoch", false, func(w *dataWalk, d *dataBatch) { d.leaderEpoch = pick(w.random, int32(-1), 7) }},
	{"last offset delta", false, func(w *dataWalk, d *dataBatch) {
		d.lastDelta = pick(w.random, d.lastDelta+1, d.lastDelta-1, -1, 0, 1<<31-1, -1<<31)
	}},
	{"count", false, func(w *dataWalk, d *dataBatch) {
		d.count = pick(w.random, d.count+1, d.count-1, -1, 0, 1<<31-1)
	}},
	{"count and delta", false, func(w *dataWalk, d *dataBatch) {
		d.count = pick(w.random, d.count+1, d.count-1, d.count+1000, 1<<31-1)
		d.lastDelta = d.count - 1
	}},
	{"no records", false, func(w *dataWalk, d *dataBatch) {
		d.records, d.payload = nil, nil
		d.count, d.lastDelta = pick(w.random, int32(0), 0, -1, 1), pick(w.random, int32(-1), -1, 0)
	}},
	{"control", false, func(w *dataWalk, d *dataBatch) { d.attributes |= 0x20 }},
	{"transactional", false, func(w *dataWalk, d *dataBatch) { d.attributes |= 0x10 }},
	{"log append time", false, func(w *dataWalk, d *dataBatch) { d.attributes |= 0x08 }},
	{"log append time without time", false, func(w *dataWalk, d *dataBatch) { d.attributes |= 0x08; d.max = -1 }},
	{"delete horizon", false, func(w *dataWalk, d *dataBatch) { d.attributes |= 0x40 }},
	{"attributes of the future", false, func(w *dataWalk, d *dataBatch) { d.attributes |= pick(w.random, uint16(0x80), 0x100, 0x8000) }},
	{"codec of the future", false, func(w *dataWalk, d *dataBatch) { d.attributes = d.attributes&^7 | uint16(pick(w.random, 5, 6, 7)) }},
	{"producer", false, func(w *dataWalk, d *dataBatch) {
		d.producer, d.epoch, d.sequence = pick(w.random, unknownProducer+50, int64(-2), -1<<62, unknownProducer+51), pick(w.random, int16(-1), 0, -5, 32767), pick(w.random, int32(-1), 0, -7, 1<<31-1)
	}},
	{"epoch and sequence", false, func(w *dataWalk, d *dataBatch) {
		d.epoch, d.sequence = pick(w.random, int16(-1), 0, 3), pick(w.random, int32(-1), 0, 3)
	}},
	{"base time", false, func(w *dataWalk, d *dataBatch) {
		by := w.someTime() - d.base
		d.base += by
		d.max = -1
		for i := range d.records {
			d.max = max(d.max, d.base+d.records[i].timestampDelta)
		}
	}},
}

// deepFaults are of the records.
var deepFaults = []dataFault{
	{"largest time", false, func(w *dataWalk, d *dataBatch) { d.max = w.someTime() }},
	{"time of one", false, func(w *dataWalk, d *dataBatch) {
		for i := range d.records {
			if d.records[i].timestampDelta = w.someTime() - d.base; w.rarely(2) {
				break
			}
		}
		d.max = -1
		for i := range d.records {
			d.max = max(d.max, d.base+d.records[i].timestampDelta)
		}
		d.pack(w)
	}},
	{"offset delta of one", true, func(w *dataWalk, d *dataBatch) {
		for i := range d.records {
			if d.records[i].offsetDelta = pick(w.random, int64(0), 1, 5, -1, 1<<33); w.rarely(2) {
				break
			}
		}
		d.pack(w)
	}},
	{"attributes of a record", false, func(w *dataWalk, d *dataBatch) {
		for i := range d.records {
			d.records[i].attributes = 0x7f
		}
		d.pack(w)
	}},
	{"header without a key", false, func(w *dataWalk, d *dataBatch) {
		for i := range d.records {
			d.records[i].headers = [][2][]byte{{nil, []byte("v")}}
		}
		d.pack(w)
	}},
	{"bytes of the records", true, func(w *dataWalk, d *dataBatch) {
		plain := d.plain()
		for range pick(w.random, 1, 1, 3) {
			if len(plain) > 0 {
				plain[w.random.IntN(len(plain))] = byte(w.random.IntN(256))
			}
		}
		d.payload = w.compressed(byte(d.attributes&7), plain)
	}},
	{"records and more", false, func(w *dataWalk, d *dataBatch) {
		d.payload = w.compressed(byte(d.attributes&7), append(d.plain(), pick(w.random, byte(0), 1, 0xff)))
	}},
	{"records cut off", false, func(w *dataWalk, d *dataBatch) {
		plain := d.plain()
		d.payload = w.compressed(byte(d.attributes&7), plain[:max(0, len(plain)-pick(w.random, 1, 2, 9))])
	}},
	{"packed bytes", true, func(w *dataWalk, d *dataBatch) {
		d.payload = slices.Clone(d.payload)
		for range pick(w.random, 1, 1, 3, 9) {
			if len(d.payload) > 0 {
				d.payload[w.random.IntN(len(d.payload))] ^= byte(1 + w.random.IntN(255))
			}
		}
	}},
	{"packed bytes cut off", false, func(w *dataWalk, d *dataBatch) {
		d.payload = d.payload[:max(0, len(d.payload)-pick(w.random, 1, 2, 9, 30))]
	}},
	{"packed bytes and more", false, func(w *dataWalk, d *dataBatch) {
		d.payload = append(slices.Clone(d.payload), slices.Repeat([]byte{pick(w.random, byte(0), 1, 0xff)}, pick(w.random, 1, 4, 20))...)
	}},
	{"another codec", false, func(w *dataWalk, d *dataBatch) { d.attributes = d.attributes&^7 | uint16(w.random.IntN(5)) }},
}
