package lifecycle

import (
	"sync"
	"time"

	"kaas/cluster/assignment"
	"kaas/internal/clock"
)

// removalAges measures the timeouts that begin at a time in the assignment log. Such a time is
// compared with the wall clock once, when this broker first sees it. From then on it ages by the
// monotonic clock, so that a step neither drops a tombstone nor prolongs a wait.
type removalAges struct {
	mu sync.Mutex
	// began has the monotonic time for each stored one, both in nanoseconds.
	// +checklocks:mu
	began map[int64]int64
}

// reading is one moment by both clocks, in nanoseconds.
type reading struct{ wall, monotonic int64 }

func (m *Manager) readClocks() reading {
	now := m.options.Clock()
	return reading{now.UnixNano(), clock.MonotonicNanos(now)}
}

// age returns the time since a time of a Removal.
func (m *Manager) age(stored time.Time) time.Duration { return m.ages.of(stored, m.readClocks()) }

func (a *removalAges) of(stored time.Time, now reading) time.Duration {
	a.mu.Lock()
	defer a.mu.Unlock()
	return time.Duration(now.monotonic - a.beginning(stored, now))
}

// +checklocks:a.mu
func (a *removalAges) beginning(stored time.Time, now reading) int64 {
	if began, seen := a.began[stored.UnixNano()]; seen {
		return began
	}
	return now.monotonic - int64(max(time.Unix(0, now.wall).Sub(stored), 0))
}

// observe takes note of the removed topics' times, and forgets all others.
func (a *removalAges) observe(topics []*assignment.Topic, now reading) {
	a.mu.Lock()
	defer a.mu.Unlock()
	began := map[int64]int64{}
	for _, t := range topics {
		for _, stored := range [...]time.Time{t.Removal.At, t.Removal.RestoringSince} {
			began[stored.UnixNano()] = a.beginning(stored, now)
		}
	}
	a.began = began
}
