package logfile

import (
	"encoding/binary"
	"fmt"
	"math"

	"kaas/codec/batch"
	"kaas/internal/crc32c"
)

// maxRanges bounds what is kept for a segment. Further damage is joined with the last range, and so
// are the intact batches in between.
const maxRanges = 1024

// DamagedRange is a part of a segment that must not be served. It is also the error of a read that begins
// there. The file kaas-damage stores it as JSON.
type DamagedRange struct {
	Position  int64 `json:"position"`
	SizeBytes int64 `json:"sizeBytes"`
	// FromOffset and the exclusive ToOffset enclose the offsets that it may have held.
	FromOffset int64 `json:"from"`
	ToOffset   int64 `json:"to"`
	// Sum is the CRC-32C of its bytes, which shows whether they are still the same.
	Sum uint32 `json:"crc32c"`
	// Unreadable stands for EIO, which may pass. Reads are not refused there: they fail by themselves.
	Unreadable bool   `json:"unreadable,omitempty"`
	Reason     string `json:"reason"`
}

// End is the position behind the range.
func (r DamagedRange) End() int64 { return r.Position + r.SizeBytes }

func (r DamagedRange) Error() string {
	return fmt.Sprintf("the offsets %d to %d are damaged: %s", r.FromOffset, r.ToOffset-1, r.Reason)
}

// StandIn returns a batch with the range's offsets, which fails its CRC and cannot be decoded. With
// it, a reader that goes on behind a bad batch treats the range in the same way.
func (r DamagedRange) StandIn() batch.View {
	v := make(batch.View, batch.HeaderBytes)
	offsets := uint32(min(r.ToOffset-r.FromOffset, math.MaxInt32))
	v.SetBaseOffset(r.FromOffset)
	binary.BigEndian.PutUint32(v[lengthAt:], batch.HeaderBytes-batch.LogOverheadBytes)
	v[magicAt] = 2
	binary.BigEndian.PutUint32(v[lastOffsetDeltaAt:], offsets-1)
	binary.BigEndian.PutUint32(v[recordCountAt:], 1)
	binary.BigEndian.PutUint32(v[crcAt:], ^crc32c.Sum(v[summedAt:]))
	return v
}

// Ranges returns the damage of a segment in order, including the batches that Walk would correct.
// The segment's NextOffset must be known.
func (w *Walker) Ranges(s Segment) (ranges []DamagedRange, err error) {
	add := func(r DamagedRange) {
		if n := len(ranges); n == maxRanges || n > 0 && ranges[n-1].End() == r.Position {
			last := &ranges[n-1]
			last.SizeBytes, last.ToOffset = r.End()-last.Position, r.ToOffset
			last.Unreadable = last.Unreadable && r.Unreadable
			return
		}
		ranges = append(ranges, r)
	}
	next := s.BaseOffset
	_, err = w.Walk(s, func(b Batch) {
		from := next
		next = b.Header.LastOffset() + 1
		if b.Corrected != "" {
			add(DamagedRange{Position: b.Position, SizeBytes: int64(b.Header.SizeBytes()), FromOffset: from,
				ToOffset: next, Reason: "the batch's " + b.Corrected + " is wrong"})
		}
	}, func(d Damage) {
		if next = d.ToOffset; next < 0 {
			next = s.NextOffset
		}
		add(DamagedRange{Position: d.Position, SizeBytes: d.SizeBytes, FromOffset: d.FromOffset,
			ToOffset: next, Reason: d.Reason, Unreadable: d.Reason == reasonEIO})
	})
	if err != nil {
		return nil, err
	}
	for i, r := range ranges {
		ranges[i].Sum = w.checksum(r.Position, r.End())
	}
	return ranges, w.err
}

// Unchanged reports whether the ranges of a segment have the bytes that Ranges has seen.
func (w *Walker) Unchanged(s Segment, ranges []DamagedRange) (bool, error) {
	w.window = window{file: s.File, size: s.SizeBytes, buffer: w.buffer, failOnEIO: w.FailOnEIO}
	for _, r := range ranges {
		inside := r.Position >= 0 && r.End() <= s.SizeBytes && r.ToOffset <= s.NextOffset
		if !inside || w.checksum(r.Position, r.End()) != r.Sum {
			return false, w.err
		}
	}
	return true, w.err
}
