package group

import (
	"fmt"
	"sync/atomic"

	"kaas/coord"
)

// usage is a machine's part of the groups and members of the broker. Shards do not lock each other
// out, so each of them may take the last free place at the same moment.
type usage struct {
	broker          *Counters
	groups, members int64
	memory          *coord.Account
}

func (u *usage) add(groups, members int64) {
	u.groups += groups
	u.members += members
	u.broker.groups.Add(groups)
	u.broker.members.Add(members)
}

// recount must follow every change of the offsets, of membership.size or of the footprint.
func (g *group) recount() {
	if g.usage == nil {
		return // it was dropped, and a transaction still lists it
	}
	size, f := g.membership.size(), g.membership.measured()
	emptied := size == 0 && g.counted > 0
	if size != g.counted {
		g.usage.add(0, int64(size-g.counted))
		g.counted = size
	}
	transientBytes := f.membersBytes + max(f.targetBytes, f.currentBytes) + g.offsets.pendingBytes
	if size > 0 {
		transientBytes += memberMapsBytes
	}
	bytes := groupBytes + textBytes(g.id) + coord.TextBytes(len(g.loadedValue)) +
		f.storedBytes + g.offsets.committedBytes + transientBytes
	memory := g.usage.memory
	memory.Add(bytes-g.countedBytes, transientBytes-g.transientBytes)
	g.countedBytes, g.transientBytes = bytes, transientBytes
	if memory.Loading() || bytes > g.entitledBytes && !memory.InReserve() {
		g.entitledBytes = bytes
	}

	bytes -= g.offsets.pendingBytes
	g.mostBytes = max(g.mostBytes, bytes)
	halved := bytes < g.mostBytes/2 && !g.deleting
	if halved {
		g.mostBytes = bytes
		g.offsets.shrink()
	}
	if halved || emptied {
		g.membership.shrink()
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
func (m *Machine) admitMember(groupID string, bytes int64) *refusal {
	if limit := m.config.MaxMembers; limit > 0 && m.counts.members.Load() >= limit {
		return m.beyondBound(&m.counts.MembersRefused, groupID, fmt.Sprintf("the broker has its limit of %d group members; stop unused clients or raise group.coordinator.max.members", limit))
	}
	if err := m.admitGroup(groupID); err != nil {
		return err
	}
	return m.admitBytes(groupID, coord.NewMember, bytes)
}

// beyondBound also logs, because JoinGroup and OffsetCommit have no field for the message. It does so
// each time that the count doubles.
func (m *Machine) beyondBound(refused *atomic.Int64, groupID, message string) *refusal {
	if n := refused.Add(1); n&(n-1) == 0 {
		m.logger.Warn("a request was refused: "+message, "group", groupID, "refused", n)
	}
	return refuse(codeGroupMaxSizeReached, message)
}
