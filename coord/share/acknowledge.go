package share

import (
	"fmt"
	"math"

	"github.com/twmb/franz-go/pkg/kerr"
)

// The types of acknowledgement, with the numbers of the protocol.
const (
	Gap     int8 = 0 // the offset has no record for consumers
	Accept  int8 = 1
	Release int8 = 2
	Reject  int8 = 3
	Renew   int8 = 4
)

// Ack acknowledges the offsets from First to Last. It has one type for all of them, or one for each.
type Ack struct {
	First, Last int64
	Types       []int8
}

func (a Ack) typeAt(offset int64) int8 {
	if len(a.Types) == 1 {
		return a.Types[0]
	}
	return a.Types[offset-a.First]
}

// PartitionError is the error code and message of a partition in a response.
type PartitionError struct {
	Code    int16
	Message string
}

func (e *PartitionError) Error() string { return e.Message }

func refuse(code *kerr.Error, format string, args ...any) *PartitionError {
	return &PartitionError{Code: code.Code, Message: fmt.Sprintf(format, args...)}
}

// CheckAcks refuses malformed acknowledgements with INVALID_REQUEST. Kafka does that before it looks at
// the partition. mayRenew is the request's IsRenewAck.
func CheckAcks(acks []Ack, mayRenew bool) *PartitionError {
	previous := int64(-1)
	for _, a := range acks {
		if a.First > a.Last || a.First < previous {
			return refuse(kerr.InvalidRequest, "The acknowledgement of offsets %d to %d is out of order. Offsets must ascend.", a.First, a.Last)
		}
		if n := int64(len(a.Types)); n == 0 || n > 1 && a.Last-a.First != n-1 {
			return refuse(kerr.InvalidRequest, "The acknowledgement of offsets %d to %d has %d types. It needs one, or one for each offset.", a.First, a.Last, n)
		}
		for _, t := range a.Types {
			if t < Gap || t > Renew {
				return refuse(kerr.InvalidRequest, "The acknowledgement type %d is unknown.", t)
			}
			if t == Renew && !mayRenew {
				return refuse(kerr.InvalidRequest, "A request that renews locks must set IsRenewAck.")
			}
		}
		previous = a.Last
	}
	return nil
}

// Acknowledge applies all acknowledgements, which have passed CheckAcks, or none. The response must wait
// for the outcome of the returned write. That is 0 if nothing has to be stored.
func (p *Partition) Acknowledge(member string, acks []Ack, nowMs int64) (WriteID, *PartitionError) {
	ranges := p.ranges[:0]
	for _, a := range acks {
		if a.Last < p.start {
			continue
		}
		if err := p.checkLocks(member, a); err != nil {
			return 0, err
		}
		first := max(a.First, p.start)
		if n := len(ranges) - 1; n >= 0 && ranges[n].Last == first { // CheckAcks lets neighbours share an offset
			if ranges[n].State != Acquired {
				return 0, refuse(kerr.InvalidRecordState, "Offset %d is acknowledged twice.", first)
			}
			ranges[n].Last--
		}
		for first <= a.Last {
			t, last := a.typeAt(first), first
			if len(a.Types) == 1 {
				last = a.Last
			}
			for last < a.Last && a.typeAt(last+1) == t {
				last++
			}
			if t == Renew && !p.Config.RenewEnabled {
				return 0, refuse(kerr.InvalidRecordState, "The group may not renew locks. Set share.renew.acknowledge.enable to allow it.")
			}
			ranges, first = append(ranges, StateBatch{First: first, Last: last, State: requested[t]}), last+1
		}
	}
	p.ranges = ranges
	var id WriteID
	p.edit(ranges, func(s *span, r StateBatch) {
		if r.State == Acquired {
			s.deadlineMs = nowMs + p.Config.LockDurationMs
			p.deadlineMs = min(p.deadlineMs, s.deadlineMs)
		} else {
			id = p.propose(s, r.State)
		}
	})
	return id, nil
}

// requested is the state that each type of acknowledgement asks for.
var requested = [...]DeliveryState{
	Gap:     Archived,
	Accept:  Acknowledged,
	Release: Available,
	Reject:  Archiving,
	Renew:   Acquired,
}

// checkLocks checks that the member holds each record of a that is not before the start offset.
func (p *Partition) checkLocks(member string, a Ack) *PartitionError {
	if len(p.spans) == 0 {
		return refuse(kerr.InvalidRecordState, "Offsets %d to %d are not acquired.", a.First, a.Last)
	}
	if i := p.search(a.Last); i == len(p.spans) || p.spans[i].first > a.Last {
		return refuse(kerr.InvalidRequest, "Offset %d has not been delivered.", a.Last)
	}
	for i := p.search(a.First); i < len(p.spans) && p.spans[i].first <= a.Last; i++ {
		if s := &p.spans[i]; !s.locked() || s.member != member {
			return refuse(kerr.InvalidRecordState, "The member does not hold offset %d. Its lock may have expired.", max(s.first, a.First))
		}
	}
	return nil
}

// ReleaseMember releases the records of a member whose session has ended. The result is that of Acknowledge.
func (p *Partition) ReleaseMember(member string) WriteID {
	var id WriteID
	for i := range p.spans {
		if s := &p.spans[i]; s.locked() && s.member == member {
			id = p.propose(s, Available)
		}
	}
	return id
}

// propose puts a change of a locked span into the next write.
func (p *Partition) propose(s *span, state DeliveryState) WriteID {
	s.rejected = state == Archiving
	s.next = p.endDelivery(s, state)
	s.write, s.dirty, p.dirty = p.nextWrite, true, true
	return s.write
}

// endDelivery applies the delivery limit and the dead-letter setting to the state that a delivery
// ends with. It takes back the count of a delivery that does not count.
func (p *Partition) endDelivery(s *span, state DeliveryState) DeliveryState {
	if state == Available && s.onlyCopies {
		s.count--
		s.onlyCopies = false // a failed write ends the delivery a second time
		return state
	}
	if state == Available && s.count >= p.Config.DeliveryCountLimit {
		state = Archiving
	}
	if state == Archiving && !p.Config.DeadLetters {
		return Archived
	}
	return state
}

// Deadline is when Expire must be called next. It may be earlier than any lock ends.
func (p *Partition) Deadline() (ms int64, ok bool) {
	return p.deadlineMs, p.deadlineMs != math.MaxInt64
}

// Expire releases the records whose locks have ended, and returns their number. They are available at once:
// if the write of their delivery counts fails, they are only delivered more often.
func (p *Partition) Expire(nowMs int64) (records int64) {
	if nowMs < p.deadlineMs {
		return 0
	}
	p.deadlineMs = math.MaxInt64
	for i := range p.spans {
		switch s := &p.spans[i]; {
		case !s.locked():
		case s.deadlineMs > nowMs:
			p.deadlineMs = min(p.deadlineMs, s.deadlineMs)
		default:
			s.unlock(p.endDelivery(s, Available))
			s.dirty, p.dirty = true, true
			p.deadLetters = p.deadLetters || s.state == Archiving
			records += s.size()
		}
	}
	p.join()
	return records
}
