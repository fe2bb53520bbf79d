package history

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

func delivery(offset int64, count int32, ack Ack, outcome Outcome, asked, answered int) Delivery {
	s := span(asked, answered)
	return Delivery{Offset: offset, ID: fmt.Sprint("r", offset), Count: count, Ack: ack, Outcome: outcome, Asked: s.Call, Answered: s.Return}
}

// queued has r0 accepted, r1 rejected, and r2 and r3 accepted after a release and a lock timeout.
func queued() *History {
	return &History{Source: source.Topic, Logs: map[Partition]*Log{source: newLog()}, Queues: map[string][]Delivery{"workers": {
		delivery(0, 1, Accept, Confirmed, 1, 2), delivery(1, 1, Reject, Confirmed, 11, 12),
		delivery(2, 1, Release, Confirmed, 21, 22), delivery(2, 2, Accept, Confirmed, 23, 24),
		delivery(3, 1, NoAck, Unknown, 31, 0), delivery(3, 2, Accept, Confirmed, 35, 36),
	}}}
}

func queueKinds(h *History) (kinds []Kind) {
	for _, violation := range h.Check().Violations {
		if violation.Kind != NotExactlyOnce { // these histories have no pipeline
			kinds = append(kinds, violation.Kind)
		}
	}
	slices.Sort(kinds)
	return kinds
}

func TestQueueIsCounted(t *testing.T) {
	want := QueueCounts{Deliveries: 6, Repeated: 2, Accepted: 3, Released: 1, Rejected: 1, Abandoned: 1}
	if got := queued().Check().Queue; got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestChangedQueues(t *testing.T) {
	type edit = func([]Delivery) []Delivery
	add := func(d Delivery) edit { return func(all []Delivery) []Delivery { return append(all, d) } }
	drop := func(i int) edit { return func(all []Delivery) []Delivery { return slices.Delete(all, i, i+1) } }
	outcome := func(outcome Outcome, more ...Delivery) edit {
		return func(all []Delivery) []Delivery { all[0].Outcome = outcome; return append(all, more...) }
	}
	for _, c := range []struct {
		name string
		edit edit
		want []Kind
	}{
		{"nothing changes", slices.Clone[[]Delivery], nil},
		{"an unanswered accept has taken effect", outcome(Unknown), nil},
		{"an unanswered accept is lost", outcome(Unknown, delivery(0, 1, Accept, Confirmed, 5, 6)), nil},
		{"a fetch overlaps the confirmation", add(delivery(0, 2, Accept, Confirmed, 1, 9)), nil},

		{"an accepted record returns", add(delivery(0, 1, Accept, Confirmed, 3, 4)), []Kind{Redelivered}},
		{"a rejected record returns", add(delivery(1, 2, NoAck, Unknown, 13, 0)), []Kind{Redelivered}},
		{"a record is never delivered", drop(0), []Kind{Undelivered}},
		{"a released record does not return", drop(3), []Kind{Undelivered}},
		{"an unacknowledged record does not return", drop(5), []Kind{Undelivered}},
		{"a record does not return after a refused accept", outcome(Refused), []Kind{Undelivered}},
		{"nothing is delivered", func([]Delivery) []Delivery { return nil }, slices.Repeat([]Kind{Undelivered}, 4)},
		{"a delivered record is not in the log", add(delivery(4, 1, Accept, Confirmed, 41, 42)), []Kind{Vanished}},
		{"an offset is acquired without its record", func(all []Delivery) []Delivery { all[0].ID = ""; return all }, []Kind{Vanished, Undelivered}},
	} {
		h := queued()
		h.Queues["workers"] = c.edit(h.Queues["workers"])
		if got := queueKinds(h); !slices.Equal(got, c.want) {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}

// The cut is at second 23: it has r2 without its acceptance. After the restore, the record x gets the offset of r3.
func TestQueueAfterARestore(t *testing.T) {
	x := delivery(3, 1, Accept, Confirmed, 52, 53)
	x.ID = "x"
	for _, c := range []struct {
		name string
		more []Delivery
		want []Kind
	}{
		{"an acceptance behind the cut is kept", []Delivery{x}, nil},
		{"an acceptance behind the cut is lost", []Delivery{x, delivery(2, 2, Accept, Confirmed, 50, 51)}, nil},
		{"an acceptance before the cut is lost", []Delivery{x, delivery(0, 1, Accept, Confirmed, 50, 51)}, []Kind{Redelivered}},
		{"the acceptance of a lost record hides its successor", nil, []Kind{Undelivered}},
	} {
		h := queued()
		h.Logs[source].End = 3
		h = h.Rewind(23 * time.Second)
		log := h.Logs[source]
		log.Writes = append(log.Writes, Write{Span: span(45, 46), ID: "x", Acked: true, Offset: 3})
		log.Final[3].ID, log.End = "x", 4
		h.Queues["workers"] = append(h.Queues["workers"], c.more...)
		if got := queueKinds(h); !slices.Equal(got, c.want) {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}
