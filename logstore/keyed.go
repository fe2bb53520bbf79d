package logstore

import "sync"

// keyedBatcher lets concurrent callers with the same key share one run of an operation. The zero value is ready.
type keyedBatcher[K comparable, T any] struct {
	mu sync.Mutex
	// +checklocks:mu
	last map[K]*batchRun[T] // the newest run of each key that has not ended
}

type batchRun[T any] struct {
	items []T  // guarded by keyedBatcher.mu until begun
	begun bool // guarded by keyedBatcher.mu
	done  chan struct{}
	err   error // read after done
}

// do returns the result of a run that began after the call and had item among its items. Runs of one key
// do not overlap.
func (b *keyedBatcher[K, T]) do(key K, item T, run func(items []T) error) error {
	b.mu.Lock()
	before := b.last[key]
	if before != nil && !before.begun {
		before.items = append(before.items, item)
		b.mu.Unlock()
		<-before.done
		return before.err
	}
	r := &batchRun[T]{items: []T{item}, done: make(chan struct{})}
	if b.last == nil {
		b.last = map[K]*batchRun[T]{}
	}
	b.last[key] = r
	b.mu.Unlock()
	if before != nil {
		<-before.done
	}
	b.mu.Lock()
	r.begun = true
	b.mu.Unlock()
	r.err = run(r.items)
	b.mu.Lock()
	if b.last[key] == r {
		delete(b.last, key)
	}
	b.mu.Unlock()
	close(r.done)
	return r.err
}

// keyedMutex is a mutex for each key. The zero value is ready.
type keyedMutex[K comparable] struct {
	mu sync.Mutex
	// +checklocks:mu
	busy map[K]chan struct{} // closed when the key is unlocked
}

// Lock locks a key, and returns the function that unlocks it.
func (t *keyedMutex[K]) Lock(key K) (unlock func()) {
	mine := make(chan struct{})
	for {
		t.mu.Lock()
		other := t.busy[key]
		if other == nil {
			if t.busy == nil {
				t.busy = map[K]chan struct{}{}
			}
			t.busy[key] = mine
			t.mu.Unlock()
			return func() {
				t.mu.Lock()
				delete(t.busy, key)
				t.mu.Unlock()
				close(mine)
			}
		}
		t.mu.Unlock()
		<-other
	}
}
