package assignor

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"kaas/internal/testkit/testutil"
)

type taskID struct {
	subtopology string
	partition   int32
}

func list(set Tasks) (ids []taskID) {
	for id, partitions := range set {
		for _, p := range partitions {
			ids = append(ids, taskID{id, p})
		}
	}
	return ids
}

func adopt(members []TaskMember, result []TaskAssignment) {
	for i := range members {
		members[i].Active, members[i].Standby = result[i].Active, result[i].Standby
	}
}

// checkRules fails unless the result keeps what Sticky promises for any input.
func checkRules(t *testing.T, members []TaskMember, subtopologies []Subtopology, standbys int, result []TaskAssignment) {
	t.Helper()
	active, standby, onProcess := map[taskID]int{}, map[taskID]int{}, map[string]map[taskID]bool{}
	var counts []int
	for i, a := range result {
		process := members[i].Process
		if onProcess[process] == nil {
			onProcess[process] = map[taskID]bool{}
		}
		for kind, set := range []Tasks{a.Active, a.Standby} {
			for _, id := range list(set) {
				if onProcess[process][id] || !slices.IsSorted(set[id.subtopology]) {
					t.Fatalf("process %s has %v twice or out of order: %v", process, id, result)
				}
				onProcess[process][id] = true
				[]map[taskID]int{active, standby}[kind][id]++
			}
		}
		counts = append(counts, len(list(a.Active)))
	}
	if slices.Max(counts) > slices.Min(counts)+1 {
		t.Fatalf("active tasks by member: %v", counts)
	}
	wantActive, wantStandby := map[taskID]int{}, map[taskID]int{}
	for _, s := range subtopologies {
		for p := range s.Tasks {
			wantActive[taskID{s.ID, p}] = 1
			if n := min(standbys, len(onProcess)-1); s.Stateful && n > 0 {
				wantStandby[taskID{s.ID, p}] = n
			}
		}
	}
	if !reflect.DeepEqual(active, wantActive) || !reflect.DeepEqual(standby, wantStandby) {
		t.Fatalf("active %v, want %v\nstandby %v, want %v", active, wantActive, standby, wantStandby)
	}
}

// fewestMoves is how many active tasks any balanced assignment takes from their owners.
func fewestMoves(members []TaskMember, tasks int) (moves int) {
	base, extra := tasks/len(members), tasks%len(members)
	for _, m := range members {
		if over := len(list(m.Active)) - base; over > 0 {
			moves += over - min(extra, 1)
			extra = max(extra-1, 0)
		}
	}
	return moves
}

// checkSettles fails if tasks keep moving in a group that does not change. A standby task may move at
// first, because it can reach a member that the previous assignment had to pass over.
func checkSettles(t *testing.T, members []TaskMember, subtopologies []Subtopology, standbys int) {
	t.Helper()
	for range 10 {
		result, settled := Sticky(members, subtopologies, standbys), true
		for i, m := range members {
			if !reflect.DeepEqual(m.Active, result[i].Active) {
				t.Fatalf("the active tasks of %s go from %v to %v", m.ID, m.Active, result[i].Active)
			}
			settled = settled && reflect.DeepEqual(m.Standby, result[i].Standby)
		}
		if settled {
			return
		}
		adopt(members, result)
	}
	t.Fatalf("standby tasks keep moving: %v", members)
}

func TestStickyOverJoinsAndLeaves(t *testing.T) {
	testutil.SkipIfShort(t)
	for seed := range uint64(300) {
		r := rand.New(rand.NewPCG(seed, 0))
		var subtopologies []Subtopology
		tasks, standbys := 0, r.IntN(4)
		for i := range 1 + r.IntN(4) {
			subtopologies = append(subtopologies, Subtopology{fmt.Sprint(i), 1 + r.Int32N(9), r.IntN(2) == 0})
			tasks += int(subtopologies[i].Tasks)
		}
		var members []TaskMember
		for step := range 20 {
			if len(members) > 1 && r.IntN(3) == 0 {
				i := r.IntN(len(members))
				members = slices.Delete(members, i, i+1)
			} else {
				offsets := map[string]map[int32]int64{fmt.Sprint(r.IntN(5)): {r.Int32N(12) - 1: r.Int64N(9)}}
				members = append(members, TaskMember{ID: fmt.Sprint(step), Process: fmt.Sprint(r.IntN(5)), Offsets: offsets})
			}
			result := Sticky(members, subtopologies, standbys)
			checkRules(t, members, subtopologies, standbys, result)
			moves := 0
			for i, m := range members {
				moves += len(slices.DeleteFunc(list(m.Active), func(id taskID) bool { return slices.Contains(result[i].Active[id.subtopology], id.partition) }))
			}
			if want := fewestMoves(members, tasks); moves != want {
				t.Fatalf("seed %d, step %d: %d active tasks move, want %d", seed, step, moves, want)
			}
			slices.Reverse(members)
			slices.Reverse(subtopologies)
			slices.Reverse(result)
			if reversed := Sticky(members, subtopologies, standbys); !reflect.DeepEqual(reversed, result) {
				t.Fatalf("seed %d, step %d: the order of the input matters:\n%v\n%v", seed, step, result, reversed)
			}
			adopt(members, result)
			checkSettles(t, slices.Clone(members), subtopologies, standbys)
		}
	}
}

func TestStickyChoices(t *testing.T) {
	one := func(partitions ...int32) Tasks { return Tasks{"0": partitions} }
	state := func(offset int64) map[string]map[int32]int64 { return map[string]map[int32]int64{"0": {0: offset}} }
	for _, c := range []struct {
		name            string
		tasks, standbys int
		members         []TaskMember
		want            []TaskAssignment
	}{
		{"nobody", 1, 1, nil, []TaskAssignment{}},
		{"the standby takes over", 1, 0,
			[]TaskMember{{ID: "a", Process: "a", Offsets: state(9)}, {ID: "b", Process: "b", Standby: one(0)}}, []TaskAssignment{{}, {Active: one(0)}}},
		{"the newest state on disk wins", 1, 1,
			[]TaskMember{{ID: "a", Process: "a"}, {ID: "b", Process: "b", Offsets: state(3)}, {ID: "c", Process: "c", Offsets: state(9)}},
			[]TaskAssignment{{}, {Standby: one(0)}, {Active: one(0)}}},
		{"the former owner becomes the standby", 2, 1,
			[]TaskMember{{ID: "a", Process: "a", Active: one(0, 1)}, {ID: "b", Process: "b"}},
			[]TaskAssignment{{one(0), one(1)}, {one(1), one(0)}}},
		{"processes share before threads do", 2, 0,
			[]TaskMember{{ID: "a1", Process: "a"}, {ID: "a2", Process: "a"}, {ID: "b1", Process: "b"}, {ID: "b2", Process: "b"}},
			[]TaskAssignment{{Active: one(0)}, {}, {Active: one(1)}, {}}},
		{"tasks that do not exist, and one with two owners", 1, 1 << 30,
			[]TaskMember{{ID: "a", Active: Tasks{"0": {-1, 0, 7}, "gone": {0}}}, {ID: "b", Active: one(0)}}, []TaskAssignment{{Active: one(0)}, {}}},
	} {
		if got := Sticky(c.members, []Subtopology{{"0", int32(c.tasks), true}}, c.standbys); !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: got %v, want %v", c.name, got, c.want)
		}
	}
}

func TestStickySpreadsEachSubtopology(t *testing.T) {
	subtopologies := []Subtopology{{"0", 6, true}, {"1", 6, false}}
	members := []TaskMember{{ID: "a", Process: "a"}}
	adopt(members, Sticky(members, subtopologies, 0))
	for _, a := range Sticky(append(members, TaskMember{ID: "b", Process: "b"}, TaskMember{ID: "c", Process: "c"}), subtopologies, 0) {
		if len(a.Active["0"]) != 2 || len(a.Active["1"]) != 2 {
			t.Errorf("a member has %v, want two tasks of each subtopology", a.Active)
		}
	}
}

func BenchmarkSticky(b *testing.B) {
	members, subtopologies := make([]TaskMember, 1000), []Subtopology{{"0", 5000, true}, {"1", 5000, false}}
	for i := range members {
		members[i] = TaskMember{ID: fmt.Sprint(i), Process: fmt.Sprint(i / 4)}
	}
	adopt(members, Sticky(members, subtopologies, 2))
	for b.Loop() {
		Sticky(members[1:], subtopologies, 2)
	}
}
