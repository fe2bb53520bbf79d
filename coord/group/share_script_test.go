package group

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"kaas/coord"
	"kaas/coord/group/assignor"
	"kaas/coord/share"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// slowStore is a share coordinator whose calls wait until the test runs them.
type slowStore struct {
	share.MemoryStore
	calls  []slowCall
	posted []func(*Machine, *coord.Turn)
}

type slowCall struct {
	key   share.Key
	text  string
	apply func(done func(*kerr.Error))
	done  func(*kerr.Error)
}

func newSlowStore(config *Config) *slowStore {
	s := &slowStore{}
	config.Share.State = func() share.Store { return s }
	config.Share.Post = func(_ string, event func(*Machine, *coord.Turn)) { s.posted = append(s.posted, event) }
	return s
}

func (s *slowStore) Initialize(key share.Key, epoch int32, offset int64, done func(*kerr.Error)) {
	s.calls = append(s.calls, slowCall{key, fmt.Sprintf("initialize epoch=%d offset=%d", epoch, offset), func(done func(*kerr.Error)) { s.MemoryStore.Initialize(key, epoch, offset, done) }, done})
}

func (s *slowStore) Delete(key share.Key, done func(*kerr.Error)) {
	s.calls = append(s.calls, slowCall{key, "delete", func(done func(*kerr.Error)) { s.MemoryStore.Delete(key, done) }, done})
}

func (s *slowStore) next() slowCall {
	call := s.calls[0]
	s.calls = s.calls[1:]
	return call
}

func (s *slowStore) takePosted() []func(*Machine, *coord.Turn) {
	posted := s.posted
	s.posted = nil
	return posted
}

// state is nil for a partition that is not initialized.
func (s *slowStore) state(key share.Key) (found *share.State) {
	s.Read(key, 0, func(state share.State, err *kerr.Error) {
		if err == nil {
			found = &state
		}
	})
	return found
}

func (s *script) shareCommands() map[string]func(words) {
	return map[string]func(words){
		"share-beat": s.shareBeat, "share-show": s.shareShow, "share-alter": s.shareAlter, "share-delete": s.shareDelete, "store": s.runStore,
	}
}

// share-beat GROUP MEMBER EPOCH topics=a,b rack=
func (s *script) shareBeat(w words) {
	epoch, _ := strconv.ParseInt(w.arg(2), 10, 32)
	req := &kmsg.ShareGroupHeartbeatRequest{GroupID: strings.Trim(w.arg(0), `"`), MemberID: strings.Trim(w.arg(1), `"`), MemberEpoch: int32(epoch), RackID: w.pointer("rack")}
	if _, ok := w.named["topics"]; ok {
		req.SubscribedTopicNames = append([]string{}, w.list("topics")...)
	}
	n := s.request()
	s.turn(func(m *Machine, t *coord.Turn) {
		m.ShareHeartbeat(t, Client{ID: "c", Host: "/127.0.0.1"}, req, func(r *kmsg.ShareGroupHeartbeatResponse) {
			if r.ErrorCode != 0 {
				s.printf("#%d share-beat: %s", n, errorName(r.ErrorCode))
				return
			}
			text := fmt.Sprintf("member=%s epoch=%d", *r.MemberID, r.MemberEpoch)
			if r.HeartbeatIntervalMillis != s.config.Share.HeartbeatIntervalMs && epoch >= 0 {
				text += fmt.Sprintf(" every %d ms", r.HeartbeatIntervalMillis)
			}
			if r.Assignment != nil {
				text += " has " + s.partitionsText(shareAssignment(r))
			}
			s.printf("#%d share-beat: %s", n, text)
		})
	})
}

func shareAssignment(r *kmsg.ShareGroupHeartbeatResponse) assignor.Partitions {
	p := assignor.Partitions{}
	for _, topic := range r.Assignment.TopicPartitions {
		p[topic.TopicID] = topic.Partitions
	}
	return p
}

func errorName(code int16) string {
	if code == 0 {
		return "ok"
	}
	return kerr.TypedErrorForCode(code).Message
}

// share-show GROUP: what ShareGroupDescribe says, and what the group knows of its state.
func (s *script) shareShow(w words) {
	n := s.request()
	s.turn(func(m *Machine, t *coord.Turn) {
		m.DescribeShareGroup(t, w.arg(0), func(r *kmsg.ShareGroupDescribeResponseGroup) {
			if r.ErrorCode != 0 {
				s.printf("#%d share-show: %s", n, errorName(r.ErrorCode))
				return
			}
			s.printf("#%d share-show: %s epoch=%d assignment=%d", n, r.GroupState, r.GroupEpoch, r.AssignmentEpoch)
			for _, mem := range r.Members {
				p := assignor.Partitions{}
				for _, topic := range mem.Assignment.TopicPartitions {
					p[topic.TopicID] = topic.Partitions
				}
				s.printf("  %s epoch=%d %v has %s", mem.MemberID, mem.MemberEpoch, mem.SubscribedTopicNames, s.partitionsText(p))
			}
			g, _ := lookup[*shareGroup](m, w.arg(0))
			for _, id := range g.topics.Sorted() {
				s.printf("  %+v", g.topics[id])
			}
		})
	})
}

// share-alter GROUP topic/partition=offset…
func (s *script) shareAlter(w words) {
	req := &kmsg.AlterShareGroupOffsetsRequest{GroupID: strings.Trim(w.arg(0), `"`)}
	for _, arg := range w.args[1:] {
		topic := committedTopic(arg)
		req.Topics = append(req.Topics, kmsg.AlterShareGroupOffsetsRequestTopic{Topic: topic.Topic,
			Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{Partition: topic.Partitions[0].Partition, StartOffset: topic.Partitions[0].Offset}}})
	}
	n := s.request()
	s.turn(func(m *Machine, t *coord.Turn) {
		m.AlterShareOffsets(t, req, func(r *kmsg.AlterShareGroupOffsetsResponse) {
			text := errorName(r.ErrorCode)
			for _, topic := range r.Topics {
				text += fmt.Sprintf(" %s/%d:%s", topic.Topic, topic.Partitions[0].Partition, errorName(topic.Partitions[0].ErrorCode))
			}
			s.printf("#%d share-alter: %s", n, text)
		})
	})
}

// share-delete GROUP TOPIC…
func (s *script) shareDelete(w words) {
	req := &kmsg.DeleteShareGroupOffsetsRequest{GroupID: w.arg(0)}
	for _, topic := range w.args[1:] {
		req.Topics = append(req.Topics, kmsg.DeleteShareGroupOffsetsRequestTopic{Topic: topic})
	}
	n := s.request()
	s.turn(func(m *Machine, t *coord.Turn) {
		m.DeleteShareOffsets(t, req, func(r *kmsg.DeleteShareGroupOffsetsResponse) {
			text := errorName(r.ErrorCode)
			for _, topic := range r.Topics {
				text += fmt.Sprintf(" %s:%s", topic.Topic, errorName(topic.ErrorCode))
			}
			s.printf("#%d share-delete: %s", n, text)
		})
	})
}

// store [fail=PARTITION|all]: the share coordinator answers, until nothing more is asked.
func (s *script) runStore(w words) {
	for len(s.store.calls) > 0 {
		for len(s.store.calls) > 0 {
			call := s.store.next()
			done := func(err *kerr.Error) {
				code, _ := wireError(err)
				s.printf("store: %s %s %s: %s", call.key.Group, s.partitionsText(assignor.Partitions{call.key.TopicID: {call.key.Partition}}), call.text, errorName(code))
				call.done(err)
			}
			if fail := w.get("fail", ""); fail == "all" || fail == fmt.Sprint(call.key.Partition) {
				done(kerr.CoordinatorNotAvailable)
			} else {
				call.apply(done)
			}
		}
		s.turn(s.store.takePosted()...)
	}
}

// checkShare holds what is true of a share group between two events.
func checkShare(s *shareGroup) error {
	names := subscriptions{}
	for id, mem := range s.members {
		names.count(mem.Topics, 1)
		if !mem.session.Active() || mem.Epoch > s.assignmentEpoch || s.assignmentEpoch > s.epoch {
			return fmt.Errorf("group %s: member %s in epoch %d, assignment %d, group %d, session %v", s.id, id, mem.Epoch, s.assignmentEpoch, s.epoch, mem.session.Active())
		}
	}
	if !reflect.DeepEqual(names, s.names) {
		return fmt.Errorf("group %s: names are %v, counted %v", s.id, names, s.names)
	}
	if slices.ContainsFunc(slices.Collect(maps.Keys(s.targets)), func(id string) bool { return s.members[id] == nil }) {
		return fmt.Errorf("group %s: a target of somebody who is no member: %v", s.id, s.targets)
	}
	return nil
}

// checkUsage compares what the machine has added to the broker's counts with what it holds.
func checkUsage(m *Machine) error {
	var members int64
	for _, g := range m.groups {
		members += int64(g.membership.size())
	}
	if m.usage.groups != int64(len(m.groups)) || m.usage.members != members {
		return fmt.Errorf("%d groups with %d members are counted as %d with %d", len(m.groups), members, m.usage.groups, m.usage.members)
	}
	return nil
}
