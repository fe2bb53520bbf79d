package group

import (
	"slices"

	"kaas/coord"
	"kaas/coord/group/streamslog"
)

// reconcile moves the member one step towards its target.
func (s *streamsGroup) reconcile(m *Machine, t *coord.Turn, mem *streamsMember, r *streamsRequest) *refusal {
	if s.reconciled(mem) || len(mem.Revoking) > 0 && r.mayOwn(mem.Revoking) {
		return nil
	}
	next := s.nextStep(mem, r)
	if next.Equal(&mem.Current) {
		return nil
	}
	return s.recordCurrent(m, t, mem, &next)
}

func (s *streamsGroup) recordCurrent(m *Machine, t *coord.Turn, mem *streamsMember, next *streamslog.Current) *refusal {
	if err := m.emit(t, s.id, s.record(streamslog.KindCurrent, mem.id, next.Encode())); err != nil {
		return err
	}
	mem.watchRevocation(t)
	return nil
}

// nextStep has the member give up what the target takes from it. Only then does it enter the target's
// epoch and get the tasks that are free.
func (s *streamsGroup) nextStep(mem *streamsMember, r *streamsRequest) streamslog.Current {
	target := s.targets[mem.id]
	kept, revoking := s.keepOrRevoke(mem, target)
	if len(revoking) > 0 && r.mayOwn(revoking) {
		next := streamslog.Current{Epoch: mem.Epoch, PreviousEpoch: mem.Epoch, State: streamslog.Unrevoked, Assigned: kept, Revoking: revoking}
		if mem.State == streamslog.Unrevoked {
			next.Epoch = min(mem.Epoch+1, s.assignmentEpoch) // as in Kafka, each revocation has its own epoch
		}
		return next
	}
	next := streamslog.Current{Epoch: s.assignmentEpoch, PreviousEpoch: mem.Epoch, State: streamslog.Stable}
	var granted streamslog.Tasks
	for _, task := range target {
		switch {
		case kept.Has(task):
		case !s.free(mem, task):
			next.State = streamslog.Unreleased
		default:
			if task.Role == streamslog.Active {
				task.Epoch = s.assignmentEpoch
			}
			granted = append(granted, task)
		}
	}
	promoted := func(task streamslog.Task) bool { return granted.Has(inRole(task, streamslog.Active)) }
	next.Assigned = append(slices.DeleteFunc(kept, promoted), granted...).Sort()
	return next
}

// keepOrRevoke splits the member's tasks. A task that only changes its role stays open on the member,
// so that its state need not be restored again.
func (s *streamsGroup) keepOrRevoke(mem *streamsMember, target streamslog.Tasks) (kept, revoking streamslog.Tasks) {
	for _, task := range mem.Assigned {
		// A replica that is to become active stays a replica until the active task is free.
		if target.Has(task) || target.Has(inRole(task, streamslog.Active)) {
			kept = append(kept, task)
			continue
		}
		replica := inRole(task, streamslog.Standby)
		if task.Role == streamslog.Standby {
			replica.Role = streamslog.Warmup
		}
		converts := target.Has(replica) && s.free(mem, replica)
		if converts {
			kept = append(kept, replica)
		}
		if !converts || task.Role == streamslog.Active {
			revoking = append(revoking, task)
		}
	}
	return kept.Sort(), revoking
}

func inRole(task streamslog.Task, role streamslog.Role) streamslog.Task {
	return streamslog.Task{TaskID: task.TaskID, Role: role}
}

// free reports whether the member may be given the task. An active task has one holder in the group.
// A task in any role has one holder in a process, because its threads share the state directory.
func (s *streamsGroup) free(mem *streamsMember, task streamslog.Task) bool {
	return !slices.ContainsFunc(s.holders[task.TaskID], func(h taskHolder) bool {
		if h.member == mem && !h.revoking {
			return false
		}
		return h.role == streamslog.Active && task.Role == streamslog.Active || h.member.metadata.ProcessID == mem.metadata.ProcessID
	})
}
