// Package fetchreply writes the responses that carry records, those to Fetch and ShareFetch.
//
// A response is one pooled buffer for the bytes between the records, and file ranges for the records,
// which the kernel sends from the page cache. The caller adds up a Size, calls Writer.Begin, writes the
// fields of its API, and calls Writer.Done. Records from a network volume are copied first (copy.go).
package fetchreply

import (
	"encoding/binary"

	"kaas/codec"
	"kaas/internal/bufpool"
	"kaas/logstore"
	"kaas/netio"
)

// SmallRecordsBytes is the size up to which a partition's records are copied into the buffer. Below
// about a page, one more file range (pin, entry, iovec) costs more than the copy.
const SmallRecordsBytes = 2_048

// Upper bounds for the parts of a response, without names and records.
const (
	ResponseBytes  = 64
	TopicBytes     = 32
	partitionBytes = 80
	// rangeBytes is the memory of a file range and of the part before it, until they are sent.
	rangeBytes = 384
)

// fileSink is what a response with records needs beyond codec.Sink. netio.Slot is one.
type fileSink interface{ File(netio.FileRange) }

// Size bounds the memory of a response.
type Size struct {
	// HeaderBytes is everything but the records.
	HeaderBytes int
	// SmallBytes are the records that are worth copying.
	SmallBytes int

	smallRanges, largeRanges int
}

// AddPartition adds a partition with its records. Buffered records count as small whatever their
// size. If they were sent from the log's tail in memory, a client that does not read could hold the
// memory that producers need.
func (s *Size) AddPartition(records *logstore.Slice) {
	s.HeaderBytes += partitionBytes
	if records.Len == 0 {
		return
	}
	buffered := len(records.Buffered())
	if buffered > 0 {
		s.smallRanges++
		s.SmallBytes += buffered
	}
	if inFile := records.Len - buffered; inFile > SmallRecordsBytes {
		s.largeRanges++
	} else if inFile > 0 {
		s.smallRanges++
		s.SmallBytes += inFile
	}
}

// Writer writes one response at a time.
type Writer struct {
	sink codec.Sink
	buf  *bufpool.Buf
	// B is the part of the buffer that the sink does not have yet. Callers may append to it.
	B []byte
	// Flexible says that the response has compact lengths and tagged fields.
	Flexible bool
	// copiesSmall says that buf is large enough for Size.SmallBytes.
	copiesSmall bool
	// sentBytes is what the sink has already.
	sentBytes int
}

// Begin starts a response. It never waits for memory. If there is none for the small records, they
// leave as file ranges, and the response is about as large as the request that it replaces.
func (w *Writer) Begin(request *codec.Request, size Size, flexible bool) {
	bytes, ranges := size.HeaderBytes+size.SmallBytes, size.largeRanges
	w.copiesSmall = size.SmallBytes <= size.smallRanges*rangeBytes ||
		request.TryReserve(int64(bufpool.Capacity(bytes)))
	if !w.copiesSmall {
		bytes, ranges = size.HeaderBytes, ranges+size.smallRanges
	}
	w.buf = request.NewReplyWith(bytes, ranges*rangeBytes)
	w.sink, w.B, w.Flexible, w.sentBytes = request.Sink, w.buf.B, flexible, 0
}

// Int16 writes an INT16.
func (w *Writer) Int16(v int16) { w.B = binary.BigEndian.AppendUint16(w.B, uint16(v)) }

// Int32 writes an INT32.
func (w *Writer) Int32(v int32) { w.B = binary.BigEndian.AppendUint32(w.B, uint32(v)) }

// Int64 writes an INT64.
func (w *Writer) Int64(v int64) { w.B = binary.BigEndian.AppendUint64(w.B, uint64(v)) }

// Length writes the length of an array or of bytes. -1 is null.
func (w *Writer) Length(n int) { w.B = codec.AppendLength(w.B, n, w.Flexible) }

// NoTags writes an empty section of tagged fields, if the version has them.
func (w *Writer) NoTags() {
	if w.Flexible {
		w.B = append(w.B, 0)
	}
}

// Records writes the records of a partition, and takes over the slice. copies is the buffer that
// CopySlice has used for it, or nil.
func (w *Writer) Records(slice *logstore.Slice, copies *bufpool.Buf) {
	w.Length(slice.Len)
	if slice.Len == 0 {
		return
	}
	if slice.Len-len(slice.Buffered()) <= SmallRecordsBytes && w.copiesSmall {
		var copied bool
		w.B, copied = slice.AppendMapped(w.B)
		if copied {
			slice.Release()
			*slice = logstore.Slice{}
			return
		}
	}
	buffered := slice.TakeBuffered()
	w.flush()
	w.sentBytes += slice.Len
	switch {
	case slice.Len == 0:
		slice.Release()
	case copies != nil && slice.FD < 0:
		w.sink.Bytes(copies.Part(int(slice.Offset), int(slice.Offset)+slice.Len))
	default:
		w.sink.(fileSink).File(netio.FileRange{
			FD: slice.FD, Offset: slice.Offset, Len: slice.Len,
			Mem: slice.Mem, Cold: slice.Populated, Pin: slice.Pin(),
		})
	}
	*slice = logstore.Slice{}
	switch {
	case buffered == nil:
	case w.copiesSmall:
		w.B = append(w.B, buffered.B...)
		buffered.Release()
	default:
		w.sentBytes += len(buffered.B)
		w.sink.Bytes(buffered)
	}
}

// flush hands B to the sink, as a part that keeps the buffer alive.
func (w *Writer) flush() {
	n := len(w.B)
	part := w.buf.Part(0, 0)
	part.B, w.B = w.B[:n:n], w.B[n:]
	w.sentBytes += n
	w.sink.Bytes(part)
}

// Done completes the response, and returns its size in bytes.
func (w *Writer) Done() int {
	sink, last := w.sink, w.buf
	last.B = w.B
	bytes := w.sentBytes + len(w.B)
	w.sink, w.buf, w.B = nil, nil, nil
	if len(last.B) > 0 {
		sink.Bytes(last)
	} else {
		last.Release()
	}
	sink.Done()
	return bytes
}

// Discard releases a response that was begun and not completed, if there is one.
func (w *Writer) Discard() {
	if w.buf != nil {
		w.buf.Release()
		w.buf = nil
	}
}
