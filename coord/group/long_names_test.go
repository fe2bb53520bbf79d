package group

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/coord"
	"kaas/coord/coordtest"
	"kaas/internal/limits"
)

// turns returns a machine and a function that runs one event on it and commits the records.
func turns(t *testing.T) (*Machine, func(func(*Machine, *coord.Turn))) {
	config := DefaultConfig()
	config.NewMemberSuffix = func() string { return strings.Repeat("u", 36) }
	steps, err := coord.NewSteps(NewMachine(&config), coordtest.NewLog(), 1, 1)
	if err != nil {
		t.Fatal(err)
	}
	return steps.Machine, func(event func(*Machine, *coord.Turn)) {
		if err := steps.Turn(1, 1, event); err != nil {
			t.Fatal(err)
		}
	}
}

func TestJoinsBeyondTheLimitsChangeNothing(t *testing.T) {
	t.Parallel()
	longest := strings.Repeat("x", limits.GroupMemberIDPrefixBytes)
	for i, c := range []struct {
		client    string
		instance  *string
		protocols int
		code      int16
	}{
		{longest, nil, limits.GroupMemberProtocols, codeMemberIDRequired},
		{longest + "x", nil, 1, codeUnknownServerError},
		{"c", kmsg.StringPtr(longest + "x"), 1, codeUnknownServerError},
		{"c", nil, limits.GroupMemberProtocols + 1, codeInconsistentProtocol},
	} {
		m, turn := turns(t)
		request := &kmsg.JoinGroupRequest{Version: 5, Group: "g", SessionTimeoutMillis: 10_000, InstanceID: c.instance, ProtocolType: "p",
			Protocols: make([]kmsg.JoinGroupRequestProtocol, c.protocols)}
		answer := &kmsg.JoinGroupResponse{}
		turn(func(m *Machine, turn *coord.Turn) {
			m.JoinGroup(turn, Client{ID: c.client}, request, func(r *kmsg.JoinGroupResponse) { answer = r })
		})
		if answer.ErrorCode != c.code || len(answer.MemberID) > limits.StringBytes || (m.Groups() > 0) != (c.code == codeMemberIDRequired) {
			t.Errorf("case %d: code %d, a member id of %d bytes, %d groups", i, answer.ErrorCode, len(answer.MemberID), m.Groups())
		}
	}
}

// Each tombstone repeats the group id, so those of this group need several batches.
func TestGroupWithTheLongestIDIsDeleted(t *testing.T) {
	t.Parallel()
	m, turn := turns(t)
	id := strings.Repeat("g", limits.StringBytes)
	for partition := range int32(100) {
		request := &kmsg.OffsetCommitRequest{Version: 8, Group: id, Generation: -1,
			Topics: []kmsg.OffsetCommitRequestTopic{{Topic: "t", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Partition: partition}}}}}
		turn(func(m *Machine, turn *coord.Turn) { m.OffsetCommit(turn, request, func(*kmsg.OffsetCommitResponse) {}) })
	}
	if m.Groups() != 1 {
		t.Fatal("nothing was committed")
	}
	turn(func(m *Machine, turn *coord.Turn) { m.DeleteGroup(turn, id, func(int16) {}) })
	if m.Groups() != 0 {
		t.Error("the group is still there")
	}
}

func TestExpensiveRegexIsRefusedWithItsLimit(t *testing.T) {
	t.Parallel()
	m, turn := turns(t)
	request := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	request.Version, request.Group, request.MemberID, request.RebalanceTimeoutMillis = 1, "g", "m", 30_000
	request.Topics, request.SubscribedTopicRegex = []kmsg.ConsumerGroupHeartbeatRequestTopic{}, kmsg.StringPtr("(?i)"+strings.Repeat(`[B-\x{1e942}]`, 400))
	answer := &kmsg.ConsumerGroupHeartbeatResponse{}
	turn(func(m *Machine, turn *coord.Turn) {
		m.ConsumerHeartbeat(turn, Client{}, request, nil, func(r *kmsg.ConsumerGroupHeartbeatResponse) { answer = r })
	})
	if answer.ErrorCode != codeInvalidRegularExpression || !strings.Contains(*answer.ErrorMessage, fmt.Sprint(limits.RegexFoldedRunes)) || m.Groups() != 0 {
		t.Errorf("code %d, %d groups", answer.ErrorCode, m.Groups())
	}
}
