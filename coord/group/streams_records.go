package group

import (
	"slices"

	"kaas/coord"
	"kaas/coord/group/grouplog"
)

// record is a record of the group. A nil value makes a tombstone.
func (s *streamsGroup) record(kind grouplog.Kind, memberID string, value []byte) coord.Record {
	return coord.Record{Key: grouplog.Key{Kind: kind, Group: s.id, Item: memberID}.Encode(), Value: value}
}

func (s *streamsGroup) targetRecord(epoch int32, wallMs int64) coord.Record {
	v := grouplog.Target{Epoch: epoch, TimestampMs: wallMs}
	return s.record(grouplog.KindStreamsTarget, "", v.Append(nil))
}

func (s *streamsGroup) memberTombstones(id string) []coord.Record {
	return []coord.Record{
		s.record(grouplog.KindStreamsCurrent, id, nil), s.record(grouplog.KindStreamsTargetMember, id, nil), s.record(grouplog.KindStreamsMember, id, nil),
	}
}

// tombstones delete the group. Its own record goes last, because they may be split.
func (s *streamsGroup) tombstones() (records []coord.Record) {
	for _, mem := range s.ordered() {
		records = append(records, s.memberTombstones(mem.id)...)
	}
	return append(records, s.record(grouplog.KindStreamsTarget, "", nil), s.record(grouplog.KindStreamsTopology, "", nil), s.record(grouplog.KindStreamsGroup, "", nil))
}

func (m *Machine) decodeStreams(key grouplog.Key, value []byte) (apply func(*streamsGroup), _ error) {
	switch key.Kind {
	case grouplog.KindStreamsGroup:
		v, err := grouplog.ReadStreamsGroup(value)
		return func(s *streamsGroup) {
			s.epoch, s.metadataHash, s.validatedTopology, s.assignmentConfigs = v.Epoch, v.MetadataHash, v.ValidatedTopology, v.Configs
		}, err
	case grouplog.KindStreamsTopology:
		v, err := grouplog.ReadTopology(value)
		return func(s *streamsGroup) { s.topology = newStreamsTopology(v) }, err
	case grouplog.KindStreamsMember:
		v, err := grouplog.ReadStreamsMember(value)
		return func(s *streamsGroup) { s.setMetadata(s.memberOrNew(m, key.Item), v) }, err
	case grouplog.KindStreamsTarget:
		v, err := grouplog.ReadTarget(value)
		return func(s *streamsGroup) { s.assignmentEpoch, s.assignmentMs = v.Epoch, v.TimestampMs }, err
	case grouplog.KindStreamsTargetMember:
		v, err := grouplog.ReadTargetTasks(value)
		return func(s *streamsGroup) { s.targets[key.Item] = v }, err
	default:
		v, err := grouplog.ReadStreamsCurrent(value)
		return func(s *streamsGroup) { s.setCurrent(s.memberOrNew(m, key.Item), v) }, err
	}
}

// forget applies a tombstone.
func (m *Machine) forgetStreams(s *streamsGroup, key grouplog.Key) {
	switch mem := s.members[key.Item]; {
	case key.Kind == grouplog.KindStreamsGroup:
		s.membership = m.newClassicGroup(s.group)
	case key.Kind == grouplog.KindStreamsTopology:
		s.topology = nil
	case key.Kind == grouplog.KindStreamsTarget:
		s.assignmentEpoch, s.assignmentMs = newStreamsEpoch, 0
	case key.Kind == grouplog.KindStreamsTargetMember:
		delete(s.targets, key.Item)
	case mem != nil:
		s.setCurrent(mem, &grouplog.StreamsCurrent{State: grouplog.StreamsStable})
		if key.Kind == grouplog.KindStreamsMember {
			s.setMetadata(mem, &grouplog.StreamsMember{})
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

func (s *streamsGroup) setMetadata(mem *streamsMember, v *grouplog.StreamsMember) {
	if instance := orEmpty(mem.metadata.InstanceID); s.static[instance] == mem.id {
		delete(s.static, instance)
	}
	if v.InstanceID != nil {
		s.static[*v.InstanceID] = mem.id
	}
	if !mem.metadata.SameEndpoint(v) {
		s.endpoints.outdate(mem.id)
	}
	mem.metadata = *v
}

// setCurrent keeps holders up to date. A member touches only its own entries, so the order of the
// members' records in a compacted log does not matter.
func (s *streamsGroup) setCurrent(mem *streamsMember, v *grouplog.StreamsCurrent) {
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
	if mem.metadata.Endpoint != nil && !slices.Equal(mem.Assigned, v.Assigned) {
		s.endpoints.outdate(mem.id)
	}
	mem.StreamsCurrent = *v
}
