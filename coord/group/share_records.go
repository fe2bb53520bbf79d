package group

import (
	"fmt"

	"kaas/coord"
	"kaas/coord/group/consumerlog"
	"kaas/coord/group/sharelog"
)

// record makes one of the group's records. A nil value makes a tombstone.
func (s *shareGroup) record(kind sharelog.Kind, memberID string, value []byte) coord.Record {
	return coord.Record{Key: sharelog.Key{Kind: kind, Group: s.id, Member: memberID}.Encode(), Value: value}
}

func (s *shareGroup) epochRecord(epoch int32, hash int64) coord.Record {
	return s.record(sharelog.KindGroup, "", sharelog.Group{Epoch: epoch, MetadataHash: hash}.Encode())
}

func (s *shareGroup) assignmentRecord(epoch int32, wallMs int64) coord.Record {
	return s.record(sharelog.KindTarget, "", (&consumerlog.Target{Epoch: epoch, TimestampMs: wallMs}).Append(nil))
}

func (s *shareGroup) topicsRecord(topics sharelog.Topics) coord.Record {
	return s.record(sharelog.KindPartitions, "", topics.Encode())
}

func (s *shareGroup) memberTombstones(id string) []coord.Record {
	return []coord.Record{s.record(sharelog.KindCurrent, id, nil), s.record(sharelog.KindTargetMember, id, nil), s.record(sharelog.KindMember, id, nil)}
}

// tombstones delete a group that has no members.
func (s *shareGroup) tombstones() []coord.Record {
	return []coord.Record{s.record(sharelog.KindTarget, "", nil), s.record(sharelog.KindPartitions, "", nil), s.record(sharelog.KindGroup, "", nil)}
}

// replayShare applies a record of a share group. The first value makes the group.
func (m *Machine) replayShare(r *coord.Record) error {
	key, err := sharelog.ReadKey(r.Key)
	if err != nil {
		return fmt.Errorf("group: %w", err)
	}
	if r.Value == nil {
		if s, ok := lookup[*shareGroup](m, key.Group); ok {
			before := s.part(key)
			m.forgetShare(s, key)
			s.replace(before, s.part(key))
			s.changedIn = r.Batch
			m.replayedRemoval(s.group)
		}
		return nil
	}
	apply, err := m.decodeShare(key, r.Value)
	if err != nil {
		return fmt.Errorf("group: %w", err)
	}
	s := install(m, key.Group, newShareGroup)
	s.changedIn = r.Batch
	before := s.part(key)
	apply(s)
	s.replace(before, s.part(key))
	s.recount()
	return nil
}

// decodeShare reads the value and returns its effect, so that a damaged value has none.
func (m *Machine) decodeShare(key sharelog.Key, value []byte) (func(*shareGroup), error) {
	switch key.Kind {
	case sharelog.KindGroup:
		v, err := sharelog.ReadGroup(value)
		return func(s *shareGroup) { s.epoch, s.metadataHash, s.stateChecked = v.Epoch, v.MetadataHash, false }, err
	case sharelog.KindMember:
		v, err := sharelog.ReadMember(value)
		return func(s *shareGroup) {
			mem := m.shareMember(s, key.Member)
			s.names.count(mem.Topics, -1)
			s.names.count(v.Topics, 1)
			mem.Member = v
		}, err
	case sharelog.KindTarget:
		v, err := consumerlog.ReadTarget(value)
		return func(s *shareGroup) {
			s.assignmentEpoch, s.assignmentMs, s.targetsChecked = v.Epoch, v.TimestampMs, false
		}, err
	case sharelog.KindTargetMember:
		v, err := consumerlog.ReadTargetMember(value)
		return func(s *shareGroup) { s.targets[key.Member] = ownedFrom(v, 0).plain() }, err
	case sharelog.KindCurrent:
		v, err := sharelog.ReadCurrent(value)
		return func(s *shareGroup) { m.shareMember(s, key.Member).Current = v }, err
	default:
		v, err := sharelog.ReadTopics(value)
		return func(s *shareGroup) {
			s.topics, s.hadTopics = v, true
			s.targetsChecked, s.stateChecked = false, false
		}, err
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
func (m *Machine) forgetShare(s *shareGroup, key sharelog.Key) {
	switch key.Kind {
	case sharelog.KindGroup:
		s.membership = m.newClassicGroup(s.group)
	case sharelog.KindMember:
		if mem := s.members[key.Member]; mem != nil {
			s.names.count(mem.Topics, -1)
			delete(s.members, mem.id)
		}
	case sharelog.KindTargetMember:
		delete(s.targets, key.Member)
	}
}
