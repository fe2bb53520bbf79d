package batch

import (
	"encoding/binary"
	"fmt"
	"io"
	"math/bits"

	"github.com/pierrec/lz4/v4"
)

// The LZ4 frame is parsed here because the library's reader takes frames that Kafka's Java consumer
// refuses: dependent blocks, the legacy format, skippable frames. Like Java, this reader stops at the
// end of the first frame and verifies neither content size nor content checksum.
const (
	lz4Magic = 0x184d2204

	// Bits of the FLG byte. The version must be 1, blocks independent, and there is no dictionary.
	lz4FixedMask       = 0b1110_0011
	lz4FixedBits       = 0b0110_0000
	lz4BlockChecksum   = 0x10
	lz4ContentSize     = 0x08
	lz4ContentChecksum = 0x04

	lz4Stored   = 1 << 31 // in a block's size: it is not compressed
	lz4MaxRatio = 255
)

var errLZ4Short = fmt.Errorf("%w: the LZ4 frame ends early", ErrCorrupt)

type lz4Frame struct {
	flags         byte
	maxBlockBytes int
}

func (r *reader) readLZ4Header() error {
	b := r.src
	if len(b) < 7 {
		return errLZ4Short
	}
	if binary.LittleEndian.Uint32(b) != lz4Magic {
		return fmt.Errorf("%w: not an LZ4 frame: it begins with %x", ErrCorrupt, b[:4])
	}
	flags, sizeCode, end := b[4], b[5], 6
	if flags&lz4FixedMask != lz4FixedBits {
		return fmt.Errorf("%w: LZ4 flags %#x: the frame must have version 1, independent blocks and no dictionary", ErrCorrupt, flags)
	}
	if sizeCode&0xcf != 0x40 {
		return fmt.Errorf("%w: LZ4 block size code %#x", ErrCorrupt, sizeCode)
	}
	if flags&lz4ContentSize != 0 {
		end += 8
	}
	if len(b) <= end {
		return errLZ4Short
	}
	if b[end] != byte(xxh32(b[4:end])>>8) {
		return fmt.Errorf("%w: the checksum of the LZ4 frame header is wrong", ErrCorrupt)
	}
	r.lz4 = lz4Frame{flags, 1 << (8 + 2*(sizeCode>>4))}
	r.src, r.started = b[end+1:], true
	return nil
}

func (r *reader) nextLZ4() ([]byte, error) {
	if !r.started {
		return nil, r.readLZ4Header()
	}
	if len(r.src) < 4 {
		return nil, errLZ4Short
	}
	word, rest := binary.LittleEndian.Uint32(r.src), r.src[4:]
	size := int(word &^ lz4Stored)
	switch {
	case size == 0 && r.lz4.flags&lz4ContentChecksum != 0 && len(rest) < 4, size > len(rest):
		return nil, errLZ4Short
	case size == 0:
		return nil, io.EOF
	case size > r.lz4.maxBlockBytes:
		return nil, fmt.Errorf("%w: LZ4 block of %d bytes in a frame that allows %d", ErrCorrupt, size, r.lz4.maxBlockBytes)
	}
	block, rest := rest[:size], rest[size:]
	if r.lz4.flags&lz4BlockChecksum != 0 {
		if len(rest) < 4 {
			return nil, errLZ4Short
		}
		if binary.LittleEndian.Uint32(rest) != xxh32(block) {
			return nil, fmt.Errorf("%w: the checksum of an LZ4 block is wrong", ErrCorrupt)
		}
		rest = rest[4:]
	}
	r.src = rest
	if word&lz4Stored != 0 {
		return block, nil
	}
	needed := min(r.lz4.maxBlockBytes, lz4MaxRatio*size)
	allowed := needed
	if r.noWait() {
		allowed = min(needed, max(r.bounds.Budget.LeftBytes, 0))
	}
	if err := r.reserve(allowed); err != nil {
		return nil, err
	}
	buf := r.buffer(allowed)
	n, err := lz4.UncompressBlock(block, buf)
	switch {
	case err == nil:
		return buf[:n], nil
	case allowed < needed: // the library has one error for a bad block and for a short buffer
		return nil, ErrOverBudget
	}
	return nil, fmt.Errorf("%w: an LZ4 block of %d bytes cannot be decoded", ErrCorrupt, size)
}

// xxh32 is xxHash32 with seed 0, the checksum of LZ4 frames. The LZ4 library does not export it.
func xxh32(b []byte) uint32 {
	var p1, p2, p3, p4, p5 uint32 = 2654435761, 2246822519, 3266489917, 668265263, 374761393
	h := p5 + uint32(len(b))
	if len(b) >= 16 {
		h -= p5
		v1, v2, v3, v4 := p1+p2, p2, uint32(0), -p1
		for ; len(b) >= 16; b = b[16:] {
			v1 = bits.RotateLeft32(v1+binary.LittleEndian.Uint32(b)*p2, 13) * p1
			v2 = bits.RotateLeft32(v2+binary.LittleEndian.Uint32(b[4:])*p2, 13) * p1
			v3 = bits.RotateLeft32(v3+binary.LittleEndian.Uint32(b[8:])*p2, 13) * p1
			v4 = bits.RotateLeft32(v4+binary.LittleEndian.Uint32(b[12:])*p2, 13) * p1
		}
		h += bits.RotateLeft32(v1, 1) + bits.RotateLeft32(v2, 7) + bits.RotateLeft32(v3, 12) + bits.RotateLeft32(v4, 18)
	}
	for ; len(b) >= 4; b = b[4:] {
		h = bits.RotateLeft32(h+binary.LittleEndian.Uint32(b)*p3, 17) * p4
	}
	for _, c := range b {
		h = bits.RotateLeft32(h+uint32(c)*p5, 11) * p1
	}
	h = (h ^ h>>15) * p2
	h = (h ^ h>>13) * p3
	return h ^ h>>16
}
