package producer

import (
	"container/heap"
	"sync"
	"sync/atomic"

	"kaas/internal/budget"
)

const (
	// stateBytes is charged for a producer that is not packed, for a verification, and for the copy
	// of an entry that a snapshot keeps. It includes a wideEntry, for encoding a snapshot.
	stateBytes = 384
	// evictionSteps bounds the work that one append does for others.
	evictionSteps = 64
)

// Pool bounds the States of all partitions together, without forgetting a producer that may still
// retry. It packs the longest idle producers. When the packed ones take too much, it forgets those
// that have been silent for limits.ProducerRetry (forget.go), and then refuses new ones (admit.go).
//
// Each partition orders its own producers under its own lock, so an append of a known producer
// touches nothing shared. The pool has a heap of the partitions by their oldest producer. A key in
// it may be too old, and is corrected when it reaches the top.
//
// An append packs while it holds its partition's lock, so it only tries the lock of another one.
// If that is busy, the work is left to a later append. The last eighth of the share is kept
// free for this. Once it is used up, as when a volume is frozen, busy partitions are passed over.
type Pool struct {
	share       *budget.Share
	clockStepMs func() int64
	nowMs       func() int64
	idle        atomic.Int64 // the length of all idle lists
	packedBytes atomic.Int64
	holderCount atomic.Int64 // the length of holders

	spareSecond atomic.Int64 // of takeSpare
	spareTaken  atomic.Int64

	sweptMs  atomic.Int64
	hasLarge atomic.Bool // a partition may be above partitionForgets
	joined   atomic.Bool // states have joined since the last sweep

	mu sync.Mutex
	// +checklocks:mu
	byAge ageHeap
	// postponed counts the appends in a row that found the top partition busy.
	// +checklocks:mu
	postponed int64

	holdersMu sync.Mutex // a leaf
	// holders are the states with packed producers, and their locks.
	// +checklocks:holdersMu
	holders map[*States]*sync.Mutex
}

// membership is what States have for their Pool.
type membership struct {
	pool                             *Pool       // nil: none
	lock                             *sync.Mutex // guards the States
	chargedIdle                      int
	chargedBytes, chargedPackedBytes int64
	joinedMs                         int64
	refused                          refusals
	queued                           bool // in Pool.byAge; written with both locks held

	// These are guarded by Pool.mu.
	heapIndex int
	heapKey   age
}

// NewPool returns a pool within share. Its members are given times of a monotonic clock, and
// clockStepMs says how far the wall clock is ahead of that.
func NewPool(share *budget.Share, clockStepMs func() int64) *Pool {
	return &Pool{
		share:       share,
		clockStepMs: clockStepMs,
		nowMs:       func() int64 { return 0 },
		holders:     map[*States]*sync.Mutex{},
	}
}

// UseClock gives the pool the clock of its members, before it is used. Without one, no producer
// becomes old enough to be forgotten.
func (p *Pool) UseClock(nowMs func() int64) { p.nowMs = nowMs }

// eighth is how many states fit an eighth of what the packed producers leave of the share.
func (p *Pool) eighth() int64 {
	limitBytes := p.share.LimitBytes()
	return max(max(limitBytes-p.packedBytes.Load(), limitBytes/4)/stateBytes/8, 1)
}

// Capacity is how many idle producers one partition keeps without packing them. Its snapshot is
// encoded in one piece, so that is sized by the memory too.
func (p *Pool) Capacity() int {
	return int(min(max(p.share.PlannedBytes()/4/wideEntryBytes, 1), snapshotProducers))
}

// used counts the states that are not packed.
func (p *Pool) used() int64 { return (p.share.UsedBytes() - p.packedBytes.Load()) / stateBytes }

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
	s.idleLimit = p.Capacity()
	stepMs := p.clockStepMs()
	convert := func(e *entry) {
		e.lastTimestampMs = min(e.lastTimestampMs-stepMs, nowMs)
		e.usedMs = min(e.usedMs-stepMs, nowMs)
	}
	for _, e := range s.byID {
		convert(e)
	}
	if stepMs != 0 || s.closedMs > nowMs {
		s.packed.update(convert)
	}
	s.joinedMs, s.closedMs = nowMs, min(s.closedMs-stepMs, nowMs)
	defer p.joined.Store(true)
	s.account()
	p.enqueue(s)
}

// Leave gives the states' part of the share back. It may be repeated.
func (s *States) Leave() {
	p := s.pool
	if p == nil {
		return
	}
	s.charge(0, 0, 0)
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
	if len(s.snapshots) == 0 {
		s.packed.retiredBytes = 0
	}
	if s.pool == nil {
		return
	}
	states := int64(len(s.byID) + len(s.verifying) + s.savedCount)
	s.charge(states*stateBytes+s.packed.retiredBytes, s.packed.heapBytes(), s.idle.count)
	if s.above(partitionForgets) {
		s.pool.hasLarge.Store(true)
	}
	if s.evicted > 0 {
		s.pool.share.CountEvictions(s.evicted)
		s.evicted = 0
	}
}

func (s *States) charge(otherBytes, packedBytes int64, idle int) {
	p := s.pool
	if more := otherBytes + packedBytes - s.chargedBytes; more > 0 {
		p.share.Take(more)
	} else if more < 0 {
		p.share.Release(-more)
	}
	p.idle.Add(int64(idle - s.chargedIdle))
	if more := packedBytes - s.chargedPackedBytes; more != 0 {
		p.packedBytes.Add(more)
		p.share.Keep(more)
	}
	if (packedBytes > 0) != (s.chargedPackedBytes > 0) {
		p.setHolder(s, packedBytes > 0)
	}
	s.chargedBytes, s.chargedPackedBytes, s.chargedIdle = otherBytes+packedBytes, packedBytes, idle
}

func (p *Pool) setHolder(s *States, holds bool) {
	p.holdersMu.Lock()
	defer p.holdersMu.Unlock()
	if holds {
		p.holders[s] = s.lock
	} else {
		delete(p.holders, s)
	}
	p.holderCount.Store(int64(len(p.holders)))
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

// makeRoom packs for held, whose lock the caller has.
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

// Trim packs and forgets producers until they fit. It returns false if it met a busy partition
// first. The caller holds no partition's lock.
func (p *Pool) Trim() bool {
	defer p.sweep()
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

// step packs a producer of the top partition or corrects its key. It returns false if that one is busy.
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
		s.packOldest()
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
