package compaction

import "math/bits"

// SlotBytes is the memory of one key in the map: 16 bytes of hash and 8 of offset, as in Kafka's
// SkimpyOffsetMap.
const SlotBytes = 24

// offsetMap maps the hash of each key to its newest offset. It has a fixed number of slots and uses
// linear probing. A collision of hashes would lose a record, so the hash is 128 bits of SHA-256.
type offsetMap struct {
	slots  []slot
	limit  int   // keys that it takes
	count  int   // keys in it
	latest int64 // every record up to this offset is in it; -1: none

	superseded supersededSet // the offsets that put has replaced
	loaded     int64         // see prefetch
}

// prefetchKeys are looked up together.
const prefetchKeys = 32

type slot struct {
	high, low uint64
	next      int64 // offset + 1; 0: free
}

// newOffsetMap takes keys up to loadFactor of the slots.
func newOffsetMap(slots int, loadFactor float64) *offsetMap {
	slots = max(slots, 2)
	limit := min(max(int(float64(slots)*loadFactor), 1), slots-1)
	return &offsetMap{slots: make([]slot, slots), limit: limit, latest: -1}
}

// home is the first slot that a key may have.
func (m *offsetMap) home(high uint64) uint64 {
	at, _ := bits.Mul64(high, uint64(len(m.slots)))
	return at
}

// prefetch brings the slots of keys into the CPU's cache. Nearly every lookup in a large map misses
// it. These loads do not depend on each other, so the CPU waits for all of them at once. Their
// result is stored only to keep the compiler from removing them.
func (m *offsetMap) prefetch(keys []slot) {
	var loaded int64
	for _, key := range keys {
		s := &m.slots[m.home(key.high)]
		loaded |= int64(s.high) | s.next // a slot can lie in two cache lines
	}
	m.loaded = loaded
}

// find returns the slot of a key, or the free one where it belongs. The limit keeps one slot free.
func (m *offsetMap) find(high, low uint64) *slot {
	at := m.home(high)
	for {
		s := &m.slots[at]
		if s.next == 0 || s.high == high && s.low == low {
			return s
		}
		if at++; at == uint64(len(m.slots)) {
			at = 0
		}
	}
}

// put records the offset of a key, and returns false if the map is full. Keys come in the order of
// the log.
func (m *offsetMap) put(x slot) bool {
	s := m.find(x.high, x.low)
	if s.next == 0 {
		if m.count >= m.limit {
			return false
		}
		m.count++
		s.high, s.low = x.high, x.low
	} else if s.next < x.next {
		m.superseded.add(s.next - 1)
	}
	s.next = max(s.next, x.next)
	m.latest = max(m.latest, x.next-1)
	return true
}

// newest returns the largest offset of a key, or -1 if it is not in the map.
func (m *offsetMap) newest(key slot) int64 { return m.find(key.high, key.low).next - 1 }
