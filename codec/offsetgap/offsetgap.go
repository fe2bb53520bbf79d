// Package offsetgap is what brokers and client commands share about the offsets that a partition
// leaves unused after a loss. Package recovery places and stores them, and docs/dev/formats/gaps.md
// has the formats.
package offsetgap

import (
	"encoding/binary"
	"fmt"
	"slices"
)

// Tag is the tagged field with which a partition of a ListOffsets request asks for its List, and in
// which the response has it.
const Tag = 0x6b62

// MinOffsets is the least size of the gap of a loss.
const MinOffsets = 1_000_000

// MayFollow reports whether an offset is large enough to lie behind the gap of a loss.
func MayFollow(offset int64) bool { return offset >= MinOffsets }

// Range is the offsets [From, To).
type Range struct{ From, To int64 }

// List is the gaps of a partition, in ascending order.
type List []Range

// EndsAt reports whether a gap ends at an offset.
func (l List) EndsAt(offset int64) bool {
	return slices.ContainsFunc(l, func(r Range) bool { return r.To == offset })
}

// Count returns how many of the offsets [from, to) are in gaps.
func (l List) Count(from, to int64) (count int64) {
	for _, r := range l {
		count += max(min(r.To, to)-max(r.From, from), 0)
	}
	return count
}

// Shift returns the offset that lies n offsets from another, without those in gaps. n may be negative.
// The caller keeps the sum within an int64.
func (l List) Shift(offset, n int64) int64 {
	if n >= 0 {
		for _, r := range l {
			if start := max(r.From, offset); r.To > offset && start-offset < n {
				n -= start - offset
				offset = r.To
			}
		}
		return offset + n
	}
	for _, r := range slices.Backward(l) {
		if end := min(r.To, offset); r.From < offset && end-offset > n {
			n -= end - offset
			offset = r.From
		}
	}
	return offset + n
}

const rangeBytes = 16

// Encode returns the content of the tagged field.
func (l List) Encode() []byte {
	b := make([]byte, 0, rangeBytes*len(l))
	for _, r := range l {
		b = binary.BigEndian.AppendUint64(b, uint64(r.From))
		b = binary.BigEndian.AppendUint64(b, uint64(r.To))
	}
	return b
}

// Decode reads what Encode has returned.
func Decode(content []byte) (l List, err error) {
	if len(content)%rangeBytes != 0 {
		return nil, fmt.Errorf("a list of gaps is cut off after %d bytes", len(content))
	}
	for b := range slices.Chunk(content, rangeBytes) {
		l = append(l, Range{int64(binary.BigEndian.Uint64(b)), int64(binary.BigEndian.Uint64(b[8:]))})
	}
	return l, nil
}
