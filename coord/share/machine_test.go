package share

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/coord"
	"kaas/internal/testkit/testutil"
)

func randomChange(random *rand.Rand, near int64) State {
	change := State{StartOffset: max(0, near+random.Int64N(4)-1)}
	for range random.IntN(4) {
		first := max(0, near+random.Int64N(24)-2)
		change.Batches = append(change.Batches, StateBatch{first, first + random.Int64N(8), DeliveryState(random.IntN(3) * 2), int16(random.IntN(3))})
	}
	return change
}

// byOffset is a model of the batches with one entry for each record.
type byOffset map[int64]int

func (m byOffset) add(batches []StateBatch, start int64) byOffset {
	for _, b := range batches {
		for offset := b.First; offset <= b.Last; offset++ {
			m[offset] = max(m[offset], 1+int(b.DeliveryCount)*8+int(b.State))
		}
	}
	maps.DeleteFunc(m, func(offset int64, _ int) bool { return offset < start })
	return m
}

func TestMergeAgreesWithAModel(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(1, 2))
	for range 300 {
		var s State
		model := byOffset{}
		for range 30 {
			change, before := randomChange(random, s.StartOffset), describe(s)
			s.apply(&change)
			ok := maps.Equal(model.add(change.Batches, s.StartOffset), byOffset{}.add(s.Batches, 0))
			for i := 1; i < len(s.Batches); i++ {
				a, b := s.Batches[i-1], s.Batches[i]
				ok = ok && a.Last < b.First && (a.Last+1 < b.First || a.State != b.State || a.DeliveryCount != b.DeliveryCount)
			}
			if !ok {
				t.Fatalf("%s\n+ %s\n= %s", before, describe(change), describe(s))
			}
		}
	}
}

// covers reports whether s has everything that other has.
func (s *State) covers(other *State) bool {
	merged := s.clone()
	merged.apply(other)
	return describe(merged) == describe(*s)
}

// Each load has all writes that were answered and none that was not sent, at whichever step of a pruning it comes.
func TestCrashesDuringPruning(t *testing.T) {
	t.Parallel()
	s, random := newShard(t), rand.New(rand.NewPCG(3, 4))
	var answered, sent [4]State
	key := func(i int) Key { return Key{Group: "g", Partition: int32(i)} }
	for i := range sent {
		s.send(&StateRequest{Op: OpInitialize, Key: key(i)}, func(State, *kerr.Error) {})
	}
	starts := map[int64]bool{}
	for range 4000 {
		s.log.Hold()
		switch i := random.IntN(len(sent) - 1); random.IntN(12) { // the last partition is idle
		case 0, 1:
			s.advance(random.Int64N(testPruneMs))
		case 2, 3, 4:
			s.log.Commit()
			s.advance(random.Int64N(testPruneMs))
		case 5:
			s.crash(random.IntN(s.log.Uncommitted() + 1))
			for i := range sent {
				if e := s.steps.Machine.entries[key(i)]; e == nil || !e.covers(&answered[i]) || !sent[i].covers(&e.State) || s.logged.Len() > 0 {
					t.Fatalf("loaded %+v\nanswered %s\nsent %s\n%s", e, describe(answered[i]), describe(sent[i]), &s.logged)
				}
			}
			starts[s.log.start] = true
		default:
			change := randomChange(random, sent[i].StartOffset)
			sent[i].apply(&change)
			s.send(&StateRequest{Op: OpWrite, Key: key(i), State: change}, func(_ State, err *kerr.Error) {
				if err == nil {
					answered[i].apply(&change)
				}
			})
		}
	}
	if len(starts) < 50 {
		t.Errorf("the loads saw only %d log starts", len(starts))
	}
}

func TestPruningOfManyPartitionsTakesSeveralTurns(t *testing.T) {
	t.Parallel()
	s := newShard(t)
	const keys = 2*shareStateSnapshotsPerTurn + 1
	for i := range keys + 1 {
		s.send(&StateRequest{Op: OpInitialize, Key: Key{Partition: int32(i % keys)}}, func(State, *kerr.Error) {})
	}
	if s.advance(testPruneMs); s.log.end != keys+1+shareStateSnapshotsPerTurn || s.log.start != 0 {
		t.Errorf("after one turn the log has the offsets %d to %d", s.log.start, s.log.end)
	}
	s.advance(3 * testPruneMs)
	if s.crash(0); s.log.end-s.log.start != keys || len(s.steps.Machine.entries) != keys {
		t.Errorf("the log has the offsets %d to %d, and %d partitions", s.log.start, s.log.end, len(s.steps.Machine.entries))
	}
}

// alternating returns n batches that cannot be joined.
func alternating(first, n int64) (batches []StateBatch) {
	for i := range n {
		batches = append(batches, StateBatch{first + 2*i, first + 2*i, Acknowledged, 1})
	}
	return batches
}

func TestBusyLogIsPrunedAheadOfTime(t *testing.T) {
	t.Parallel()
	s := newShard(t)
	s.config.PruneIntervalMs = 1 << 40
	s.load()
	s.send(&StateRequest{Op: OpInitialize}, func(State, *kerr.Error) {})
	for range shareStateLogBytes / (1000 * batchBytes) {
		s.send(&StateRequest{Op: OpWrite, State: State{Batches: alternating(0, 1000)}}, func(State, *kerr.Error) {})
	}
	if s.advance(testPruneMs); s.log.end-s.log.start > 20 {
		t.Errorf("the log has the offsets %d to %d", s.log.start, s.log.end)
	}
}

func TestStateAboveTheMessageSizeKeepsItsRecords(t *testing.T) {
	t.Parallel()
	s := newShard(t)
	s.log.MaxBytes = 500
	s.load()
	s.send(&StateRequest{Op: OpInitialize}, func(State, *kerr.Error) {})
	for i := range int64(10) {
		s.send(&StateRequest{Op: OpWrite, State: State{Batches: alternating(20*i, 10)}}, func(_ State, err *kerr.Error) {
			if err != nil {
				t.Error(err)
			}
		})
	}
	s.advance(3 * testPruneMs)
	if s.crash(0); len(s.steps.Machine.entries[Key{}].Batches) != 100 || !strings.Contains(s.logged.String(), "max.message.bytes") {
		t.Errorf("loaded %s\n%s", describe(s.steps.Machine.entries[Key{}].State), &s.logged)
	}
}

// The file has partitions 0 and 1 of the 7 that Apache Kafka 4.4 wrote for two groups, one of which was
// deleted. The state is its answer to ReadShareGroupState.
func TestKafkasLog(t *testing.T) {
	t.Parallel()
	data, err := os.ReadFile("testdata/kafka-4.4.log")
	testutil.Must(t, err)
	s := newShard(t)
	_, err = s.log.Append(data)
	testutil.Must(t, err)
	s.load()
	var got []string
	for key, state := range s.steps.Machine.All {
		got = append(got, fmt.Sprintf("%s shard %d %s", key, coord.PartitionFor(key.String(), 7), describe(state)))
	}
	if want := []string{"workers:bMdVpGzaSoKnZxYKZHW9ZQ:0 shard 1 state=2 leader=0 start=3 complete=7 " +
		"3-3:available:5 4-4:acked:1 5-5:archived:1 6-7:acked:1 8-8:available:5 9-9:acked:2 10-11:acked:1"}; !slices.Equal(got, want) || s.logged.Len() > 0 {
		t.Errorf("got %q, want %q\n%s", got, want, &s.logged)
	}
	testutil.Must(t, s.log.Records(0, func(offset int64, key, value []byte) {
		var state State
		recordType, k := readKey(&kbin.Reader{Src: key})
		if !bytes.Equal(appendKey(nil, recordType, k), key) {
			t.Errorf("the key at offset %d is written differently", offset)
		}
		if value != nil {
			epoch, err := readValue(&kbin.Reader{Src: value}, recordType, &state)
			writtenMs := (&kbin.Reader{Src: value[min(30, len(value)):]}).Int64()
			if ours := appendValue(nil, recordType, epoch, &state, writtenMs); err != nil || !bytes.Equal(ours, value) {
				t.Errorf("offset %d: %v\n%x is written as\n%x", offset, err, value, ours)
			}
		}
	}))
}

func FuzzReplay(f *testing.F) {
	state := State{StartOffset: 1, Batches: alternating(2, 3)}
	f.Add(appendKey(nil, snapshotRecord, Key{Group: "g"}), state.Marshal())
	f.Add(appendKey(nil, updateRecord, Key{Group: "g"}), appendValue(nil, updateRecord, 0, &state, 0))
	f.Add((&StateRequest{Op: OpWrite, State: state}).Marshal(), state.Marshal()[:50])
	f.Fuzz(func(t *testing.T, key, value []byte) {
		_ = new(StateRequest).Unmarshal(key) // it must not panic
		for _, afterSnapshot := range []bool{false, true} {
			m := NewMachine(MachineConfig{})
			if afterSnapshot { // only then does an update mean something
				testutil.Must(t, m.Replay(&coord.Record{
					Key: appendKey(nil, snapshotRecord, Key{Group: "g"}), Value: state.Marshal(),
				}))
			}
			_ = m.Replay(&coord.Record{Key: key, Value: value})
			for _, state := range m.All {
				if err := new(State).Unmarshal(state.Marshal()); err != nil {
					t.Errorf("%+v cannot be written: %v", state, err)
				}
			}
		}
	})
}

// discardingLog commits at once and keeps nothing.
type discardingLog struct{ *prunedLog }

func (discardingLog) Append([]byte) (int64, error)            { return 1, nil }
func (discardingLog) WhenCommitted(_ int64, done func(error)) { done(nil) }

// writer returns a function that acknowledges a fetch of one of 16 consumers, 16 times in one turn.
func writer(t testing.TB) func() {
	s := newShard(t)
	s.config.UpdatesPerSnapshot = 500
	steps, err := coord.NewSteps(NewMachine(s.config), discardingLog{s.log}, 0, 0)
	testutil.Must(t, err)
	r := &StateRequest{Op: OpInitialize, Key: Key{Group: "workers"}, State: State{Batches: make([]StateBatch, 1)}}
	done := func(_ State, err *kerr.Error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	event := func(m *Machine, turn *coord.Turn) {
		for range 16 {
			m.Handle(turn, r, done)
			r.Op, r.State.StartOffset = OpWrite, r.State.StartOffset+1000
			r.State.Batches[0] = StateBatch{r.State.StartOffset + 16_000, r.State.StartOffset + 16_499, Acknowledged, 1}
		}
	}
	return func() { testutil.Must(t, steps.Turn(0, 0, event)) }
}

func TestWriteAllocatesOnlyItsReply(t *testing.T) {
	testutil.SkipUnderRace(t)
	if allocs := testing.AllocsPerRun(100, writer(t)); allocs > 16+4 {
		t.Errorf("%v allocations for 16 writes", allocs)
	}
}

func BenchmarkSixteenWrites(b *testing.B) {
	b.ReportAllocs()
	for write := writer(b); b.Loop(); {
		write()
	}
}

func TestDestroyedTopicsLoseOnlyTheirState(t *testing.T) {
	t.Parallel()
	s := newShard(t)
	for i := range 60 {
		key := Key{Group: fmt.Sprint("g", i/6), TopicID: [16]byte{byte(i % 3)}, Partition: int32(i % 2)}
		s.send(&StateRequest{Op: OpInitialize, Key: key}, func(State, *kerr.Error) {})
	}
	asked := 0
	s.turn(func(m *Machine, turn *coord.Turn) {
		m.TopicsDestroyed(turn, [][16]byte{{1}})
		m.DropTopics(turn, func(id [16]byte) bool {
			asked++
			return id == [16]byte{2}
		})
	})
	left := slices.Collect(maps.Keys(s.steps.Machine.entries))
	if asked != 2 || len(left) != 20 || slices.ContainsFunc(left, func(k Key) bool { return k.TopicID != [16]byte{} }) {
		t.Errorf("asked about %d topics, want 2; left are %v", asked, left)
	}
}
