package batch

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"

	"github.com/klauspost/compress/snappy"

	"kaas/internal/limits"
)

// Java clients frame snappy as xerial's SnappyOutputStream does: an 8-byte magic, two int32 versions, then blocks of
// int32 length + raw snappy. librdkafka and others send one raw snappy block. Both are read; the framed form is written.
var xerialMagic = []byte{0x82, 'S', 'N', 'A', 'P', 'P', 'Y', 0}

const (
	xerialHeaderBytes = 16
	xerialBlockBytes  = 32 << 10
)

func hasXerialHeader(b []byte) bool {
	return len(b) >= xerialHeaderBytes && bytes.HasPrefix(b, xerialMagic)
}

func (r *reader) nextSnappy() ([]byte, error) {
	if !r.started {
		r.started, r.xerial = true, hasXerialHeader(r.src)
		if !r.xerial {
			return r.snappyBlock(r.src)
		}
	} else if r.xerial && hasXerialHeader(r.src) {
		// Streams may be concatenated. Java checks the version of all but the first.
		if version := int32(binary.BigEndian.Uint32(r.src[len(xerialMagic):])); version < 1 {
			return nil, fmt.Errorf("%w: snappy stream of version %d", ErrCorrupt, version)
		}
	}
	if !r.xerial || len(r.src) < 4 { // Java ignores bytes that are too few for a length
		return nil, io.EOF
	}
	if hasXerialHeader(r.src) {
		r.src = r.src[xerialHeaderBytes:]
		return nil, nil
	}
	n, rest := binary.BigEndian.Uint32(r.src), r.src[4:]
	if uint64(n) > uint64(len(rest)) {
		return nil, fmt.Errorf("%w: snappy block of %d bytes, %d are left", ErrCorrupt, n, len(rest))
	}
	r.src = rest[n:]
	return r.snappyBlock(rest[:n])
}

// snappyBlock decodes a block as a whole, because a copy may refer to any earlier byte of it.
func (r *reader) snappyBlock(block []byte) ([]byte, error) {
	n, err := snappy.DecodedLen(block)
	if err != nil {
		return nil, fmt.Errorf("%w: snappy: %v", ErrCorrupt, err)
	}
	// A snappy element of 3 bytes makes at most 64: a length beyond that is a lie, refused before memory is taken for it.
	if n > 64+22*len(block) {
		return nil, fmt.Errorf("%w: snappy block of %d bytes claims %d", ErrCorrupt, len(block), n)
	}
	if most := r.largest(max(limits.DecompressLargeBytes, limits.SnappyBlockRatio*len(block))); n > most {
		return nil, fmt.Errorf("%w of %d bytes for one snappy block, which has %d", ErrTooLarge, most, n)
	}
	if err := r.admit(n); err != nil {
		return nil, err
	}
	if err := r.reserve(n); err != nil {
		return nil, err
	}
	// snappy.Decode would also take the extensions of S2, which no other client reads.
	chunk, err := snappy.DecodeStrict(r.buffer(n), block)
	if err != nil {
		return nil, fmt.Errorf("%w: snappy: %v", ErrCorrupt, err)
	}
	return chunk, nil
}
