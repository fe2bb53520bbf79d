package share

import (
	"math"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/internal/budget"
)

func partitions(indexes ...int32) (all []TopicPartition) {
	for _, i := range indexes {
		all = append(all, TopicPartition{Index: i})
	}
	return all
}

func TestEpochsAndBounds(t *testing.T) {
	memory := budget.NewShare("sessions", 2*SessionKey{Group: "g"}.bytes()+4*sessionPartitionBytes)
	c := SessionCache{MaxSessions: 2, Memory: memory, MaxSessionPartitions: 3}
	for i, step := range []struct {
		member      string
		epoch       int32
		add, forget []TopicPartition
		want        *kerr.Error
		total       int
	}{
		{"a", 1, nil, nil, kerr.ShareSessionNotFound, 0},
		{"a", 0, partitions(0, 1, 2, 3), nil, kerr.ShareSessionLimitReached, 0},
		{"a", 0, partitions(0, 1, 1), nil, nil, 2},
		{"a", 2, nil, nil, kerr.InvalidShareSessionEpoch, 2},
		{"a", 1, partitions(2, 3), partitions(0, 9), nil, 3},
		{"b", 0, partitions(0), nil, nil, 4},
		{"b", 1, partitions(1), nil, kerr.ShareSessionLimitReached, 4},
		{"b", 1, nil, nil, nil, 4},
		{"c", 0, nil, nil, kerr.ShareSessionLimitReached, 4},
		{"a", 0, partitions(5), nil, nil, 2},
		{"a", -1, nil, nil, nil, 1},
		{"a", -1, nil, nil, kerr.ShareSessionNotFound, 1},
	} {
		_, _, code := c.Apply(&SessionRequest{SessionKey: SessionKey{"g", step.member}, Epoch: step.epoch, Add: step.add, Forget: step.forget})
		if _, total := c.Count(); code != step.want || total != step.total {
			t.Fatalf("step %d: %v, %d partitions", i, code, total)
		}
	}
	c.Disconnect(0, func(SessionKey, []SessionEntry) {})
	if used := memory.UsedBytes(); used != 0 {
		t.Errorf("%d bytes are counted without a session", used)
	}
}

func TestEpochWrapsToOne(t *testing.T) {
	c := SessionCache{MaxSessions: 1}
	s, _, _ := c.Apply(&SessionRequest{})
	s.epoch = math.MaxInt32
	for _, epoch := range []int32{math.MaxInt32, 1} {
		if _, _, code := c.Apply(&SessionRequest{Epoch: epoch}); code != nil {
			t.Fatal(epoch, code)
		}
	}
}

func TestDisconnectEndsOnlyTheSessionsOfItsConnection(t *testing.T) {
	c := SessionCache{MaxSessions: 9}
	interrupts := 0
	open := func(member string, connection uint64) *Session {
		s, _, _ := c.Apply(&SessionRequest{SessionKey: SessionKey{"g", member}, Connection: connection, Interrupt: func() { interrupts++ }})
		return s
	}
	a, b, replaced, moved := open("a", 1), open("b", 1), open("c", 1), open("c", 2)
	ended := 0
	c.Disconnect(1, func(SessionKey, []SessionEntry) { ended++ })
	if ended != 2 || interrupts != 3 || !a.Ended() || !b.Ended() || !replaced.Ended() || moved.Ended() || !c.HasGroup("g") {
		t.Fatalf("%d ended, %d interrupted", ended, interrupts)
	}
	if c.Disconnect(2, func(SessionKey, []SessionEntry) {}); c.HasGroup("g") {
		t.Fatal("the group still has a session")
	}
}

func TestSmallChangeOfAWideSessionOnlyCopiesItsEntries(t *testing.T) {
	const width = 10_000
	c, r := SessionCache{MaxSessions: 1, MaxSessionPartitions: width}, SessionRequest{}
	for i := range int32(width) {
		r.Add = append(r.Add, TopicPartition{Index: i})
	}
	s, entries, _ := c.Apply(&r)
	allocations := testing.AllocsPerRun(99, func() {
		r.Epoch++
		r.Add, r.Forget = partitions(-r.Epoch), partitions(2*r.Epoch, 2*r.Epoch)
		_, entries, _ = c.Apply(&r)
	})
	if len(entries) != width || entries[2].Index != 3 || entries[width-1].Index != -100 || allocations > 8 {
		t.Fatalf("%d entries that begin with %v, and %v allocations for a change", len(entries), entries[:3], allocations)
	}
	if c.SetReports(s, []SessionEntry{{TopicPartition{Index: 3}, true}, {TopicPartition{Index: 2}, true}}); !s.entries[2].Report || s.entries[0].Report {
		t.Errorf("the entries begin with %v", s.entries[:3])
	}
}
