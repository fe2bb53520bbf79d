package records

import (
	"container/heap"
	"math"
)

// A Merger orders the items of several sources by a key, such as the records of partitions by time.
// Each source keeps its own order, even where its keys decrease.

// Merger returns an item once no source can have an earlier one. The zero value is ready.
type Merger[T any] struct{ sources sources[T] }

// MergeSource is a queue of items, and how far its reader has looked beyond them.
type MergeSource[T any] struct {
	// ID counts the sources in the order of Add. It decides between equal keys.
	ID       int
	items    []item[T]
	frontier int64
	finished bool
	position int // in the heap
}

type item[T any] struct {
	key   int64
	value T
}

// Add returns a new source, which holds back all others until it is read.
func (m *Merger[T]) Add() *MergeSource[T] {
	s := &MergeSource[T]{ID: len(m.sources), frontier: math.MinInt64}
	heap.Push(&m.sources, s)
	return s
}

// Push appends an item to a source.
func (m *Merger[T]) Push(s *MergeSource[T], key int64, value T) {
	if s.items, s.frontier = append(s.items, item[T]{key, value}), key; len(s.items) == 1 {
		heap.Fix(&m.sources, s.position)
	}
}

// Advance notes that the source's reader has got to this key.
func (m *Merger[T]) Advance(s *MergeSource[T], frontier int64) {
	s.frontier = frontier
	heap.Fix(&m.sources, s.position)
}

// Finish stops waiting for a source. It may still get items.
func (m *Merger[T]) Finish(s *MergeSource[T]) {
	s.finished = true
	heap.Fix(&m.sources, s.position)
}

// Next removes the earliest item. It returns false if there is none, or if Waiting must be read first.
func (m *Merger[T]) Next() (value T, ok bool) {
	if len(m.sources) == 0 || len(m.sources[0].items) == 0 {
		return value, false
	}
	s := m.sources[0]
	value, s.items[0] = s.items[0].value, item[T]{}
	s.items = s.items[1:]
	heap.Fix(&m.sources, 0)
	return value, true
}

// Waiting returns the source that holds back the next item, or nil.
func (m *Merger[T]) Waiting() *MergeSource[T] {
	if len(m.sources) == 0 || len(m.sources[0].items) > 0 || m.sources[0].finished {
		return nil
	}
	return m.sources[0]
}

// Len is the number of queued items.
func (s *MergeSource[T]) Len() int { return len(s.items) }

// At returns a queued item, counted from the first.
func (s *MergeSource[T]) At(i int) *T { return &s.items[i].value }

func (s *MergeSource[T]) key() int64 {
	switch {
	case len(s.items) > 0:
		return s.items[0].key
	case s.finished:
		return math.MaxInt64
	}
	return s.frontier
}

// sources implements heap.Interface.
type sources[T any] []*MergeSource[T]

func (h sources[T]) Len() int { return len(h) }

// Less puts, of equal keys, an item first, then a source to wait for.
func (h sources[T]) Less(i, j int) bool {
	a, b := h[i], h[j]
	switch keyA, keyB := a.key(), b.key(); {
	case keyA != keyB:
		return keyA < keyB
	case (len(a.items) > 0) != (len(b.items) > 0):
		return len(a.items) > 0
	case len(a.items) == 0 && a.finished != b.finished:
		return b.finished
	}
	return a.ID < b.ID
}

func (h sources[T]) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].position, h[j].position = i, j
}

func (h *sources[T]) Push(added any) {
	s := added.(*MergeSource[T])
	s.position, *h = len(*h), append(*h, s)
}

func (*sources[T]) Pop() any { panic("BUG: a source leaves the heap") }
