package coordinators

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/coord"
	"kaas/coord/group"
	"kaas/coord/group/assignor"
)

// Member is a member of a group of any type.
type Member struct {
	ID, ClientID, Host string
	InstanceID         *string
	// Assigned has the partitions by topic. It is empty if the members are not consumers.
	Assigned map[string][]int32
}

// Members returns the members of a group without asking the authorizer. It blocks, and returns
// NOT_COORDINATOR if another broker has the group.
func (c *Coordinators) Members(ctx context.Context, groupID string) ([]Member, error) {
	// Each type has its own description, and those of the other types have no members. They are converted
	// on this goroutine, so that the shard does not wait for that.
	const types = 4
	answers := make(chan func() ([]Member, int16), types+1) // a panic adds a refusal
	c.groups.submit(groupID, func(m *group.Machine, t *coord.Turn) {
		m.DescribeGroup(t, groupID, 0, converted(answers, classicMembers))
		m.DescribeConsumerGroup(t, groupID, converted(answers, consumerMembers))
		m.DescribeShareGroup(t, groupID, converted(answers, shareMembers))
		m.DescribeStreamsGroup(t, groupID, converted(answers, streamsMembers))
	}, func(code int16) { answers <- func() ([]Member, int16) { return nil, code } })
	for range types {
		select {
		case convert := <-answers:
			if members, code := convert(); len(members) > 0 || code != 0 && code != kerr.GroupIDNotFound.Code && code != kerr.InvalidGroupID.Code {
				return members, kerr.ErrorForCode(code)
			}
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	return nil, nil
}

func converted[G any](answers chan<- func() ([]Member, int16), convert func(G) ([]Member, int16)) func(G) {
	return func(g G) { answers <- func() ([]Member, int16) { return convert(g) } }
}

func classicMembers(g *kmsg.DescribeGroupsResponseGroup) (members []Member, code int16) {
	for _, m := range g.Members {
		assigned := map[string][]int32{}
		// The assignment is the leader's bytes, and is missing during the first rebalance.
		var assignment kmsg.ConsumerMemberAssignment
		if g.ProtocolType == "consumer" && assignment.ReadFrom(m.MemberAssignment) == nil {
			for _, t := range assignment.Topics {
				assigned[t.Topic] = t.Partitions
			}
		}
		members = append(members, Member{m.MemberID, m.ClientID, m.ClientHost, m.InstanceID, assigned})
	}
	return members, g.ErrorCode
}

func consumerMembers(g *kmsg.ConsumerGroupDescribeResponseGroup) (members []Member, code int16) {
	for _, m := range g.Members {
		assigned := map[string][]int32{}
		for _, t := range m.Assignment.TopicPartitions {
			assigned[t.Topic] = t.Partitions
		}
		members = append(members, Member{m.MemberID, m.ClientID, m.ClientHost, m.InstanceID, assigned})
	}
	return members, g.ErrorCode
}

func shareMembers(g *kmsg.ShareGroupDescribeResponseGroup) (members []Member, code int16) {
	for _, m := range g.Members {
		assigned := map[string][]int32{}
		for _, t := range m.Assignment.TopicPartitions {
			assigned[t.Topic] = t.Partitions
		}
		members = append(members, Member{m.MemberID, m.ClientID, m.ClientHost, nil, assigned})
	}
	return members, g.ErrorCode
}

func streamsMembers(g *kmsg.StreamsGroupDescribeResponseGroup) (members []Member, code int16) {
	for _, m := range g.Members {
		members = append(members, Member{m.MemberID, m.ClientID, m.ClientHost, m.InstanceID, assignor.TaskPartitions(g.Topology, m.Assignment.ActiveTasks)})
	}
	return members, g.ErrorCode
}
