package remotelog

import (
	"encoding/binary"
	"fmt"

	"kaas/internal/crc32c"
	"kaas/logstore/checkpoint"
	"kaas/logstore/index"
)

// remoteLocatorBytes bounds a locator in that file. S3 allows keys of this length.
const remoteLocatorBytes = 1024

const (
	magic        = "kaasrmte"
	format       = 1
	headerBytes  = 64
	summedFrom   = len(magic) + 4
	segmentBytes = 57 // with an empty locator
	untimedFlag  = 1
)

// header has the same size, and the same first three fields, in every format.
type header struct {
	Magic                          [len(magic)]byte
	Sum                            uint32 // of the rest of the header
	Format                         uint32
	TopicID                        [16]byte
	LogStart, EndOffset, SizeBytes int64
	Segments                       uint32
	BodySum                        uint32
}

func (h header) summary() Summary {
	return Summary{h.TopicID, h.LogStart, h.EndOffset, h.SizeBytes, int(h.Segments)}
}

// check returns what is wrong with a file that has segments. Apache Kafka's cleaner may have left gaps between them.
func (f *File) check() error {
	end := int64(0)
	for _, g := range f.Segments {
		if g.BaseOffset < end || g.EndOffset <= g.BaseOffset || g.SizeBytes < 0 || len(g.Locator) > remoteLocatorBytes {
			return fmt.Errorf("a segment of offsets %d to %d, with %d bytes and a locator of %d, follows offset %d", g.BaseOffset, g.EndOffset-1, g.SizeBytes, len(g.Locator), end-1)
		}
		end = g.EndOffset
	}
	last := int64(-1)
	for _, a := range f.Aborted {
		if a.LastOffset <= last || a.FirstOffset >= end || a.FirstOffset >= a.LastOffset {
			return fmt.Errorf("the aborted transaction of offsets %d to %d is out of order, or begins beyond offset %d", a.FirstOffset, a.LastOffset, end-1)
		}
		last = a.LastOffset
	}
	return nil
}

func encode(f *File, c Copies) []byte {
	b := make([]byte, headerBytes, headerBytes+len(f.Segments)*2*segmentBytes+len(f.Aborted)*index.AbortedEntryBytes)
	for _, g := range f.Segments {
		for _, n := range [...]int64{g.BaseOffset, g.EndOffset, g.SizeBytes, g.MaxTimestampMs, g.MaxTimestampAt, g.ModifiedMs} {
			b = binary.BigEndian.AppendUint64(b, uint64(n))
		}
		flags := byte(0)
		if g.Untimed {
			flags = untimedFlag
		}
		b = appendBytes(append(binary.BigEndian.AppendUint32(b, g.LastHeaderSum), flags), []byte(g.Locator))
	}
	for _, part := range [][]byte{index.EncodeAbortedAll(f.Aborted), c.Snapshot, c.Epochs} {
		b = appendBytes(b, part)
	}
	s := f.Summary()
	h := header{[len(magic)]byte([]byte(magic)), 0, format, s.TopicID, s.LogStart, s.EndOffset, s.SizeBytes, uint32(s.Segments), crc32c.Sum(b[headerBytes:])}
	if _, err := binary.Encode(b, binary.BigEndian, h); err != nil {
		panic(err) // the header has a fixed size
	}
	binary.BigEndian.PutUint32(b[len(magic):], crc32c.Sum(b[summedFrom:headerBytes]))
	return b
}

func appendBytes(b, part []byte) []byte {
	return append(binary.BigEndian.AppendUint32(b, uint32(len(part))), part...)
}

func damaged(format string, args ...any) error {
	return fmt.Errorf("%w: %s", checkpoint.ErrDamaged, fmt.Sprintf(format, args...))
}

func decodeHeader(b []byte) (h header, err error) {
	if _, err := binary.Decode(b, binary.BigEndian, &h); err != nil {
		return h, damaged("it has only %d bytes", len(b))
	}
	if string(h.Magic[:]) != magic || h.Sum != crc32c.Sum(b[summedFrom:headerBytes]) {
		return h, damaged("its header does not match its checksum")
	}
	if h.Format != format {
		return h, fmt.Errorf("it has format %d, and this release reads format %d: %w", h.Format, format, ErrNewerFormat)
	}
	return h, nil
}

// decode returns copies that share b.
func decode(b []byte) (*File, Copies, error) {
	h, err := decodeHeader(b)
	if err != nil {
		return nil, Copies{}, err
	}
	r := body{rest: b[headerBytes:]}
	if h.BodySum != crc32c.Sum(r.rest) || int(h.Segments) > len(r.rest)/segmentBytes {
		return nil, Copies{}, damaged("it does not match its checksum")
	}
	f := &File{TopicID: h.TopicID, LogStart: h.LogStart, Segments: make([]Segment, h.Segments)}
	for i := range f.Segments {
		g := &f.Segments[i]
		for _, n := range [...]*int64{&g.BaseOffset, &g.EndOffset, &g.SizeBytes, &g.MaxTimestampMs, &g.MaxTimestampAt, &g.ModifiedMs} {
			*n = int64(r.number(8))
		}
		g.LastHeaderSum, g.Untimed, g.Locator = uint32(r.number(4)), r.number(1)&untimedFlag != 0, string(r.bytes())
	}
	if aborted := r.bytes(); len(aborted) > 0 {
		f.Aborted, err = index.DecodeAborted(aborted, 0)
	}
	c := Copies{Snapshot: r.bytes(), Epochs: r.bytes()}
	if err == nil {
		err = f.check()
	}
	if err != nil {
		return nil, Copies{}, damaged("%v", err)
	}
	if r.short || len(r.rest) > 0 || f.Summary() != h.summary() {
		return nil, Copies{}, damaged("it does not match its header")
	}
	return f, c, nil
}

// body reads fields one after the other. Past the end it returns zeros and sets short.
type body struct {
	rest  []byte
	short bool
}

func (r *body) take(n uint64) (b []byte) {
	if n > uint64(len(r.rest)) {
		r.rest, r.short = nil, true
		return nil
	}
	b, r.rest = r.rest[:n], r.rest[n:]
	return b
}

func (r *body) number(sizeBytes uint64) (n uint64) {
	for _, c := range r.take(sizeBytes) {
		n = n<<8 | uint64(c)
	}
	return n
}

func (r *body) bytes() []byte { return r.take(r.number(4)) }
