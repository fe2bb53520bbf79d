package assignor

import (
	"slices"
)

// NameSimple is what ShareGroupDescribe calls the assignor.
const NameSimple = "simple"

// Simple is the assignor of share groups, in which several members may have the same partition. It
// returns the partitions of each member, by its index. If all members have the same subscription,
// their topics are spread together. Otherwise each topic is spread over its own subscribers.
func Simple(members []Member, assignable Partitions) []Partitions {
	targets := make([]Partitions, len(members))
	everyone, same := make([]int, len(members)), true
	for i := range members {
		targets[i], everyone[i] = Partitions{}, i
		same = same && slices.Equal(members[i].Topics, members[0].Topics)
	}
	assign := func(topics []TopicID, subscribers []int) {
		s := newSpread(topics, assignable, len(subscribers))
		for j, partitions := range s.assign(func(j int) Partitions { return members[subscribers[j]].Current }) {
			target := targets[subscribers[j]]
			slices.Sort(partitions)
			for _, index := range partitions {
				p := s.partitions[index]
				target[p.topic] = append(target[p.topic], p.number)
			}
		}
	}
	if same && len(members) > 0 {
		assign(members[0].Topics, everyone)
		return targets
	}
	subscribers := map[TopicID][]int{}
	for i := range members {
		for _, topic := range members[i].Topics {
			subscribers[topic] = append(subscribers[topic], i)
		}
	}
	for topic, list := range subscribers {
		assign([]TopicID{topic}, list)
	}
	return targets
}

type partition struct {
	topic  TopicID
	number int32
}

// spread gives every partition the same number of members, the lowest with which no member is idle.
// The members' loads differ by one at most.
type spread struct {
	topics     []TopicID
	partitions []partition
	index      map[partition]int
	open       []int   // members that each partition still needs
	has        [][]int // partitions of each member
	// Each member gets base partitions, and extra members get one more.
	base, extra int
}

func newSpread(topics []TopicID, assignable Partitions, members int) *spread {
	s := &spread{topics: topics, index: map[partition]int{}, has: make([][]int, members)}
	for _, topic := range topics {
		for _, number := range assignable[topic] {
			s.index[partition{topic, number}] = len(s.partitions)
			s.partitions = append(s.partitions, partition{topic, number})
		}
	}
	if n := len(s.partitions); n > 0 {
		sharing := (members + n - 1) / n
		s.open, s.base, s.extra = slices.Repeat([]int{sharing}, n), sharing*n/members, sharing*n%members
	}
	return s
}

func (s *spread) give(member, p int) {
	s.has[member] = append(s.has[member], p)
	s.open[p]--
}

// assign lets members keep what they have, as far as it fits, and then fills the open places.
func (s *spread) assign(current func(member int) Partitions) [][]int {
	surplus := make([][]int, len(s.has))
	for member := range s.has {
		had := current(member)
		for _, topic := range s.topics {
			for _, number := range had[topic] {
				switch p, ok := s.index[partition{topic, number}]; {
				case !ok || s.open[p] == 0:
				case len(s.has[member]) < s.base:
					s.give(member, p)
				default:
					surplus[member] = append(surplus[member], p)
				}
			}
		}
	}
	for member, list := range surplus {
		if i := slices.IndexFunc(list, func(p int) bool { return s.open[p] > 0 }); i >= 0 && s.extra > 0 {
			s.give(member, list[i])
			s.extra--
		}
	}
	s.fill()
	return s.has
}

// fill cannot give a member a partition twice. Either no partition is shared, or base is 1. In the
// second case, fewer members have any one open partition than are left with a single partition.
func (s *spread) fill() {
	var atBase []int
	p := 0
	for member := range s.has {
		for len(s.has[member]) < s.base {
			for s.open[p] == 0 {
				p++
			}
			s.give(member, p)
		}
		if len(s.has[member]) == s.base {
			atBase = append(atBase, member)
		}
	}
	for ; p < len(s.open); p++ {
		for s.open[p] > 0 {
			i := slices.IndexFunc(atBase, func(member int) bool { return s.has[member][0] != p })
			s.give(atBase[i], p)
			atBase[i] = atBase[0]
			atBase = atBase[1:]
		}
	}
}
