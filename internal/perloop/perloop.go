// Package perloop gives each event loop its own copy of a lock or counter that all requests use.
//
// A cache line that several cores write moves between them at each write, so one such line limits
// the whole broker, however many cores it has. The copies are still guarded by locks or atomics.
// Any goroutine may use any of them, and the number of the loop only decides how often they meet.
package perloop

import (
	"iter"
	"sync/atomic"
)

// Copies is how many there are. Further loops share them.
const Copies = 64

// paddingBytes is two cache lines, because processors fetch them in pairs.
const paddingBytes = 128

// Of holds the copies. The zero value is ready for use.
type Of[T any] struct {
	used   atomic.Int32 // no copy from this index on has been asked for
	copies [Copies]struct {
		_     [paddingBytes]byte
		value T
	}
	_ [paddingBytes]byte
}

// Get returns the copy of a loop. Goroutines that belong to no loop use that of loop 0.
func (p *Of[T]) Get(loop int) *T {
	index := uint(loop) % Copies
	if int32(index) >= p.used.Load() {
		p.use(int32(index))
	}
	return &p.copies[index].value
}

func (p *Of[T]) use(index int32) {
	for {
		used := p.used.Load()
		if index < used || p.used.CompareAndSwap(used, index+1) {
			return
		}
	}
}

// All yields at least every copy that Get has returned before the call.
func (p *Of[T]) All() iter.Seq[*T] {
	return func(yield func(*T) bool) {
		for i := range p.used.Load() {
			if !yield(&p.copies[i].value) {
				return
			}
		}
	}
}
