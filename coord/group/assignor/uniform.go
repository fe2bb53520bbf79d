package assignor

import (
	"cmp"
	"container/heap"
	"slices"
)

// Uniform spreads the partitions of all topics evenly over the members and moves
// as few of them as that needs. When all members subscribe to the same topics, no
// member has two partitions more than another; else no single move of a partition
// would make the assignment more even.
func Uniform(members []Member, partitionCount func(TopicID) int32) []Partitions {
	if len(members) == 0 {
		return nil
	}
	u := newUniform(members, partitionCount)
	if u.homogeneous() {
		u.share()
	} else {
		u.placeUnowned()
		u.balance()
	}
	return u.plan()
}

// noOwner marks a partition that no member has yet.
const noOwner = -1

// uniform is an assignment that is being computed.
type uniform struct {
	members []Member
	cohorts cohorts
	topics  []topic         // by id
	place   map[TopicID]int // in topics
	count   []int           // partitions of each member
	total   int
}

type topic struct {
	id          TopicID
	owners      []int // member of each partition
	cohorts     []int32
	subscribers int
}

// newUniform begins with what the members have and may keep. A partition that two
// members claim stays with the first.
func newUniform(members []Member, partitionCount func(TopicID) int32) *uniform {
	u := &uniform{members: members, place: map[TopicID]int{}, count: make([]int, len(members))}
	var byTopic map[TopicID][]int32
	u.cohorts, byTopic = cohortsOf(members)
	for id, some := range byTopic {
		u.topics = append(u.topics, topic{id: id, cohorts: some})
	}
	slices.SortFunc(u.topics, func(a, b topic) int { return CompareTopics(a.id, b.id) })
	for i := range u.topics {
		t := &u.topics[i]
		u.place[t.id] = i
		t.owners = make([]int, max(partitionCount(t.id), 0))
		for p := range t.owners {
			t.owners[p] = noOwner
		}
		u.total += len(t.owners)
	}
	for i := range members {
		for _, id := range members[i].Topics {
			t := &u.topics[u.place[id]]
			t.subscribers++
			for _, p := range members[i].Current[id] {
				if p >= 0 && int(p) < len(t.owners) && t.owners[p] == noOwner {
					t.owners[p] = i
					u.count[i]++
				}
			}
		}
	}
	return u
}

// homogeneous: every member subscribes to every topic.
func (u *uniform) homogeneous() bool {
	for i := range u.topics {
		if u.topics[i].subscribers != len(u.members) {
			return false
		}
	}
	return true
}

// share gives every member an even share; as many members as the division leaves over
// have one more. A member keeps its lowest partitions. Who has less than its share gets
// all that it lacks at once: first what nobody had, then what others gave up. This is
// the result of Kafka's UniformHomogeneousAssignmentBuilder, except that it takes
// topics and members in the order of a Java HashMap, here they are sorted.
func (u *uniform) share() {
	type lack struct{ member, n int }
	var lacking []lack
	free := u.unowned()
	quota, extra := u.total/len(u.members), u.total%len(u.members)
	for i := range u.members {
		left, hasExtra := quota, extra > 0
		if hasExtra {
			left++
		}
		free, left = u.keepLowest(i, left, free)
		if left > 0 && hasExtra && len(u.members)-i > extra {
			left, hasExtra = left-1, false // a later one may have it already
		}
		if left > 0 {
			lacking = append(lacking, lack{i, left})
		}
		if hasExtra {
			extra--
		}
	}
	for _, l := range lacking {
		for _, slot := range free[:l.n] {
			*slot = l.member
		}
		free = free[l.n:]
	}
}

// unowned are the places of the owners of all partitions that have none.
func (u *uniform) unowned() (free []*int) {
	for i := range u.topics {
		owners := u.topics[i].owners
		for p := range owners {
			if owners[p] == noOwner {
				free = append(free, &owners[p])
			}
		}
	}
	return free
}

// keepLowest lets a member keep some of its partitions and frees the others; left is
// how many more it may have.
func (u *uniform) keepLowest(member, some int, free []*int) (_ []*int, left int) {
	for _, id := range u.members[member].Current.Sorted() {
		at, subscribed := u.place[id]
		if !subscribed {
			continue
		}
		owners := u.topics[at].owners
		for _, p := range u.members[member].Current[id] {
			switch {
			case p < 0 || int(p) >= len(owners) || owners[p] != member:
			case some > 0:
				some--
			default:
				owners[p] = noOwner
				free = append(free, &owners[p])
			}
		}
	}
	return free, some
}

// placeUnowned gives each free partition to the subscriber that has least. Topics
// with few subscribers come first, because they have least choice.
func (u *uniform) placeUnowned() {
	order := make([]int, len(u.topics))
	for i := range order {
		order[i] = i
	}
	slices.SortStableFunc(order, func(a, b int) int {
		return cmp.Compare(u.topics[a].subscribers, u.topics[b].subscribers)
	})
	var takers leastLoaded
	for n, i := range order {
		t := &u.topics[i]
		// Topics with the same subscribers share the heap: its counts stay right.
		if n == 0 || !slices.Equal(t.cohorts, u.topics[order[n-1]].cohorts) {
			takers.reset(u.cohorts.appendMembers(takers.heap[:0], t.cohorts), u.count)
		}
		for p, owner := range t.owners {
			if owner == noOwner {
				t.owners[p] = takers.take()
			}
		}
	}
}

// balance moves partitions from subscribers that have most to those that have
// least until no move helps. Each move lowers the sum of the squares of the
// counts, so it ends.
func (u *uniform) balance() {
	var takers leastLoaded
	for moved := true; moved; {
		moved = false
		for i := range u.topics {
			t := &u.topics[i]
			takers.reset(u.cohorts.appendMembers(takers.heap[:0], t.cohorts), u.count)
			moved = u.balanceTopic(t, &takers) || moved
		}
	}
}

// balanceTopic moves partitions of one topic, each from the owner that has most to the subscriber
// that has least, while they differ by two or more.
//
// The two ends only approach each other, so a member that has given never takes, and one that has
// taken never gives. Neither heap therefore needs to hear of the other's changes.
func (u *uniform) balanceTopic(t *topic, takers *leastLoaded) (moved bool) {
	givers := u.giversOf(t, takers.leastCount()+2)
	for len(givers) > 0 && givers[0].count >= takers.leastCount()+2 {
		g := givers[0]
		t.owners[g.partitions[0]] = takers.take()
		u.count[g.member]--
		g.count--
		if g.partitions = g.partitions[1:]; len(g.partitions) == 0 {
			heap.Pop(&givers)
		} else {
			heap.Fix(&givers, 0)
		}
		moved = true
	}
	return moved
}

// giver is a member with its count and its partitions of one topic, rising.
type giver struct {
	member, count int
	partitions    []int
}

func (g *giver) Compare(o *giver) int {
	return cmp.Or(cmp.Compare(o.count, g.count), cmp.Compare(g.partitions[0], o.partitions[0]))
}

// giversOf returns a heap of the topic's owners that have at least so many partitions in all.
func (u *uniform) giversOf(t *topic, leastCount int) queue[*giver] {
	var givers queue[*giver]
	byMember := map[int]*giver{}
	for p, owner := range t.owners {
		if u.count[owner] < leastCount {
			continue
		}
		g := byMember[owner]
		if g == nil {
			g = &giver{member: owner, count: u.count[owner]}
			byMember[owner] = g
			givers = append(givers, g)
		}
		g.partitions = append(g.partitions, p)
	}
	heap.Init(&givers)
	return givers
}

func (u *uniform) plan() []Partitions {
	plan := empty(len(u.members))
	for i := range u.topics {
		t := &u.topics[i]
		for p, owner := range t.owners {
			if owner != noOwner {
				plan[owner][t.id] = append(plan[owner][t.id], int32(p))
			}
		}
	}
	return plan
}

// leastLoaded is a min-heap of members by count, then by place.
type leastLoaded struct {
	heap  []int
	count []int
}

func (h *leastLoaded) reset(members, count []int) {
	h.heap, h.count = members, count
	for i := len(h.heap)/2 - 1; i >= 0; i-- {
		h.down(i)
	}
}

func (h *leastLoaded) leastCount() int { return h.count[h.heap[0]] }

// take returns the member with the least and counts one more for it.
func (h *leastLoaded) take() int {
	least := h.heap[0]
	h.count[least]++
	h.down(0)
	return least
}

func (h *leastLoaded) less(a, b int) bool {
	if h.count[a] != h.count[b] {
		return h.count[a] < h.count[b]
	}
	return a < b
}

func (h *leastLoaded) down(i int) {
	for {
		least := i
		for child := 2*i + 1; child <= 2*i+2 && child < len(h.heap); child++ {
			if h.less(h.heap[child], h.heap[least]) {
				least = child
			}
		}
		if least == i {
			return
		}
		h.heap[i], h.heap[least] = h.heap[least], h.heap[i]
		i = least
	}
}
