package batch

import (
	"errors"
	"fmt"
	"io"
	"math"
)

// Scanner checks the records of a batch and reports their sizes, offsets and timestamps. It holds no
// record in memory, however large it is, and does not allocate. It belongs to one goroutine.
type Scanner struct {
	// The record that Next moved to.
	Offset, TimestampMs  int64
	KeyBytes, ValueBytes int // -1: null
	SizeBytes            int // without its length field

	// Keys, if set after Open, receives the bytes of each key during Next. It must not fail.
	Keys io.Writer

	view      View
	in        *reader // nil: the batch is not compressed
	chunk     []byte
	at        int // in chunk
	before    int // bytes of earlier chunks
	left      int32
	last      int32 // offset delta of the record before
	maxRecord int
	err       error
	inspector Inspector // of Summarize; may be nil
}

var errRecordsEnd = errors.New("the records end before it is complete")

// Open starts at the first record of v. Call Close before the goroutine reads another batch.
func (s *Scanner) Open(v View, b Bounds) {
	*s = Scanner{view: v, left: v.RecordCount(), last: -1, maxRecord: math.MaxInt32}
	if v.Compression() == None {
		s.chunk = v[HeaderBytes:]
		return
	}
	s.in = openReader(v[HeaderBytes:], v.Compression(), b)
	if b.MaxRecordBytes > 0 {
		s.maxRecord = int(b.MaxRecordBytes)
	}
}

// Close gives the decompressor back. Err stays valid.
func (s *Scanner) Close() {
	if s.in != nil {
		s.in.close()
	}
	s.in, s.chunk, s.at, s.left = nil, nil, 0, 0
}

// Err says why Next returned false; nil at the end of a sound batch.
func (s *Scanner) Err() error { return s.err }

// Next moves to the next record. It returns false at the end or on an error.
func (s *Scanner) Next() bool { return s.begin() && s.fields() }

// fields reads the record that begin has found.
func (s *Scanner) fields() bool {
	end := s.position() + s.SizeBytes
	s.byte() // attributes
	timestampDelta, offsetDelta := s.varlong(), s.varint()
	s.KeyBytes = s.field("key", end, s.Keys)
	s.ValueBytes = s.field("value", end, nil)
	headers := s.varint()
	if headers < 0 {
		s.corrupt(fmt.Errorf("it has %d headers", headers))
	}
	for ; headers > 0 && s.err == nil; headers-- {
		if s.field("header key", end, nil) < 0 {
			s.corrupt(errors.New("a header key has a negative length"))
		}
		s.field("header value", end, nil)
	}
	switch {
	case s.err != nil:
	case s.position() != end:
		s.corrupt(fmt.Errorf("its length is %d, its fields take %d bytes", s.SizeBytes, s.position()-end+s.SizeBytes))
	case offsetDelta <= int(s.last) || offsetDelta > int(s.view.LastOffsetDelta()):
		s.corrupt(fmt.Errorf("its offset delta is %d, after %d, and the last one of the batch is %d", offsetDelta, s.last, s.view.LastOffsetDelta()))
	}
	if s.err != nil {
		return false
	}
	s.left, s.last = s.left-1, int32(offsetDelta)
	s.Offset, s.TimestampMs = s.view.BaseOffset()+int64(offsetDelta), s.view.timestampOf(timestampDelta)
	return true
}

func (v View) timestampOf(delta int64) int64 {
	if v.TimestampType() == LogAppendTime {
		return v.MaxTimestamp()
	}
	return v.BaseTimestamp() + delta
}

// begin reads the length of the next record into SizeBytes. Behind the last record it checks that
// nothing follows, which also makes the decompressor verify its trailer.
func (s *Scanner) begin() bool {
	if s.err != nil {
		return false
	}
	if s.left <= 0 {
		if s.at < len(s.chunk) || s.refill() {
			s.err = fmt.Errorf("%w: there are bytes after the %d records that the batch header announces", ErrCorrupt, s.view.RecordCount())
		}
		return false
	}
	switch s.SizeBytes = s.varint(); {
	case s.SizeBytes < minRecordFields:
		s.corrupt(fmt.Errorf("its length is %d", s.SizeBytes))
	case s.SizeBytes > s.maxRecord:
		s.err = fmt.Errorf("%w: it has %d bytes, the limit is %d", ErrRecordTooLarge, s.SizeBytes, s.maxRecord)
	}
	return s.err == nil
}

// corrupt notes a fault of the current record, unless there is an error already.
func (s *Scanner) corrupt(fault error) {
	if s.err == nil {
		s.err = fmt.Errorf("%w: record %d of %d: %w", ErrCorrupt, s.view.RecordCount()-s.left, s.view.RecordCount(), fault)
	}
}

func (s *Scanner) position() int { return s.before + s.at }

// refill moves to the next chunk. False: there is none, or an error.
func (s *Scanner) refill() bool {
	if s.in == nil || s.err != nil {
		return false
	}
	s.before += len(s.chunk)
	var err error
	s.chunk, err = s.in.next()
	s.at = 0
	if err != nil && err != io.EOF {
		s.err = err
	}
	return err == nil
}

func (s *Scanner) byte() byte {
	if s.at == len(s.chunk) && !s.refill() {
		s.corrupt(errRecordsEnd)
		return 0
	}
	s.at++
	return s.chunk[s.at-1]
}

// number reads a zigzag varint of at most so many bits.
func (s *Scanner) number(bits uint) int64 {
	if s.at+3 <= len(s.chunk) {
		if short, next := shortVarint(s.chunk, s.at); short < shortVarintEnd {
			s.at = next
			return int64(short>>1 ^ -(short & 1))
		}
	}
	var u uint64
	for shift := uint(0); shift < bits; shift += 7 {
		c := uint64(s.byte())
		u |= c & 0x7f << shift
		if c < 0x80 && c>>(bits-shift) == 0 {
			return int64(u>>1) ^ -int64(u&1)
		}
		if c < 0x80 {
			break
		}
	}
	s.corrupt(fmt.Errorf("a varint has more than %d bits", bits))
	return 0
}

func (s *Scanner) varint() int    { return int(s.number(32)) }
func (s *Scanner) varlong() int64 { return s.number(64) }

// field passes over a length and its bytes, which must not go beyond the position end. Like Kafka it
// takes every negative length for null, and returns -1 for it.
func (s *Scanner) field(name string, end int, to io.Writer) int {
	n := s.varint()
	if max(n, 0) > end-s.position() {
		s.corrupt(fmt.Errorf("its %s of %d bytes goes beyond its length of %d", name, n, s.SizeBytes))
	}
	s.pass(n, to)
	return max(n, -1)
}

// pass moves n bytes on and writes them to to, if that is not nil.
func (s *Scanner) pass(n int, to io.Writer) {
	for n > 0 && s.err == nil {
		if s.at == len(s.chunk) && !s.refill() {
			s.corrupt(errRecordsEnd)
			return
		}
		piece := s.chunk[s.at:min(s.at+n, len(s.chunk))]
		s.at, n = s.at+len(piece), n-len(piece)
		if to != nil {
			_, s.err = to.Write(piece)
		}
	}
}
