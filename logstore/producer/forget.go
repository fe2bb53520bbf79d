package producer

import (
	"maps"
	"math"
	"runtime"
	"sync"

	"kaas/internal/limits"
)

const (
	// sweepEveryMs keeps many recoveries in a row from each visiting all partitions.
	sweepEveryMs = 500
	// lockTries is how often a sweep yields to the appends of a partition before it passes over it.
	lockTries = 100
)

// silentUntilMs returns the latest time of a producer that has since been silent for idleMs while
// it could reach the partition. The time for which the log was closed does not count: a retry may
// be waiting for its end, and the wall clock, which alone measures it, may have been set.
func (s *States) silentUntilMs(nowMs, idleMs int64) int64 {
	untilMs := nowMs - idleMs
	if s.pool != nil && untilMs < s.joinedMs {
		untilMs -= s.joinedMs - s.closedMs
	}
	return untilMs
}

// Expire forgets producers that were silent for expirationMs and have no open transaction. lock
// guards the states; it is taken again and again for a moment.
func (s *States) Expire(lock sync.Locker, nowMs, expirationMs int64) {
	lock.Lock()
	retryMs := min(expirationMs, limits.ProducerRetry.Milliseconds())
	untilMs := min(nowMs-expirationMs, s.silentUntilMs(nowMs, retryMs))
	lock.Unlock()
	expired := func(e *entry) bool { return e.txnFirstOffset < 0 && e.lastTimestampMs <= untilMs }
	s.inParts(lock, func(id int64, e *entry) {
		if expired(e) {
			s.forget(id, e)
			s.Changed = true
		}
	})
	for id, more := int64(math.MinInt64), true; more; {
		lock.Lock()
		count := s.packed.count
		id, more = s.packed.dropSome(id, untilMs, expired)
		s.Changed = s.Changed || s.packed.count < count
		lock.Unlock()
	}
	lock.Lock()
	defer lock.Unlock()
	for id, v := range s.verifying {
		if nowMs-v.atMs >= expirationMs {
			s.endVerification(id)
		}
	}
	s.account()
}

// evictSome forgets the packed producers up to untilMs in the next few blocks.
func (s *States) evictSome(fromID, untilMs int64) (nextID int64, more bool) {
	count := s.packed.count
	nextID, more = s.packed.dropSome(fromID, untilMs, func(e *entry) bool { return e.usedMs <= untilMs })
	s.evicted += count - s.packed.count
	s.Changed = s.Changed || s.packed.count < count
	return nextID, more
}

// later returns the next time up to which producers are forgotten, so that the oldest go first.
func later(untilMs, lastMs int64) int64 { return min(untilMs+(lastMs-untilMs)/8+1, lastMs) }

// shedReplayed bounds a partition that is in no pool. A replay also meets the producers that were
// forgotten since the last snapshot. It keeps as many of the newest as the partition can have had.
func (s *States) shedReplayed() {
	if !s.above(partitionRecovers) {
		return
	}
	for untilMs := s.packed.oldestMs() - 1; s.above(partitionRecovers); {
		untilMs = later(untilMs, max(s.closedMs, untilMs+1))
		for id, more := int64(math.MinInt64), true; more; {
			id, more = s.evictSome(id, untilMs)
		}
	}
}

// sweep forgets the longest idle packed producers while they take too much memory.
func (p *Pool) sweep() {
	nowMs := p.nowMs()
	if lastMs := p.sweptMs.Load(); nowMs-lastMs >= sweepEveryMs && p.sweptMs.CompareAndSwap(lastMs, nowMs) {
		p.forgetSilent(nowMs)
	}
	if p.joined.Swap(false) {
		p.shedLoaded(nowMs)
	}
}

// forgetSilent forgets only producers that can no longer retry.
func (p *Pool) forgetSilent(nowMs int64) {
	mostBytes := mark(p.packableBytes(), poolForgets)
	if !p.hasLarge.Swap(false) && p.packedBytes.Load() <= mostBytes {
		return
	}
	retryMs := limits.ProducerRetry.Milliseconds()
	p.forgetOldest(nowMs-retryMs, func(s *States) (int64, bool) {
		large := s.above(partitionForgets)
		if large {
			p.hasLarge.Store(true)
		}
		return s.silentUntilMs(nowMs, retryMs), large || p.packedBytes.Load() > mostBytes
	})
}

// shedLoaded keeps stored producers from getting the broker killed at each start. Those that may
// still retry were in memory together, so they stay unless the broker has much less of it now.
func (p *Pool) shedLoaded(nowMs int64) {
	mostBytes := mark(p.share.CeilingBytes(), ceilingRecovers)
	if p.packedBytes.Load() > mostBytes {
		p.forgetOldest(nowMs, func(*States) (int64, bool) {
			return nowMs, p.packedBytes.Load() > mostBytes
		})
	}
}

// forgetOldest forgets packed producers in the order of their age, up to lastMs. ask runs under a
// partition's lock. It says up to which time that one may forget, and whether it still has to.
func (p *Pool) forgetOldest(lastMs int64, ask func(*States) (untilMs int64, must bool)) {
	p.holdersMu.Lock()
	holders := maps.Clone(p.holders)
	p.holdersMu.Unlock()
	oldestMs := int64(math.MaxInt64)
	for s, lock := range holders {
		var has bool
		p.tryLocked(s, lock, func() {
			untilMs, must := ask(s)
			if ownMs := s.packed.oldestMs(); must && ownMs <= untilMs {
				oldestMs, has = min(oldestMs, ownMs), true
			}
		})
		if !has {
			delete(holders, s)
		}
	}
	for untilMs := oldestMs - 1; untilMs < lastMs && len(holders) > 0; {
		untilMs = later(untilMs, lastMs)
		for s, lock := range holders {
			if !p.forgetIn(s, lock, untilMs, ask) {
				delete(holders, s)
			}
		}
	}
}

// forgetIn returns false if the partition need not forget more, or is busy.
func (p *Pool) forgetIn(s *States, lock *sync.Mutex, untilMs int64, ask func(*States) (int64, bool)) bool {
	for id, more := int64(math.MinInt64), true; more; {
		var must bool
		p.tryLocked(s, lock, func() {
			var ownMs int64
			if ownMs, must = ask(s); must {
				id, more = s.evictSome(id, min(untilMs, ownMs))
				s.account()
			}
		})
		if !must {
			return false
		}
	}
	return true
}

// tryLocked calls f unless the states have left the pool, or their volume may be frozen.
//
// +checklocksignore: it does not know TryLock.
func (p *Pool) tryLocked(s *States, lock *sync.Mutex, f func()) {
	for try := 0; !lock.TryLock(); try++ {
		if try == lockTries {
			p.hasLarge.Store(true) // the next sweep looks again
			return
		}
		runtime.Gosched()
	}
	defer lock.Unlock()
	if s.pool == p {
		f()
	}
}
