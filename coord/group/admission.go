package group

import (
	"errors"

	"kaas/coord"

	"github.com/twmb/franz-go/pkg/kerr"
)

// MemoryAdvice is what clients and the log are told when the share for groups is full.
func MemoryAdvice() string {
	return "the broker's memory for groups is full; delete unused groups, " +
		"lower offsets.retention.minutes or raise the broker's memory limit"
}

// excessBytes is how much the group has taken from the reserve; see coord.Account.Fits.
func (g *group) excessBytes() int64 { return g.countedBytes - g.entitledBytes }

// awaitsFirstMember reports whether the group was made for a join that has not added a member yet.
func (g *group) awaitsFirstMember() bool {
	classic, ok := g.membership.(*classicGroup)
	return ok && len(classic.members) == 0 && !g.recorded && g.offsets.void()
}

// admitBytes asks before a request makes a group larger. Replay does not ask, so stored groups
// always load. What an existing member needs is refused with a retriable error.
func (m *Machine) admitBytes(id string, demand coord.Demand, bytes int64) *refusal {
	var excessBytes int64
	if g := m.groups[id]; g != nil {
		excessBytes = g.excessBytes()
		if g.awaitsFirstMember() {
			demand = coord.NewKey
		}
	} else {
		demand = coord.NewKey
		bytes += groupBytes + textBytes(id)
	}
	switch err := m.usage.memory.Admit(id, demand, bytes, excessBytes); {
	case err == nil:
		return nil
	case errors.Is(err, coord.ErrLoading):
		return refuse(ErrorCode(err), "the broker is loading groups")
	case demand == coord.Progress:
		return refuse(kerr.CoordinatorNotAvailable.Code, MemoryAdvice())
	}
	return refuse(codeGroupMaxSizeReached, MemoryAdvice())
}

// admitTargets asks before the target assignment grows. If it is refused, the members follow the
// old one, and a later heartbeat tries again.
func (m *Machine) admitTargets(g *group, growthBytes int64) *refusal {
	f := g.membership.measured()
	demand := coord.Progress
	if f.targetBytes == 0 {
		demand = coord.NewMember
	}
	return m.admitBytes(g.id, demand, growthBytes-max(f.currentBytes-f.targetBytes, 0))
}

// subscriptionBytes estimates a new member with these topics. The first member of a group also
// brings their partitions.
func (m *Machine) subscriptionBytes(id string, topics []string, topicBytes, partitionBytes int64) int64 {
	bytes := memberBytes + namesBytes(topics)
	if g := m.groups[id]; g != nil && g.membership.occupied() {
		return bytes
	}
	image := m.image()
	for _, name := range topics {
		if partitions := int64(partitionsOf(image, name)); partitions > 0 {
			bytes += topicBytes + partitions*partitionBytes
		}
	}
	return bytes
}

// admitOffset returns the error code for one more offset of a commit. Outside of a transaction,
// replacing an offset is refused only if its metadata grows beyond usualTextBytes.
func (m *Machine) admitOffset(b *commitBatch, topic string, partition int32, o *offset) int16 {
	g := m.groups[b.group]
	bytes := o.bytes() + longIDBytes(b.group)
	if topic != b.lastTopic {
		bytes += offsetTopicBytes + textBytes(topic)
	}
	storedBytes := bytes
	if before, exists := m.offsetOf(b.group, topic, partition); exists {
		storedBytes = 0
		if len(o.metadata) > usualTextBytes {
			storedBytes = max(textBytes(o.metadata)-textBytes(before.metadata), 0)
		}
	}
	if storedBytes > 0 {
		if err := m.admitBytes(b.group, coord.MoreState, b.storedBytes+storedBytes); err != nil {
			if g != nil && err.code == codeGroupMaxSizeReached {
				return codeInvalidCommitSize
			}
			b.refused = err.code
			return err.code
		}
	}
	if b.transactional {
		b.pendingBytes += bytes
		if err := m.admitBytes(b.group, coord.Progress, transactionBytes+b.pendingBytes); err != nil {
			b.refused = err.code
			return err.code
		}
	}
	b.storedBytes += storedBytes
	b.lastTopic = topic
	return 0
}

// longIDBytes is added to each offset. Deleting a group builds all its tombstones at once, and each
// repeats the id.
func longIDBytes(groupID string) int64 { return int64(max(len(groupID)-usualTextBytes, 0)) }
