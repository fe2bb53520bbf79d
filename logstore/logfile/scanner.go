package logfile

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"kaas/codec/batch"
	"kaas/internal/bufpool"
	"kaas/internal/limits"
	"kaas/internal/vfs"
	"kaas/logstore/index"
)

// Scanner walks over the batches of a .log file by pread (never by mmap: a file that is cut meanwhile must not be
// SIGBUS). It belongs to one goroutine.
type Scanner struct {
	File        vfs.File
	From        vfs.Readable // read in place of File if not nil
	At          int64        // position of the next batch
	Size        int64        // end of what may be read
	HeadersOnly bool         // views are cut to HeaderBytes; the records are skipped, not read
	ChunkBytes  int          // read size when records are read too; 0: limits.RecoveryChunkBytes

	buf   []byte
	start int64 // position of buf[0]
	fill  int   // valid bytes of buf
}

// ErrTorn marks a tail that ends inside a batch, or is no batch at all.
var ErrTorn = errors.New("torn batch")

// Next returns the next batch and its position, nil at the end. An error says what is wrong with the bytes at position.
// The view is valid until the next call.
func (s *Scanner) Next() (batch.View, int64, error) {
	at := s.At
	if at >= s.Size {
		return nil, at, nil
	}
	if s.Size-at < batch.HeaderBytes {
		return nil, at, fmt.Errorf("%w: %d bytes are left, a header has %d", ErrTorn, s.Size-at, batch.HeaderBytes)
	}
	header, err := s.read(at, batch.HeaderBytes)
	if err != nil {
		return nil, at, err
	}
	length := int32(binary.BigEndian.Uint32(header[lengthAt:]))
	size := int64(length) + batch.LogOverheadBytes
	switch {
	case index.AllZero(header):
		return nil, at, fmt.Errorf("%w: zeroes", ErrTorn)
	case size < batch.HeaderBytes || size > limits.RecoveryBatchBytes:
		return nil, at, fmt.Errorf("%w: batch length %d", ErrTorn, length)
	case size > s.Size-at:
		return nil, at, fmt.Errorf("%w: the batch has %d bytes, %d are left", ErrTorn, size, s.Size-at)
	case header[magicAt] != 2:
		return nil, at, fmt.Errorf("%w: magic %d", ErrTorn, int8(header[magicAt]))
	}
	v := batch.View(header)
	if !s.HeadersOnly {
		if v, err = s.read(at, int(size)); err != nil {
			return nil, at, err
		}
	}
	s.At = at + size
	return v, at, nil
}

// read returns n bytes at position at.
func (s *Scanner) read(at int64, n int) ([]byte, error) {
	if at >= s.start && at+int64(n) <= s.start+int64(s.fill) {
		return s.buf[at-s.start:][:n:n], nil
	}
	want := s.ChunkBytes
	if want == 0 {
		want = limits.RecoveryChunkBytes
	}
	if s.HeadersOnly {
		want = 4096 // neighbours of small batches come along, records of large ones do not
	}
	want = max(int(min(int64(want), s.Size-at)), n) // a start may scan thousands of small files
	if cap(s.buf) < want {
		s.buf = nil // it may have to be collected first
		s.buf = bufpool.Make(want)
	}
	s.buf = s.buf[:cap(s.buf)]
	from := s.From
	if from == nil {
		from = s.File
	}
	m, err := from.ReadAt(s.buf[:min(int64(len(s.buf)), s.Size-at)], at)
	s.start, s.fill = at, m
	if err != nil && err != io.EOF {
		return nil, err
	}
	if m < n {
		return nil, fmt.Errorf("%w: the file ends at %d", ErrTorn, at+int64(m))
	}
	return s.buf[:n:n], nil
}

// Close gives the buffer up.
func (s *Scanner) Close() { s.buf, s.fill = nil, 0 }

// Rewind lets the walk go on at position at, with whole batches from now on.
func (s *Scanner) Rewind(at int64) {
	s.HeadersOnly, s.At = false, at
	s.start, s.fill = 0, 0
}

// ValidPrefix returns the length of the intact batches that b starts with, and the last of them. Their
// offsets must ascend within [from, limit). The error says what is wrong with the bytes after them.
func ValidPrefix(b []byte, from, limit int64) (n int, last batch.View, err error) {
	for n < len(b) {
		v, _, err := batch.Next(b[n:])
		if err == nil {
			err = v.Validate()
		}
		if err == nil && (v.BaseOffset() < from || v.LastOffset() >= limit || v.LastOffset() < from) {
			err = fmt.Errorf("%w: the offsets %d to %d are out of order", batch.ErrCorrupt, v.BaseOffset(), v.LastOffset())
		}
		if err != nil {
			return n, last, err
		}
		n, last, from = n+len(v), v, v.LastOffset()+1
	}
	return n, last, nil
}

// NamesBatch checks an index entry: the batch at its position must begin at or before its offset.
func NamesBatch(f vfs.File, base, size, at, offset int64) error {
	sc := Scanner{File: f, At: at, Size: size, HeadersOnly: true}
	defer sc.Close()
	v, _, err := sc.Next()
	if err == nil && (v == nil || v.BaseOffset() < base || v.BaseOffset() > offset) {
		err = ErrTorn
	}
	if err != nil {
		return fmt.Errorf("an index names position %d for offset %d: %w", at, offset, err)
	}
	return nil
}

// BuildIndex makes the indexes of a .log file by its batch headers, with Kafka's default interval.
func BuildIndex(f vfs.File, size, baseOffset int64) (*index.Writable, error) {
	b := index.NewBuilder(baseOffset, 4096)
	sc := Scanner{File: f, Size: size, HeadersOnly: true}
	defer sc.Close()
	next := baseOffset
	for {
		v, at, err := sc.Next()
		if err != nil {
			return nil, fmt.Errorf("at %d: %w", at, err)
		}
		if v == nil {
			b.Finish()
			return b.Index, nil
		}
		if v.BaseOffset() < next || v.LastOffset() < v.BaseOffset() || v.LastOffset()-baseOffset > 1<<31-1 {
			return nil, fmt.Errorf("at %d: %w: offsets %d to %d behind %d", at, ErrTorn, v.BaseOffset(), v.LastOffset(), next-1)
		}
		next = v.LastOffset() + 1
		b.Add(v, at)
	}
}
