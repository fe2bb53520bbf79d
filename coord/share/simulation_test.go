package share

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"kaas/internal/testkit/testutil"
)

// record is what consumers know of one offset.
type record struct {
	exists bool // the log has it, and it is not aborted

	holder     string
	deadlineMs int64
	count      int16 // of the last delivery

	write WriteID // that the holder's acknowledgement waits for
	ack   int8

	confirmedCount int16 // of the last confirmed release
	confirmed      bool  // an accept, reject or gap was confirmed: the record must not be delivered
	mayEnd         bool  // one was sent, or a delivery reached the limit: the record need not be delivered
	owesLetter     bool  // a reject was confirmed, and nothing else was sent that ends the record
	ends           int   // the number of times that mayEnd was set
	lettered       bool
}

type simulation struct {
	*owner
	random  *rand.Rand
	records []record
	letters []DeadLetter
	// stale is a read that an earlier step has made.
	stale Fetch
}

// TestSimulation checks the two rules of delivery for each offset, across restarts and writes that fail,
// merge and overtake each other: a record is not delivered after a confirmed accept, and is delivered until
// it is acknowledged or at the delivery limit. It also checks that no two members hold a record.
func TestSimulation(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel()
	for seed := range uint64(500) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 0))
			config := GroupConfig{LockDurationMs: 1000, DeliveryCountLimit: int16(2 + random.IntN(9)), MaxRecordLocks: 5 + random.IntN(100), RenewEnabled: true, DeadLetters: seed%2 == 0}
			s := &simulation{owner: newOwner(t, config, ""), random: random}
			for range 400 {
				if seed >= 300 { // the owner's memory comes and goes
					s.p.Config.MaxOffsets = random.Int64N(40)
				}
				s.step()
				s.checkSpans()
			}
			s.drain()
		})
	}
}

func (s *simulation) step() {
	member := fmt.Sprint("m", s.random.IntN(3))
	switch n := s.random.IntN(100); {
	case n < 12:
		s.produce()
	case n < 32:
		s.delivered(member, s.fetch(s.someFetch(member)))
	case n < 36: // a fetch whose read is overtaken by other steps
		s.delivered(s.stale.Member, s.p.Acquire(nil, &s.stale, s.nowMs))
		s.stale = s.someFetch(member)
		s.stale.Offset, _ = s.p.NextOffset()
		if batches := s.read(s.stale.Offset); s.stale.Offset >= s.logStart {
			s.stale.Batches = slices.Clone(batches[:s.random.IntN(len(batches)+1)])
		}
	case n < 60:
		s.acknowledge(member)
	case n < 72:
		s.send()
	case n < 86 && len(s.writes) > 0:
		fails := s.random.IntN(5) == 0
		s.written(s.finish(s.random.IntN(len(s.writes)), !fails || s.random.IntN(2) == 0, !fails), !fails)
	case n < 90:
		s.wait(s.random.Int64N(700))
	case n < 92:
		id := s.p.ReleaseMember(member)
		for i := range s.records {
			if r := &s.records[i]; r.holder == member && r.write == 0 {
				s.acknowledged(int64(i), Release, id)
			}
		}
	case n < 95:
		s.copyLetters()
	case n < 97:
		s.crash()
	case n < 99 && len(s.log) > 1: // compaction, which leaves the last batch
		i := s.random.IntN(len(s.log) - 1)
		s.remove(s.log[i].First, s.log[i].Last)
		s.log = slices.Delete(s.log, i, i+1)
	case n == 99:
		s.logStart = min(s.logEnd, s.logStart+s.random.Int64N(40))
		s.remove(0, s.logStart-1)
	}
}

func (s *simulation) produce() {
	b := LogBatch{First: s.logEnd, Last: s.logEnd + s.random.Int64N(12), Aborted: s.random.IntN(8) == 0}
	s.log, s.logEnd = append(s.log, b), b.Last+1
	for range b.Last - b.First + 1 {
		s.records = append(s.records, record{exists: !b.Aborted})
	}
}

func (s *simulation) remove(first, last int64) {
	for offset := first; offset <= last; offset++ {
		s.records[offset].exists = false
	}
}

func (s *simulation) someFetch(member string) Fetch {
	return Fetch{Member: member, MaxRecords: 1 + s.random.Int32N(30), BatchSize: s.random.Int32N(20), RecordLimit: s.random.IntN(2) == 0}
}

func (s *simulation) delivered(member string, ranges []StateBatch) {
	for _, b := range ranges {
		for offset := b.First; offset <= b.Last; offset++ {
			r := &s.records[offset]
			batch := s.read(offset)[0]
			switch {
			case r.holder != "":
				s.t.Fatalf("offset %d is delivered while %s holds it", offset, r.holder)
			case r.confirmed:
				s.t.Fatalf("offset %d is delivered after its acknowledgement was confirmed", offset)
			case batch.First <= offset && batch.Aborted:
				s.t.Fatalf("offset %d is delivered from an aborted batch", offset)
			case r.exists && (b.DeliveryCount <= r.confirmedCount || b.DeliveryCount > s.p.Config.DeliveryCountLimit):
				s.t.Fatalf("offset %d has delivery count %d after a confirmed release at %d", offset, b.DeliveryCount, r.confirmedCount)
			}
			r.holder, r.deadlineMs, r.count = member, s.nowMs+s.p.Config.LockDurationMs, b.DeliveryCount
			if r.count == s.p.Config.DeliveryCountLimit {
				r.mayEnd = true
				r.ends++
			}
		}
	}
}

// acknowledge sends some of what the member holds, and at times one offset more.
func (s *simulation) acknowledge(member string) {
	var acks []Ack
	valid := true
	for offset := s.p.start; offset < s.logEnd; offset++ {
		r := &s.records[offset]
		if holds := r.holder == member && r.write == 0; !holds && r.exists && s.random.IntN(2000) == 0 {
			valid = false
		} else if !holds || s.random.IntN(5) == 0 {
			continue
		}
		t := []int8{Accept, Accept, Accept, Release, Release, Reject, Gap, Renew}[s.random.IntN(8)]
		if n := len(acks) - 1; n >= 0 && acks[n].Last+1 == offset {
			acks[n].Last, acks[n].Types = offset, append(acks[n].Types, t)
		} else {
			acks = append(acks, Ack{offset, offset, []int8{t}})
		}
	}
	for i := range acks {
		if s.random.IntN(2) == 0 {
			acks[i].Types = acks[i].Types[:1]
		}
	}
	id, err := s.p.Acknowledge(member, acks, s.nowMs)
	if valid != (err == nil) {
		s.t.Fatalf("%s acknowledges %v, valid %t: got %v", member, acks, valid, err)
	}
	for _, a := range acks {
		for offset := a.First; valid && offset <= a.Last; offset++ {
			s.acknowledged(offset, a.typeAt(offset), id)
		}
	}
}

func (s *simulation) acknowledged(offset int64, ack int8, id WriteID) {
	r := &s.records[offset]
	if ack == Renew {
		r.deadlineMs = s.nowMs + s.p.Config.LockDurationMs
		return
	}
	if r.write, r.ack = id, ack; ack != Release {
		r.mayEnd = true
		r.ends++
	}
}

func (s *simulation) written(id WriteID, committed bool) {
	for i := range s.records {
		r := &s.records[i]
		if r.write != id {
			continue
		}
		if r.write = 0; committed {
			r.holder, r.confirmed, r.confirmedCount = "", r.ack != Release, r.count
			r.owesLetter = r.ack == Reject && r.ends == 1 && s.p.Config.DeadLetters
		}
	}
}

// wait calls Expire only if Deadline asks for it.
func (s *simulation) wait(ms int64) {
	s.nowMs += ms
	if deadlineMs, ok := s.p.Deadline(); ok && deadlineMs <= s.nowMs {
		s.p.Expire(s.nowMs)
	}
	for i := range s.records {
		if r := &s.records[i]; r.write == 0 && r.deadlineMs <= s.nowMs {
			r.holder = ""
		}
	}
}

// copyLetters finishes the dead letters of its last call.
func (s *simulation) copyLetters() {
	for _, l := range s.letters {
		for offset := l.First; offset <= l.Last; offset++ {
			if s.records[offset].lettered = true; !s.records[offset].mayEnd {
				s.t.Fatalf("offset %d is a dead letter without a reason", offset)
			}
		}
		s.p.DeadLettered(l.First, l.Last)
	}
	s.letters = s.p.TakeDeadLetters()
}

func (s *simulation) crash() {
	for _, w := range s.writes {
		if s.random.IntN(2) == 0 {
			s.store.Write(Key{}, w.change, s.succeeds)
		}
	}
	s.restart()
	s.letters, s.stale = nil, Fetch{}
	for i := range s.records {
		s.records[i].holder, s.records[i].write = "", 0
	}
}

func (s *simulation) checkSpans() {
	next := s.p.start
	for _, span := range s.p.spans {
		if span.first < next || span.last < span.first || span.last >= s.p.end {
			s.t.Fatalf("spans between %d and %d: %+v", s.p.start, s.p.end, s.p.spans)
		}
		next = span.last + 1
	}
}

// drain accepts all that is still delivered. That must be every record that has no reason to end.
func (s *simulation) drain() {
	if s.random.IntN(2) == 0 {
		s.crash()
	}
	for s.send(); len(s.writes) > 0; {
		s.written(s.finish(0, true, true), true)
	}
	s.wait(s.p.Config.LockDurationMs)
	for more := true; more; {
		s.copyLetters()
		s.copyLetters()
		s.commit()
		ranges := s.fetch(s.someFetch("last"))
		s.delivered("last", ranges)
		for _, r := range ranges {
			if _, err := s.p.Acknowledge("last", []Ack{{r.First, r.Last, []int8{Accept}}}, s.nowMs); err != nil {
				s.t.Fatal(err)
			}
		}
		more = len(ranges) > 0
	}
	for offset, r := range s.records {
		if r.exists && (r.holder != "last" && !r.mayEnd || r.owesLetter && !r.lettered) {
			s.t.Fatalf("offset %d is lost: %+v", offset, r)
		}
	}
	if n := s.p.InFlight(); n != 0 {
		s.t.Fatalf("%d offsets are in flight at the end: %+v", n, s.p.spans)
	}
}

func TestMemoryIsBounded(t *testing.T) {
	t.Parallel()
	o := newOwner(t, testConfig, "0-2000000000")
	// The first record stays locked, and all others get a span of their own.
	for ranges := o.fetch(Fetch{MaxRecords: 1 << 30}); len(ranges) > 0; ranges = o.fetch(Fetch{MaxRecords: 1 << 30}) {
		a := Ack{First: max(ranges[0].First, 1), Last: ranges[0].Last}
		for offset := a.First; offset <= a.Last; offset++ {
			a.Types = append(a.Types, int8(offset%2))
		}
		if _, err := o.p.Acknowledge("", []Ack{a}, 0); err != nil {
			t.Fatal(err)
		}
		o.commit()
	}
	if got, want := len(o.p.spans), testConfig.MaxRecordLocks+shareLockOvershoot; got != want {
		t.Errorf("%d spans, want %d", got, want)
	}
	o.ack("", []string{"0:a"})
	o.commit()
	if n := cap(o.p.spans) + cap(o.p.spare) + cap(o.p.ranges); n != 0 {
		t.Errorf("an idle partition keeps buffers for %d ranges", n)
	}
}

// steadyState returns one fetch of 500 records and the acknowledgement of the oldest of 16 such fetches.
func steadyState() func() {
	config := testConfig
	config.MaxRecordLocks = 10_000
	p := NewPartition(config, State{}, 0)
	f := Fetch{Member: "m", MaxRecords: 500, BatchSize: 500, Batches: make([]LogBatch, 5)}
	acks := []Ack{{Types: []int8{Accept}}}
	var ranges []StateBatch
	return func() {
		f.Offset, _ = p.NextOffset()
		for i := range f.Batches {
			f.Batches[i] = LogBatch{First: f.Offset + int64(i)*100, Last: f.Offset + int64(i)*100 + 99}
		}
		if ranges = p.Acquire(ranges[:0], &f, 0); p.InFlight() < 16*500 {
			return
		}
		acks[0].First, acks[0].Last = p.start, p.start+499
		if _, err := p.Acknowledge("m", acks, 0); err != nil {
			panic(err)
		}
		id, _ := p.TakeWrite()
		p.Written(id, true)
	}
}

func TestOnlyWritesAllocate(t *testing.T) {
	cycle := steadyState()
	for range 100 {
		cycle()
	}
	if n := testing.AllocsPerRun(100, cycle); n != 1 {
		t.Errorf("%v allocations for a fetch and its acknowledgement, want 1", n)
	}
}

func BenchmarkFetchAndAcknowledge(b *testing.B) {
	cycle := steadyState()
	b.ReportAllocs()
	for b.Loop() {
		cycle()
	}
}
