package group

import (
	"bytes"
	"fmt"

	"kaas/coord"
	"kaas/coord/group/grouplog"
	"kaas/internal/contain"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Replay applies one record to the durable half. It is called for every record
// of the log at load and for every record that a request emits.
func (m *Machine) Replay(r *coord.Record) error {
	key := kbin.Reader{Src: r.Key}
	version := key.Int16()
	if !key.Ok() {
		return fmt.Errorf("group: record key of %d bytes", len(r.Key))
	}
	switch version {
	case keyOffsetCommitOld, keyOffsetCommit:
		return m.replayOffset(r)
	case keyGroupMetadata:
		return m.replayGroup(r)
	}
	switch kind := grouplog.Kind(version); {
	case kind.IsConsumer():
		return replayKeyed(m, r, newConsumerGroup, m.decodeConsumer, m.forgetConsumer)
	case kind.IsShare():
		return replayKeyed(m, r, newShareGroup, m.decodeShare, m.forgetShare)
	case kind.IsStreams():
		return replayKeyed(m, r, newStreamsGroup, m.decodeStreams, m.forgetStreams)
	}
	m.unknownRecords++
	return nil
}

// keyedGroup is a consumer, share or streams group, which is stored in many records.
type keyedGroup interface {
	membership
	// part is the footprint of what the record with this key has stored.
	part(grouplog.Key) footprint
}

// replayKeyed applies a record of a keyedGroup. Any value creates the group, and a tombstone for
// an unknown group is ignored. decode returns the effect of a value, so that a damaged one has none.
func replayKeyed[T keyedGroup](
	m *Machine, r *coord.Record, newGroup func(*group) T,
	decode func(grouplog.Key, []byte) (func(T), error), forget func(T, grouplog.Key),
) error {
	key, err := grouplog.ReadKey(r.Key)
	if err != nil {
		return fmt.Errorf("group: %w", err)
	}
	if r.Value == nil {
		if typed, ok := lookup[T](m, key.Group); ok {
			g := m.groups[key.Group]
			before := typed.part(key)
			forget(typed, key)
			typed.measured().replace(before, typed.part(key))
			g.changedIn = r.Batch
			m.replayedRemoval(g)
		}
		return nil
	}
	apply, err := decode(key, r.Value)
	if err != nil {
		return fmt.Errorf("group: %w", err)
	}
	typed := install(m, key.Group, newGroup)
	g := m.groups[key.Group]
	g.changedIn = r.Batch
	before := typed.part(key)
	apply(typed)
	typed.measured().replace(before, typed.part(key))
	g.recount()
	return nil
}

func (m *Machine) replayOffset(r *coord.Record) error {
	var key kmsg.OffsetCommitKey
	var err error
	if r.Value == nil {
		err = key.UnsafeReadFrom(r.Key) // nothing keeps the names of a tombstone
	} else {
		err = key.ReadFrom(r.Key)
	}
	if err != nil {
		return fmt.Errorf("group: offset commit key: %w", err)
	}
	contain.Point("coordinator replay", key.Group)
	if r.Value == nil {
		if g := m.groups[key.Group]; g != nil {
			g.offsets.remove(key.Topic, key.Partition)
			m.replayedRemoval(g)
		}
		return nil
	}
	o, err := decodeOffset(r.Value)
	if err != nil {
		return err
	}
	m.offsetRecords++
	o.order = m.offsetRecords
	g := m.groupOrNew(key.Group)
	if r.InTransaction {
		if g.offsets.setPending(r.ProducerID, key.Topic, key.Partition, o) {
			m.transactions.add(r.ProducerID, r.ProducerEpoch, g)
		} else {
			m.transactions.add(r.ProducerID, r.ProducerEpoch, nil)
		}
	} else {
		g.offsets.set(key.Topic, key.Partition, o)
	}
	g.recount()
	return nil
}

// ReplayMarker makes the offsets of a committed transaction count, or forgets
// those of an aborted one.
func (m *Machine) ReplayMarker(producerID int64, _ int16, commit bool) error {
	for _, g := range m.transactions.end(producerID) {
		g.offsets.endPending(producerID, commit)
		m.replayedRemoval(g)
	}
	return nil
}

// DamageHandler implements coord.Machine.
func (*Machine) DamageHandler() func(offset int64, err error) { return nil }

func (m *Machine) replayGroup(r *coord.Record) error {
	var key kmsg.GroupMetadataKey
	if err := key.ReadFrom(r.Key); err != nil {
		return fmt.Errorf("group: group metadata key: %w", err)
	}
	if r.Value == nil {
		if g := m.groups[key.Group]; g != nil {
			g.recorded, g.loadedValue = false, nil
			g.changedIn = r.Batch
			m.replayedRemoval(g)
		}
		return nil
	}
	live := r.Offset < 0
	if !live {
		// Checked here, so that a damaged record is skipped and the one before it counts.
		if _, err := decodeGroup(r.Value); err != nil {
			return err
		}
	}
	g := m.groupOrNew(key.Group)
	g.recorded = true
	g.changedIn = r.Batch
	if !live {
		g.loadedValue = bytes.Clone(r.Value)
		g.recount()
	}
	return nil
}

// loaded makes the members from the metadata record, if there is one.
func (g *classicGroup) loaded(m *Machine, t *coord.Turn) {
	if g.loadedValue == nil {
		return
	}
	v, err := decodeGroup(g.loadedValue)
	if err != nil {
		panic(fmt.Sprintf("group: a metadata record of %q was readable when it was replayed: %v", g.id, err))
	}
	g.setProtocolType(v.ProtocolType)
	g.generation, g.stateSinceMs = v.Generation, v.CurrentStateTimestamp
	if v.Protocol != nil {
		g.protocol = *v.Protocol
	}
	if v.Leader != nil {
		g.leader = *v.Leader
	}
	for i := range v.Members {
		r := &v.Members[i]
		if _, taken := g.members[r.MemberID]; taken || r.MemberID == unknownMemberID || r.InstanceID != nil && g.static[*r.InstanceID] != "" {
			m.logger.Warn("a group's record has an invalid member, which is skipped", "group", g.id, "member", r.MemberID)
			continue
		}
		mem := m.newMember(g, r.MemberID, r.InstanceID, Client{ID: r.ClientID, Host: r.ClientHost})
		mem.sessionTimeoutMs, mem.rebalanceTimeoutMs = r.SessionTimeoutMillis, r.RebalanceTimeoutMillis
		if mem.rebalanceTimeoutMs < 0 { // the record is older than the field
			mem.rebalanceTimeoutMs = r.SessionTimeoutMillis
		}
		mem.protocols = []grouplog.Protocol{{Name: g.protocol, Metadata: bytes.Clone(r.Subscription)}}
		mem.assignment = bytes.Clone(r.Assignment)
		g.add(mem)
		m.touch(t, mem)
	}
	if g.members[g.leader] == nil {
		g.leader = ""
	}
	if len(g.members) > 0 {
		g.state = stateStable
		g.electAnyLeader()
		g.updateSubscribedTopics()
	}
	if int64(len(g.members)) > int64(m.config.MaxSize) {
		m.prepareRebalance(t, g, "the group that was loaded is larger than group.max.size")
	}
}
