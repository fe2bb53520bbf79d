package batch

import (
	"fmt"
	"io"
	"math/bits"

	"github.com/klauspost/compress/zstd"

	"kaas/internal/limits"
)

// A zstd decoder allocates the window that a frame declares, and streaming encoders declare up to
// 128 MiB for a few bytes of content. So the decoder is given a copy of the frame header with the
// smallest window that can hold the frame's blocks, and at most limits.DecompressLargeBytes. It
// refuses a match that reaches beyond its window, so what it does decode is right.
const (
	zstdMaxWindow     = 128 << 20 // what libzstd, and so the Java consumer, accepts
	zstdMaxBlock      = 128 << 10
	zstdSingleSegment = 0x20 // in the frame header descriptor: the window is the content size
)

var (
	zstdReaders  sizedPool[zstd.Decoder] // by their window
	errZstdShort = fmt.Errorf("%w: the zstd frame ends early", ErrCorrupt)
)

// zstdFrame is the frame that is being decoded, and the decoder's input: head, then body.
type zstdFrame struct {
	open       bool
	header     [6]byte // magic, descriptor, window
	head, body []byte
	window     int
	narrowed   bool // the frame may need a larger window than it got
	startsAt   int  // reader.made at its start
}

func (f *zstdFrame) Read(p []byte) (int, error) {
	from := &f.head
	if len(f.head) == 0 {
		from = &f.body
	}
	if len(*from) == 0 {
		return 0, io.EOF
	}
	n := copy(p, *from)
	*from = (*from)[n:]
	return n, nil
}

func (r *reader) nextZstd() ([]byte, error) {
	f := &r.zstd
	if !f.open {
		return nil, r.openZstdFrame()
	}
	buf := r.buffer(chunkBytes)
	n, err := r.zstdDecoder.Read(buf)
	switch {
	case err == nil:
	case err == io.EOF:
		f.open = false
	case f.narrowed && r.noWait():
		return nil, ErrOverBudget
	case f.narrowed && r.made-f.startsAt+n+zstdMaxBlock > f.window:
		return nil, fmt.Errorf("%w of %d bytes for the zstd window: %v", ErrTooLarge, f.window, err)
	default:
		return nil, fmt.Errorf("%w: zstd: %v", ErrCorrupt, err)
	}
	return buf[:n], nil
}

// openZstdFrame starts the next frame, or passes over a skippable one.
func (r *reader) openZstdFrame() error {
	if len(r.src) == 0 {
		return io.EOF
	}
	var h zstd.Header
	if err := h.Decode(r.src); err != nil {
		return fmt.Errorf("%w: zstd frame header: %v", ErrCorrupt, err)
	}
	frameBytes, contentBytes := measureZstdFrame(r.src, &h)
	if frameBytes > len(r.src) {
		return errZstdShort
	}
	frame := r.src[:frameBytes]
	r.src = r.src[frameBytes:]
	if h.Skippable {
		return nil
	}
	declared, behindWindow := h.WindowSize, 6
	if h.SingleSegment {
		declared, behindWindow = h.FrameContentSize, 5
	}
	if declared > zstdMaxWindow {
		return fmt.Errorf("%w: zstd window of %d bytes; consumers accept at most %d", ErrCorrupt, declared, zstdMaxWindow)
	}
	needed, allowed := min(int(declared), powerOfTwo(max(contentBytes, zstdMaxBlock))), r.largest(limits.DecompressLargeBytes)
	if r.noWait() {
		allowed = min(allowed, powerOfTwo(max(r.bounds.Budget.LeftBytes, 0)+2*zstdMaxBlock))
	}
	f := &r.zstd
	*f = zstdFrame{open: true, body: frame, window: min(needed, allowed), narrowed: allowed < needed, startsAt: r.made}
	if f.window < int(declared) { // so it is a power of two
		copy(f.header[:], frame[:4])
		f.header[4], f.header[5] = frame[4]&^zstdSingleSegment, byte(bits.TrailingZeros(uint(f.window))-10)<<3
		f.head, f.body = f.header[:], frame[behindWindow:]
	}
	if err := r.reserve(f.window); err != nil {
		return err
	}
	if r.noWait() && r.allowedBytes == 0 && !r.onLoop {
		if err := r.admitLoopDecoder(); err != nil {
			return err
		}
	}
	if r.zstdDecoder == nil {
		r.zstdDecoder = zstdReaders.get(r.allowedBytes)
	}
	if r.zstdDecoder == nil {
		var err error
		if r.zstdDecoder, err = zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(limits.DecompressLargeBytes)); err != nil {
			return err
		}
	}
	return r.zstdDecoder.Reset(f)
}

// closeZstd gives the decoder back.
func (r *reader) closeZstd() {
	if r.zstdDecoder != nil && r.zstdDecoder.Reset(nil) == nil {
		zstdReaders.put(r.allowedBytes, r.zstdDecoder)
	}
	r.zstdDecoder = nil
	r.releaseLoopDecoder()
}

// measureZstdFrame walks over the block headers of the frame at the start of b. It returns the size
// of the frame, above len(b) if it is cut short, and an upper bound of its content.
func measureZstdFrame(b []byte, h *zstd.Header) (frameBytes, contentBytes int) {
	const rle, compressed = 1, 2 // block types
	at := h.HeaderSize
	if h.Skippable {
		return at + int(h.SkippableSize), 0
	}
	for last := false; !last; {
		if at+3 > len(b) {
			return at + 3, 0
		}
		header := int(b[at]) | int(b[at+1])<<8 | int(b[at+2])<<16
		stored, content := header>>3, header>>3
		switch header >> 1 & 3 {
		case rle:
			stored = 1
		case compressed:
			content = zstdMaxBlock
		}
		at, contentBytes, last = at+3+stored, contentBytes+content, header&1 != 0
	}
	if h.HasCheckSum {
		at += 4
	}
	return at, contentBytes
}
