package logstore

import "sync"

// keyedMutex is a mutex for each key. The zero value is ready.
type keyedMutex[K comparable] struct {
	mu sync.Mutex
	// +checklocks:mu
	busy map[K]chan struct{} // closed when the key is unlocked
}

// Acquire locks a key, and returns the function that unlocks it.
func (t *keyedMutex[K]) Acquire(key K) (unlock func()) {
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
