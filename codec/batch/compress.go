package batch

import (
	"encoding/binary"
	"fmt"
	"io"
	"sync"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/snappy"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"
)

// zstdWriteWindow is the window of frames that are written, that of libzstd at its default level.
const zstdWriteWindow = 2 << 20

// The pools hold codecs only, never payload; a codec is reset before use and returned whatever the outcome.
var (
	// gzipWriters by level, from gzipLowestLevel.
	gzipWriters [gzip.BestCompression - gzipLowestLevel + 1]sync.Pool // *gzip.Writer
	lz4Writers  sync.Pool                                             // *lz4.Writer
	// zstdWriters by zstdLevel.
	zstdWriters [zstd.SpeedBestCompression + 1]sync.Pool // *zstd.Encoder
)

// Encoding says how records are compressed.
type Encoding struct {
	Codec Compression
	// Level in the terms of Kafka's configuration (compression.gzip.level, .lz4.level, .zstd.level). What the libraries here don't
	// tell apart is the nearest that they do.
	Level int
}

// Kafka's default levels (GzipCompression, Lz4Compression, ZstdCompression).
const (
	gzipDefaultLevel = gzip.DefaultCompression
	gzipLowestLevel  = gzip.DefaultCompression
	lz4DefaultLevel  = 9
	zstdDefaultLevel = 3
)

// Encoding of the codec at Kafka's default level.
func (c Compression) Encoding() Encoding {
	switch c {
	case Gzip:
		return Encoding{c, gzipDefaultLevel}
	case LZ4:
		return Encoding{c, lz4DefaultLevel}
	case Zstd:
		return Encoding{c, zstdDefaultLevel}
	}
	return Encoding{Codec: c}
}

// compress appends the compressed form of src to dst, in the framing that the Java client reads.
func compress(dst, src []byte, e Encoding) ([]byte, error) {
	switch e.Codec {
	case None:
		return append(dst, src...), nil
	case Snappy:
		return snappyFrame(dst, src), nil
	case Zstd:
		w, pool, err := zstdWriter(e.Level)
		if err != nil {
			return nil, err
		}
		defer pool.Put(w)
		return w.EncodeAll(src, dst), nil
	}
	out := sliceWriter{dst}
	w, pool, err := openStream(&out, e)
	if err != nil {
		return nil, err
	}
	defer pool.Put(w)
	return out.finish(w, src)
}

// openStream returns a gzip, LZ4 or zstd writer, and the pool that it goes back to.
func openStream(out io.Writer, e Encoding) (io.WriteCloser, *sync.Pool, error) {
	switch e.Codec {
	case Gzip:
		return gzipWriter(out, e.Level)
	case LZ4:
		return lz4Writer(out, e.Level)
	case Zstd:
		w, pool, err := zstdWriter(e.Level)
		if err != nil {
			return nil, nil, err
		}
		w.Reset(out)
		return w, pool, nil
	}
	return nil, nil, fmt.Errorf("%w: %d", ErrCompression, e.Codec)
}

// zstdLevel leaves out the library's highest level, which is 5 to 40 times slower than the next.
func zstdLevel(kafkaLevel int) zstd.EncoderLevel {
	return min(zstd.EncoderLevelFromZstd(kafkaLevel), zstd.SpeedBestCompression)
}

func zstdWriter(kafkaLevel int) (w *zstd.Encoder, pool *sync.Pool, err error) {
	level := zstdLevel(kafkaLevel)
	pool = &zstdWriters[level]
	if w, _ = pool.Get().(*zstd.Encoder); w == nil {
		// Like Kafka's, the frames have no checksum: that of the batch covers them.
		w, err = zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithLowerEncoderMem(true),
			zstd.WithEncoderLevel(level), zstd.WithWindowSize(zstdWriteWindow), zstd.WithEncoderCRC(false))
	}
	return w, pool, err
}

func gzipWriter(out io.Writer, level int) (io.WriteCloser, *sync.Pool, error) {
	level = min(max(level, gzipLowestLevel), gzip.BestCompression)
	pool := &gzipWriters[level-gzipLowestLevel]
	w, _ := pool.Get().(*gzip.Writer)
	if w == nil {
		var err error
		if w, err = gzip.NewWriterLevel(nil, level); err != nil {
			return nil, nil, err
		}
	}
	w.Reset(out)
	return w, pool, nil
}

func lz4Writer(out io.Writer, level int) (io.WriteCloser, *sync.Pool, error) {
	w, _ := lz4Writers.Get().(*lz4.Writer)
	if w == nil {
		w = lz4.NewWriter(nil)
	}
	w.Reset(out)
	// KafkaLZ4BlockOutputStream: independent blocks of 64 KiB, no checksums, and at the default level the fast compressor. Other levels
	// are those of the C library, which has 12.
	packed := lz4.Fast
	if level != lz4DefaultLevel {
		packed = min(lz4.CompressionLevel(max(level, int(lz4.CCompatLevel2))), lz4.CCompatLevel12)
	}
	if err := w.Apply(lz4.BlockSizeOption(lz4.Block64Kb), lz4.ChecksumOption(false), lz4.ConcurrencyOption(1), lz4.CompressionLevelOption(packed)); err != nil {
		return nil, nil, err
	}
	return w, &lz4Writers, nil
}

func snappyFrame(dst, src []byte) []byte {
	dst = append(dst, xerialMagic...)
	dst = binary.BigEndian.AppendUint32(dst, 1) // version
	dst = binary.BigEndian.AppendUint32(dst, 1) // lowest compatible version
	return snappyBlocks(dst, src)
}

func snappyBlocks(dst, src []byte) []byte {
	for len(src) > 0 {
		block := src[:min(len(src), xerialBlockBytes)]
		src = src[len(block):]
		packed := snappy.Encode(nil, block)
		dst = binary.BigEndian.AppendUint32(dst, uint32(len(packed)))
		dst = append(dst, packed...)
	}
	return dst
}

type sliceWriter struct{ b []byte }

func (s *sliceWriter) Write(p []byte) (int, error) {
	s.b = append(s.b, p...)
	return len(p), nil
}

func (s *sliceWriter) finish(w io.WriteCloser, src []byte) ([]byte, error) {
	if _, err := w.Write(src); err != nil {
		return nil, err
	}
	if err := w.Close(); err != nil {
		return nil, err
	}
	return s.b, nil
}
