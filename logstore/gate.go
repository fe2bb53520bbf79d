package logstore

import (
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"kaas/internal/base/limits"
	"kaas/internal/base/millis"
	"kaas/logstore/producer"
)

// Bounds on what a blocked volume or a long log may take from the rest of the broker (docs/dev/storage.md).
const (
	// volumeAppends is how many appends may be in progress in one log directory outside the event loops. Each
	// may hold a thread. Others wait, and are refused once none has returned for volumePatience.
	volumeAppends = 32
	volumeStalled = time.Second
	// Background work that all volumes share tries a partition's lock partitionLockTries times, partitionLockPause apart, and then
	// skips the partition.
	partitionLockTries = 4
	partitionLockPause = 100 * time.Microsecond
)

// A write to a frozen volume blocks until the thaw, cannot be interrupted, and holds its partition's lock. With several volumes,
// nothing that they share may wait for such a write or lock (docs/dev/storage.md).

// appendGate bounds the appends that are in progress in one log directory, and so the threads and requests that it can hold.
type appendGate struct {
	slots      chan struct{} // one element for each append in progress
	progressMs atomic.Int64  // when an append last began or returned

	mu sync.Mutex
	// late are the waiters that found their partition locked. A partition has a goroutine while it has an entry.
	// +checklocks:mu
	late map[*Partition][]*Waiter
}

// enter waits for a slot. It is false if all slots have been held for the patience without any progress.
func (g *appendGate) enter(upMs func() int64, patience time.Duration) bool {
	for {
		select {
		case g.slots <- struct{}{}:
			g.progressMs.Store(upMs())
			return true
		default:
		}
		left := patience - millis.Duration(upMs()-g.progressMs.Load())
		if left <= 0 {
			return false
		}
		select {
		case g.slots <- struct{}{}:
			g.progressMs.Store(upMs())
			return true
		case <-time.After(left):
		}
	}
}

func (g *appendGate) leave(nowMs int64) {
	g.progressMs.Store(nowMs)
	<-g.slots
}

// SeveralVolumes says that the store's log directories are on more than one file system, or that one is on a network volume. Then
// a goroutine that also has other work, such as an event loop, must append with NoWait.
func (s *Store) SeveralVolumes() bool { return s.segments.SeveralVolumes() }

// volumePatience is how long requests wait for a blocked volume. It is short if there are others.
func (s *Store) volumePatience() time.Duration {
	if s.SeveralVolumes() {
		return volumeStalled
	}
	return limits.CommitStalledMs * time.Millisecond
}

// SeveralVolumes is that of the partition's store.
func (p *Partition) SeveralVolumes() bool { return p.store.SeveralVolumes() }

// TryAppend is Append for requests, of which there may be any number. It returns ErrStalled instead of joining
// volumeAppends others that are blocked in the log directory, and closes sealed segments first if too many files are open.
func (p *Partition) TryAppend(records []byte, o AppendOptions) (AppendResult, error) {
	if o.NoWait && p.tooManyFiles.Load() {
		return AppendResult{LogAppendTimeMs: -1}, ErrWouldBlock
	}
	if !o.NoWait {
		d := p.logDir()
		if !d.gate.enter(p.store.upMs, p.store.volumePatience()) {
			return AppendResult{LogAppendTimeMs: -1}, p.wrap(fmt.Errorf("%w: %d writes to %s do not return; is its volume frozen?", ErrStalled, volumeAppends, d.path))
		}
		defer func() { d.gate.leave(p.store.upMs()) }()
	}
	if !o.NoWait && p.tooManyFiles.Load() && p.tooManyFiles.Swap(false) {
		p.closeSealed()
	}
	return p.Append(records, o)
}

// lockNoWait locks mu unless its holder may be waiting for the volume.
//
// Most holders are done within a microsecond, and waiting for them is much cheaper than leaving the
// work to another goroutine. The others hold volumeMu, so a caller with its read lock cannot get
// behind one. With several volumes, any holder may wait for a read.
//
// +checklocksignore: whether it returns with the lock depends on its result.
func (p *Partition) lockNoWait() bool {
	if p.mu.TryLock() {
		return true
	}
	if p.SeveralVolumes() || !p.volumeMu.TryRLock() {
		return false
	}
	p.mu.Lock()
	p.volumeMu.RUnlock()
	return true
}

// lockUnlessBlocked locks mu. It gives up after a moment if the holder may be waiting for a thaw.
func (p *Partition) lockUnlessBlocked() bool {
	for range partitionLockTries {
		if p.lockNoWait() {
			return true
		}
		<-time.After(partitionLockPause)
	}
	return false
}

// lockOrStalled locks mu for a request that runs on a shared worker. It returns ErrStalled instead when the
// lock stays taken for volumePatience, or at once if the appends of the log directory have not moved for that long.
func (p *Partition) lockOrStalled() error {
	d := p.logDir()
	for beganMs := p.store.upMs(); !p.lockUnlessBlocked(); {
		if gate := &d.gate; len(gate.slots) > 0 {
			beganMs = min(beganMs, gate.progressMs.Load())
		}
		if p.store.upMs()-beganMs >= p.store.volumePatience().Milliseconds() {
			return fmt.Errorf("%w: a write to %s does not return; is its volume frozen?", ErrStalled, d.path)
		}
	}
	return nil
}

// TryProducers is Producers for requests: it returns ErrStalled instead of waiting for a frozen volume.
func (p *Partition) TryProducers() ([]producer.Producer, error) {
	if err := p.lockOrStalled(); err != nil {
		return nil, p.wrap(err)
	}
	p.markLocked()
	defer p.mu.Unlock()
	return p.producers.Producers(), nil
}

// addWaiterLater is WhenCommitted without waiting for the partition's lock.
func (p *Partition) addWaiterLater(w *Waiter) {
	g := &p.logDir().gate
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.late == nil {
		g.late = map[*Partition][]*Waiter{}
	}
	waiters, running := g.late[p]
	g.late[p] = append(waiters, w)
	if !running {
		go p.addLateWaiters(g)
	}
}

func (p *Partition) addLateWaiters(g *appendGate) {
	for {
		g.mu.Lock()
		waiters := g.late[p]
		if len(waiters) == 0 {
			delete(g.late, p)
			g.mu.Unlock()
			return
		}
		g.late[p] = nil
		g.mu.Unlock()
		for _, w := range waiters {
			p.mu.Lock()
			p.addWaiterAndUnlock(w)
		}
	}
}

// publishEpochs copies the leader epochs for EndOffsetForEpoch, which runs on event loops. It is called with mu held when an epoch
// begins and after a recovery.
//
// +checklocks:p.mu
func (p *Partition) publishEpochs() {
	p.epochsCopy.Store(p.epochs.Clone())
}
