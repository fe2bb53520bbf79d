package assignor

import (
	"cmp"
	"container/heap"
	"slices"
	"strings"
)

type taskMemberState struct {
	*TaskMember
	process *process
	result  *TaskAssignment
	tasks   int
}

type process struct {
	id      string
	members queue[*taskMemberState]
	tasks   int
	// holds is the task being placed, if the process has a copy of it.
	holds *task
}

// newMembers returns the members sorted by id, and their processes.
func newMembers(input []TaskMember, results []TaskAssignment) (members []*taskMemberState, processes queue[*process]) {
	for i := range input {
		members = append(members, &taskMemberState{TaskMember: &input[i], result: &results[i]})
	}
	slices.SortFunc(members, func(a, b *taskMemberState) int { return strings.Compare(a.ID, b.ID) })
	byID := map[string]*process{}
	for _, m := range members {
		if byID[m.Process] == nil {
			byID[m.Process] = &process{id: m.Process}
			processes = append(processes, byID[m.Process])
		}
		m.process = byID[m.Process]
		m.process.members = append(m.process.members, m)
	}
	return members, processes
}

func (m *taskMemberState) Compare(o *taskMemberState) int {
	return cmp.Or(cmp.Compare(m.tasks, o.tasks), strings.Compare(m.ID, o.ID))
}

// Compare orders processes by their least loaded member, and then by tasks per member.
func (p *process) Compare(o *process) int {
	return cmp.Or(cmp.Compare(p.members[0].tasks, o.members[0].tasks), cmp.Compare(p.tasks*len(o.members), o.tasks*len(p.members)), strings.Compare(p.id, o.id))
}

// deal gives the copies that tasks lack to the least loaded members. copies must not exceed the
// number of processes.
func deal(tasks []*task, copies int, processes queue[*process]) {
	for _, p := range processes {
		heap.Init(&p.members)
	}
	heap.Init(&processes)
	var taken []*process
	for _, t := range tasks {
		t.markHolders()
		for taken = taken[:0]; len(t.holders) < copies; {
			p := heap.Pop(&processes).(*process)
			if taken = append(taken, p); p.holds != t {
				t.give(p.members[0])
				heap.Fix(&p.members, 0)
			}
		}
		for _, p := range taken {
			heap.Push(&processes, p)
		}
	}
}

// queue is a heap with the least element first.
type queue[T interface{ Compare(T) int }] []T

func (q *queue[T]) Len() int           { return len(*q) }
func (q *queue[T]) Less(i, j int) bool { return (*q)[i].Compare((*q)[j]) < 0 }
func (q *queue[T]) Swap(i, j int)      { (*q)[i], (*q)[j] = (*q)[j], (*q)[i] }
func (q *queue[T]) Push(x any)         { *q = append(*q, x.(T)) }
func (q *queue[T]) Pop() any {
	last := (*q)[len(*q)-1]
	*q = (*q)[:len(*q)-1]
	return last
}
