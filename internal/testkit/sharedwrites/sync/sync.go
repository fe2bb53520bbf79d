// Package sync stands in for the standard one, and records each lock that is taken.
package sync

import (
	"sync"

	"kaas/internal/testkit/sharedwrites/record"
)

// These are not recorded.
type (
	Cond      = sync.Cond
	Locker    = sync.Locker
	Map       = sync.Map
	Once      = sync.Once
	WaitGroup = sync.WaitGroup
)

// NewCond is the standard one.
func NewCond(l Locker) *Cond { return sync.NewCond(l) }

// OnceFunc is the standard one.
func OnceFunc(f func()) func() { return sync.OnceFunc(f) }

// OnceValue is the standard one.
func OnceValue[T any](f func() T) func() T { return sync.OnceValue(f) }

// OnceValues is the standard one.
func OnceValues[T, U any](f func() (T, U)) func() (T, U) { return sync.OnceValues(f) }

// Mutex is a recorded sync.Mutex.
type Mutex = RWMutex

// RWMutex is a recorded sync.RWMutex. A reader writes to it too.
type RWMutex struct{ sync.RWMutex }

// Lock records the call.
//
// +checklocksignore
func (m *RWMutex) Lock() {
	record.Note(m, true)
	m.RWMutex.Lock()
}

// TryLock records the call.
//
// +checklocksignore
func (m *RWMutex) TryLock() bool {
	record.Note(m, true)
	return m.RWMutex.TryLock()
}

// RLock records the call.
//
// +checklocksignore
func (m *RWMutex) RLock() {
	record.Note(m, true)
	m.RWMutex.RLock()
}

// Pool forgets its contents at each recording. The standard one keeps them for each core, so an
// object that two loops use one after the other is not shared by loops that run at the same time.
type Pool struct {
	New   func() any
	pools sync.Map // of *sync.Pool, by record.Generation
}

func (p *Pool) current() *sync.Pool {
	pool, _ := p.pools.LoadOrStore(record.Generation(), &sync.Pool{New: p.New})
	return pool.(*sync.Pool)
}

// Get returns only what was put in this generation.
func (p *Pool) Get() any { return p.current().Get() }

// Put keeps x until the generation changes.
func (p *Pool) Put(x any) { p.current().Put(x) }
