package producer

import (
	"cmp"
	"maps"
	"slices"

	"kaas/internal/limits"
)

const (
	// snapshotProducers is the most idle producers of a partition that are not packed. All bounds of
	// a partition follow from it, and keep its snapshot within the size of a file that is read whole.
	snapshotProducers = limits.StoreFileBytes / 8 / wideEntryBytes
	// packedPerMs is the most replayed producers of a partition that are taken to be equally old.
	packedPerMs = 64
	// replayedApartMs is the most that RankReplayed assumes between two producers of a partition.
	replayedApartMs = 1000
	// smallMapEntries fit the first allocation of a Go map.
	smallMapEntries = 8
)

// link is the place of an entry or a verification in an idleList.
type link struct {
	older, newer *link
	id           int64
	usedMs       int64
}

// idleList has what a partition may drop or pack, in the order of use: verifications, and producers
// without an open transaction.
type idleList struct {
	oldest, newest *link
	count          int
}

// use adds x or moves it to the end.
func (l *idleList) use(x *link, nowMs int64) {
	x.usedMs = nowMs
	if l.newest == x {
		return
	}
	l.remove(x)
	x.older = l.newest
	if l.newest == nil {
		l.oldest = x
	} else {
		l.newest.newer = x
	}
	l.newest = x
	l.count++
}

// remove does nothing if x is not in the list.
func (l *idleList) remove(x *link) {
	switch {
	case x.older != nil:
		x.older.newer = x.newer
	case l.oldest == x:
		l.oldest = x.newer
	default:
		return
	}
	if x.newer == nil {
		l.newest = x.older
	} else {
		x.newer.older = x.older
	}
	x.older, x.newer = nil, nil
	l.count--
}

// Seen notes a sign of life other than an append, such as a retry. It postpones the producer's
// eviction, but not its expiry.
func (s *States) Seen(producerID, nowMs int64) {
	if e := s.byID[producerID]; e != nil {
		if e.txnFirstOffset < 0 {
			s.idle.use(&e.link, nowMs)
		}
	} else if e := s.packed.find(producerID); e != nil {
		e.usedMs = nowMs
		s.packed.put(e)
		s.account()
	}
}

// LimitIdle bounds states that are in no Pool as a pool with this Capacity would.
func (s *States) LimitIdle(most int) {
	s.idleLimit = min(max(most, 1), snapshotProducers)
	s.makeRoom()
}

func (s *States) mostIdle() int { return cmp.Or(s.idleLimit, snapshotProducers) }

// makeRoom follows each change that may have added something.
func (s *States) makeRoom() {
	s.peak = max(s.peak, len(s.byID)+len(s.verifying))
	for s.idle.count > s.mostIdle() {
		s.packOldest()
	}
	s.account()
	if s.pool != nil {
		s.pool.makeRoom(s)
	} else {
		s.shedReplayed()
	}
}

// packOldest packs the longest idle producer, or drops a verification, which its producer repeats.
func (s *States) packOldest() {
	x := s.idle.oldest
	if v := s.verifying[x.id]; v != nil && &v.link == x {
		s.evictedGuard = max(s.evictedGuard, v.guard)
		s.endVerification(x.id)
		return
	}
	e := s.byID[x.id]
	s.forget(e.id, e)
	if s.pool == nil && e.usedMs > s.snapshotMs {
		e.usedMs = s.estimateReplayed(e)
	}
	s.packed.put(e)
}

// estimateReplayed returns when a replayed producer was last active. They come in the order of the
// log, which overrules their timestamps.
func (s *States) estimateReplayed(e *entry) int64 {
	if s.estimated++; s.estimated%packedPerMs == 0 {
		s.closedMs++
	}
	s.closedMs = max(s.closedMs, min(e.newestTimestampMs(), e.usedMs))
	return s.closedMs
}

// shrink replaces maps that are half empty, because a Go map never frees its slots.
func (s *States) shrink() {
	now := len(s.byID) + len(s.verifying)
	if s.peak <= max(2*now, smallMapEntries) || s.iterations > 0 {
		return
	}
	s.byID = maps.Collect(maps.All(s.byID))
	s.verifying = maps.Collect(maps.All(s.verifying))
	s.transactions = append([]transaction(nil), s.transactions...)
	s.peak = now
}

// rankDecoded makes the idle list of a snapshot's entries.
func (s *States) rankDecoded(entries []*entry) {
	lastOffset := func(e *entry) int64 { return e.batches[max(e.count, 1)-1].LastOffset }
	slices.SortFunc(entries, func(a, b *entry) int {
		return cmp.Or(
			cmp.Compare(a.lastTimestampMs, b.lastTimestampMs),
			cmp.Compare(lastOffset(a), lastOffset(b)))
	})
	for _, e := range entries {
		s.Seen(e.id, e.lastTimestampMs)
	}
	s.peak = len(s.byID)
}

// RankReplayed estimates when the producers that a recovery has applied at replayMs were last
// active, so that they compare with those of other partitions. modifiedMs is the time of the log's
// last append.
//
// The log has only the producers' own timestamps, which can be anything. So the order of the log
// overrules them, and its last producers count as recent in any case.
func (s *States) RankReplayed(replayMs, modifiedMs int64) {
	modifiedMs = min(modifiedMs, replayMs)
	var replayed []*entry
	highestMs := s.closedMs
	for x := s.idle.oldest; x != nil; x = x.newer {
		if e := s.byID[x.id]; e != nil && x.usedMs == replayMs {
			replayed = append(replayed, e)
			highestMs = max(highestMs, e.newestTimestampMs())
		}
	}
	// Timestamps that end before the last append are those of old events, or of a late clock.
	lateMs := max(modifiedMs-highestMs, 0)
	if lateMs > 0 && s.estimated > 0 {
		s.packed.update(func(e *entry) {
			if e.lastTimestampMs == replayMs {
				e.usedMs += lateMs
			}
		})
	}
	estimateMs := s.closedMs + lateMs
	for i, e := range replayed {
		newer := int64(len(replayed) - 1 - i)
		estimateMs = max(estimateMs, e.newestTimestampMs()+lateMs, modifiedMs-newer*replayedApartMs)
		e.usedMs = min(estimateMs, modifiedMs)
	}
	if len(replayed) > 0 {
		s.closedMs = max(s.closedMs, modifiedMs)
	}
}
