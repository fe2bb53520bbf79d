package batch

import (
	"io"
	"math"
	"sync"
)

// writerChunkBytes of records are collected before they are compressed. A batch that is no larger is
// compressed in one piece, which gives a zstd frame its content size.
const writerChunkBytes = 1 << 20

// writer compresses records of any size and appends them to a slice.
type writer struct {
	encoding Encoding
	choice   *ZstdChoice // may be nil
	plain    []byte      // not compressed yet
	out      sliceWriter
	limit    int            // of len(out.b)
	begun    bool           // some records are in out or in stream
	stream   io.WriteCloser // of gzip, LZ4 and zstd, once begun
	pool     *sync.Pool     // of stream
}

var writers = sync.Pool{New: func() any { return new(writer) }}

func openWriter(dst []byte, e Encoding) *writer {
	w := writers.Get().(*writer)
	w.encoding, w.out.b, w.limit = e, dst, math.MaxInt
	return w
}

func (w *writer) close() {
	if w.stream != nil {
		w.pool.Put(w.stream)
	}
	*w = writer{plain: w.plain[:0]}
	writers.Put(w)
}

func (w *writer) Write(p []byte) (int, error) {
	for rest := p; len(rest) > 0; {
		if len(w.plain) >= writerChunkBytes {
			if err := w.flush(); err != nil {
				return 0, err
			}
		}
		n := min(len(rest), writerChunkBytes-len(w.plain))
		w.plain, rest = append(w.plain, rest[:n]...), rest[n:]
	}
	return len(p), nil
}

func (w *writer) flush() (err error) {
	switch codec := w.encoding.Codec; {
	case codec == Snappy && w.begun:
		w.out.b = snappyBlocks(w.out.b, w.plain)
	case codec == Snappy || codec == None:
		w.out.b, err = compress(w.out.b, w.plain, w.encoding)
	default:
		if !w.begun {
			if w.stream, w.pool, err = openStream(&w.out, w.encoding); err != nil {
				return err
			}
		}
		_, err = w.stream.Write(w.plain)
	}
	w.plain, w.begun = w.plain[:0], true
	return w.bounded(err)
}

// finish returns the slice with all that was written, followed by last.
func (w *writer) finish(last []byte) (out []byte, err error) {
	whole := last
	if w.begun || len(w.plain) > 0 || len(last) > writerChunkBytes {
		if _, err := w.Write(last); err != nil {
			return nil, err
		}
		whole = w.plain
	}
	if !w.begun {
		w.out.b, err = w.choice.compress(w.out.b, whole, w.encoding)
	} else if err = w.flush(); err == nil && w.stream != nil {
		err = w.stream.Close()
	}
	return w.out.b, w.bounded(err)
}

func (w *writer) bounded(err error) error {
	if err == nil && len(w.out.b) > w.limit {
		return ErrOutputTooLarge
	}
	return err
}
