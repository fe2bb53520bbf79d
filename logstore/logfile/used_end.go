package logfile

import (
	"io"
	"math"

	"kaas/codec/batch"
	"kaas/internal/limits"
)

// UsedEnd returns the offset after the last one that the bytes [start, size) of f may have used, so
// that recovery does not use it again. Unlike Walk, it also counts damaged batches.
//
// The bytes begin where the batch of offset end should be. That first batch counts only if it is
// intact; later ones count if they are intact or if their header continues the previous one.
func UsedEnd(f io.ReaderAt, start, size, end int64) (int64, error) {
	size -= start
	w := window{file: io.NewSectionReader(f, start, size), size: size, failOnEIO: true}
	claimed, firstEnd := int64(-1), int64(0) // the offset that the last header leads to; where the first batch says it ends
	budget := 4 * size                       // for checksums that fail: record values can imitate any number of headers
	for at := int64(0); at+batch.HeaderBytes <= size && w.err == nil; at++ {
		v := batch.View(w.from(at, batch.HeaderBytes))
		if v.Magic() != 2 || v.SizeBytes() < batch.HeaderBytes || v.SizeBytes() > limits.RecoveryBatchBytes || v.LastOffsetDelta() < 0 {
			continue
		}
		base, count, sizeBytes := v.BaseOffset(), int64(v.LastOffsetDelta())+1, int64(v.SizeBytes())
		inRange := base >= end && base-end <= math.MaxInt32
		if at > 0 && (!inRange || at < firstEnd && base != claimed) {
			continue
		}
		consistent, sum := count == int64(v.RecordCount()), v.CRC()
		if at+sizeBytes <= size && budget > 0 {
			if w.checksum(at+summedAt, at+sizeBytes) == sum {
				if !inRange { // the checksum does not cover the base offset
					base = end
				}
				end, claimed, firstEnd = base+count, base+count, 0
				at += sizeBytes - 1
				continue
			}
			budget -= sizeBytes
		}
		switch {
		case !consistent:
		case at == 0 && base == end:
			claimed, firstEnd = base+count, sizeBytes
		case at > 0 && base == claimed:
			end, claimed = base+count, base+count
		}
	}
	return end, w.err
}
