package member

import (
	"sync"
	"time"
)

const (
	// slowFence is the time for a confirmation of the fence above which the volume counts as
	// overloaded. A Lease is renewed only while the last good read is a few seconds old.
	slowFence = 250 * time.Millisecond
	// throttleInterval is the pause between two measurements.
	throttleInterval = 20 * time.Millisecond
	// throttleMemory is how long a measurement says something about the volume.
	throttleMemory = 2 * time.Second
	// leastWorkers run on any volume. Each quick measurement allows as many more.
	leastWorkers = 4
	// firstWorkers run before the first measurement. libfuse 3 has 10 threads by default.
	firstWorkers = 8
)

// throttle limits takeovers and creations to what leaves the fence quick to read. They share the
// threads of a FUSE client and the queue of the metadata server with that read, for which each
// commit and the Lease wait.
type throttle struct {
	// confirmFence is Store.ConfirmFence.
	confirmFence func(done func(error))

	mu sync.Mutex
	// +checklocks:mu
	workers int
	// +checklocks:mu
	measuring bool
	// since is when measuring last changed.
	// +checklocks:mu
	since time.Time
}

// limit returns how many partitions a queue may work on now. It starts a measurement if one is due.
func (t *throttle) limit() int {
	t.mu.Lock()
	age := time.Since(t.since)
	switch {
	case t.measuring && age > slowFence:
		t.workers = leastWorkers
	case age > throttleMemory:
		t.workers = firstWorkers
	}
	measure := !t.measuring && age >= throttleInterval
	if measure {
		t.measuring, t.since = true, time.Now()
	}
	workers := t.workers
	t.mu.Unlock()
	if measure {
		t.confirmFence(t.measured)
	}
	return workers
}

// measured ignores the error, which ends the incarnation.
func (t *throttle) measured(error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if time.Since(t.since) > slowFence {
		t.workers = leastWorkers
	} else {
		t.workers = min(t.workers+leastWorkers, memberWorkers)
	}
	t.measuring, t.since = false, time.Now()
}
