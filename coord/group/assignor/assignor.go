package assignor

import (
	"bytes"
	"cmp"
	"maps"
	"slices"
)

// The names that clients know the assignors by (group.remote.assignor).
const (
	NameUniform = "uniform"
	NameRange   = "range"
)

// TopicID names a topic.
type TopicID = [16]byte

// Partitions of topics, each list sorted and without repetition; no list is empty.
type Partitions map[TopicID][]int32

// Member is one member as an assignor sees it.
type Member struct {
	ID string
	// InstanceID is group.instance.id; "" for a dynamic member. Range puts static
	// members first, so that their ranges outlive their member ids.
	InstanceID string
	// Topics that the member subscribes to and that exist, sorted by id. Members that share
	// one slice take less memory.
	Topics []TopicID
	// Current is the member's previous target.
	Current Partitions
}

// Assignor returns the target of each member, by its index in members. Every partition of a
// subscribed topic goes to exactly one member that subscribes to it.
type Assignor func(members []Member, partitionCount func(TopicID) int32) []Partitions

// Plan is the input and the result of one target assignment. Make may run on any goroutine, and the
// input must not change meanwhile.
type Plan struct {
	Epoch    int32
	Assignor string
	Members  []Member
	Targets  []Partitions // by index in Members
}

// Size counts the members and the partitions to which they subscribe. The time of Make grows with
// it.
func (p *Plan) Size(partitionCount func(TopicID) int32) int {
	size, counted := len(p.Members), map[TopicID]bool{}
	for i := range p.Members {
		for _, id := range p.Members[i].Topics {
			if !counted[id] {
				counted[id] = true
				size += int(partitionCount(id))
			}
		}
	}
	return size
}

// Make computes the targets.
func (p *Plan) Make(partitionCount func(TopicID) int32) {
	p.Targets = ByName(p.Assignor)(p.Members, partitionCount)
}

// AllIn reports whether all members of the plan are still in the group.
func (p *Plan) AllIn(there func(id string) bool) bool {
	return !slices.ContainsFunc(p.Members, func(mem Member) bool { return !there(mem.ID) })
}

// ByName returns the assignor of that name, or nil.
func ByName(name string) Assignor {
	switch name {
	case NameUniform:
		return Uniform
	case NameRange:
		return Range
	}
	return nil
}

// Equal says whether two sets are the same.
func Equal(a, b Partitions) bool {
	return maps.EqualFunc(a, b, func(x, y []int32) bool { return slices.Equal(x, y) })
}

// Count is the number of partitions in the set.
func (p Partitions) Count() int {
	n := 0
	for _, list := range p {
		n += len(list)
	}
	return n
}

// Sorted lists the topics of the set by id.
func (p Partitions) Sorted() []TopicID { return slices.SortedFunc(maps.Keys(p), CompareTopics) }

// CompareTopics orders topic ids by their bytes.
func CompareTopics(a, b TopicID) int { return bytes.Compare(a[:], b[:]) }

// Range gives each member of a topic one run of consecutive partitions, the first
// members the longer ones. Topics with equally many partitions and the same
// members are split alike, so that joins by partition number work.
func Range(members []Member, partitionCount func(TopicID) int32) []Partitions {
	order := make([]int, len(members))
	for i := range order {
		order[i] = i
	}
	slices.SortFunc(order, func(i, j int) int {
		a, b := &members[i], &members[j]
		switch {
		case a.InstanceID != "" && b.InstanceID != "":
			return cmp.Compare(a.InstanceID, b.InstanceID)
		case a.InstanceID != "":
			return -1
		case b.InstanceID != "":
			return 1
		}
		return cmp.Compare(a.ID, b.ID)
	})
	ordered := make([]Member, len(members))
	for rank, i := range order {
		ordered[rank] = members[i]
	}
	all, byTopic := cohortsOf(ordered)
	plan := empty(len(members))
	var owners []int
	for topic, some := range byTopic {
		owners = all.appendMembers(owners[:0], some)
		slices.Sort(owners)
		count, next := int(partitionCount(topic)), int32(0)
		for place, rank := range owners {
			i := order[rank]
			n := count / len(owners)
			if place < count%len(owners) {
				n++
			}
			for ; n > 0; n-- {
				plan[i][topic] = append(plan[i][topic], next)
				next++
			}
		}
	}
	return plan
}

func empty(n int) []Partitions {
	plan := make([]Partitions, n)
	for i := range plan {
		plan[i] = Partitions{}
	}
	return plan
}
