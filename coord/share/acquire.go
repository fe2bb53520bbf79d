package share

import (
	"slices"
	"sort"
)

// LogBatch is what Acquire needs from the header of a record batch.
type LogBatch struct {
	First, Last int64
	// Aborted is set for the data batches of an aborted transaction, if the group reads committed records.
	// It is never set for a control batch: consumers acquire those and acknowledge them as gaps.
	Aborted bool
}

// Fetch is one member's request for records, with the result of a read of the log.
type Fetch struct {
	Member string
	// OnlyCopies is set for a member that no record can make fail. A delivery that it does not
	// finish says nothing about the record, and does not count towards the delivery limit.
	OnlyCopies bool
	// MaxRecords may be exceeded to complete a batch, unless RecordLimit is set.
	MaxRecords  int32
	RecordLimit bool
	// BatchSize is the number of new records after which a new range begins with the next batch.
	BatchSize int32

	// Offset is where the log was read: a result of NextOffset, which may be out of date by now.
	Offset int64
	// Batches are the consecutive batches that the read returned. Those after Horizon may be left out.
	Batches []LogBatch
}

// NextOffset is where the next fetch reads the log. ok is false while the limit on record locks is reached.
func (p *Partition) NextOffset() (offset int64, ok bool) {
	offset = p.end
	for i := range p.spans {
		if p.spans[i].state == Available {
			offset = p.spans[i].first
			break
		}
	}
	if offset > p.reach() {
		// Aborted and compacted records are finished without a write, so nothing else would move the start.
		p.advance()
	}
	return offset, offset <= p.reach() && (offset < p.end || p.InFlight() < int64(p.Config.MaxRecordLocks))
}

// Horizon is an offset after whose batch Acquire looks at no more batches. It saves reading their headers.
// from is the higher one of Fetch.Offset and the first offset of the first batch.
func (p *Partition) Horizon(from int64, maxRecords int32) int64 {
	left := int64(max(maxRecords, 1))
	for i := p.search(from); i < len(p.spans); i++ {
		s := &p.spans[i]
		if s.state != Available {
			continue
		}
		first := max(s.first, from)
		if first+left-1 <= s.last {
			return min(max(first+left-1, s.unit.first+s.unit.size-1), p.reach())
		}
		left -= s.last - first + 1
	}
	from = max(from, p.end)
	if len(p.spans) == 0 { // Acquire moves the start offset past compacted records
		return lastOf(from, min(left, p.allowedOffsets()))
	}
	return min(lastOf(from, left), p.reach())
}

// Acquire locks records for a member. It appends their ranges, with the delivery counts, to dst. The
// response needs the batches from the one with the first acquired offset to the one with the last.
//
// Acquire can return nothing and still move NextOffset, past aborted or compacted records. The owner then
// reads again.
func (p *Partition) Acquire(dst []StateBatch, f *Fetch, nowMs int64) []StateBatch {
	if len(f.Batches) == 0 || f.MaxRecords <= 0 || f.Offset > p.end {
		return dst
	}
	a := acquisition{p: p, Fetch: f, first: f.Batches[0].First, last: f.Batches[len(f.Batches)-1].Last, ranges: p.ranges[:0]}
	a.left = min(int64(f.MaxRecords), int64(p.Config.MaxRecordLocks)-p.InFlight())
	if a.left <= 0 { // only redeliveries
		a.left, a.last = int64(f.MaxRecords), min(a.last, p.end-1)
	}
	p.skipCompacted(f.Offset, a.first)
	a.last = min(a.last, p.reach())
	if a.first > a.last {
		return dst
	}
	a.choose()
	if p.ranges = a.ranges; len(a.ranges) == 0 {
		return dst
	}
	deadlineMs := nowMs + p.Config.LockDurationMs
	p.deadlineMs = min(p.deadlineMs, deadlineMs)
	ranges := markAborted(a.ranges, f.Batches)
	p.edit(ranges, func(s *span, r StateBatch) {
		s.state, s.count = r.State, r.DeliveryCount
		if r.State == Acquired {
			s.member, s.deadlineMs = f.Member, deadlineMs
			s.onlyCopies = f.OnlyCopies
		}
	})
	for _, r := range ranges {
		if r.State == Acquired {
			dst = append(dst, r)
		}
	}
	return dst
}

// skipCompacted finishes the offsets from first to before next, for which the log has no records.
func (p *Partition) skipCompacted(first, next int64) {
	if first >= next {
		return
	}
	p.editRange(first, next-1, func(s *span) {
		if s.state == Available {
			s.state = Archived
		}
	})
	if p.end = max(p.end, next); len(p.spans) == 0 {
		p.start = p.end
	}
}

// acquisition chooses the records for one fetch.
type acquisition struct {
	p *Partition
	*Fetch
	first, last int64 // the offsets that may be chosen
	left        int64 // the number of records still wanted
	ranges      []StateBatch
}

func (a *acquisition) choose() {
	p := a.p
	for i := p.search(a.first); i < len(p.spans) && p.spans[i].first <= a.last && a.left > 0; {
		s := p.spans[i]
		if s.unit.size > 0 {
			n := i + 1
			for n < len(p.spans) && p.spans[n].unit == s.unit {
				n++
			}
			a.chooseAgain(p.spans[i:n])
			i = n
			continue
		}
		if first := max(s.first, a.first); s.state == Available {
			a.chooseNew(first, min(s.last, a.last))
		}
		i = p.search(s.last + 1)
	}
	if a.left > 0 && p.end <= a.last {
		first := p.end
		p.spans = append(p.spans, span{first: first, last: a.last})
		p.end = a.chooseNew(first, a.last) + 1
		p.spans = p.spans[:p.search(p.end)]
	}
}

// chooseNew chooses among offsets that have no unit, and makes units of them. It returns the end of the last unit.
func (a *acquisition) chooseNew(first, last int64) int64 {
	wanted := min(lastOf(first, a.left), last)
	if i := a.batchAt(wanted); i < len(a.Batches) && a.Batches[i].First <= wanted {
		last = min(last, a.Batches[i].Last)
	} else {
		last = wanted
	}
	from, next := len(a.ranges), first
	add := func(last int64) {
		a.ranges = append(a.ranges, StateBatch{First: next, Last: last, State: Acquired, DeliveryCount: 1})
		next = last + 1
	}
	if !a.RecordLimit {
		for _, b := range a.Batches[a.batchAt(first):] {
			if b.First > last {
				break
			}
			if b.First-next >= int64(max(a.BatchSize, 1)) {
				add(b.First - 1)
			}
		}
	}
	add(last)
	a.p.edit(a.ranges[from:], func(s *span, r StateBatch) { s.unit = unit{r.First, r.Last - r.First + 1} })
	if a.RecordLimit {
		a.ranges[from].Last = wanted
	}
	a.left -= a.ranges[len(a.ranges)-1].Last - first + 1
	return last
}

// batchAt is the index of the first batch that ends at offset or later.
func (a *acquisition) batchAt(offset int64) int {
	return sort.Search(len(a.Batches), func(i int) bool { return a.Batches[i].Last >= offset })
}

// chooseAgain chooses among the available records of one unit.
//
// One record that makes consumers fail must not take its neighbours to the delivery limit. So once records
// have used half of their deliveries, a fetch gets nothing but a part of their unit, which halves with each
// delivery. The last delivery of a record is alone.
func (a *acquisition) chooseAgain(spans []span) {
	limit := int(a.p.Config.DeliveryCountLimit)
	suspectAt := max(2, (limit+1)/2)
	wanted := func(s span) bool { return s.state == Available && s.last >= a.first && s.first <= a.last }
	suspect := slices.ContainsFunc(spans, func(s span) bool { return wanted(s) && int(s.count) >= suspectAt })
	if suspect && len(a.ranges) > 0 {
		a.left = 0
		return
	}
	from, chosen, most, halved := len(a.ranges), int64(0), spans[0].unit.size, false
	if a.RecordLimit {
		most = min(most, a.left)
	}
	for _, s := range spans {
		if !wanted(s) {
			continue
		}
		if limit > 2 && int(s.count) == limit-1 {
			most = 1
		} else if int(s.count) >= suspectAt && !halved {
			halved = true
			// As in Kafka, a part that earlier records have filled already is no limit.
			if part := max(1, s.unit.size>>(int(s.count)-suspectAt+1)); part > chosen {
				most = min(most, part)
			}
		}
		if chosen >= most {
			break
		}
		first := max(s.first, a.first)
		last := min(s.last, a.last, lastOf(first, most-chosen))
		a.ranges = appendJoined(a.ranges, from, StateBatch{First: first, Last: last, State: Acquired, DeliveryCount: nextCount(s.count)})
		chosen += last - first + 1
	}
	if a.left -= chosen; suspect {
		a.left = 0
	}
}

// markAborted splits the ranges at aborted batches, and gives those parts the state Archived.
func markAborted(ranges []StateBatch, batches []LogBatch) []StateBatch {
	if !slices.ContainsFunc(batches, func(b LogBatch) bool { return b.Aborted }) {
		return ranges
	}
	var out []StateBatch
	for _, r := range ranges {
		for r.First <= r.Last {
			for len(batches) > 0 && (!batches[0].Aborted || batches[0].Last < r.First) {
				batches = batches[1:]
			}
			part := r
			if len(batches) > 0 && batches[0].First > r.First {
				part.Last = min(r.Last, batches[0].First-1)
			} else if len(batches) > 0 {
				part.Last, part.State = min(r.Last, batches[0].Last), Archived
			}
			out, r.First = append(out, part), part.Last+1
		}
	}
	return out
}
