package producer

import (
	"errors"
	"fmt"
	"time"

	"kaas/codec/batch"
	"kaas/internal/limits"
)

// ErrNoMemory refuses the first batch of a producer or a transaction in a partition. It may be
// sent again.
var ErrNoMemory = errors.New("the broker's memory for producers is full")

var errTooManyProducers = fmt.Errorf("%w of producers that may still retry; reuse producers "+
	"instead of making one for each job, or raise the memory limit", ErrNoMemory)

// Marks for the packed producers of all partitions, in sixteenths of Pool.packableBytes, and for
// those of one, in sixteenths of States.fileLimitBytes.
const (
	// Above these, producers that can no longer retry are forgotten.
	poolForgets, partitionForgets = 7, 10
	// Above these, clients that ask for many producer ids are slowed down.
	poolIsShort, partitionIsShort = 8, 12
	// Above poolPrefersSmall, only small partitions take new producers.
	poolPrefersSmall = 11
	// Above these, new producers are refused.
	poolIsFull, partitionIsFull = 12, 16
	// Above these, forgotten producers are refused too. The first is of the share's CeilingBytes.
	ceilingIsFull, partitionRefusesUnknown = 13, 20
	// These are passed only by producers that fill their windows. A recovery keeps no more.
	ceilingRecovers, partitionRecovers = 14, 22
	// Above these, even packed producers are refused, so that the broker lives and its snapshots
	// stay readable.
	ceilingOverflows, partitionOverflows = 16, 24
)

// inFlightMs is how long the batches that were sent behind a refused one may take to arrive. It is
// the request timeout of Java and librdkafka.
const inFlightMs = 30_000

func mark(bytes, sixteenths int64) int64 { return bytes / 16 * sixteenths }

// fileLimitBytes is the size of the packed producers in the partition's snapshot at which it is
// full. The others take up to a quarter of that.
func (s *States) fileLimitBytes() int64 { return int64(s.mostIdle()) * 4 * wideEntryBytes }

func (s *States) above(sixteenths int64) bool {
	return s.packed.fileBytes > mark(s.fileLimitBytes(), sixteenths)
}

// packableBytes is what open transactions leave of the memory that the share can keep for long.
func (p *Pool) packableBytes() int64 {
	limitBytes := p.share.KeepableBytes()
	return max(limitBytes-p.busyBytes(), limitBytes/4)
}

// busyBytes is the memory of open transactions and waiting snapshots.
func (p *Pool) busyBytes() int64 {
	return p.share.UsedBytes() - p.idle.Load()*stateBytes - p.packedBytes.Load()
}

// CheckMemory decides whether there is memory for a client's batch that is no duplicate.
func (s *States) CheckMemory(v batch.View) error {
	p := s.pool
	if p == nil {
		return nil
	}
	if p.packedBytes.Load() > 0 && s.byID[v.ProducerID()] == nil && !s.admits(v) {
		p.share.CountRefusal()
		return errTooManyProducers
	}
	if !v.IsTransactional() || p.mostlyEmpty() || s.Open(v.ProducerID(), v.ProducerEpoch()) {
		return nil
	}
	limitBytes := p.share.LimitBytes()
	if p.busyBytes() < max(limitBytes-p.packedBytes.Load(), limitBytes/4)/4*3 {
		return nil
	}
	p.share.CountRefusal()
	return fmt.Errorf("%w of open transactions; end some, or raise the memory limit", ErrNoMemory)
}

// CheckCopiedMemory is CheckMemory for the batches of a mirrored log. It lets transactions begin,
// because the markers that would end others come behind them.
func (s *States) CheckCopiedMemory(records []byte) error {
	p := s.pool
	if p == nil || p.packedBytes.Load() == 0 || !s.isFull(p.packableBytes()) {
		return nil
	}
	for len(records) > 0 {
		v, rest, _ := batch.Next(records) // validated
		records = rest
		if v.HasProducerID() && s.byID[v.ProducerID()] == nil && !s.mayUnpack(v.ProducerID()) {
			p.share.CountRefusal()
			return errTooManyProducers
		}
	}
	return nil
}

// admits decides on a producer that is packed or unknown.
func (s *States) admits(v batch.View) bool {
	p, id := s.pool, v.ProducerID()
	if s.packed.find(id) != nil {
		return !s.beyond(ceilingOverflows, partitionOverflows)
	}
	packableBytes := p.packableBytes()
	if p.packedBytes.Load() > mark(packableBytes, poolIsShort) || s.above(partitionIsShort) {
		p.share.CountShortage()
	}
	if v.BaseSequence() != 0 {
		// It was forgotten, or its first batch was just refused. To refuse the former could
		// reorder its records, because nobody knows the sequence at which it goes on.
		return !s.beyond(ceilingIsFull, partitionRefusesUnknown) && !s.refused.covers(id, p.nowMs())
	}
	if s.isFull(packableBytes) && !s.takeSpare() {
		s.refused.add(id, p.nowMs())
		return false
	}
	return true
}

func (s *States) mayUnpack(id int64) bool {
	return !s.beyond(ceilingOverflows, partitionOverflows) && s.packed.find(id) != nil
}

// isFull says that the partition takes no new producer. Those that a flood has not filled go on
// for longer.
func (s *States) isFull(packableBytes int64) bool {
	allBytes := s.pool.packedBytes.Load()
	if s.above(partitionIsFull) || allBytes >= mark(packableBytes, poolIsFull) {
		return true
	}
	if s.pool.busyBytes() > s.pool.share.CeilingBytes() {
		return true // Packing frees nothing while snapshots wait for a slow volume.
	}
	return allBytes > mark(packableBytes, poolPrefersSmall) && !s.isSmall()
}

// isSmall says that the partition has at most half of the average of those with packed producers.
func (s *States) isSmall() bool {
	return s.chargedPackedBytes <= s.pool.packedBytes.Load()/max(s.pool.holderCount.Load(), 1)/2
}

// takeSpare lets a small partition have a new producer although the pool is full, as it is when
// other state has grown after a flood. The rate keeps these within a quarter of the planned share.
func (s *States) takeSpare() bool {
	if !s.isSmall() || s.beyond(ceilingIsFull, partitionIsFull) {
		return false
	}
	p := s.pool
	if second := p.nowMs() / 1000; p.spareSecond.Swap(second) != second {
		p.spareTaken.Store(0)
	}
	perSecond := p.share.PlannedBytes() / 4 / packedEntryBytes / int64(limits.ProducerRetry/time.Second)
	return p.spareTaken.Add(1) <= perSecond
}

// beyond reports whether either mark is passed.
func (s *States) beyond(ofCeiling, ofPartition int64) bool {
	p := s.pool
	return s.above(ofPartition) || p.packedBytes.Load() > mark(p.share.CeilingBytes(), ofCeiling)
}

// refusals covers the new producers whose first batch a partition has refused lately. An unknown
// producer may begin at any sequence, so the batches behind that one would otherwise overtake it
// as soon as there is room.
//
// To list them would take the memory that is short. New ids rise, so the lowest one stands for all.
type refusals struct{ current, previous refusalPeriod }

type refusalPeriod struct {
	lowestID int64
	endMs    int64 // of its refusals; 0: there are none
}

func (r *refusals) add(id, nowMs int64) {
	if nowMs >= r.current.endMs {
		r.previous, r.current = r.current, refusalPeriod{id, nowMs + inFlightMs}
	}
	r.current.lowestID = min(r.current.lowestID, id)
}

func (r *refusals) covers(id, nowMs int64) bool {
	return r.current.covers(id, nowMs) || r.previous.covers(id, nowMs)
}

func (r refusalPeriod) covers(id, nowMs int64) bool {
	return r.endMs != 0 && id >= r.lowestID && nowMs < r.endMs+inFlightMs
}
