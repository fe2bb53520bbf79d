package group

import (
	"maps"
	"slices"

	"kaas/coord"
	"kaas/coord/group/assignor"
	"kaas/coord/group/grouplog"
	"kaas/coord/share"
	"kaas/meta"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// ShareConfig is the part of Config for share groups.
type ShareConfig struct {
	SessionTimeoutMs     int32 // group.share.session.timeout.ms
	HeartbeatIntervalMs  int32 // group.share.heartbeat.interval.ms
	AssignmentIntervalMs int32 // group.share.assignment.interval.ms
	MaxSize              int32 // group.share.max.size
	// StateTimeoutMs is how long a change of share state may take (group.share.initialize.retry.interval.ms).
	StateTimeoutMs int32
	// Bounds of a group's own values.
	SessionTimeout, HeartbeatInterval, AssignmentInterval Bounds

	// State returns the share coordinator.
	State func() share.Store
	// Post runs an event on the shard of a group. It is called on any goroutine, must not block, and may
	// lose the event.
	Post func(groupID string, event func(*Machine, *coord.Turn))
}

// shareGroup is a group of share consumers (KIP-932). Members do not own partitions, so each takes its
// target at once. The group has no committed offsets: the share coordinator keeps its progress.
type shareGroup struct {
	*group
	footprint
	noClassicMembers

	// Durable: changed by Replay only.
	epochs
	members map[string]*shareMember
	names   subscriptions
	targets map[string]assignor.Partitions
	topics  grouplog.ShareTopics
	// hadTopics stays set when the last of them goes.
	hadTopics bool

	// These let a heartbeat skip the work that grows with the group. seen is the image that the hash was
	// compared with. Records that can change the outcome reset the flags.
	seen                         *meta.Image
	targetsChecked, stateChecked bool
	// unverified topics were loaded. A restored backup may list partitions whose state it does not have.
	unverified map[assignor.TopicID]bool
	// initializeAtMs delays the next attempt after a failure.
	initializeAtMs int64
}

type shareMember struct {
	id string
	grouplog.ShareMember
	grouplog.ShareCurrent
	session session
}

// newShareGroup begins in epoch 1, as in Kafka.
func newShareGroup(of *group) *shareGroup {
	return &shareGroup{
		group: of, epochs: epochs{epoch: newConsumerEpoch, assignmentEpoch: newConsumerEpoch},
		members: map[string]*shareMember{}, names: subscriptions{}, targets: map[string]assignor.Partitions{}, topics: grouplog.ShareTopics{},
	}
}

func (s *shareGroup) summary() summary {
	state := consumerEmpty
	if s.occupied() {
		state = consumerStable
	}
	return summary{groupType: typeShare, protocolType: typeShare, state: state, members: len(s.members)}
}

func (s *shareGroup) size() int       { return len(s.members) }
func (s *shareGroup) occupied() bool  { return len(s.members) > 0 }
func (s *shareGroup) installed() bool { return s.membership == s }

func (s *shareGroup) memberIDs() []string { return slices.Sorted(maps.Keys(s.members)) }

func (s *shareGroup) loaded(m *Machine, t *coord.Turn) {
	s.unverified = make(map[assignor.TopicID]bool, len(s.topics))
	for id := range s.topics {
		s.unverified[id] = true
	}
	for _, id := range s.memberIDs() {
		m.touchShare(t, s, s.members[id])
	}
}

func (s *shareGroup) admitCommit(*Machine, *coord.Turn, *kmsg.OffsetCommitRequest) int16 {
	return codeGroupIDNotFound
}

func (s *shareGroup) checkTxnCommit(*Machine, *kmsg.TxnOffsetCommitRequest) int16 {
	return codeGroupIDNotFound
}

// checkFetch lets OffsetFetch find no offsets, as for a group that does not exist.
func (s *shareGroup) checkFetch(*string, int32) int16           { return 0 }
func (s *shareGroup) checkOffsetDelete() int16                  { return codeGroupIDNotFound }
func (s *shareGroup) subscribesTo(topic string) bool            { return s.names[topic] > 0 }
func (s *shareGroup) retainedSince(string, int64) (int64, bool) { return 0, false }

func (g *group) isShare() bool {
	_, ok := g.membership.(*shareGroup)
	return ok
}

// findShare returns the share group. With create, a group that does not exist is an empty stand-in, until
// its first record makes the group.
func (m *Machine) findShare(id string, create bool) (*shareGroup, *refusal) {
	if s, ok := lookup[*shareGroup](m, id); ok {
		return s, nil
	}
	if create && m.groups[id] == nil {
		return newShareGroup(&group{id: id}), m.admitGroup(id)
	}
	return nil, refuse(codeGroupIDNotFound, *m.notOfType(id, typeShare))
}

// DescribeShareGroup shows one share group. The handler adds the authorized operations and hides topics.
func (m *Machine) DescribeShareGroup(t *coord.Turn, id string, done func(*kmsg.ShareGroupDescribeResponseGroup)) {
	failed := func(code int16) *kmsg.ShareGroupDescribeResponseGroup {
		r := kmsg.NewShareGroupDescribeResponseGroup()
		r.GroupID, r.ErrorCode = id, code
		return &r
	}
	r := failed(0)
	s, err := m.findShare(id, false)
	if err != nil {
		r.ErrorCode, r.ErrorMessage = err.code, &err.message
		done(r)
		return
	}
	r.GroupState, r.GroupEpoch, r.AssignmentEpoch, r.Assignor = s.summary().state, s.epoch, s.assignmentEpoch, assignor.NameSimple
	image := m.image()
	for _, memberID := range s.memberIDs() {
		mem := s.members[memberID]
		described := kmsg.ShareGroupDescribeResponseGroupMember{
			MemberID: mem.id, RackID: mem.RackID, MemberEpoch: mem.Epoch, ClientID: mem.ClientID, ClientHost: mem.ClientHost, SubscribedTopicNames: mem.Topics,
		}
		for _, topic := range describeAssignment(mem.Assigned, image).TopicPartitions {
			described.Assignment.TopicPartitions = append(described.Assignment.TopicPartitions,
				kmsg.ShareGroupDescribeResponseGroupMemberAssignmentTopicPartition{TopicID: topic.TopicID, Topic: topic.Topic, Partitions: topic.Partitions})
		}
		r.Members = append(r.Members, described)
	}
	reply(t, done, r, failed)
}
