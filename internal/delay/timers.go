package delay

import (
	"sync"
	"sync/atomic"
	"time"

	"kaas/internal/perloop"
)

// Timers has a Timer for each event loop, which starts with the loop's first deadline. The zero
// value is ready for use.
type Timers struct {
	timers perloop.Of[loopTimer]

	mu sync.Mutex
	// +checklocks:mu
	running []*Timer
	// +checklocks:mu
	stopped bool
}

type loopTimer struct {
	Timer
	started atomic.Bool
}

// Of returns the timer of a loop. After Stop its deadlines never expire by themselves.
func (s *Timers) Of(loop int) *Timer {
	t := s.timers.Get(loop)
	if !t.started.Load() {
		s.start(t)
	}
	return &t.Timer
}

func (s *Timers) start(t *loopTimer) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case t.started.Load():
	case s.stopped:
		t.start = time.Now()
	default:
		t.Start()
		s.running = append(s.running, &t.Timer)
	}
	t.started.Store(true)
}

// Len is how many deadlines wait.
func (s *Timers) Len() (n int) {
	for t := range s.timers.All() {
		n += t.Len()
	}
	return n
}

// ForceAll expires everything that waits.
func (s *Timers) ForceAll() {
	for t := range s.timers.All() {
		t.ForceAll()
	}
}

// Stop ends the goroutines.
func (s *Timers) Stop() {
	s.mu.Lock()
	running := s.running
	s.running, s.stopped = nil, true
	s.mu.Unlock()
	for _, t := range running {
		t.Stop()
	}
}
