package budget

import (
	"sync"
	"sync/atomic"
)

// Share counts the bytes of one kind of state against a limit. Any goroutine may use it. A nil
// Share has no limit and counts nothing, which suits offline tools.
//
// While nobody waits, taking and releasing use no lock and do not allocate.
type Share struct {
	name         string
	minimumBytes atomic.Int64
	plannedBytes atomic.Int64
	usedBytes    atomic.Int64
	workBytes    atomic.Int64 // the part of usedBytes that TakeWork has taken
	keptBytes    atomic.Int64 // the part of usedBytes that a cache cannot drop
	// waiting is the length of the queue. It changes under mu.
	waiting atomic.Int64

	pool  *pool // nil: the share does not borrow
	class class
	// borrowsHalf leaves half of what the share could borrow beyond its planned size.
	borrowsHalf bool
	// overdraftBytes is what TakeWork is expected to take above the limit. Work cannot borrow it.
	overdraftBytes int64
	// weightPercent is what a byte beyond the planned size keeps from other state.
	weightPercent atomic.Int64
	capBytes      atomic.Int64
	reservedBytes atomic.Int64 // of KeepReserve
	limitChanged  atomic.Pointer[func()]
	reportedBytes int64 // the limit at the last call of limitChanged. Owner: Budget.Reclaim

	waitingElsewhere atomic.Int64
	waits            atomic.Int64
	refusals         atomic.Int64
	evictions        atomic.Int64
	shortages        atomic.Int64

	mu sync.Mutex
	// +checklocks:mu
	first *Waiter
	// +checklocks:mu
	last *Waiter
}

// NewShare returns a share that belongs to no budget.
func NewShare(name string, limitBytes int64) *Share {
	s := &Share{name: name}
	s.minimumBytes.Store(limitBytes)
	s.plannedBytes.Store(limitBytes)
	s.capBytes.Store(Unlimited)
	s.weightPercent.Store(100)
	return s
}

// Cap lowers the limit to a configured upper limit. Call it before the share is used.
func (s *Share) Cap(limitBytes int64) {
	if s != nil {
		s.minimumBytes.Store(min(limitBytes, s.MinimumBytes()))
		s.plannedBytes.Store(min(limitBytes, s.PlannedBytes()))
		s.capBytes.Store(min(limitBytes, s.capBytes.Load()))
	}
}

// MinimumBytes returns what the share can have whatever the others use.
func (s *Share) MinimumBytes() int64 {
	if s == nil {
		return Unlimited
	}
	return s.minimumBytes.Load()
}

// PlannedBytes returns the size that all shares can have at once. It does not change, so buffers
// and tables are sized by it.
func (s *Share) PlannedBytes() int64 {
	if s == nil {
		return Unlimited
	}
	return s.plannedBytes.Load()
}

// LimitBytes returns how large the share may be now, with what it can borrow. It reads the counters
// of all shares, so the data path compares with MinimumBytes first.
func (s *Share) LimitBytes() int64 {
	if s == nil || s.pool == nil {
		return s.MinimumBytes()
	}
	return s.pool.limitOf(s)
}

// UsedBytes returns what is taken. It can exceed the limit, see Take and TakeOrQueue.
func (s *Share) UsedBytes() int64 {
	if s == nil {
		return 0
	}
	return s.usedBytes.Load()
}

// FreeBytes returns what is left. It is negative while the share is above its limit.
func (s *Share) FreeBytes() int64 { return s.LimitBytes() - s.UsedBytes() }

// TryTake takes bytes if they fit and nobody waits.
func (s *Share) TryTake(bytes int64) bool {
	if s == nil {
		return true
	}
	return s.waiting.Load() == 0 && s.takeWithin(bytes, s.LimitBytes())
}

func (s *Share) takeWithin(bytes, limitBytes int64) bool {
	for {
		used := s.usedBytes.Load()
		if used+bytes > limitBytes {
			return false
		}
		if s.usedBytes.CompareAndSwap(used, used+bytes) {
			return true
		}
	}
}

// Take takes bytes even above the limit. It is for what cannot be refused, such as stored state.
func (s *Share) Take(bytes int64) {
	if s != nil {
		s.usedBytes.Add(bytes)
	}
}

// Release gives bytes back, and grants them to those who wait.
func (s *Share) Release(bytes int64) {
	if s == nil {
		return
	}
	s.usedBytes.Add(-bytes)
	if s.waiting.Load() > 0 {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.grant()
	}
}

// TakeWork is Take for work in progress in a share of state. The bytes count against the share's own
// limit, but other state and caches ignore them, as they do all work.
func (s *Share) TakeWork(bytes int64) {
	if s != nil {
		s.workBytes.Add(bytes)
		s.Take(bytes)
	}
}

// TryTakeWork is TryTake for work in progress.
func (s *Share) TryTakeWork(bytes int64) bool {
	if s == nil {
		return true
	}
	s.workBytes.Add(bytes)
	taken := s.TryTake(bytes)
	if !taken {
		s.workBytes.Add(-bytes)
	}
	return taken
}

// ReleaseWork gives back what TakeWork or TryTakeWork has taken.
func (s *Share) ReleaseWork(bytes int64) {
	if s != nil {
		s.Release(bytes)
		s.workBytes.Add(-bytes)
	}
}

// lastingBytes is what the share uses without its work in progress.
func (s *Share) lastingBytes() int64 { return max(s.usedBytes.Load()-s.workBytes.Load(), 0) }

// CountShortage records that the share was asked for more while it is nearly full.
func (s *Share) CountShortage() {
	if s != nil {
		s.shortages.Add(1)
	}
}

// Shortages counts the calls of CountShortage. While it rises, those who cause new state should
// slow down.
func (s *Share) Shortages() int64 {
	if s == nil {
		return 0
	}
	return s.shortages.Load()
}

func (s *Share) waiters() int64 { return s.waiting.Load() + s.waitingElsewhere.Load() }

// CountWaiting records that delta more, or fewer, wait in a queue of the share's owner.
func (s *Share) CountWaiting(delta int) {
	if s != nil {
		s.waitingElsewhere.Add(int64(delta))
		s.waits.Add(int64(max(delta, 0)))
	}
}

// CountWait records that somebody took a slower way, without a queue, because the share was full.
func (s *Share) CountWait() {
	if s != nil {
		s.waits.Add(1)
	}
}

// CountRefusal records that something new was refused because the share was full.
func (s *Share) CountRefusal() {
	if s != nil {
		s.refusals.Add(1)
	}
}

// CountEvictions records that n entries were dropped to make room.
func (s *Share) CountEvictions(n int) {
	if s != nil {
		s.evictions.Add(int64(n))
	}
}

// Evictions returns the sum of CountEvictions.
func (s *Share) Evictions() int64 {
	if s == nil {
		return 0
	}
	return s.evictions.Load()
}

// Usage is what metrics and the console show of a share.
type Usage struct {
	Name                  string
	LimitBytes, UsedBytes int64
	// Waiting is the length of the queue.
	Waiting int64
	// Waits, Refusals and Evictions count from the start of the broker.
	Waits, Refusals, Evictions int64
}

// Usage returns the current figures.
func (s *Share) Usage() Usage {
	if s == nil {
		return Usage{LimitBytes: Unlimited}
	}
	return Usage{
		Name:       s.name,
		LimitBytes: s.LimitBytes(),
		UsedBytes:  s.UsedBytes(),
		Waiting:    s.waiters(),
		Waits:      s.waits.Load(),
		Refusals:   s.refusals.Load(),
		Evictions:  s.evictions.Load(),
	}
}
