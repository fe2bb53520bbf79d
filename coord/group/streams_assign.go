package group

import (
	"slices"

	"kaas/coord"
	"kaas/coord/group/assignor"
	"kaas/coord/group/grouplog"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// streamsAssignor is the name of the only assignor.
const streamsAssignor = "sticky"

// streamsAssignment computes a target assignment from immutable values, so that it can be offloaded.
type streamsAssignment struct {
	epoch         int32
	standbys      int
	subtopologies []assignor.Subtopology
	members       []assignee
	targets       []grouplog.Tasks // in the order of members
}

// assignee is what the assignor needs of a member.
type assignee struct {
	id, process string
	assigned    grouplog.Tasks
	offsets     []kmsg.TaskOffset
}

// delayAssignment lets the threads of an application that starts join before any of them gets tasks.
func (s *streamsGroup) delayAssignment(m *Machine, t *coord.Turn, delayMs int32) {
	if s.initialDelay.Active() {
		return
	}
	s.initialDelay.Fire = func(t *coord.Turn) {
		if config := m.config.streamsOf(s.id); s.installed() && s.occupied() {
			_ = s.assignIfDue(m, t, &config) // emit has logged it, and the next heartbeat tries again
		}
	}
	t.Schedule(&s.initialDelay, t.NowMs+int64(delayMs))
}

// assignIfDue replaces an outdated target assignment. A large one is computed outside the shard, and
// the members follow the old one meanwhile. A topology that is not ready has no tasks.
func (s *streamsGroup) assignIfDue(m *Machine, t *coord.Turn, config *StreamsConfig) *refusal {
	if s.initialDelay.Active() || !s.assignmentDue(t, int64(config.AssignmentIntervalMs)) {
		return nil
	}
	a := &streamsAssignment{epoch: s.epoch, standbys: int(config.StandbyReplicas)}
	size := len(s.members)
	for _, mem := range s.ordered() {
		a.members = append(a.members, assignee{mem.id, mem.metadata.ProcessID, mem.Assigned, mem.offsets})
		size += len(mem.offsets)
	}
	growthBytes := -s.targetBytes
	if s.topology.ready() {
		for _, sub := range s.topology.configured.Subtopologies {
			a.subtopologies = append(a.subtopologies, assignor.Subtopology{ID: sub.ID, Tasks: sub.Tasks, Stateful: len(sub.Changelogs) > 0})
			size += int(sub.Tasks) * (1 + a.standbys)
			growthBytes += int64(sub.Tasks) * taskBytes
		}
	}
	if size <= m.config.planInTurn() {
		a.compute()
		return s.adopt(m, t, a)
	}
	// The computation takes about as much as its result, which a small request can make huge.
	if m.admitTargets(s.group, growthBytes) != nil {
		return nil
	}
	s.planning = true
	m.offloadCounted(t, max(growthBytes, 0), a.compute, func(t *coord.Turn) {
		s.planning = false
		// The replacement of a static member raises no epoch, so an assignment without its successor
		// would stay. The next heartbeat computes another.
		replaced := a.epoch == s.epoch && slices.ContainsFunc(a.members, func(mem assignee) bool { return s.members[mem.id] == nil })
		if s.installed() && a.epoch > s.assignmentEpoch && !replaced {
			_ = s.adopt(m, t, a) // emit has logged it, and the next heartbeat tries again
		}
	})
	return nil
}

func (a *streamsAssignment) compute() {
	members := make([]assignor.TaskMember, len(a.members))
	for i := range a.members {
		mem := &a.members[i]
		members[i] = assignor.TaskMember{
			ID: mem.id, Process: mem.process, Offsets: map[string]map[int32]int64{},
			Active: assignorTasks(mem.assigned, grouplog.Active), Standby: assignorTasks(mem.assigned, grouplog.Standby),
		}
		for _, o := range mem.offsets {
			if members[i].Offsets[o.SubtopologyID] == nil {
				members[i].Offsets[o.SubtopologyID] = map[int32]int64{}
			}
			members[i].Offsets[o.SubtopologyID][o.Partition] = o.Offset
		}
	}
	for _, result := range assignor.Sticky(members, a.subtopologies, a.standbys) {
		var target grouplog.Tasks
		for i, tasks := range []assignor.Tasks{result.Active, result.Standby} {
			for subtopology, partitions := range tasks {
				for _, p := range partitions {
					target = append(target, grouplog.Task{TaskID: grouplog.TaskID{Subtopology: subtopology, Partition: p}, Role: grouplog.Roles[i]})
				}
			}
		}
		a.targets = append(a.targets, target.Sort())
	}
}

func assignorTasks(tasks grouplog.Tasks, role grouplog.Role) assignor.Tasks {
	bySubtopology := assignor.Tasks{}
	for _, ids := range tasks.List(role) {
		bySubtopology[ids.SubtopologyID] = ids.Partitions
	}
	return bySubtopology
}

// adopt records the targets that have changed, of the members that are still in the group.
func (s *streamsGroup) adopt(m *Machine, t *coord.Turn, a *streamsAssignment) *refusal {
	var records []coord.Record
	var growthBytes int64
	for i, target := range a.targets {
		if id := a.members[i].id; s.members[id] != nil && !target.Same(s.targets[id]) {
			records = append(records, s.record(grouplog.KindStreamsTargetMember, id, grouplog.EncodeTargetTasks(target)))
			growthBytes += tasksBytes(target) - tasksBytes(s.targets[id])
		}
	}
	if m.admitTargets(s.group, growthBytes) != nil {
		return nil
	}
	m.counts.StreamsAssignments.Add(1)
	m.logger.Info("streams group has a new target assignment", "group", s.id, "epoch", a.epoch, "members", len(a.members), "changed", len(records))
	return m.emitSeries(t, s.id, append(records, s.targetRecord(a.epoch, t.WallMs)))
}
