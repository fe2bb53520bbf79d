package codec

import (
	"container/list"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"kaas/internal/budget"
	"kaas/internal/limits"
)

// AnswerError says why there is no memory for an answer.
type AnswerError struct {
	// TooLarge: the answer alone is above the limit, so a retry does not help. Otherwise other
	// answers hold the memory at the moment.
	TooLarge   bool
	LimitBytes int64
}

func (e *AnswerError) Error() string {
	if e.TooLarge {
		return fmt.Sprintf("the response would exceed the limit of %d bytes for one response; ask for less in one request", e.LimitBytes)
	}
	return fmt.Sprintf("the %d bytes of memory for responses are in use; try again", e.LimitBytes)
}

// AnswerBudget bounds the memory of requests from when they are decoded until their responses have
// been sent. Set the exported fields before the first use.
//
// A request that finds no memory waits for it. Three rules keep the queues moving:
//
//   - A waiting request holds nothing. It gives back what it has, and starts again later.
//   - Responses leave in order, so one behind a long poll may keep its memory for long. Such
//     requests have a lane of their own, with a quarter of the limit. Only a connection's first
//     request joins a queue, and the other lanes are therefore freed by peers that read.
//   - The other lanes are by size, each with its own queue. A lane that is nearly empty admits a
//     request even above the limit, so no size can starve another.
//
// While nobody waits, it takes no lock.
type AnswerBudget struct {
	// LimitBytes is the memory of all answers together, apart from what Share borrows.
	LimitBytes int64
	// Share, if set, shows the use and the queues. It borrows unless LimitBytes is below its size.
	Share *budget.Share
	// Postpone, if set, takes over a request that must wait. It calls AwaitMemory, and then the
	// handler again. Without it such a request is refused.
	Postpone func(*Request)
	// Refused, if set, is told of each request that is refused, on any goroutine.
	Refused func(*Request, *AnswerError)
	// Evict, if set, closes a connection at once.
	Evict func(*Session, error)
	// Unsent, if set, is told by how much the unsent responses of a connection grow or shrink.
	Unsent func(session *Session, bytes int64)

	usedBytes [lanes]atomic.Int64
	// waiting has the lengths of the queues. They change under mu.
	waiting [laneBehind]atomic.Int32
	bodies  sharedBodies

	mu sync.Mutex
	// queues hold *answerWaiter.
	// +checklocks:mu
	queues [laneBehind]list.List
	// +checklocks:mu
	evictions int
}

type lane uint8

const (
	laneSmall lane = iota
	laneMedium
	laneLarge
	laneBehind
	lanes
)

func laneOf(bytes int64) lane {
	switch {
	case bytes <= 128<<10:
		return laneSmall
	case bytes <= 1<<20:
		return laneMedium
	}
	return laneLarge
}

// claim is memory in one lane.
type claim struct {
	bytes int64
	lane  lane
}

type answerWaiter struct {
	held    *claim
	wanted  claim
	since   time.Time
	granted func()
}

// UsedBytes returns the memory that answers hold.
func (b *AnswerBudget) UsedBytes() int64 {
	var used int64
	for i := range b.usedBytes {
		used += b.usedBytes[i].Load()
	}
	return used
}

// largestBytes is the limit for one answer, which a nil budget has too.
func (b *AnswerBudget) largestBytes() int64 {
	if b == nil {
		return limits.AnswerBytes
	}
	if b.LimitBytes >= limits.AnswerBytes || !b.borrows() {
		return min(limits.AnswerBytes, b.LimitBytes)
	}
	return min(limits.AnswerBytes, max(b.LimitBytes, b.Share.PoolBytes()/largestAnswersPerPool))
}

// largestAnswersPerPool lets the largest answer and its garbage fit beside all state.
const largestAnswersPerPool = 6

func (b *AnswerBudget) borrows() bool { return b.LimitBytes == b.Share.PlannedBytes() }

// loanBytes is what answers may take beyond LimitBytes now.
func (b *AnswerBudget) loanBytes() int64 {
	if !b.borrows() {
		return 0
	}
	return b.Share.LimitBytes() - b.LimitBytes
}

// fits decides on a claim, given what others hold in its lane and in all lanes.
func (b *AnswerBudget) fits(wanted claim, inLane, inAll int64) bool {
	return b.fitsIn(b.LimitBytes, wanted, inLane, inAll) ||
		b.fitsIn(b.LimitBytes+b.loanBytes(), wanted, inLane, inAll)
}

func (b *AnswerBudget) fitsIn(limit int64, wanted claim, inLane, inAll int64) bool {
	switch wanted.lane {
	case laneBehind:
		return inLane+wanted.bytes <= limit/4 && inAll+wanted.bytes <= limit
	case laneMedium:
		limit -= limit / 8
	case laneLarge:
		limit -= limit / 4
	}
	return inAll+wanted.bytes <= limit || inLane == 0 || inLane+wanted.bytes <= b.LimitBytes/8
}

// take replaces a claim by a larger one if that fits.
func (b *AnswerBudget) take(held *claim, wanted claim) bool {
	counter := &b.usedBytes[wanted.lane]
	var ownInLane int64
	if held.lane == wanted.lane {
		ownInLane = held.bytes
	}
	for {
		used := counter.Load()
		if !b.fits(wanted, used-ownInLane, b.UsedBytes()-held.bytes) {
			return false
		}
		if counter.CompareAndSwap(used, used-ownInLane+wanted.bytes) {
			break
		}
	}
	if held.bytes > ownInLane {
		b.usedBytes[held.lane].Add(-held.bytes)
	}
	b.Share.Take(wanted.bytes - held.bytes)
	*held = wanted
	return true
}

// grow is take that lets those who wait go first, unless the caller has had its turn.
func (b *AnswerBudget) grow(held *claim, wanted claim, hadTurn bool) bool {
	if !hadTurn && b.waiting[laneOf(wanted.bytes)].Load() > 0 {
		return false
	}
	leavesLane := held.bytes > 0 && held.lane != wanted.lane
	if !b.take(held, wanted) {
		return false
	}
	if leavesLane {
		b.serve()
	}
	return true
}

// set replaces a claim without asking whether the new one fits.
func (b *AnswerBudget) set(held *claim, to claim) {
	if to.bytes > 0 {
		b.usedBytes[to.lane].Add(to.bytes)
	}
	b.usedBytes[held.lane].Add(-held.bytes)
	b.Share.Release(held.bytes - to.bytes)
	*held = to
	b.serve()
}

// serve grants memory to the heads of the queues. No release is missed: a waiter is counted before
// its own call of serve, and a release lowers the use before it reads the counts.
func (b *AnswerBudget) serve() {
	for l := range laneBehind {
		for b.waiting[l].Load() > 0 {
			granted := b.grantFirst(l)
			if granted == nil {
				break
			}
			granted()
		}
	}
}

func (b *AnswerBudget) grantFirst(l lane) (granted func()) {
	b.mu.Lock()
	defer b.mu.Unlock()
	first := b.queues[l].Front()
	if first == nil {
		return nil
	}
	w := first.Value.(*answerWaiter)
	if !b.take(w.held, w.wanted) {
		return nil
	}
	b.queues[l].Remove(first)
	b.waiting[l].Add(-1)
	b.Share.CountWaiting(-1)
	return w.granted
}

// AwaitMemory queues a postponed request, which must be the first of its connection. granted is
// called on any goroutine when the request holds what it lacked, and must only wake its owner.
func (r *Request) AwaitMemory(granted func()) {
	a, b := &r.answer, r.Answers
	if a.wantedBytes <= answerUncountedBytes {
		granted()
		return
	}
	a.waited = true
	l := laneOf(a.wantedBytes)
	b.mu.Lock()
	b.queues[l].PushBack(&answerWaiter{&a.held, claim{a.wantedBytes, l}, time.Now(), granted})
	b.waiting[l].Add(1)
	b.Share.CountWaiting(1)
	b.mu.Unlock()
	b.serve()
}

// LongestWait returns for how long the requests at the heads of the queues have waited.
func (b *AnswerBudget) LongestWait() (longest time.Duration) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for l := range laneBehind {
		if first := b.queues[l].Front(); first != nil {
			longest = max(longest, time.Since(first.Value.(*answerWaiter).since))
		}
	}
	return longest
}

// PreferNewest is called when a peer is closed because it does not read. The queues may be full of
// such peers, and each takes seconds to detect. So every second place that becomes free in this way
// goes to the request that came last.
func (b *AnswerBudget) PreferNewest() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.evictions++
	for l := range laneBehind {
		if last := b.queues[l].Back(); last != nil && b.evictions%2 == 1 {
			b.queues[l].MoveToFront(last)
		}
	}
}
