package share

import (
	"math"
	"sort"
)

// span is a range of offsets that have the same status.
type span struct {
	first, last int64
	status
}

type status struct {
	unit  unit
	state DeliveryState
	count int16 // of deliveries

	// These are set while the state is Acquired. An acknowledged span stays Acquired until its write is
	// committed, and then gets the state in next.
	member     string
	deadlineMs int64
	write      WriteID
	next       DeliveryState
	onlyCopies bool // see Fetch.OnlyCopies

	dirty    bool // belongs into the next write
	rejected bool // Archiving because of a consumer, and not because of the delivery limit
	taken    bool // Archiving, and returned by TakeDeadLetters
}

// unit is a range of offsets that were first acquired together. It is redelivered together, too.
// Offsets that a loaded state does not mention have no unit until they are acquired.
type unit struct{ first, size int64 }

func (s *span) size() int64 { return s.last - s.first + 1 }

// outcome is the state of the span once its write, if it has one, is committed.
func (s *span) outcome() DeliveryState {
	if s.write != 0 {
		return s.next
	}
	return s.state
}

// locked reports whether a member holds the span and has not acknowledged it.
func (s *span) locked() bool { return s.state == Acquired && s.write == 0 }

// unlock ends the span's delivery with the given state.
func (s *span) unlock(state DeliveryState) {
	s.status = status{unit: s.unit, state: state, count: s.count, rejected: s.rejected}
}

func finished(state DeliveryState) bool {
	return state == Acknowledged || state == Archived
}

func nextCount(count int16) int16 { return min(count, math.MaxInt16-1) + 1 }

// search is the index of the first span that ends at offset or later.
func (p *Partition) search(offset int64) int {
	return sort.Search(len(p.spans), func(i int) bool { return p.spans[i].last >= offset })
}

// edit calls change for each part of a span that lies in one of the ranges, which are sorted. It takes one
// pass, however many ranges there are.
func (p *Partition) edit(ranges []StateBatch, change func(*span, StateBatch)) {
	out := p.spare[:0]
	for _, s := range p.spans {
		for s.first <= s.last {
			for len(ranges) > 0 && ranges[0].Last < s.first {
				ranges = ranges[1:]
			}
			out = append(out, s)
			part := &out[len(out)-1]
			if len(ranges) > 0 && ranges[0].First > s.first {
				part.last = min(s.last, ranges[0].First-1)
			} else if len(ranges) > 0 {
				part.last = min(s.last, ranges[0].Last)
				change(part, ranges[0])
			}
			s.first = part.last + 1
		}
	}
	p.spans, p.spare = out, p.spans
	p.join()
}

func (p *Partition) editRange(first, last int64, change func(*span)) {
	p.edit([]StateBatch{{First: first, Last: last}}, func(s *span, _ StateBatch) { change(s) })
}

// join merges neighbours that have the same status.
func (p *Partition) join() {
	n := 0
	for i := range p.spans {
		s := &p.spans[i]
		if n > 0 && p.spans[n-1].last+1 == s.first && p.spans[n-1].status == s.status {
			p.spans[n-1].last = s.last
			continue
		}
		if n != i {
			p.spans[n] = *s
		}
		n++
	}
	p.spans = p.spans[:n]
}

// appendJoined adds b to sorted ranges. It extends the last one if it can, and if that is at index from or later.
func appendJoined(ranges []StateBatch, from int, b StateBatch) []StateBatch {
	if n := len(ranges) - 1; n >= from && ranges[n].Last+1 == b.First && ranges[n].State == b.State && ranges[n].DeliveryCount == b.DeliveryCount {
		ranges[n].Last = b.Last
		return ranges
	}
	return append(ranges, b)
}
