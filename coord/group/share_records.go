package group

import (
	"kaas/coord"
	"kaas/coord/group/grouplog"
)

// record makes one of the group's records. A nil value makes a tombstone.
func (s *shareGroup) record(kind grouplog.Kind, memberID string, value []byte) coord.Record {
	return coord.Record{Key: grouplog.Key{Kind: kind, Group: s.id, Item: memberID}.Encode(), Value: value}
}

func (s *shareGroup) epochRecord(epoch int32, hash int64) coord.Record {
	return s.record(grouplog.KindShareGroup, "", grouplog.ShareGroup{Epoch: epoch, MetadataHash: hash}.Encode())
}

func (s *shareGroup) assignmentRecord(epoch int32, wallMs int64) coord.Record {
	return s.record(grouplog.KindShareTarget, "", (&grouplog.Target{Epoch: epoch, TimestampMs: wallMs}).Append(nil))
}

func (s *shareGroup) topicsRecord(topics grouplog.ShareTopics) coord.Record {
	return s.record(grouplog.KindSharePartitions, "", topics.Encode())
}

func (s *shareGroup) memberTombstones(id string) []coord.Record {
	return []coord.Record{s.record(grouplog.KindShareCurrent, id, nil), s.record(grouplog.KindShareTargetMember, id, nil), s.record(grouplog.KindShareMember, id, nil)}
}

// tombstones delete a group that has no members.
func (s *shareGroup) tombstones() []coord.Record {
	return []coord.Record{s.record(grouplog.KindShareTarget, "", nil), s.record(grouplog.KindSharePartitions, "", nil), s.record(grouplog.KindShareGroup, "", nil)}
}

func (m *Machine) decodeShare(key grouplog.Key, value []byte) (func(*shareGroup), error) {
	switch key.Kind {
	case grouplog.KindShareGroup:
		v, err := grouplog.ReadShareGroup(value)
		return func(s *shareGroup) { s.epoch, s.metadataHash, s.stateChecked = v.Epoch, v.MetadataHash, false }, err
	case grouplog.KindShareMember:
		v, err := grouplog.ReadShareMember(value)
		return func(s *shareGroup) {
			mem := m.shareMember(s, key.Item)
			s.names.count(mem.Topics, -1)
			s.names.count(v.Topics, 1)
			mem.ShareMember = v
		}, err
	case grouplog.KindShareTarget:
		v, err := grouplog.ReadTarget(value)
		return func(s *shareGroup) {
			s.assignmentEpoch, s.assignmentMs, s.targetsChecked = v.Epoch, v.TimestampMs, false
		}, err
	case grouplog.KindShareTargetMember:
		v, err := grouplog.ReadTargetMember(value)
		return func(s *shareGroup) { s.targets[key.Item] = ownedFrom(v, 0).plain() }, err
	case grouplog.KindShareCurrent:
		v, err := grouplog.ReadShareCurrent(value)
		return func(s *shareGroup) { m.shareMember(s, key.Item).ShareCurrent = v }, err
	default:
		v, err := grouplog.ReadShareTopics(value)
		return func(s *shareGroup) {
			for _, topic := range v {
				m.users.Add(topic.Name, s.group)
			}
			m.unlistShareTopics(s)
			s.topics, s.hadTopics = v, true
			s.targetsChecked, s.stateChecked = false, false
		}, err
	}
}

// unlistShareTopics takes the topics of a share group out of m.users, before they are replaced or go.
func (m *Machine) unlistShareTopics(s *shareGroup) {
	for _, topic := range s.topics {
		m.users.Remove(topic.Name, s.group)
	}
}

// shareMember returns the member, and makes it if there is none.
func (m *Machine) shareMember(s *shareGroup, id string) *shareMember {
	mem := s.members[id]
	if mem == nil {
		mem = &shareMember{id: id}
		mem.session.Fire = func(t *coord.Turn) { m.shareSessionTimer(t, s, mem) }
		s.members[id] = mem
	}
	return mem
}

// forgetShare applies a tombstone. Those of the other kinds are always followed by one of these.
func (m *Machine) forgetShare(s *shareGroup, key grouplog.Key) {
	switch key.Kind {
	case grouplog.KindShareGroup:
		m.unlistShareTopics(s)
		s.membership = m.newClassicGroup(s.group)
	case grouplog.KindShareMember:
		if mem := s.members[key.Item]; mem != nil {
			s.names.count(mem.Topics, -1)
			delete(s.members, mem.id)
		}
	case grouplog.KindShareTargetMember:
		delete(s.targets, key.Item)
	}
}
