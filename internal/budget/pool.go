package budget

import (
	"sync/atomic"

	"kaas/internal/bufpool"
	"kaas/internal/limits"
)

// pool is the memory from which shares borrow above their minimums.
//
// It has no counter of its own, which every request would have to write. A share that has passed
// its minimum computes its limit from the counters of the others. Two shares can therefore take the
// same bytes at the same moment. They then exceed the pool by one item each.
//
// A loan is safe only if the memory comes back when another share needs it, so the rule depends on
// the class of the share:
//
//   - State is never dropped. All of it stays within stateBytes, so the rest of the pool is always
//     there for requests. The unused minimums of other state are not lent.
//   - A cache borrows what state leaves of stateBytes. State ignores that loan, so the cache's
//     limit falls as state grows, and Budget.Reclaim makes it shrink. What it cannot drop
//     for now counts as state (Share.Keep).
//   - Work ends by itself. It borrows all that is unused, including the minimums of state.
//
// State also ignores work, because a burst of requests must not cause an error that clients do not
// retry. New work waits instead. Only if old work does not end is state stopped, at heapBytes.
type pool struct {
	shares []*Share // those in the heap
	// These tell how much memory the kernel needs.
	resources, connections, sockets *Share
	requests                        *Share

	totalBytes  int64
	stateBytes  int64 // for state and caches
	workBytes   int64 // for one share of work
	heapBytes   int64 // the target of the garbage collector
	kernelBytes int64 // beside the heap and a little page cache
	marginBytes int64 // see shortfallBytes
	// overdraftBytes is that of the schema registry, or 0.
	overdraftBytes int64
	// assuredRequestBytes is the size of a request for which state leaves room.
	assuredRequestBytes int64
	// loopBytes is what event loops keep outside of the shares. It is never lent.
	loopBytes atomic.Int64
	brokers   atomic.Int64
	// chargedSocketBytes is the kernel's own figure for all sockets, or 0.
	chargedSocketBytes atomic.Int64
}

type class uint8

const (
	// background shares do not borrow. Their owners work in pieces that fit the planned size.
	background class = iota
	state
	cache
	work
)

func newPool(limitBytes int64) *pool {
	return &pool{
		totalBytes: portion(limitBytes, 70, 70),
		stateBytes: portion(limitBytes, 41, 48),
		// More requests at once would be no faster, and would displace the page cache.
		workBytes:           portion(limitBytes, 40, 40),
		heapBytes:           portion(limitBytes, limits.HeapPercent, limits.HeapPercent),
		kernelBytes:         portion(limitBytes, 22, 22),
		marginBytes:         portion(limitBytes, 10, 7),
		assuredRequestBytes: portion(limitBytes, 26, 20),
	}
}

// limitOf returns how large a share may be while the others stay as they are.
func (p *pool) limitOf(s *Share) int64 {
	roomBytes := p.roomOf(s)
	if planned := s.PlannedBytes(); roomBytes > planned {
		loanBytes := (roomBytes - planned) * 100 / s.weightPercent.Load()
		if s.borrowsHalf {
			loanBytes /= 2
		}
		roomBytes = planned + loanBytes
	}
	return min(max(roomBytes, s.guaranteedBytes()), s.capBytes.Load())
}

// roomOf returns what the others and the kernel leave to a share. It can be negative.
func (p *pool) roomOf(s *Share) int64 {
	var claimedBytes int64
	heldBytes := p.loopBytes.Load()
	for _, other := range p.shares {
		if other == s {
			continue
		}
		heldBytes += other.UsedBytes()
		switch {
		case s.class == work:
			heldBytes += other.awaitedBytes()
		case other.class == cache && s.class == state:
			claimedBytes += other.guaranteedBytes()
		case other.class == cache || other.class == state:
			claimedBytes += other.claimedBytes()
		}
	}
	if s.class == work {
		return min(p.workBytes, p.totalBytes-heldBytes-p.shortfallBytes())
	}
	return min(p.stateLimitBytes()-claimedBytes, p.heapBytes-heldBytes)
}

// stateLimitBytes is stateBytes without the registry's overdraft. In a broker with few partitions and
// connections the overdraft fits into what they leave of the kernel's memory, so state keeps that part.
func (p *pool) stateLimitBytes() int64 {
	if p.overdraftBytes == 0 {
		return p.stateBytes
	}
	objectBytes := kernelObjectBytes(p.resources.lastingBytes(), p.connections.lastingBytes())
	return p.stateBytes - min(p.overdraftBytes, objectBytes)
}

// yieldToKernel lowers the minimum of a share of work while full sockets have the memory that it was
// planned in. It keeps three quarters, because only that work empties them.
func (p *pool) yieldToKernel(s *Share) {
	planned := s.PlannedBytes()
	lackingBytes := max(planned-p.roomOf(s), 0)
	excessBytes := max(p.socketBytes()-p.sockets.PlannedBytes(), 0)
	s.minimumBytes.Store(planned - min(lackingBytes, excessBytes, planned/4))
}

// socketBytes is what the buffers of sockets were last measured to hold.
func (p *pool) socketBytes() int64 { return max(p.sockets.UsedBytes(), p.chargedSocketBytes.Load()) }

// awaitedBytes is what the share's work may take at any moment, whatever others have borrowed.
func (s *Share) awaitedBytes() int64 {
	if s.class == work {
		return max(s.MinimumBytes()-s.UsedBytes(), 0)
	}
	return max(s.overdraftBytes-s.workBytes.Load(), 0)
}

// guaranteedBytes is the minimum, or the reserve of KeepReserve while the share still needs it, or
// what a cache keeps and a third more to work in.
func (s *Share) guaranteedBytes() int64 {
	reservedBytes := min(s.reservedBytes.Load(), s.UsedBytes()/3*4)
	return max(s.MinimumBytes(), reservedBytes, s.keptBytes.Load()/3*4)
}

// Keep says that a cache cannot drop so many more, or fewer, of the bytes that it has taken. Other
// state cannot have them, and Budget.Reclaim keeps calling the owner until there are none.
func (s *Share) Keep(bytes int64) {
	if s != nil {
		s.keptBytes.Add(bytes)
	}
}

// KeepableBytes is the limit for what a cache cannot drop. In a cluster it has only its part of the
// loan, because a failover can leave one broker with what all have kept.
func (s *Share) KeepableBytes() int64 {
	limitBytes, plannedBytes := s.LimitBytes(), s.PlannedBytes()
	if s == nil || s.pool == nil || limitBytes <= plannedBytes {
		return limitBytes
	}
	return plannedBytes + (limitBytes-plannedBytes)/max(s.pool.brokers.Load(), 1)
}

// CeilingBytes is the most that a cache can keep without endangering the broker, whatever its limit.
func (s *Share) CeilingBytes() int64 {
	if s == nil || s.pool == nil {
		return s.LimitBytes()
	}
	return s.pool.totalBytes / 2
}

// KeepReserve guarantees the share up to totalBytes, so that state which it has admitted can still
// grow after other shares have emptied the pool. totalBytes must be within the current limit. The
// reserve is at most a third of what is used, so it returns to the pool as state is deleted.
func (s *Share) KeepReserve(totalBytes int64) {
	if s != nil {
		s.reservedBytes.Store(totalBytes)
	}
}

// claimedBytes is what the share keeps from other state.
func (s *Share) claimedBytes() int64 {
	bytes := max(s.lastingBytes(), s.guaranteedBytes())
	return bytes + max(bytes-s.PlannedBytes(), 0)*(s.weightPercent.Load()-100)/100
}

// PoolBytes returns the size of the pool from which the share borrows, or 0.
func (s *Share) PoolBytes() int64 {
	if s == nil || s.pool == nil {
		return 0
	}
	return s.pool.totalBytes
}

// SpareStateBytes returns what state and caches have left of their part of the share's pool. It
// bounds the loans of work that may last for long.
func (s *Share) SpareStateBytes() int64 {
	if s == nil || s.pool == nil {
		return 0
	}
	bytes := s.pool.stateLimitBytes()
	for _, other := range s.pool.shares {
		if other.class == state || other.class == cache {
			bytes -= other.claimedBytes()
		}
	}
	return max(bytes, 0)
}

// LargestLoanBytes returns the size of one item for which the pool has room once the share has
// shrunk to keptBytes. Up to assuredRequestBytes it does not depend on other work.
func (s *Share) LargestLoanBytes(keptBytes int64) int64 {
	if s == nil || s.pool == nil {
		return 0
	}
	p := s.pool
	heldBytes, lastingBytes := keptBytes+p.loopBytes.Load(), keptBytes
	for _, other := range p.shares {
		if other == s {
			continue
		}
		heldBytes += other.UsedBytes()
		if other.class == state || other.class == cache {
			lastingBytes += other.lastingBytes()
		}
	}
	kernelBytes := p.kernelLoanBytes()
	assured := min(p.assuredRequestBytes, p.heapBytes-kernelBytes-lastingBytes-p.loopBytes.Load())
	// Beyond that, it leaves room for two uncounted copies of state, such as the snapshots of lag.
	return max(assured, min(p.workBytes, p.totalBytes-kernelBytes-heldBytes-2*lastingBytes))
}

// OnLimitChange sets the function by which Budget.Reclaim tells the owner that other shares have
// changed its limit. A cache must then shrink to it.
func (s *Share) OnLimitChange(changed func()) {
	if s != nil {
		s.limitChanged.Store(&changed)
	}
}

// Reclaim calls the owners of the shares whose limits have changed, and of caches that are above
// theirs or keep something. It also sets the minimum of Requests. One goroutine calls it regularly.
func (b *Budget) Reclaim() {
	if b.pool != nil {
		b.pool.yieldToKernel(b.Requests)
	}
	const stepsPerShare = 64 // smaller changes are not worth a call
	for _, s := range b.all {
		changed := s.limitChanged.Load()
		if changed == nil {
			continue
		}
		limit := s.LimitBytes()
		moved := max(limit-s.reportedBytes, s.reportedBytes-limit) > s.PlannedBytes()/stepsPerShare
		if moved || s.class == cache && s.UsedBytes() > limit || s.keptBytes.Load() > 0 {
			s.reportedBytes = limit
			(*changed)()
		}
	}
}

// SetBrokers makes each loan for state that is spread over a cluster count once per broker. A
// failover can leave one broker with the state of all, and it cannot refuse to load it.
func (b *Budget) SetBrokers(count int) {
	if b.pool != nil {
		b.pool.brokers.Store(int64(count))
	}
	for _, s := range []*Share{b.Groups, b.Transactions, b.Segments} {
		if s != nil {
			s.weightPercent.Store(100 * int64(max(count, 1)))
		}
	}
}

// SetEventLoops takes the memory of the event loops from what the shares can borrow. The first three
// fit between the pool and the heap's target.
//
// A loop has about 1 MiB of buffers for reading, TLS and decompression, and a cache of small ones.
// It also has a pointer for each descriptor, and the limit allows a connection for about each 32 KiB.
func (b *Budget) SetEventLoops(count int) {
	if b.pool != nil {
		b.pool.loopBytes.Store(int64(max(count-3, 0)) * (1<<20 + bufpool.LoopCacheBytes + b.LimitBytes/4096))
	}
}

// SetChargedSocketBytes records what the kernel charges for the buffers of all sockets. Beyond the
// Sockets share, that includes HTTP, the broker's own clients, and closed sockets with unsent bytes.
func (b *Budget) SetChargedSocketBytes(bytes int64) {
	if b.pool != nil {
		b.pool.chargedSocketBytes.Store(bytes)
	}
}

// kernelLoanBytes estimates by how much the kernel's memory exceeds what is left for it beside the
// heap. Not even a single large item can borrow that part of the pool.
func (p *pool) kernelLoanBytes() int64 { return max(p.kernelEstimateBytes()-p.kernelBytes, 0) }

// shortfallBytes is kernelLoanBytes with a margin for errors of the estimate. The heap's target and
// the loans for work both fall by it, so that the loans stay below the target.
func (p *pool) shortfallBytes() int64 {
	return max(p.kernelEstimateBytes()+p.marginBytes-p.kernelBytes, 0)
}

// kernelObjectBytes estimates the kernel's objects from the heap that their owners count. A partition
// has about 5 KB of inodes and files, and a connection a socket of 4 KB.
func kernelObjectBytes(resourceBytes, connectionBytes int64) int64 {
	return resourceBytes/4*7 + connectionBytes/4*3
}

func (p *pool) kernelEstimateBytes() int64 {
	objects := kernelObjectBytes(p.resources.UsedBytes(), p.connections.UsedBytes())
	return objects + p.socketEstimateBytes()
}

// socketEstimateBytes counts the buffers of many sockets in advance, because they fill faster than
// the heap can shrink.
func (p *pool) socketEstimateBytes() int64 {
	expected := min(2*p.connections.UsedBytes(), p.sockets.PlannedBytes()/2*3)
	return max(expected, p.socketBytes())
}

// MayOverdraw is false while sockets need the memory that is kept for the share's overdraft. They
// fill as soon as requests wait for the pool.
func (s *Share) MayOverdraw() bool {
	if s == nil || s.pool == nil {
		return true
	}
	p := s.pool
	poolIsShort := p.requests.waiters() > 0 && p.requests.LimitBytes() < p.workBytes
	return !poolIsShort || p.socketEstimateBytes() <= p.sockets.PlannedBytes()
}

// KernelLoanBytes returns by how much the heap's target must fall to leave the kernel its memory.
//
// The garbage collector never rests while the target is below what the shares hold, so they may have
// half of the margin. More would let garbage fill what a burst has only been counted for.
func (b *Budget) KernelLoanBytes() int64 {
	if b.pool == nil {
		return 0
	}
	p := b.pool
	wantedBytes := p.shortfallBytes()
	return max(min(wantedBytes, p.totalBytes-b.HeapBytes()), wantedBytes-p.marginBytes/2, 0)
}
