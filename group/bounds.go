package group

import (
	"fmt"
	"sync/atomic"
)

// usage is a machine's part of the groups and members of the broker. Shards do not lock each other
// out, so each of them may take the last free place at the same moment.
type usage struct {
	broker          *Counters
	groups, members int64
}

func (u *usage) add(groups, members int64) {
	u.groups += groups
	u.members += members
	u.broker.groups.Add(groups)
	u.broker.members.Add(members)
}

// recount must follow every change of membership.size.
func (g *group) recount() {
	if size := g.membership.size(); size != g.counted {
		g.usage.add(0, int64(size-g.counted))
		g.counted = size
	}
}

// admitGroup refuses a request that would make a group beyond the broker's bound. Replay does not
// ask, so stored groups always load.
func (m *Machine) admitGroup(id string) *refusal {
	if limit := m.config.MaxGroups; limit > 0 && m.groups[id] == nil && m.counts.groups.Load() >= limit {
		return m.beyondBound(&m.counts.GroupsRefused, id, fmt.Sprintf("the broker has its limit of %d groups; delete unused groups or raise group.coordinator.max.groups", limit))
	}
	return nil
}

// admitMember refuses a new member, or the group that it would make, beyond the broker's bounds.
func (m *Machine) admitMember(groupID string) *refusal {
	if limit := m.config.MaxMembers; limit > 0 && m.counts.members.Load() >= limit {
		return m.beyondBound(&m.counts.MembersRefused, groupID, fmt.Sprintf("the broker has its limit of %d group members; stop unused clients or raise group.coordinator.max.members", limit))
	}
	return m.admitGroup(groupID)
}

// beyondBound also logs, because JoinGroup and OffsetCommit have no field for the message. It does so
// each time that the count doubles.
func (m *Machine) beyondBound(refused *atomic.Int64, groupID, message string) *refusal {
	if n := refused.Add(1); n&(n-1) == 0 {
		m.logger.Warn("a request was refused: "+message, "group", groupID, "refused", n)
	}
	return refuse(codeGroupMaxSizeReached, message)
}
