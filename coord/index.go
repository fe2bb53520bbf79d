package coord

import (
	"iter"
	"maps"
)

// Index lists the values that belong to each key, such as the groups that use a topic. A pair that was
// added several times stays until it is removed as often. The zero value is empty.
type Index[K, V comparable] struct {
	sets     map[K]*indexSet[V]
	mostSets int
}

// indexSet counts the additions of each value. Most keys have a single value, and a map would take
// four times the memory for it.
type indexSet[V comparable] struct {
	first      V
	firstCount int32 // 0: first is free
	others     map[V]int32
	mostOthers int
}

// Add adds a pair.
func (x *Index[K, V]) Add(key K, value V) {
	set := x.sets[key]
	switch {
	case set == nil:
		if x.sets == nil {
			x.sets = map[K]*indexSet[V]{}
		}
		x.sets[key] = &indexSet[V]{first: value, firstCount: 1}
	case set.firstCount > 0 && set.first == value:
		set.firstCount++
	case set.others == nil:
		set.others = map[V]int32{value: 1}
	default:
		set.others[value]++
	}
}

// Remove takes back one Add.
func (x *Index[K, V]) Remove(key K, value V) {
	set := x.sets[key]
	switch {
	case set == nil:
		return
	case set.firstCount > 0 && set.first == value:
		set.firstCount--
		if set.firstCount == 0 {
			set.first = *new(V)
		}
	case set.others[value] > 1:
		set.others[value]--
	default:
		delete(set.others, value)
		ShrinkSparse(&set.others, &set.mostOthers)
	}
	if set.firstCount == 0 && len(set.others) == 0 {
		delete(x.sets, key)
		ShrinkSparse(&x.sets, &x.mostSets)
	}
}

// Keys yields the keys that have a value, in no order. The loop must not change the index.
func (x *Index[K, V]) Keys() iter.Seq[K] { return maps.Keys(x.sets) }

// Values yields each value of a key once, in no order. The loop must not change the index.
func (x *Index[K, V]) Values(key K) iter.Seq[V] {
	return func(yield func(V) bool) {
		set := x.sets[key]
		if set == nil || set.firstCount > 0 && !yield(set.first) {
			return
		}
		for value := range set.others {
			if !yield(value) {
				return
			}
		}
	}
}
