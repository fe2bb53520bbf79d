package coordinators

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/coord"
	"kaas/group"
)

// Member is a member of a group of either protocol.
type Member struct {
	ID, ClientID, Host string
	InstanceID         *string
	// Assigned has the partitions by topic. It is empty if the members are not consumers.
	Assigned map[string][]int32
}

// Members returns the members of a group without asking the authorizer. It blocks, and returns
// NOT_COORDINATOR if another broker has the group.
func (c *Coordinators) Members(ctx context.Context, groupID string) ([]Member, error) {
	// The answers are converted on this goroutine, so that the shard does not wait for that.
	consumer, classic := make(chan *kmsg.ConsumerGroupDescribeResponseGroup, 1), make(chan *kmsg.DescribeGroupsResponseGroup, 1)
	c.groups.submit(groupID, func(m *group.Machine, t *coord.Turn) {
		m.DescribeGroup(t, groupID, 0, func(g *kmsg.DescribeGroupsResponseGroup) { classic <- g })
	}, func(code int16) { classic <- describeGroupError(groupID, code) })
	select {
	case g := <-classic:
		if g.ErrorCode != 0 || len(g.Members) > 0 {
			return classicMembers(g), kerr.ErrorForCode(g.ErrorCode)
		}
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	c.groups.submit(groupID, func(m *group.Machine, t *coord.Turn) {
		m.DescribeConsumerGroup(t, groupID, func(g *kmsg.ConsumerGroupDescribeResponseGroup) { consumer <- g })
	}, func(code int16) { consumer <- group.DescribeConsumerError(groupID, code) })
	select {
	case g := <-consumer:
		if g.ErrorCode == kerr.GroupIDNotFound.Code || g.ErrorCode == kerr.InvalidGroupID.Code {
			return nil, nil
		}
		return consumerMembers(g), kerr.ErrorForCode(g.ErrorCode)
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func classicMembers(g *kmsg.DescribeGroupsResponseGroup) (members []Member) {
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
	return members
}

func consumerMembers(g *kmsg.ConsumerGroupDescribeResponseGroup) (members []Member) {
	for _, m := range g.Members {
		assigned := map[string][]int32{}
		for _, t := range m.Assignment.TopicPartitions {
			assigned[t.Topic] = t.Partitions
		}
		members = append(members, Member{m.MemberID, m.ClientID, m.ClientHost, m.InstanceID, assigned})
	}
	return members
}
