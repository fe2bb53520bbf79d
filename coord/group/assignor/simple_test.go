package assignor

import (
	"math/rand/v2"
	"slices"
	"testing"
)

func numbers(n int) (list []int32) {
	for p := range int32(n) {
		list = append(list, p)
	}
	return list
}

// checkSpread checks the rules for members that share these topics.
func checkSpread(t *testing.T, targets []Partitions, topics []TopicID, assignable Partitions) {
	t.Helper()
	holders, total, loads := map[partition]int{}, 0, make([]int, len(targets))
	for _, topic := range topics {
		total += len(assignable[topic])
		for i, target := range targets {
			list := target[topic]
			if !slices.IsSorted(list) || len(slices.Compact(slices.Clone(list))) != len(list) {
				t.Fatalf("member %d has %v", i, list)
			}
			for _, p := range list {
				holders[partition{topic, p}]++
				loads[i]++
			}
		}
	}
	if len(holders) != total {
		t.Fatalf("%d of %d partitions are assigned: %v", len(holders), total, targets)
	}
	for p, n := range holders {
		if !slices.Contains(assignable[p.topic], p.number) || n != (len(targets)+total-1)/total {
			t.Fatalf("%v has %d of %d members, with %d partitions", p, n, len(targets), total)
		}
	}
	if total > 0 && len(loads) > 0 && (slices.Min(loads) == 0 || slices.Max(loads) > slices.Min(loads)+1) {
		t.Fatalf("loads %v", loads)
	}
}

// Groups change at random, and each assignment starts from the one before.
func TestAssignIsEvenAndStable(t *testing.T) {
	t.Parallel()
	topics := []TopicID{{1}, {2}}
	for seed := range uint64(300) {
		r, mixed := rand.New(rand.NewPCG(seed, 1)), seed%3 == 0
		members := []Member{{Topics: topics}}
		for range 20 {
			assignable := Partitions{topics[0]: numbers(r.IntN(9)), topics[1]: numbers(1 + r.IntN(4))[1:]}
			members = slices.DeleteFunc(members, func(Member) bool { return r.IntN(5) == 0 })
			for range r.IntN(6) {
				members = append(members, Member{Topics: topics})
			}
			if members = append(members, Member{Topics: topics}); mixed {
				members = append(members, Member{Topics: topics[:1]})
			}
			targets := Simple(members, assignable)
			var both []Partitions
			for i := range members {
				if members[i].Current = targets[i]; len(members[i].Topics) == 2 {
					both = append(both, targets[i])
				} else if targets[i][topics[1]] != nil {
					t.Fatalf("a member has a topic that it does not subscribe to: %v", targets[i])
				}
			}
			if mixed {
				checkSpread(t, targets, topics[:1], assignable)
				checkSpread(t, both, topics[1:], assignable)
			} else {
				checkSpread(t, targets, topics, assignable)
			}
			if again := Simple(members, assignable); !slices.EqualFunc(again, targets, Equal) {
				t.Fatalf("without a change, %v became %v", targets, again)
			}
		}
	}
}

func TestANewMemberMovesOnlyItsOwnPartitions(t *testing.T) {
	t.Parallel()
	topic := TopicID{1}
	var members []Member
	for range 12 {
		members = append(members, Member{Topics: []TopicID{topic}})
		for i, target := range Simple(members, Partitions{topic: numbers(12)}) {
			had := members[i].Current
			if had != nil && slices.ContainsFunc(target[topic], func(p int32) bool { return !slices.Contains(had[topic], p) }) {
				t.Fatalf("of %d members, one went from %v to %v", len(members), had, target)
			}
			members[i].Current = target
		}
	}
}
