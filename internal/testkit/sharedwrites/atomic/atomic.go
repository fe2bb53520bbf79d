// Package atomic stands in for sync/atomic, and records each write.
package atomic

import (
	"sync/atomic"

	"kaas/internal/testkit/sharedwrites/record"
)

// The types have the sizes of the standard ones, because some are given to the kernel.
type (
	Int32  = integer[int32, atomic.Int32, *atomic.Int32]
	Int64  = integer[int64, atomic.Int64, *atomic.Int64]
	Uint32 = integer[uint32, atomic.Uint32, *atomic.Uint32]
	Uint64 = integer[uint64, atomic.Uint64, *atomic.Uint64]
	Bool   = variable[bool, atomic.Bool, *atomic.Bool]
)

// Pointer is a recorded atomic.Pointer.
type Pointer[T any] struct {
	variable[*T, atomic.Pointer[T], *atomic.Pointer[T]]
}

// LoadInt32 is the standard one.
func LoadInt32(p *int32) int32 { return atomic.LoadInt32(p) }

// methods are those that the standard type S has for values of type V.
type methods[V, S any] interface {
	*S
	Load() V
	Store(V)
	Swap(V) V
	CompareAndSwap(old, value V) bool
}

type variable[V, S any, P methods[V, S]] struct{ standard S }

func (v *variable[V, S, P]) Load() V { return P(&v.standard).Load() }

func (v *variable[V, S, P]) Store(value V) {
	record.Note(&v.standard, false)
	P(&v.standard).Store(value)
}

func (v *variable[V, S, P]) Swap(value V) V {
	record.Note(&v.standard, false)
	return P(&v.standard).Swap(value)
}

func (v *variable[V, S, P]) CompareAndSwap(old, value V) bool {
	record.Note(&v.standard, false)
	return P(&v.standard).CompareAndSwap(old, value)
}

type integerMethods[V, S any] interface {
	methods[V, S]
	Add(V) V
	And(V) V
	Or(V) V
}

type integer[V, S any, P integerMethods[V, S]] struct{ variable[V, S, P] }

func (v *integer[V, S, P]) Add(delta V) V {
	record.Note(&v.standard, false)
	return P(&v.standard).Add(delta)
}

func (v *integer[V, S, P]) And(mask V) V {
	record.Note(&v.standard, false)
	return P(&v.standard).And(mask)
}

func (v *integer[V, S, P]) Or(mask V) V {
	record.Note(&v.standard, false)
	return P(&v.standard).Or(mask)
}
