package share

import (
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
)

// MemoryStore is a Store for tests. It answers before each method returns. The zero value is empty.
type MemoryStore struct {
	mu sync.Mutex
	// +checklocks:mu
	states map[Key]*State
	// +checklocks:mu
	calls int64 // of Initialize, in place of a clock
	// +checklocks:mu
	replaced func(Key)
}

// Initialize implements Store.
func (m *MemoryStore) Initialize(key Key, stateEpoch int32, startOffset int64, done func(*kerr.Error)) {
	m.mu.Lock()
	m.calls++
	next, err := m.states[key].initial(stateEpoch, startOffset, m.calls)
	if m.states == nil {
		m.states = map[Key]*State{}
	}
	if next != nil {
		m.states[key] = next
	}
	replaced := m.replaced
	m.mu.Unlock()
	if err == nil && !keepsState(startOffset) && replaced != nil {
		replaced(key)
	}
	done(err)
}

// Read implements Store.
func (m *MemoryStore) Read(key Key, leaderEpoch int32, done func(State, *kerr.Error)) {
	var state State
	m.mu.Lock()
	s := m.states[key]
	err := s.checkRead(leaderEpoch)
	if err == nil {
		s.LeaderEpoch = leaderEpoch
		state = s.clone()
	}
	m.mu.Unlock()
	done(state, err)
}

// Write implements Store.
func (m *MemoryStore) Write(key Key, change State, done func(*kerr.Error)) {
	m.mu.Lock()
	s := m.states[key]
	err := s.checkWrite(&change)
	if err == nil {
		s.apply(&change)
	}
	m.mu.Unlock()
	done(err)
}

// Delete implements Store.
func (m *MemoryStore) Delete(key Key, done func(*kerr.Error)) {
	m.mu.Lock()
	delete(m.states, key)
	replaced := m.replaced
	m.mu.Unlock()
	if replaced != nil {
		replaced(key)
	}
	done(nil)
}

// Summary implements Store.
func (m *MemoryStore) Summary(key Key, done func(State, *kerr.Error)) {
	m.mu.Lock()
	state := m.states[key].progress()
	m.mu.Unlock()
	done(state, nil)
}

// Watch implements Store.
func (m *MemoryStore) Watch(replaced func(Key)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.replaced = replaced
}
