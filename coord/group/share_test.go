package group

import (
	"bytes"
	"fmt"
	"os"
	"testing"

	"kaas/codec/batch"
	"kaas/coord"
	"kaas/coord/coordtest"
	"kaas/coord/group/grouplog"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// stableShareGroup returns a function that sends the next heartbeat to a settled group with 100 partitions.
func stableShareGroup(tb testing.TB, members int) (beat func(), log *coordtest.Log) {
	s := newScript(tb)
	s.config.Share.MaxSize, s.image = int32(members), testImage(map[string]string{"t": "100"})
	s.load()
	requests, next, idle := make([]kmsg.ShareGroupHeartbeatRequest, members), 0, members
	for i := range requests {
		requests[i] = kmsg.ShareGroupHeartbeatRequest{GroupID: "g", MemberID: fmt.Sprint("m", i), SubscribedTopicNames: []string{"t"}}
	}
	beat = func() {
		req := &requests[next%members]
		next++
		s.turn(func(m *Machine, t *coord.Turn) {
			m.ShareHeartbeat(t, Client{}, req, func(r *kmsg.ShareGroupHeartbeatResponse) {
				if r.ErrorCode != 0 {
					tb.Fatalf("error %d", r.ErrorCode)
				}
				if r.Assignment != nil && len(r.Assignment.TopicPartitions) > 0 {
					idle--
				}
				req.MemberEpoch, req.SubscribedTopicNames = r.MemberEpoch, nil
			})
		})
	}
	for range 3 {
		for range members {
			beat()
		}
		s.runStore(words{})
		s.nowMs += 1_000
	}
	if idle != 0 {
		tb.Fatalf("%d members have no partition", idle)
	}
	return beat, s.log
}

// BenchmarkShareHeartbeat is a heartbeat of a member of a stable group.
func BenchmarkShareHeartbeat(b *testing.B) {
	for _, members := range []int{100, 1000} {
		b.Run(fmt.Sprint("members=", members), func(b *testing.B) {
			beat, _ := stableShareGroup(b, members)
			b.ReportAllocs()
			for b.Loop() {
				beat()
			}
		})
	}
}

// Every walk over the members, targets or topics allocates, so equal allocations show that there is none.
func TestShareHeartbeatDoesNotGrowWithTheGroup(t *testing.T) {
	var allocations []float64
	for _, members := range []int{100, 1000} {
		beat, log := stableShareGroup(t, members)
		before, _ := log.Appends()
		allocations = append(allocations, testing.AllocsPerRun(1000, beat))
		if after, _ := log.Appends(); after != before {
			t.Errorf("%d members: heartbeats appended %d batches", members, after-before)
		}
	}
	if allocations[1] > allocations[0] || allocations[0] > 6 {
		t.Errorf("allocations of a heartbeat with 100 and 1,000 members: %v", allocations)
	}
}

// The log is Apache Kafka 4.4's. Each of its records is encoded again to the same bytes, and the group loads
// after any batch.
func TestKafkasShareLog(t *testing.T) {
	t.Parallel()
	data, err := os.ReadFile("testdata/kafka-4.4-share.log")
	if err != nil {
		t.Fatal(err)
	}
	s, seen := newScript(t), map[string]bool{}
	for len(data) > 0 {
		view, rest, err := batch.Next(data)
		if err == nil {
			_, err = s.log.Append(bytes.Clone(view))
		}
		if err != nil {
			t.Fatal(err)
		}
		data = rest
		s.load()
		if err := checkMachine(s.steps.Machine); err != nil || s.steps.Machine.unknownRecords > 0 {
			t.Fatalf("%d unknown records, %v", s.steps.Machine.unknownRecords, err)
		}
		if g, ok := lookup[*shareGroup](s.steps.Machine, "g"); ok {
			text := fmt.Sprint(g.epoch, "/", g.assignmentEpoch)
			for _, id := range g.memberIDs() {
				text += fmt.Sprintf(" %s:%d has %d", id, g.members[id].Epoch, g.members[id].Assigned.Count())
			}
			seen[text] = true
		}
	}
	if !seen["3/3 a:3 has 2"] || !seen["4/4 a:4 has 1 b:4 has 1"] || !seen["6/6"] || s.steps.Machine.Groups() != 0 {
		t.Errorf("%d groups at the end, after %v", s.steps.Machine.Groups(), seen)
	}
	kinds := map[grouplog.Kind]bool{}
	err = s.log.Records(0, func(offset int64, key, value []byte) {
		k, err := grouplog.ReadKey(key)
		if err != nil || !bytes.Equal(k.Encode(), key) {
			t.Errorf("key at %d: %+v, %v", offset, k, err)
		}
		if value == nil {
			return
		}
		kinds[k.Kind] = true
		if again := encodeShareAgain(k.Kind, value); !bytes.Equal(again, value) {
			t.Errorf("value of kind %d at %d:\n%x, Kafka's is\n%x", k.Kind, offset, again, value)
		}
		for cut := range len(value) {
			if config := DefaultConfig(); NewMachine(&config).Replay(&coord.Record{Key: key, Value: value[:cut]}) == nil {
				t.Errorf("value of kind %d is accepted with %d of its %d bytes", k.Kind, cut, len(value))
			}
		}
	})
	if err != nil || len(kinds) != 6 {
		t.Errorf("kinds %v, %v", kinds, err)
	}
}

// encodeShareAgain ignores errors, because they show as other bytes.
func encodeShareAgain(kind grouplog.Kind, value []byte) []byte {
	switch kind {
	case grouplog.KindShareGroup:
		v, _ := grouplog.ReadShareGroup(value)
		return v.Encode()
	case grouplog.KindShareMember:
		v, _ := grouplog.ReadShareMember(value)
		return v.Encode()
	case grouplog.KindShareTarget:
		v, _ := grouplog.ReadTarget(value)
		return v.Append(nil)
	case grouplog.KindShareTargetMember:
		v, _ := grouplog.ReadTargetMember(value)
		return targetValue(ownedFrom(v, 0).plain())
	case grouplog.KindShareCurrent:
		v, _ := grouplog.ReadShareCurrent(value)
		return v.Encode()
	}
	v, _ := grouplog.ReadShareTopics(value)
	return v.Encode()
}

// The bounds hold for all shards together, and a shard that is unloaded gives its part back.
func TestBoundsCoverAllShards(t *testing.T) {
	t.Parallel()
	counters := &Counters{}
	shards := [2]*script{newScript(t), newScript(t)}
	for _, s := range shards {
		s.config.Counters = counters
		s.block("config max-groups=1")
	}
	shards[0].block("share-beat a m 0 topics=t")
	if got := shards[1].block("commit b t/0=1"); got != "#1 commit: t/0:error 81\n" || counters.GroupsRefused.Load() != 1 {
		t.Errorf("beyond the bound: %q", got)
	}
	shards[0].steps.End(coord.ErrNotCoordinator)
	if got := shards[1].block("commit b t/0=1"); got != "#2 commit: t/0:ok\n" || counters.members.Load() != 0 {
		t.Errorf("after the other shard has gone: %q, %d members", got, counters.members.Load())
	}
}
