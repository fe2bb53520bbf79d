package share

import (
	"math"

	"github.com/twmb/franz-go/pkg/kerr"
)

// WriteID numbers the writes of a partition, from 1.
type WriteID uint64

// TakeWrite returns all changes since the last call as one argument for Store.Write. id is 0 if there are
// none. Any number of writes may be in flight, and their outcomes may arrive in any order.
func (p *Partition) TakeWrite() (id WriteID, change State) {
	if !p.dirty {
		return 0, change
	}
	change = p.epochs
	change.StartOffset = p.start
	var complete int64
	for i := range p.spans {
		s := &p.spans[i]
		b := StateBatch{First: s.first, Last: s.last, State: s.outcome(), DeliveryCount: s.count}
		if finished(b.State) {
			complete += s.size()
		}
		if !s.dirty {
			continue
		}
		if b.State == Acquired { // expired, and acquired again since
			b.State, b.DeliveryCount = Available, s.count-1
		}
		change.Batches, s.dirty = appendJoined(change.Batches, 0, b), false
	}
	change.CompleteCount = int32(min(complete, math.MaxInt32))
	id = p.nextWrite
	p.nextWrite, p.dirty = id+1, false
	return id, change
}

// Written reports the outcome of a write. After a failure its records are locked as before, so the member
// can acknowledge them again until their locks end. The store may have applied the write all the same.
func (p *Partition) Written(id WriteID, committed bool) {
	for i := range p.spans {
		switch s := &p.spans[i]; {
		case s.write == 0 || s.write != id:
		case committed:
			s.unlock(s.next)
			p.deadLetters = p.deadLetters || s.state == Archiving
		default:
			s.write, s.next, s.rejected = 0, 0, false
			p.deadlineMs = min(p.deadlineMs, s.deadlineMs)
		}
	}
	p.join()
	p.advance()
}

// StoreError is what clients get for an error of the store. If stale is set, the owner drops the
// partition, and the next fetch loads it again.
func StoreError(err *kerr.Error) (answer *PartitionError, stale bool) {
	code := kerr.UnknownServerError
	switch err {
	case kerr.NotCoordinator, kerr.CoordinatorNotAvailable, kerr.CoordinatorLoadInProgress:
		code = kerr.CoordinatorNotAvailable
	case kerr.FencedLeaderEpoch, kerr.FencedStateEpoch:
		code, stale = kerr.NotLeaderForPartition, true
	case kerr.GroupIDNotFound, kerr.UnknownTopicOrPartition:
		code, stale = err, true
	case kerr.InvalidRequest:
		return refuse(code, "The share group has no state for this partition. A heartbeat of a subscribed member creates it."), true
	}
	return refuse(code, "The share coordinator answered %s.", err.Message), stale
}

// DeadLetter is a range of records for the dead-letter topic.
type DeadLetter struct {
	First, Last   int64
	DeliveryCount int16
	// Rejected is set if a consumer rejected the records. Otherwise they reached the delivery limit.
	Rejected bool
}

// TakeDeadLetters returns the records that have become due for the dead-letter topic since the last call.
// They hold the start offset back until DeadLettered. After a restart they are returned again.
func (p *Partition) TakeDeadLetters() []DeadLetter {
	if !p.deadLetters {
		return nil
	}
	p.deadLetters = false
	var letters []DeadLetter
	for i := range p.spans {
		if s := &p.spans[i]; s.state == Archiving && !s.taken {
			s.taken = true
			letters = append(letters, DeadLetter{First: s.first, Last: s.last, DeliveryCount: s.count, Rejected: s.rejected})
		}
	}
	return letters
}

// DeadLettered finishes records that TakeDeadLetters has returned.
func (p *Partition) DeadLettered(first, last int64) {
	p.editRange(first, last, func(s *span) {
		if s.taken {
			s.status = status{unit: s.unit, state: Archived, count: s.count, dirty: true}
			p.dirty = true
		}
	})
}
