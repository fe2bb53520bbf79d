// Package cowmap is a copy-on-write map for snapshots that many goroutines read without a lock.
// Changing one of n entries copies about √n of them on average, and a lookup takes at most two probes.
package cowmap

import (
	"iter"
	"maps"
)

// Below this size a copy is cheap, so lookups are spared the second probe.
const alwaysMergedBelow = 256

// Map is immutable. The zero value is empty.
type Map[K comparable, V any] struct {
	base   map[K]*V // shared between snapshots
	recent map[K]*V // overrides base; nil marks a deleted key
}

// Get returns the value of a key, or nil.
func (m *Map[K, V]) Get(key K) *V {
	if len(m.recent) > 0 {
		if v, ok := m.recent[key]; ok {
			return v
		}
	}
	return m.base[key]
}

// GetBytes is Get without an allocation for the key.
func GetBytes[V any](m *Map[string, V], key []byte) *V {
	if len(m.recent) > 0 {
		if v, ok := m.recent[string(key)]; ok {
			return v
		}
	}
	return m.base[string(key)]
}

// Values yields the values in no particular order.
func (m *Map[K, V]) Values() iter.Seq[*V] {
	return func(yield func(*V) bool) {
		for _, v := range m.recent {
			if v != nil && !yield(v) {
				return
			}
		}
		for key, v := range m.base {
			if _, overridden := m.recent[key]; !overridden && !yield(v) {
				return
			}
		}
	}
}

// Draft is the next snapshot while one goroutine builds it.
type Draft[K comparable, V any] struct{ Map[K, V] }

// Edit starts a draft. m does not change.
func (m *Map[K, V]) Edit() Draft[K, V] {
	recent := make(map[K]*V, len(m.recent)+1)
	maps.Copy(recent, m.recent)
	return Draft[K, V]{Map[K, V]{m.base, recent}}
}

// Set stores a value. nil deletes the key.
func (d *Draft[K, V]) Set(key K, v *V) { d.recent[key] = v }

// Snapshot returns what the draft holds. The draft may be read afterwards, but not changed.
func (d *Draft[K, V]) Snapshot() Map[K, V] {
	if len(d.base) >= alwaysMergedBelow && len(d.recent)*len(d.recent) <= len(d.base) {
		return d.Map
	}
	merged := make(map[K]*V, len(d.base)+len(d.recent))
	maps.Copy(merged, d.base)
	for key, v := range d.recent {
		if v == nil {
			delete(merged, key)
		} else {
			merged[key] = v
		}
	}
	return Map[K, V]{base: merged}
}
