package batch

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/bits"
	"sync"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"

	"kaas/internal/limits"
)

// Errors of decompression.
var (
	ErrTooLarge    = errors.New("batch: decompressed records exceed the limit")
	ErrCompression = errors.New("batch: unknown compression type")
	// ErrRecordTooLarge is a record above Bounds.MaxRecordBytes.
	ErrRecordTooLarge = errors.New("batch: record exceeds max.decompressed.message.bytes")
	// ErrOverBudget says nothing about the batch: read it again without Budget.NoWait.
	ErrOverBudget = errors.New("batch: too much to decompress on an event loop")
)

// Bounds limit the decompression of one batch. They do not apply to an uncompressed one.
type Bounds struct {
	MaxBytes       int     // of all records; 0: limits.DecompressedBatchBytes
	MaxRecordBytes int32   // of one record, without its length field; 0: no bound
	Budget         *Budget // may be nil
}

// Budget counts the decompressed bytes of several batches.
type Budget struct {
	LeftBytes int
	// NoWait is for event loops: decompression fails with ErrOverBudget when LeftBytes are used up,
	// and never waits for memory. Without it LeftBytes just becomes negative.
	NoWait bool
}

// chunkBytes is how much is taken from the gzip and zstd decoders at a time.
const chunkBytes = 64 << 10

// blockBuffers has those above smallBytes.
var blockBuffers sizedPool[[]byte]

// reader decompresses the records of one batch chunk by chunk. It accepts the frames that Kafka's
// Java consumer can read.
type reader struct {
	codec   Compression
	src     []byte // compressed bytes that no decoder has been given yet
	bounds  Bounds
	made    int
	started bool // the header of the stream was read
	buf     []byte
	// record has one for an Inspector that lies in several chunks.
	record sliceWriter

	reserved     reservation
	onLoop       bool // it counts in loopDecoders
	loopReserved reservation
	allowedBytes int     // of a window or block; 0: nothing is reserved
	block        *[]byte // in place of buf, above smallBytes

	gzip        *gzip.Reader
	gzipIn      bytes.Reader
	zstd        zstdFrame
	zstdDecoder *zstd.Decoder
	lz4         lz4Frame
	xerial      bool
}

var readers = sync.Pool{New: func() any { return new(reader) }}

// openReader starts to read src. Close the reader before the goroutine opens another one: both may
// wait for the same memory.
func openReader(src []byte, codec Compression, b Bounds) *reader {
	r := readers.Get().(*reader)
	if b.MaxBytes == 0 {
		b.MaxBytes = limits.DecompressedBatchBytes
	}
	r.codec, r.src, r.bounds, r.made, r.started = codec, src, b, 0, false
	return r
}

func (r *reader) close() {
	r.unreserve()
	r.zstd = zstdFrame{}
	r.src, r.bounds = nil, Bounds{}
	r.gzipIn.Reset(nil)
	if cap(r.record.b) > chunkBytes {
		r.record.b = nil
	}
	readers.Put(r)
}

// next returns at least one byte, valid until the next call, or io.EOF behind the last one.
func (r *reader) next() (chunk []byte, err error) {
	for len(chunk) == 0 && err == nil {
		switch r.codec {
		case Gzip:
			chunk, err = r.nextGzip()
		case Snappy:
			chunk, err = r.nextSnappy()
		case LZ4:
			chunk, err = r.nextLZ4()
		case Zstd:
			chunk, err = r.nextZstd()
		default:
			err = fmt.Errorf("%w: %d", ErrCompression, r.codec)
		}
	}
	if err == nil {
		err = r.admit(len(chunk))
	}
	if b := r.bounds.Budget; b != nil {
		b.LeftBytes -= len(chunk)
	}
	if err != nil {
		return nil, err
	}
	r.made += len(chunk)
	return chunk, nil
}

// admit fails if n more bytes are beyond a bound.
func (r *reader) admit(n int) error {
	if n > r.bounds.MaxBytes-r.made {
		return fmt.Errorf("%w of %d bytes", ErrTooLarge, r.bounds.MaxBytes)
	}
	if r.noWait() && n > r.bounds.Budget.LeftBytes {
		return ErrOverBudget
	}
	return nil
}

func (r *reader) noWait() bool { return r.bounds.Budget != nil && r.bounds.Budget.NoWait }

// reserve waits until the reader may hold a window or block of n bytes. It may drop the decoder
// and the last chunk.
func (r *reader) reserve(n int) (err error) {
	if n <= max(smallBytes, r.allowedBytes) {
		return nil
	}
	if b := r.bounds.Budget; b != nil && n > pooledBytes {
		if b.NoWait {
			return ErrOverBudget
		}
		b.LeftBytes -= n // allocating it takes time, too
	}
	r.unreserve()
	if n <= limits.DecompressLargeBytes {
		n = powerOfTwo(n)
	}
	bytes := n
	if r.codec == Zstd {
		bytes += zstdDecoderBytes
	}
	m := memory()
	if r.reserved, err = m.reserve(m.reading, bytes, r.noWait()); err == nil {
		r.allowedBytes = n
	}
	return err
}

func (r *reader) unreserve() {
	r.closeZstd()
	if r.allowedBytes == 0 {
		return
	}
	if r.block != nil {
		blockBuffers.put(r.allowedBytes, r.block)
	}
	r.block, r.allowedBytes = nil, 0
	r.reserved.release()
}

// largest lowers a bound on windows or blocks to the broker's memory. That is only for a producer's
// batch, which has a Budget: a stored one stays readable under a lower limit.
func (r *reader) largest(bytes int) int {
	if r.bounds.Budget == nil {
		return bytes
	}
	return min(bytes, powerOfTwo(memory().largestBytes+1)/2)
}

// buffer returns n reserved bytes for the next chunk. It never returns nil: the bounds check of the LZ4
// library's assembly code wraps around at address 0, and it then writes there.
func (r *reader) buffer(n int) []byte {
	if n > smallBytes {
		if r.block == nil {
			r.block = blockBuffers.get(r.allowedBytes)
		}
		if r.block == nil || len(*r.block) < n {
			r.block = new(make([]byte, r.allowedBytes))
		}
		return (*r.block)[:n]
	}
	if r.buf == nil || cap(r.buf) < n {
		r.buf = make([]byte, powerOfTwo(max(n, chunkBytes)))
	}
	return r.buf[:n]
}

// powerOfTwo rounds n, which is positive, up.
func powerOfTwo(n int) int { return 1 << bits.Len(uint(n-1)) }

// nextGzip reads member after member. Like java.util.zip.GZIPInputStream it ignores bytes behind a
// member that do not begin another one.
func (r *reader) nextGzip() ([]byte, error) {
	if !r.started {
		if r.gzip == nil {
			r.gzip = new(gzip.Reader)
		}
		r.gzipIn.Reset(r.src)
		if err := r.gzip.Reset(&r.gzipIn); err != nil {
			return nil, fmt.Errorf("%w: gzip header: %v", ErrCorrupt, err)
		}
		r.gzip.Multistream(false)
		r.started = true
	}
	if r.src == nil {
		return nil, io.EOF
	}
	buf := r.buffer(chunkBytes)
	n, err := r.gzip.Read(buf)
	switch {
	case err == nil:
	case err != io.EOF:
		return nil, fmt.Errorf("%w: gzip: %v", ErrCorrupt, err)
	case r.gzipIn.Len() > 0 && r.gzip.Reset(&r.gzipIn) == nil:
		r.gzip.Multistream(false)
	default:
		r.src = nil
	}
	return buf[:n], nil
}

// decompress appends the plain form of src to dst; at most maxBytes are made.
func decompress(dst, src []byte, codec Compression, maxBytes int) ([]byte, error) {
	r := openReader(src, codec, Bounds{MaxBytes: max(maxBytes, 1)})
	defer r.close()
	for {
		chunk, err := r.next()
		if err == io.EOF {
			return dst, nil
		}
		if err != nil {
			return nil, err
		}
		dst = append(dst, chunk...)
	}
}
