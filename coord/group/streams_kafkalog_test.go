package group

import (
	"bytes"
	"fmt"
	"os"
	"slices"
	"testing"

	"kaas/codec/batch"
	"kaas/coord"
	"kaas/coord/coordtest"
	"kaas/coord/group/grouplog"
)

// kafkaStreamsLog is what Apache Kafka 4.4 wrote for the group app: a member joins before the internal
// topics exist, a static member joins, is replaced and leaves, and the group is emptied and deleted.
const kafkaStreamsLog = "testdata/kafka-4.4-streams.log"

// appendKafkasBatches copies the log batch by batch.
func appendKafkasBatches(tb testing.TB, afterEach func(*coordtest.Log)) *coordtest.Log {
	data, err := os.ReadFile(kafkaStreamsLog)
	if err != nil {
		tb.Fatal(err)
	}
	log := coordtest.NewLog()
	for len(data) > 0 {
		view, rest, err := batch.Next(data)
		if err != nil {
			tb.Fatal(err)
		}
		if _, err := log.Append(bytes.Clone(view)); err != nil {
			tb.Fatal(err)
		}
		data = rest
		afterEach(log)
	}
	return log
}

func TestKafkasStreamsLog(t *testing.T) {
	t.Parallel()
	var seen []string
	appendKafkasBatches(t, func(log *coordtest.Log) {
		config := DefaultConfig()
		steps, err := coord.NewSteps(NewMachine(&config), log, 0, 0)
		if err != nil {
			t.Fatal(err)
		}
		if err := checkMachine(steps.Machine); err != nil || steps.Machine.unknownRecords > 0 {
			t.Errorf("%d records are unknown: %v", steps.Machine.unknownRecords, err)
		}
		text := fmt.Sprint(steps.Machine.Groups(), " groups")
		if s, ok := lookup[*streamsGroup](steps.Machine, "app"); ok {
			text = fmt.Sprintf("%s %d/%d", s.state(), s.epoch, s.assignmentEpoch)
			for _, mem := range s.ordered() {
				text += fmt.Sprintf(" %s:%d%s", mem.id, mem.Epoch, tasksText(mem.Assigned))
			}
		}
		seen = append(seen, text)
	})
	want := []string{
		"NotReady 2/2 a:2[]",
		"Stable 3/3 a:3[a0_0@3 a0_1@3 a1_0@3 a1_1@3]",
		"Reconciling 4/4 a:3[a0_0@3 a0_1@3 a1_0@3 a1_1@3] b1:4[s1_0]",
		"Reconciling 4/4 a:3[a0_0@3 a1_0@3 s1_1] b1:4[s1_0]",
		"Reconciling 4/4 a:3[a0_0@3 a1_0@3 s1_1] b1:4[s1_0]",
		"Reconciling 4/4 a:4[a0_0@3 a1_0@3 s1_1] b1:4[s1_0]",
		"Stable 4/4 a:4[a0_0@3 a1_0@3 s1_1] b1:4[a0_1@4 a1_1@4 s1_0]",
		"Reconciling 4/4 a:4[a0_0@3 a1_0@3 s1_1] b1:-2[a0_1 a1_1 s1_0]",
		"Stable 4/4 a:4[a0_0@3 a1_0@3 s1_1] b2:4[a0_1 a1_1 s1_0]",
		"Assigning 5/4 a:4[a0_0@3 a1_0@3 s1_1]",
		"Stable 5/5 a:5[a0_0@3 a0_1@5 a1_0@3 a1_1@5]",
		"Empty 6/6",
		"0 groups",
	}
	if !slices.Equal(seen, want) {
		t.Errorf("got %#v", seen)
	}
}

// An older release skips the records of an imported streams group, and lets a classic group take its id.
func TestClassicGroupAfterSkippedStreamsRecords(t *testing.T) {
	t.Parallel()
	older := newScript(t)
	older.block("config initial-delay=0\njoin g version=3\nsync g member=c-1 plan=c-1:x")
	classic, _ := lookup[*classicGroup](older.steps.Machine, "g")
	s := newScript(t)
	s.block("streams-config delay=0\ntopics t=1\nstreams g a 0\nstreams-records")
	s.turn(func(_ *Machine, turn *coord.Turn) {
		if err := turn.Emit(classic.metadataRecord(classic.assignments())); err != nil {
			t.Fatal(err)
		}
	})
	s.seen++
	want := "#2 heartbeat: ok\nrecords: [current a tombstone, target a tombstone, member a tombstone, assignment tombstone, topology tombstone, epoch tombstone]\n" +
		"#3 list: g[consumer Stable classic] ok\n"
	if got := s.block("crash\nheartbeat g member=c-1\nstreams-records\ncrash\nlist"); got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}

// encodedAgain decodes a value and encodes it.
func encodedAgain(kind grouplog.Kind, value []byte) ([]byte, error) {
	switch kind {
	case grouplog.KindStreamsGroup:
		v, err := grouplog.ReadStreamsGroup(value)
		return v.Encode(), err
	case grouplog.KindStreamsMember:
		v, err := grouplog.ReadStreamsMember(value)
		return v.Encode(), err
	case grouplog.KindStreamsTargetMember:
		v, err := grouplog.ReadTargetTasks(value)
		return grouplog.EncodeTargetTasks(v), err
	case grouplog.KindStreamsCurrent:
		v, err := grouplog.ReadStreamsCurrent(value)
		return v.Encode(), err
	case grouplog.KindStreamsTopology:
		v, err := grouplog.ReadTopology(value)
		return grouplog.EncodeTopology(v), err
	}
	s := newStreamsGroup(&group{})
	apply, err := new(Machine).decodeStreams(grouplog.Key{Kind: grouplog.KindStreamsTarget}, value)
	apply(s)
	return s.targetRecord(s.assignmentEpoch, s.assignmentMs).Value, err
}

func kafkasStreamsValues(tb testing.TB, visit func(kind grouplog.Kind, value []byte)) {
	err := appendKafkasBatches(tb, func(*coordtest.Log) {}).Records(0, func(_ int64, key, value []byte) {
		k, err := grouplog.ReadKey(key)
		if err != nil || !bytes.Equal(k.Encode(), key) {
			tb.Errorf("key %x is read as %+v: %v", key, k, err)
		}
		if value != nil {
			visit(k.Kind, bytes.Clone(value))
		}
	})
	if err != nil {
		tb.Fatal(err)
	}
}

func TestStreamsRecordsHaveKafkasBytes(t *testing.T) {
	t.Parallel()
	kinds := map[grouplog.Kind]bool{}
	kafkasStreamsValues(t, func(kind grouplog.Kind, value []byte) {
		kinds[kind] = true
		if again, err := encodedAgain(kind, value); err != nil || !bytes.Equal(again, value) {
			t.Errorf("kind %d: Kafka wrote %x, and we write %x: %v", kind, value, again, err)
		}
		for cut := range value {
			if _, err := encodedAgain(kind, value[:cut]); err == nil {
				t.Errorf("kind %d: %d of %d bytes are a value", kind, cut, len(value))
			}
		}
	})
	if len(kinds) != 6 {
		t.Errorf("the log has only the kinds %v", kinds)
	}
}

// Whatever one record of a group holds, the shard loads and answers the group's members.
func FuzzStreamsRecord(f *testing.F) {
	kafkasStreamsValues(f, func(kind grouplog.Kind, value []byte) { f.Add(uint8(kind), value) })
	f.Fuzz(func(t *testing.T, kind uint8, value []byte) {
		s := newScript(t)
		s.block("streams-config delay=0 interval=0\ntopics t=2\nstreams app a 0\nstreams app b 0")
		record := coord.Record{Key: grouplog.Key{Kind: grouplog.Kind(kind), Group: "app", Item: "a"}.Encode(), Value: value}
		if !grouplog.Kind(kind).IsStreams() || NewMachine(&s.config).Replay(&record) != nil {
			return
		}
		s.turn(func(_ *Machine, turn *coord.Turn) {
			if err := turn.Emit(record); err != nil {
				t.Skip(err)
			}
		})
		s.load()
		for _, line := range []string{"streams-show app", "streams app b 3 endpoints=9", "commit app t/0=1 member=b generation=1 version=9", "streams app a 0 host=h", "advance 60000"} {
			s.command(parse(line))
		}
	})
}
