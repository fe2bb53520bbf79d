package group

import (
	"slices"

	"kaas/coord"
	"kaas/coord/group/grouplog"
)

// reconcile moves the member one step towards its target.
func (s *streamsGroup) reconcile(m *Machine, t *coord.Turn, mem *streamsMember, r *streamsRequest) *refusal {
	if s.reconciled(mem) || len(mem.Revoking) > 0 && r.mayOwn(mem.Revoking) {
		return nil
	}
	next := s.nextStep(mem, r)
	if next.Equal(&mem.StreamsCurrent) {
		return nil
	}
	return s.recordCurrent(m, t, mem, &next)
}

func (s *streamsGroup) recordCurrent(m *Machine, t *coord.Turn, mem *streamsMember, next *grouplog.StreamsCurrent) *refusal {
	if err := m.emit(t, s.id, s.record(grouplog.KindStreamsCurrent, mem.id, next.Encode())); err != nil {
		return err
	}
	mem.watchRevocation(t)
	return nil
}

// nextStep has the member give up what the target takes from it. Only then does it enter the target's
// epoch and get the tasks that are free.
func (s *streamsGroup) nextStep(mem *streamsMember, r *streamsRequest) grouplog.StreamsCurrent {
	target := s.targets[mem.id]
	kept, revoking := s.keepOrRevoke(mem, target)
	if len(revoking) > 0 && r.mayOwn(revoking) {
		next := grouplog.StreamsCurrent{Epoch: mem.Epoch, PreviousEpoch: mem.Epoch, State: grouplog.StreamsUnrevoked, Assigned: kept, Revoking: revoking}
		if mem.State == grouplog.StreamsUnrevoked {
			next.Epoch = min(mem.Epoch+1, s.assignmentEpoch) // as in Kafka, each revocation has its own epoch
		}
		return next
	}
	next := grouplog.StreamsCurrent{Epoch: s.assignmentEpoch, PreviousEpoch: mem.Epoch, State: grouplog.StreamsStable}
	var granted grouplog.Tasks
	for _, task := range target {
		switch {
		case kept.Has(task):
		case !s.free(mem, task):
			next.State = grouplog.StreamsUnreleased
		default:
			if task.Role == grouplog.Active {
				task.Epoch = s.assignmentEpoch
			}
			granted = append(granted, task)
		}
	}
	promoted := func(task grouplog.Task) bool { return granted.Has(inRole(task, grouplog.Active)) }
	next.Assigned = append(slices.DeleteFunc(kept, promoted), granted...).Sort()
	return next
}

// keepOrRevoke splits the member's tasks. A task that only changes its role stays open on the member,
// so that its state need not be restored again.
func (s *streamsGroup) keepOrRevoke(mem *streamsMember, target grouplog.Tasks) (kept, revoking grouplog.Tasks) {
	for _, task := range mem.Assigned {
		// A replica that is to become active stays a replica until the active task is free.
		if target.Has(task) || target.Has(inRole(task, grouplog.Active)) {
			kept = append(kept, task)
			continue
		}
		replica := inRole(task, grouplog.Standby)
		if task.Role == grouplog.Standby {
			replica.Role = grouplog.Warmup
		}
		converts := target.Has(replica) && s.free(mem, replica)
		if converts {
			kept = append(kept, replica)
		}
		if !converts || task.Role == grouplog.Active {
			revoking = append(revoking, task)
		}
	}
	return kept.Sort(), revoking
}

func inRole(task grouplog.Task, role grouplog.Role) grouplog.Task {
	return grouplog.Task{TaskID: task.TaskID, Role: role}
}

// free reports whether the member may be given the task. An active task has one holder in the group.
// A task in any role has one holder in a process, because its threads share the state directory.
func (s *streamsGroup) free(mem *streamsMember, task grouplog.Task) bool {
	return !slices.ContainsFunc(s.holders[task.TaskID], func(h taskHolder) bool {
		if h.member == mem && !h.revoking {
			return false
		}
		return h.role == grouplog.Active && task.Role == grouplog.Active || h.member.metadata.ProcessID == mem.metadata.ProcessID
	})
}
