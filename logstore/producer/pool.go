package producer

import (
	"container/heap"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"kaas/codec/batch"
	"kaas/internal/base/budget"
)

// ErrNoMemory refuses the first batch of a transaction in a partition. It may be sent again.
var ErrNoMemory = errors.New("the broker's memory for producers is full")

const (
	// stateBytes is charged for a producer in one partition, for a verification, and for the copy
	// of an entry that a snapshot keeps. It includes a wideEntry, for encoding a snapshot.
	stateBytes = 384
	// evictionSteps bounds the work that one append does for others.
	evictionSteps = 64
)

// Pool bounds the States of all partitions together, by forgetting the longest idle producers.
//
// Each partition orders its own producers under its own lock, so an append of a known producer
// touches nothing shared. The pool has a heap of the partitions by their oldest producer. A key in
// it may be too old, and is corrected when it reaches the top.
//
// An append evicts while it holds its partition's lock, so it only tries the lock of another one.
// If that is busy, the eviction is left to a later append. The last eighth of the share is kept
// free for this. Once it is used up, as when a volume is frozen, busy partitions are passed over.
//
// Open transactions get three quarters of the share, so idempotent producers are never refused.
// Refusing one could reorder its records, since an unknown producer may begin at any sequence.
type Pool struct {
	share       *budget.Share
	clockStepMs func() int64
	idle        atomic.Int64 // the length of all idle lists

	mu sync.Mutex
	// +checklocks:mu
	byAge ageHeap
	// postponed counts the appends in a row that found the top partition busy.
	// +checklocks:mu
	postponed int64
}

// membership is what States have for their Pool.
type membership struct {
	pool                 *Pool       // nil: none
	lock                 *sync.Mutex // guards the States
	charged, chargedIdle int
	queued               bool // in Pool.byAge; written with both locks held

	// These are guarded by Pool.mu.
	heapIndex int
	heapKey   age
}

// NewPool returns a pool within share. Its members are given times of a monotonic clock, and
// clockStepMs says how far the wall clock is ahead of that.
func NewPool(share *budget.Share, clockStepMs func() int64) *Pool {
	return &Pool{share: share, clockStepMs: clockStepMs}
}

// eighth is how many states fit an eighth of the share.
func (p *Pool) eighth() int64 { return max(p.share.LimitBytes()/stateBytes/8, 1) }

// Capacity is how many producers all partitions together keep.
func (p *Pool) Capacity() int { return int(7 * p.eighth()) }

func (p *Pool) used() int64 { return p.share.UsedBytes() / stateBytes }

// crowded leaves idle producers an eighth even if stored transactions exceed the share.
func (p *Pool) crowded() bool {
	if p.mostlyEmpty() {
		return false
	}
	eighth := p.eighth()
	return p.used() > 7*eighth && p.idle.Load() > eighth
}

// mostlyEmpty saves an append the computation of the share's limit.
func (p *Pool) mostlyEmpty() bool { return p.share.UsedBytes() < p.share.MinimumBytes()/2 }

// Join counts the states in a pool, and converts their wall times to its clock, which shows nowMs.
// The caller holds lock, which guards them from now on, and calls Trim after releasing it.
func (s *States) Join(p *Pool, lock *sync.Mutex, nowMs int64) {
	s.pool, s.lock = p, lock
	s.idleLimit = 0
	stepMs := p.clockStepMs()
	for _, e := range s.byID {
		e.lastTimestampMs = min(e.lastTimestampMs-stepMs, nowMs)
		e.usedMs = min(e.usedMs-stepMs, nowMs)
	}
	s.account()
	p.enqueue(s)
}

// Leave gives the states' part of the share back. It may be repeated.
func (s *States) Leave() {
	p := s.pool
	if p == nil {
		return
	}
	s.charge(0, 0)
	p.mu.Lock()
	defer p.mu.Unlock()
	if s.queued {
		heap.Remove(&p.byAge, s.heapIndex)
	}
	s.membership = membership{}
}

func (s *States) clockStepMs() int64 {
	if s.pool == nil {
		return 0
	}
	return s.pool.clockStepMs()
}

// account brings the share up to date.
func (s *States) account() {
	s.shrink()
	if s.pool == nil {
		return
	}
	s.charge(len(s.byID)+len(s.verifying)+s.savedCount, s.idle.count)
	if s.evicted > 0 {
		s.pool.share.CountEvictions(s.evicted)
		s.evicted = 0
	}
}

func (s *States) charge(all, idle int) {
	if all > s.charged {
		s.pool.share.Take(int64(all-s.charged) * stateBytes)
	} else if all < s.charged {
		s.pool.share.Release(int64(s.charged-all) * stateBytes)
	}
	s.pool.idle.Add(int64(idle - s.chargedIdle))
	s.charged, s.chargedIdle = all, idle
}

// CheckMemory decides whether a client's transactional batch may open a transaction here.
func (s *States) CheckMemory(v batch.View) error {
	p := s.pool
	if p == nil || p.mostlyEmpty() || s.Open(v.ProducerID(), v.ProducerEpoch()) {
		return nil
	}
	if p.used()-p.idle.Load() < 6*p.eighth() {
		return nil
	}
	p.share.CountRefusal()
	return fmt.Errorf("%w of open transactions; end some, or raise the memory limit", ErrNoMemory)
}

func (p *Pool) enqueue(s *States) {
	if s.queued || s.idle.count == 0 {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	s.queued = true
	s.heapKey = s.age()
	heap.Push(&p.byAge, s)
}

// makeRoom evicts for held, whose lock the caller has.
func (p *Pool) makeRoom(held *States) {
	p.enqueue(held)
	if !p.crowded() {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.evict(held) {
		p.postponed = 0
		return
	}
	p.postponed++
	if p.postponed < p.eighth() {
		return
	}
	var passed []*States
	for range evictionSteps {
		if p.share.FreeBytes() >= 0 || !p.crowded() {
			break
		}
		for len(p.byAge) > 0 && !p.step(held) {
			passed = append(passed, heap.Pop(&p.byAge).(*States))
		}
	}
	for _, s := range passed {
		heap.Push(&p.byAge, s)
	}
}

// Trim evicts until the producers fit. It returns false if it met a busy partition first. The
// caller holds no partition's lock.
func (p *Pool) Trim() bool {
	for p.crowded() {
		p.mu.Lock()
		busy := len(p.byAge) == 0 || p.evict(nil)
		p.mu.Unlock()
		if busy {
			return false
		}
	}
	return true
}

// +checklocks:p.mu
func (p *Pool) evict(held *States) (busy bool) {
	for n := 0; n < evictionSteps && len(p.byAge) > 0 && p.crowded(); n++ {
		if !p.step(held) {
			return true
		}
	}
	return false
}

// step evicts from the top partition or corrects its key. It returns false if that one is busy.
//
// +checklocksignore: it does not know TryLock. The caller holds mu.
func (p *Pool) step(held *States) bool {
	s := p.byAge[0]
	if s != held {
		if !s.lock.TryLock() {
			return false
		}
		defer s.lock.Unlock()
	}
	if s.idle.count > 0 && s.age() == s.heapKey {
		s.evictOldest()
		s.account()
	}
	if s.idle.count == 0 {
		heap.Pop(&p.byAge)
		s.queued = false
		return true
	}
	s.heapKey = s.age()
	heap.Fix(&p.byAge, 0)
	return true
}

// age orders partitions by their oldest producer. Among equals, the one with most goes first.
type age struct {
	usedMs int64
	count  int
}

func (s *States) age() age { return age{s.idle.oldest.usedMs, s.idle.count} }

// ageHeap implements heap.Interface.
type ageHeap []*States

func (h *ageHeap) Len() int { return len(*h) }

func (h *ageHeap) Less(i, j int) bool {
	a, b := (*h)[i].heapKey, (*h)[j].heapKey
	return a.usedMs < b.usedMs || a.usedMs == b.usedMs && a.count > b.count
}

func (h *ageHeap) Swap(i, j int) {
	all := *h
	all[i], all[j] = all[j], all[i]
	all[i].heapIndex, all[j].heapIndex = i, j
}

func (h *ageHeap) Push(x any) {
	s := x.(*States)
	s.heapIndex = len(*h)
	*h = append(*h, s)
}

func (h *ageHeap) Pop() any {
	last := len(*h) - 1
	s := (*h)[last]
	(*h)[last] = nil
	*h = (*h)[:last]
	return s
}
