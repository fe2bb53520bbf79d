package batch

import (
	"encoding/binary"
	"fmt"
	"slices"
	"sync"
)

const (
	// streamedRecordBytes and streamedRecordHeaders bound one record that has to be in memory as a
	// whole, which only the coordinators need when they load their logs.
	streamedRecordBytes   = 64 << 20
	streamedRecordHeaders = 1 << 16
)

// Layout of a record (DefaultRecord); lengths are zigzag varints, -1 is null:
//
//	length varint, attributes int8 (0), timestampDelta varlong, offsetDelta varint, keyLength varint, key,
//	valueLength varint, value, headerCount varint, headers: keyLength varint, key, valueLength varint, value

// Header is one record header; Value nil means null.
type Header struct {
	Key   []byte
	Value []byte
}

// Record is one record. Key and Value nil mean null. Slices of an iterated record are valid until the iterator is closed
// or, with View.Stream, until its next Next.
type Record struct {
	Offset      int64
	TimestampMs int64
	Key         []byte
	Value       []byte
	Headers     []Header
}

// Iterator walks over the records of one batch. It belongs to one goroutine.
type Iterator struct {
	view   View
	rest   []byte // what is not decoded yet
	plain  []byte // decompressed bytes, owned, recycled by Close; nil for plain batches
	left   int32
	last   int32 // offset delta of the record before
	record Record
	err    error
	closed bool
	stream Scanner // of Stream; not open otherwise
}

var iterators = sync.Pool{New: func() any { return new(Iterator) }}

// maxPooledPlainBytes keeps one large batch from holding its memory for ever.
const maxPooledPlainBytes = 1 << 20

// Records starts an iteration that holds all records in memory; maxBytes bounds what decompression may make. Close it.
func (v View) Records(maxBytes int) (*Iterator, error) {
	i := iterators.Get().(*Iterator)
	plain := i.plain
	*i = Iterator{view: v, plain: plain, left: v.RecordCount(), last: -1, record: Record{Headers: i.record.Headers[:0]}}
	codec := v.Compression()
	if codec == None {
		i.rest = v[HeaderBytes:]
		return i, nil
	}
	out, err := decompress(plain[:0], v[HeaderBytes:], codec, maxBytes)
	if err != nil {
		i.Close()
		return nil, err
	}
	i.plain, i.rest = out, out
	return i, nil
}

// Stream starts an iteration that holds one decompressed record at a time in memory, of at most
// streamedRecordBytes. Close it before the goroutine reads another batch.
func (v View) Stream(b Bounds) *Iterator {
	i := iterators.Get().(*Iterator)
	*i = Iterator{view: v, plain: i.plain, left: v.RecordCount(), last: -1, record: Record{Headers: i.record.Headers[:0]}}
	if v.Compression() == None {
		i.rest = v[HeaderBytes:]
	} else {
		i.stream.Open(v, b)
	}
	return i
}

// gather puts the next record of the stream into rest, or sets err.
func (i *Iterator) gather() {
	s := &i.stream
	s.left = i.left
	if !s.begin() {
		i.err = s.err
		return
	}
	if most := min(streamedRecordBytes, memory().largestBytes); s.SizeBytes > most {
		i.err = fmt.Errorf("%w of %d bytes for one record, which has %d", ErrTooLarge, most, s.SizeBytes)
		return
	}
	out := sliceWriter{binary.AppendVarint(slices.Grow(i.plain[:0], binary.MaxVarintLen32+s.SizeBytes), int64(s.SizeBytes))}
	s.pass(s.SizeBytes, &out)
	i.plain, i.rest, i.err = out.b, out.b, s.err
}

// minRecordFields is the least that follows the length of a record: attributes and five numbers of one byte.
const minRecordFields = 6

// Next returns false at the end or on an error (Err).
func (i *Iterator) Next() bool {
	if i.stream.in != nil && i.err == nil {
		i.gather()
	}
	if i.err != nil || i.left <= 0 {
		if i.err == nil && i.left == 0 && len(i.rest) > 0 {
			i.err = fmt.Errorf("%w: %d bytes after the last record", ErrCorrupt, len(i.rest))
		}
		return false
	}
	length, n := binary.Varint(i.rest)
	if n <= 0 || length < 0 || length > int64(len(i.rest)-n) {
		i.err = fmt.Errorf("%w: record length %d, %d bytes are left", ErrCorrupt, length, len(i.rest)-max(n, 0))
		return false
	}
	if i.err = i.decode(i.rest[n : n+int(length)]); i.err != nil {
		return false
	}
	i.rest = i.rest[n+int(length):]
	i.left--
	return true
}

// Record is the one that Next moved to.
func (i *Iterator) Record() *Record { return &i.record }

// Err says why Next returned false; nil at the end.
func (i *Iterator) Err() error { return i.err }

// Close gives the decompressed bytes back; the records' slices are dead after it.
func (i *Iterator) Close() {
	if i.closed {
		panic("batch: iterator closed twice")
	}
	i.closed = true
	i.stream.Close()
	i.stream = Scanner{}
	if cap(i.plain) > maxPooledPlainBytes {
		i.plain = nil
	}
	clear(i.record.Headers[:cap(i.record.Headers)])
	i.view, i.rest = nil, nil
	i.record = Record{Headers: i.record.Headers[:0]}
	iterators.Put(i)
}

func (i *Iterator) decode(b []byte) error {
	d := decoder{b: b}
	d.skip(1) // attributes
	timestampDelta := d.varint()
	offsetDelta := d.varint()
	r := &i.record
	r.Key = d.bytes()
	r.Value = d.bytes()
	headers := d.varint()
	if d.bad || headers < 0 || headers > int64(len(d.b))/2 {
		return fmt.Errorf("%w: record of %d bytes", ErrCorrupt, len(b))
	}
	if headers > streamedRecordHeaders && i.stream.in != nil { // each takes 24 times its bytes in memory
		return fmt.Errorf("%w of %d headers for one record, which has %d", ErrTooLarge, streamedRecordHeaders, headers)
	}
	r.Headers = r.Headers[:0]
	for range headers {
		h := Header{Key: d.bytes(), Value: d.bytes()}
		if h.Key == nil {
			d.bad = true
			break
		}
		r.Headers = append(r.Headers, h)
	}
	if d.bad || len(d.b) > 0 {
		return fmt.Errorf("%w: record of %d bytes", ErrCorrupt, len(b))
	}
	if offsetDelta <= int64(i.last) || offsetDelta > int64(i.view.LastOffsetDelta()) {
		return fmt.Errorf("%w: offset delta %d after %d in a batch of %d", ErrCorrupt, offsetDelta, i.last, i.view.LastOffsetDelta())
	}
	i.last = int32(offsetDelta)
	r.Offset = i.view.BaseOffset() + offsetDelta
	r.TimestampMs = i.view.BaseTimestamp() + timestampDelta
	if i.view.TimestampType() == LogAppendTime {
		r.TimestampMs = i.view.MaxTimestamp()
	}
	return nil
}

// decoder reads fields; after a bad one everything is zero and bad stays true.
type decoder struct {
	b   []byte
	bad bool
}

func (d *decoder) skip(n int) {
	if d.bad || n > len(d.b) {
		d.bad = true
		return
	}
	d.b = d.b[n:]
}

func (d *decoder) varint() int64 {
	x, n := binary.Varint(d.b)
	if d.bad || n <= 0 {
		d.bad = true
		return 0
	}
	d.b = d.b[n:]
	return x
}

func (d *decoder) bytes() []byte {
	n := d.varint()
	if d.bad || n > int64(len(d.b)) {
		d.bad = true
		return nil
	}
	if n < 0 {
		return nil
	}
	out := d.b[:n:n]
	d.b = d.b[n:]
	return out
}
