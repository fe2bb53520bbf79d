package assignor

import (
	"cmp"
	"slices"
	"strings"
)

// Sticky decides which member of a streams group runs which task. Like Kafka 4.4's assignor, it
// assigns no warm-up tasks and ignores racks and tags.

// Tasks are sorted partitions by subtopology id.
type Tasks = map[string][]int32

// Subtopology has the tasks 0 to Tasks-1. Only stateful ones get standby tasks.
type Subtopology struct {
	ID       string
	Tasks    int32
	Stateful bool
}

// TaskMember is one thread of a process. Tasks that do not exist are ignored.
type TaskMember struct {
	ID, Process string
	// Active and Standby are the member's current assignment.
	Active, Standby Tasks
	// Offsets are the reported offset sums of the state on the member's disk.
	Offsets map[string]map[int32]int64
}

// TaskAssignment is the target of one member. A map without tasks is nil.
type TaskAssignment struct{ Active, Standby Tasks }

type task struct {
	subtopology string
	partition   int32
	stateful    bool
	// warm are the members that have state of the task, the best first.
	warm []candidate
	// holders are the processes that got the task. The first one has the active task.
	holders []*process
}

type candidate struct {
	*taskMemberState
	role   role
	offset int64
}

// role is what a member was for a task. A lower one has fresher state.
type role int

const (
	wasActive role = iota
	wasStandby
	hasState
)

// Sticky returns the assignments in the order of members, on which they do not depend.
//
//   - Each task is active on one member, and the members' numbers of active tasks differ by one at most.
//   - Each stateful task has standbys copies, or as many as there are other processes. No process has a
//     task twice.
//   - Up to its share, a member keeps its tasks and gets those for which it has state.
func Sticky(members []TaskMember, subtopologies []Subtopology, standbys int) []TaskAssignment {
	result := make([]TaskAssignment, len(members))
	if len(members) == 0 {
		return result
	}
	threads, processes := newMembers(members, result)
	tasks := newTasks(subtopologies, threads)
	// Keeping goes across the subtopologies and dealing along them, so that a member has a similar
	// part of each. They differ in cost.
	across := slices.Clone(tasks)
	slices.SortStableFunc(across, func(a, b *task) int { return cmp.Compare(a.partition, b.partition) })

	active := newShare(len(tasks), threads)
	for _, worst := range []role{wasActive, hasState} {
		for _, t := range across {
			t.keep(1, worst, active)
		}
	}
	deal(tasks, 1, processes)

	stateless := func(t *task) bool { return !t.stateful }
	total, copies := len(tasks), 1+max(0, min(standbys, len(processes)-1))
	tasks, across = slices.DeleteFunc(tasks, stateless), slices.DeleteFunc(across, stateless)
	all := newShare(total+len(tasks)*(copies-1), threads)
	for _, worst := range []role{wasStandby, hasState} {
		for _, t := range slices.Backward(across) {
			t.keep(copies, worst, all)
		}
	}
	deal(tasks, copies, processes)

	for _, a := range result {
		for _, set := range []Tasks{a.Active, a.Standby} {
			for _, partitions := range set {
				slices.Sort(partitions)
			}
		}
	}
	return result
}

// newTasks lists the tasks by subtopology and partition, each with its candidates.
func newTasks(subtopologies []Subtopology, members []*taskMemberState) []*task {
	var tasks []*task
	byID := make(map[string][]task, len(subtopologies))
	for _, s := range slices.SortedFunc(slices.Values(subtopologies), func(a, b Subtopology) int { return strings.Compare(a.ID, b.ID) }) {
		own := make([]task, s.Tasks)
		for p := range s.Tasks {
			own[p] = task{subtopology: s.ID, partition: p, stateful: s.Stateful}
			tasks = append(tasks, &own[p])
		}
		byID[s.ID] = own
	}
	for _, m := range members {
		add := func(id string, p int32, r role) {
			if own := byID[id]; p >= 0 && int(p) < len(own) {
				own[p].warm = append(own[p].warm, candidate{m, r, m.Offsets[id][p]})
			}
		}
		for r, set := range []Tasks{wasActive: m.Active, wasStandby: m.Standby} {
			for id, partitions := range set {
				for _, p := range partitions {
					add(id, p, role(r))
				}
			}
		}
		for id, offsets := range m.Offsets {
			for p := range offsets {
				add(id, p, hasState)
			}
		}
	}
	for _, t := range tasks {
		slices.SortStableFunc(t.warm, func(a, b candidate) int {
			return cmp.Or(cmp.Compare(a.role, b.role), cmp.Compare(b.offset, a.offset))
		})
	}
	return tasks
}

// keep gives t to members that have its state and room in their share, until it has enough copies.
func (t *task) keep(copies int, worst role, s *share) {
	t.markHolders()
	for _, c := range t.warm {
		if len(t.holders) >= copies || c.role > worst {
			return
		}
		if c.process.holds != t && s.take(c.taskMemberState) {
			t.give(c.taskMemberState)
		}
	}
}

func (t *task) markHolders() {
	for _, p := range t.holders {
		p.holds = t
	}
}

// give makes the first copy of t the active one.
func (t *task) give(m *taskMemberState) {
	set := &m.result.Standby
	if len(t.holders) == 0 {
		set = &m.result.Active
	}
	if *set == nil {
		*set = Tasks{}
	}
	(*set)[t.subtopology] = append((*set)[t.subtopology], t.partition)
	t.holders, m.process.holds = append(t.holders, m.process), t
	m.tasks++
	m.process.tasks++
}

// share is an even division of tasks: each member may have base tasks, and extra members one more.
type share struct{ base, extra int }

func newShare(tasks int, members []*taskMemberState) *share {
	s := &share{tasks / len(members), tasks % len(members)}
	for _, m := range members {
		if m.tasks > s.base {
			s.extra--
		}
	}
	return s
}

// take reports whether m may have another task, and counts it.
func (s *share) take(m *taskMemberState) bool {
	if m.tasks == s.base && s.extra > 0 {
		s.extra--
		return true
	}
	return m.tasks < s.base
}
