package parallel

import "sync"

// Batcher lets concurrent callers with the same key share one run of an operation, such as a sync.
// Unlike with singleflight, a caller never joins a run that has begun, so the run covers what the
// caller did before. The zero value is ready.
type Batcher[K comparable, T any] struct {
	mu sync.Mutex
	// +checklocks:mu
	last map[K]*batchRun[T] // the newest run of each key that has not ended
}

type batchRun[T any] struct {
	items []T  // guarded by Batcher.mu until begun
	begun bool // guarded by Batcher.mu
	done  chan struct{}
	err   error // read after done
}

// Do returns the result of a run that began after the call and had item among its items. Runs of one key
// Do not overlap.
func (b *Batcher[K, T]) Do(key K, item T, run func(items []T) error) error {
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

// Share is Do for an operation that takes no items.
func (b *Batcher[K, T]) Share(key K, run func() error) error {
	var none T
	return b.Do(key, none, func([]T) error { return run() })
}
