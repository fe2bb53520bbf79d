package share

import (
	"cmp"
	"math"
	"reflect"
	"slices"
)

// A Partition decides which records of one partition the members of one share group get.
//
// It is a state machine without I/O, clocks or goroutines, and is not safe for concurrent use.
// Its owner reads the log, passes the time, and carries its writes to a Store. Times are
// milliseconds on any monotonic clock.
//
// After each call that changes the partition, the owner
//
//   - sends the result of TakeWrite to the store, and reports the outcome to Written;
//   - copies the records of TakeDeadLetters to the dead-letter topic, and reports that to DeadLettered;
//   - arranges to call Expire at Deadline;
//   - wakes waiting fetches if NextOffset has an offset.
//
// docs/dev/share-groups.md explains why accepted records never return and all others do.

const (
	// shareLockOvershoot is how many offsets a share partition tracks beyond its limit on record locks.
	// Consumers acquire whole batches, and a compacted batch can span two billion offsets, each of which
	// a client may acknowledge differently. The rest of a longer batch is acquired by a later fetch.
	shareLockOvershoot = 1 << 15
	// shareIdleRanges is the capacity of the buffers that a share partition keeps while no record is in
	// flight. Larger ones are freed.
	shareIdleRanges = 256
)

// GroupConfig is the group's configuration, with the broker's defaults filled in.
type GroupConfig struct {
	LockDurationMs     int64
	DeliveryCountLimit int16
	MaxRecordLocks     int
	RenewEnabled       bool
	// DeadLetters is set if rejected records, and those at the delivery limit, go to a dead-letter topic.
	DeadLetters bool
	// MaxOffsets keeps records back that are this far from the start offset, even within a batch.
	// The owner sets it by its memory. 0: no limit.
	MaxOffsets int64
}

// Partition is the state of a share partition on its leader.
type Partition struct {
	// Config may be replaced between calls. Existing locks keep their deadlines.
	Config GroupConfig

	// epochs has the fields of the loaded state that each write repeats.
	epochs State

	// Records before start are finished. Records from end on have not been delivered.
	start, end int64
	// spans are sorted and lie between start and end. The log has no records between two of them.
	spans []span

	nextWrite   WriteID
	dirty       bool  // a span may be dirty
	deadLetters bool  // a span may be waiting for TakeDeadLetters
	deadlineMs  int64 // no lock ends earlier

	// Buffers that calls reuse.
	spare  []span
	ranges []StateBatch
}

// Rewound reports whether the group has consumed beyond the end of the log, so that the log must have lost
// records. The owner then initializes the stored state again at logEnd, with the same state epoch, or the
// group would skip the records that get those offsets next. A start offset that an administrator has put
// beyond the end has no batches, and stays.
func Rewound(stored State, logEnd int64) bool {
	return stored.StartOffset > logEnd && len(stored.Batches) > 0
}

// NewPartition loads a partition from the result of Store.Read. logEnd is the log end offset.
//
// The start offset must not be NoOffset. The owner resolves it by the group's reset strategy and stores it
// first. Otherwise a restart would resolve it again, and skip records that are not acknowledged.
func NewPartition(config GroupConfig, stored State, logEnd int64) *Partition {
	if stored.StartOffset < 0 {
		panic("sharepartition: the start offset is not resolved")
	}
	p := &Partition{
		Config:     config,
		epochs:     State{StateEpoch: stored.StateEpoch, LeaderEpoch: stored.LeaderEpoch, CreatedMs: stored.CreatedMs},
		start:      stored.StartOffset,
		end:        stored.StartOffset,
		nextWrite:  1,
		deadlineMs: math.MaxInt64,
	}
	for _, b := range stored.Batches {
		if b.First > p.end {
			p.spans = append(p.spans, span{first: p.end, last: b.First - 1})
		}
		s := span{first: b.First, last: b.Last, status: status{unit: unit{b.First, b.Last - b.First + 1}, count: b.DeliveryCount}}
		if b.State != Acquired {
			s.state = b.State
		}
		if s.state == Archiving {
			s.rejected, p.deadLetters = s.count < config.DeliveryCountLimit, true
		}
		p.spans, p.end = append(p.spans, s), b.Last+1
	}
	// Offsets beyond the end of the log will belong to new records. Only a higher delivery count replaces
	// what the store has about them.
	p.editRange(logEnd, math.MaxInt64, func(s *span) {
		if s.state != Available {
			s.status = status{unit: s.unit, count: nextCount(s.count), dirty: true}
			p.dirty = true
		}
	})
	p.advance()
	return p
}

var (
	partitionBytes = int(reflect.TypeFor[Partition]().Size())
	spanBytes      = int(reflect.TypeFor[span]().Size())
	rangeBytes     = int(reflect.TypeFor[StateBatch]().Size())
)

// MemoryBytes is the partition's size in the heap. It takes constant time.
func (p *Partition) MemoryBytes() int64 {
	return int64(partitionBytes + (cap(p.spans)+cap(p.spare))*spanBytes + cap(p.ranges)*rangeBytes)
}

// Offsets is the number of spans that acknowledgements can make without a further fetch.
func (p *Partition) Offsets() int64 { return min(p.end-p.start, p.mostOffsets()) }

// Trim frees the buffers that calls reuse.
func (p *Partition) Trim() {
	p.spare, p.ranges = nil, nil
	if cap(p.spans) > len(p.spans)*3/2 {
		p.spans = append([]span(nil), p.spans...)
	}
}

// InFlight is the number of offsets that count against GroupConfig.MaxRecordLocks: those from the first
// unfinished record to the last one delivered. A record counts as finished while its acknowledgement is
// being written, so that other consumers need not wait for that commit.
func (p *Partition) InFlight() int64 {
	for i := range p.spans {
		if s := &p.spans[i]; !finished(s.outcome()) {
			return p.end - s.first
		}
	}
	return 0
}

// MoveLogStart gives up the records before the log start offset. The owner calls it when a read at
// NextOffset is out of range. Acknowledgements of those records succeed without effect.
func (p *Partition) MoveLogStart(logStart int64) {
	if logStart <= p.start {
		return
	}
	p.spans = slices.Delete(p.spans, 0, p.search(logStart))
	if len(p.spans) > 0 {
		p.spans[0].first = max(p.spans[0].first, logStart)
	}
	p.start, p.end = logStart, max(p.end, logStart)
}

// advance moves the start offset past the finished records.
func (p *Partition) advance() {
	n := 0
	for n < len(p.spans) && finished(p.spans[n].state) {
		n++
	}
	if p.spans = slices.Delete(p.spans, 0, n); len(p.spans) > 0 {
		p.start = p.spans[0].first
		return
	}
	p.start = p.end
	if max(cap(p.spans), cap(p.spare), cap(p.ranges)) > shareIdleRanges {
		p.spans, p.spare, p.ranges = nil, nil, nil
	}
}

// reach is the last offset that may be acquired before the start offset moves. It bounds the spans.
func (p *Partition) reach() int64 {
	return lastOf(p.start, p.allowedOffsets())
}

func (p *Partition) allowedOffsets() int64 {
	return min(p.mostOffsets(), cmp.Or(p.Config.MaxOffsets, math.MaxInt64))
}

func (p *Partition) mostOffsets() int64 {
	return int64(p.Config.MaxRecordLocks) + shareLockOvershoot
}

// lastOf is the last of n offsets that begin at first. One more offset always fits into an int64.
func lastOf(first, n int64) int64 { return first + min(n, math.MaxInt64-first) - 1 }
