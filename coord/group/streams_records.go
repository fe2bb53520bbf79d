package group

import (
	"fmt"
	"slices"

	"kaas/coord"
	"kaas/coord/group/consumerlog"
	"kaas/coord/group/streamslog"
)

// record is a record of the group. A nil value makes a tombstone.
func (s *streamsGroup) record(kind streamslog.Kind, memberID string, value []byte) coord.Record {
	return coord.Record{Key: streamslog.Key{Kind: kind, Group: s.id, Member: memberID}.Append(nil), Value: value}
}

func (s *streamsGroup) targetRecord(epoch int32, wallMs int64) coord.Record {
	v := consumerlog.Target{Epoch: epoch, TimestampMs: wallMs}
	return s.record(streamslog.KindTarget, "", v.Append(nil))
}

func (s *streamsGroup) memberTombstones(id string) []coord.Record {
	return []coord.Record{
		s.record(streamslog.KindCurrent, id, nil), s.record(streamslog.KindTargetMember, id, nil), s.record(streamslog.KindMember, id, nil),
	}
}

// tombstones delete the group. Its own record goes last, because they may be split.
func (s *streamsGroup) tombstones() (records []coord.Record) {
	for _, mem := range s.ordered() {
		records = append(records, s.memberTombstones(mem.id)...)
	}
	return append(records, s.record(streamslog.KindTarget, "", nil), s.record(streamslog.KindTopology, "", nil), s.record(streamslog.KindGroup, "", nil))
}

// replayStreams applies a record of a streams group. Any value makes the group, and a value that
// cannot be read changes nothing.
func (m *Machine) replayStreams(r *coord.Record) error {
	key, err := streamslog.ReadKey(r.Key)
	if err != nil {
		return fmt.Errorf("group: %w", err)
	}
	if r.Value == nil {
		if s, ok := lookup[*streamsGroup](m, key.Group); ok {
			before := s.part(key)
			s.forget(m, key)
			s.replace(before, s.part(key))
			s.changedIn = r.Batch
			m.replayedRemoval(s.group)
		}
		return nil
	}
	apply, err := m.decodeStreams(key, r.Value)
	if err != nil {
		return fmt.Errorf("group: %w", err)
	}
	s := install(m, key.Group, newStreamsGroup)
	s.changedIn = r.Batch
	before := s.part(key)
	apply(s)
	s.replace(before, s.part(key))
	s.recount()
	return nil
}

func (m *Machine) decodeStreams(key streamslog.Key, value []byte) (apply func(*streamsGroup), _ error) {
	switch key.Kind {
	case streamslog.KindGroup:
		v, err := streamslog.ReadGroup(value)
		return func(s *streamsGroup) {
			s.epoch, s.metadataHash, s.validatedTopology, s.assignmentConfigs = v.Epoch, v.MetadataHash, v.ValidatedTopology, v.Configs
		}, err
	case streamslog.KindTopology:
		v, err := streamslog.ReadTopology(value)
		return func(s *streamsGroup) { s.topology = newStreamsTopology(v) }, err
	case streamslog.KindMember:
		v, err := streamslog.ReadMember(value)
		return func(s *streamsGroup) { s.setMetadata(s.memberOrNew(m, key.Member), v) }, err
	case streamslog.KindTarget:
		v, err := consumerlog.ReadTarget(value)
		return func(s *streamsGroup) { s.assignmentEpoch, s.assignmentMs = v.Epoch, v.TimestampMs }, err
	case streamslog.KindTargetMember:
		v, err := streamslog.ReadTargetMember(value)
		return func(s *streamsGroup) { s.targets[key.Member] = v }, err
	default:
		v, err := streamslog.ReadCurrent(value)
		return func(s *streamsGroup) { s.setCurrent(s.memberOrNew(m, key.Member), v) }, err
	}
}

// forget applies a tombstone.
func (s *streamsGroup) forget(m *Machine, key streamslog.Key) {
	switch mem := s.members[key.Member]; {
	case key.Kind == streamslog.KindGroup:
		s.membership = m.newClassicGroup(s.group)
	case key.Kind == streamslog.KindTopology:
		s.topology = nil
	case key.Kind == streamslog.KindTarget:
		s.assignmentEpoch, s.assignmentMs = newStreamsEpoch, 0
	case key.Kind == streamslog.KindTargetMember:
		delete(s.targets, key.Member)
	case mem != nil:
		s.setCurrent(mem, &streamslog.Current{State: streamslog.Stable})
		if key.Kind == streamslog.KindMember {
			s.setMetadata(mem, &streamslog.Member{})
			if delete(s.members, mem.id); len(s.members) == 0 {
				s.shutdownBy = ""
			}
		}
	}
}

func (s *streamsGroup) memberOrNew(m *Machine, id string) *streamsMember {
	mem := s.members[id]
	if mem != nil {
		return mem
	}
	mem = newStreamsMember(id)
	mem.session.Fire = func(t *coord.Turn) {
		if t.NowMs < mem.session.deadlineMs {
			mem.session.arm(t)
		} else {
			s.dropLate(m, t, mem, "its session timed out")
		}
	}
	mem.revocation.Fire = func(t *coord.Turn) { s.dropLate(m, t, mem, "it did not give up its tasks in time") }
	s.members[id] = mem
	return mem
}

func (s *streamsGroup) setMetadata(mem *streamsMember, v *streamslog.Member) {
	if instance := orEmpty(mem.metadata.InstanceID); s.static[instance] == mem.id {
		delete(s.static, instance)
	}
	if v.InstanceID != nil {
		s.static[*v.InstanceID] = mem.id
	}
	if !mem.metadata.SameEndpoint(v) {
		s.endpoints.list = nil
	}
	mem.metadata = *v
}

// setCurrent keeps holders up to date. A member touches only its own entries, so the order of the
// members' records in a compacted log does not matter.
func (s *streamsGroup) setCurrent(mem *streamsMember, v *streamslog.Current) {
	for _, task := range slices.Concat(mem.Assigned, mem.Revoking) {
		if left := slices.DeleteFunc(s.holders[task.TaskID], func(h taskHolder) bool { return h.member == mem }); len(left) > 0 {
			s.holders[task.TaskID] = left
		} else {
			delete(s.holders, task.TaskID)
		}
	}
	for i, task := range slices.Concat(v.Assigned, v.Revoking) {
		s.holders[task.TaskID] = append(s.holders[task.TaskID], taskHolder{mem, task.Role, i >= len(v.Assigned)})
	}
	if mem.Current = *v; mem.metadata.Endpoint != nil {
		s.endpoints.list = nil
	}
}
