package compaction

import (
	"math/bits"

	"kaas/codec/batch"
)

// supersededSet has one bit for each of the first offsets of the dirty part. The map sets it when a
// newer record of the same key replaces that offset. The second pass then needs no hash and no
// lookup for those records, and drops a batch without decoding it if all of its records are in the
// set. Batches that the set does not cover are looked up in the map. The zero value covers none.
type supersededSet struct {
	from  int64
	words []uint64
}

// newSupersededSet covers the offsets from from to end, or as many as fit into maxBytes.
func newSupersededSet(from, end, maxBytes int64) supersededSet {
	return supersededSet{from, make([]uint64, max(min((end-from+63)/64, maxBytes/8), 0))}
}

func (s *supersededSet) inRange(offset int64) bool {
	return offset >= s.from && (offset-s.from)/64 < int64(len(s.words))
}

func (s *supersededSet) covers(v batch.View) bool {
	return s.inRange(v.BaseOffset()) && s.inRange(v.LastOffset())
}

func (s *supersededSet) add(offset int64) {
	if s.inRange(offset) {
		i := uint64(offset - s.from)
		s.words[i/64] |= 1 << (i % 64)
	}
}

// has takes the offset of a record in a covered batch.
func (s *supersededSet) has(offset int64) bool {
	i := uint64(offset - s.from)
	return s.words[i/64]>>(i%64)&1 != 0
}

// hasAll reports whether every record of v is in the set. Its offsets may have gaps.
func (s *supersededSet) hasAll(v batch.View) bool {
	if !s.covers(v) || v.RecordCount() <= 0 {
		return false
	}
	first, last := uint64(v.BaseOffset()-s.from), uint64(v.LastOffset()-s.from)
	count := 0
	for i := first / 64; i <= last/64; i++ {
		word := s.words[i]
		if i == first/64 {
			word &= ^uint64(0) << (first % 64)
		}
		if i == last/64 {
			word &= ^uint64(0) >> (63 - last%64)
		}
		count += bits.OnesCount64(word)
	}
	return count == int(v.RecordCount())
}
