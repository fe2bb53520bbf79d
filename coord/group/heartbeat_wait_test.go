package group

import (
	"testing"

	"kaas/coord"
	"kaas/internal/testkit/testutil"

	"github.com/twmb/franz-go/pkg/kmsg"
)

type beatSender func(m *Machine, t *coord.Turn, group, member string, epoch int32, done func(code int16, epoch int32))

var beatSenders = map[string]beatSender{
	typeConsumer: func(m *Machine, t *coord.Turn, group, member string, epoch int32, done func(int16, int32)) {
		req := &kmsg.ConsumerGroupHeartbeatRequest{
			Version: 1, Group: group, MemberID: member, MemberEpoch: epoch, RebalanceTimeoutMillis: 30_000,
			SubscribedTopicRegex: new("t.*"), Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
		}
		all := func(string) bool { return true }
		m.ConsumerHeartbeat(t, Client{}, req, all, func(r *kmsg.ConsumerGroupHeartbeatResponse) { done(r.ErrorCode, r.MemberEpoch) })
	},
	typeShare: func(m *Machine, t *coord.Turn, group, member string, epoch int32, done func(int16, int32)) {
		req := &kmsg.ShareGroupHeartbeatRequest{GroupID: group, MemberID: member, MemberEpoch: epoch, SubscribedTopicNames: []string{"t"}}
		m.ShareHeartbeat(t, Client{}, req, func(r *kmsg.ShareGroupHeartbeatResponse) { done(r.ErrorCode, r.MemberEpoch) })
	},
	typeStreams: func(m *Machine, t *coord.Turn, group, member string, epoch int32, done func(int16, int32)) {
		req := &kmsg.StreamsGroupHeartbeatRequest{Version: 1, Group: group, MemberID: member, MemberEpoch: epoch, RebalanceTimeoutMillis: -1}
		if epoch == epochJoin {
			req = streamsJoinRequest(group, member, member, testTopology("stateful", 0))
		}
		m.StreamsHeartbeat(t, Client{}, req, func(r *kmsg.StreamsGroupHeartbeatResponse, _ []kmsg.TopicInfo) { done(r.ErrorCode, r.MemberEpoch) })
	},
}

// stalledShard has the stable group g with the member a, on a log that has stopped committing.
type stalledShard struct {
	*script
	sender     beatSender
	epochs     map[string]int32 // by member
	unanswered int
}

func newStalledShard(t *testing.T, sender beatSender) *stalledShard {
	s := &stalledShard{script: newScript(t), sender: sender, epochs: map[string]int32{}}
	s.image = testImage(map[string]string{"t": "2", "c": "2"})
	for range 4 {
		s.nowMs += 5_000
		s.send("g", "a")
		s.runStore(words{})
	}
	s.log.Hold()
	return s
}

func (s *stalledShard) send(group, member string) {
	s.unanswered++
	s.turn(func(m *Machine, t *coord.Turn) {
		s.sender(m, t, group, member, s.epochs[member], func(code int16, epoch int32) {
			if code != 0 {
				s.t.Fatalf("member %s got error %d", member, code)
			}
			s.epochs[member] = epoch
			s.unanswered--
		})
	})
}

func (s *stalledShard) emitOffset(group string) {
	s.turn(func(_ *Machine, t *coord.Turn) {
		testutil.Must(s.t, t.Emit(offsetRecord(group, "t", 0, &offset{commitMs: t.WallMs, expireMs: noExpiry})))
		t.Reply(func(error) {})
	})
}

func (s *stalledShard) wantUnanswered(n int) {
	s.t.Helper()
	s.turn()
	if s.unanswered != n {
		s.t.Fatalf("at %d ms, %d heartbeats wait, want %d", s.nowMs, s.unanswered, n)
	}
}

var stalledCases = map[string]func(s *stalledShard){
	"not for offsets or other groups": func(s *stalledShard) {
		s.emitOffset("g")
		s.emitOffset("other")
		s.send("h", "b")
		for range 720 { // an hour, which outlasts sessions and all periodic work
			s.nowMs += 5_000
			s.send("g", "a")
			s.wantUnanswered(1)
		}
	},
	"for a join and nothing later": func(s *stalledShard) {
		s.send("g", "b")
		s.send("g", "a")
		changes := s.log.Uncommitted()
		s.emitOffset("other")
		s.send("g", "a")
		s.wantUnanswered(3)
		s.log.CommitSome(changes)
		s.wantUnanswered(0)
	},
	"for the loaded tail": func(s *stalledShard) {
		s.emitOffset("other")
		s.steps.End(coord.ErrNotCoordinator)
		s.load()
		s.send("g", "a")
		s.wantUnanswered(1)
	},
	"for a group that is made again": func(s *stalledShard) {
		s.epochs["a"] = epochLeave
		s.send("g", "a")
		s.wantUnanswered(1)
		s.turn(func(m *Machine, t *coord.Turn) { m.removeGroup(t, m.groups["g"], func(int16) {}) })
		if s.steps.Machine.Groups() != 0 {
			s.t.Fatal("the group was not deleted")
		}
		deletion := s.log.Uncommitted()
		s.send("g", "b")
		s.wantUnanswered(2)
		s.log.CommitSome(deletion)
		s.wantUnanswered(1)
	},
}

func TestHeartbeatWaits(t *testing.T) {
	t.Parallel()
	for protocol, sender := range beatSenders {
		for name, run := range stalledCases {
			t.Run(protocol+"/"+name, func(t *testing.T) {
				t.Parallel()
				s := newStalledShard(t, sender)
				run(s)
				s.log.Commit()
				s.wantUnanswered(0)
			})
		}
	}
}
