package group

import (
	"fmt"
	"maps"

	"kaas/coord"
	"kaas/meta"
)

// SaveOffsets passes done the committed offsets of all groups for these topics, by topic id.
func (m *Machine) SaveOffsets(t *coord.Turn, topics map[meta.UUID]string, done func(map[meta.UUID][]meta.CommittedOffset, error)) {
	saved := map[meta.UUID][]meta.CommittedOffset{}
	for id, name := range topics {
		for g := range m.users.Values(name) {
			for _, o := range g.offsets.topics[name].all() {
				if sameTopic(o.topicID, id) {
					saved[id] = append(saved[id], meta.CommittedOffset{
						Group: g.id, Partition: o.partition, Offset: o.offset, LeaderEpoch: o.leaderEpoch, Metadata: o.metadata,
					})
				}
			}
		}
	}
	t.Reply(func(err error) { done(saved, err) })
}

// HasPendingOffsets reports whether an open transaction has an offset of one of these topics.
func (m *Machine) HasPendingOffsets(topics map[meta.UUID]string) bool {
	for _, name := range topics {
		for g := range m.users.Values(name) {
			for _, pending := range g.offsets.pending {
				if pending[name] != nil {
					return true
				}
			}
		}
	}
	return false
}

// RestoreOffsets commits saved offsets of a topic again, and calls done when they are durable. An offset that
// the group has for this topic id stays, so a repeated call changes nothing. Their retention starts again.
func (m *Machine) RestoreOffsets(t *coord.Turn, topic string, id meta.UUID, saved []meta.CommittedOffset, done func(error)) {
	// A sweep that is still deleting this topic's offsets would delete the restored ones too.
	for len(m.sweeps.queue) > 0 {
		m.sweep(t)
	}
	for _, s := range saved {
		if g := m.groups[s.Group]; g != nil {
			if o, ok := g.offsets.get(topic, s.Partition); ok && sameTopic(o.topicID, id) || g.isShare() {
				continue
			}
		}
		o := offset{offset: s.Offset, leaderEpoch: s.LeaderEpoch, metadata: s.Metadata, commitMs: t.WallMs, expireMs: noExpiry, topicID: id}
		if before, _ := m.offsetOf(s.Group, topic, s.Partition); before.kept() && before.offset == s.Offset {
			o.mark = before.mark // the trash does not store marks
		}
		if err := t.Emit(offsetRecord(s.Group, topic, s.Partition, &o)); err != nil {
			done(fmt.Errorf("offset of group %q: %w", s.Group, err))
			return
		}
	}
	m.usage.memory.Loaded() // refusing would lose them
	t.Reply(done)
}

// DropOffsets is TopicsDeleted for names by topic id. It calls done when the deletion is durable.
func (m *Machine) DropOffsets(t *coord.Turn, topics map[meta.UUID]string, done func(error)) {
	for left := maps.Clone(topics); len(left) > 0; {
		byName := map[string][16]byte{} // a name that several ids have had needs several rounds
		for id, name := range left {
			if _, taken := byName[name]; !taken {
				byName[name] = id
				delete(left, id)
			}
		}
		m.TopicsDeleted(t, byName)
	}
	for len(m.sweeps.queue) > 0 {
		m.sweep(t)
	}
	t.Reply(done)
}
