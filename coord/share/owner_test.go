package share

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
)

var testConfig = GroupConfig{LockDurationMs: 1000, DeliveryCountLimit: 5, MaxRecordLocks: 100, RenewEnabled: true}

// owner stands in for the broker: it has a log, a clock, a store and the writes in flight.
type owner struct {
	t        testing.TB
	p        *Partition
	store    MemoryStore
	log      []LogBatch
	logStart int64
	logEnd   int64
	nowMs    int64
	epoch    int32
	writes   []pendingWrite
}

type pendingWrite struct {
	id     WriteID
	change State
}

// newOwner starts a group at offset 0 of a log such as "0-9 10-19! 20", where ! marks an aborted batch.
func newOwner(t testing.TB, config GroupConfig, log string) *owner {
	o := &owner{t: t, p: &Partition{Config: config}}
	o.setLog(log)
	o.store.Initialize(Key{}, 1, 0, o.succeeds)
	o.restart()
	return o
}

func (o *owner) succeeds(err *kerr.Error) {
	if err != nil {
		o.t.Fatalf("store: %v", err)
	}
}

func (o *owner) setLog(text string) {
	o.log = nil
	for _, word := range strings.Fields(text) {
		word, aborted := strings.CutSuffix(word, "!")
		first, last := o.offsets(word)
		o.log, o.logEnd = append(o.log, LogBatch{first, last, aborted}), last+1
	}
}

func (o *owner) offsets(text string) (first, last int64) {
	from, to, ok := strings.Cut(text, "-")
	if !ok {
		to = from
	}
	first, err1 := strconv.ParseInt(from, 10, 64)
	last, err2 := strconv.ParseInt(to, 10, 64)
	if err1 != nil || err2 != nil {
		o.t.Fatalf("%q is no range", text)
	}
	return first, last
}

func (o *owner) stored() (state State) {
	o.store.Read(Key{}, o.epoch, func(s State, err *kerr.Error) { o.succeeds(err); state = s })
	return state
}

// restart loses the partition and the writes in flight, and loads it as a new leader does.
func (o *owner) restart() {
	o.epoch++
	if state := o.stored(); Rewound(state, o.logEnd) {
		o.store.Initialize(Key{}, state.StateEpoch, o.logEnd, o.succeeds)
	}
	o.p, o.writes = NewPartition(o.p.Config, o.stored(), o.logEnd), nil
}

func (o *owner) send() {
	if id, change := o.p.TakeWrite(); id != 0 {
		o.writes = append(o.writes, pendingWrite{id, change})
	}
}

// finish ends the write in flight at index i. The store may apply a write that is reported as failed.
func (o *owner) finish(i int, applied, committed bool) WriteID {
	w := o.writes[i]
	o.writes = slices.Delete(o.writes, i, i+1)
	if applied {
		o.store.Write(Key{}, w.change, o.succeeds)
	}
	o.p.Written(w.id, committed)
	return w.id
}

func (o *owner) commit() {
	for o.send(); len(o.writes) > 0; {
		o.finish(0, true, true)
	}
}

// read is all of the log from the batch that has offset, or from the next one.
func (o *owner) read(offset int64) []LogBatch {
	if i := slices.IndexFunc(o.log, func(b LogBatch) bool { return b.Last >= offset }); i >= 0 {
		return o.log[i:]
	}
	return nil
}

// fetch also checks that the batches after the horizon make no difference.
func (o *owner) fetch(f Fetch) []StateBatch {
	for previous := int64(-1); ; {
		offset, ok := o.p.NextOffset()
		if !ok || offset == previous {
			return nil
		}
		if previous = offset; offset < o.logStart {
			o.p.MoveLogStart(o.logStart)
			continue
		}
		if f.Offset, f.Batches = offset, o.read(offset); len(f.Batches) == 0 {
			return nil
		}
		twin := *o.p
		twin.spans, twin.spare, twin.ranges = slices.Clone(twin.spans), nil, nil
		want := twin.Acquire(nil, &f, o.nowMs)
		horizon := o.p.Horizon(max(offset, f.Batches[0].First), f.MaxRecords)
		if i := slices.IndexFunc(f.Batches, func(b LogBatch) bool { return b.Last >= horizon }); i >= 0 {
			f.Batches = f.Batches[:i+1]
		}
		got := o.p.Acquire(nil, &f, o.nowMs)
		if !slices.Equal(got, want) {
			o.t.Fatalf("with batches up to the horizon %d: %s, with all: %s", horizon, show(got), show(want))
		}
		if len(got) > 0 {
			return got
		}
	}
}

// show writes ranges as "0-9x1 12x2", with the delivery count after the x.
func show(ranges []StateBatch) string {
	var words []string
	for _, r := range ranges {
		word := fmt.Sprint(r.First)
		if r.Last != r.First {
			word += fmt.Sprint("-", r.Last)
		}
		state := [...]string{":available", "", ":accepted", ":archiving", ":archived"}[r.State]
		words = append(words, fmt.Sprintf("%sx%d%s", word, r.DeliveryCount, state))
	}
	return strings.Join(words, " ")
}
