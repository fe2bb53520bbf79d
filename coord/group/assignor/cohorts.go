package assignor

// cohorts are the places of the members that share one slice of Topics. A topic lists its cohorts
// and not its subscribers, because a pattern lets each of 1,000 members subscribe to 10,000 topics.
type cohorts [][]int

// cohortsOf also returns the indexes of each topic's cohorts, rising.
func cohortsOf(members []Member) (all cohorts, byTopic map[TopicID][]int32) {
	type identity struct {
		first  *TopicID
		length int
	}
	known := map[identity]int{}
	byTopic = map[TopicID][]int32{}
	for i := range members {
		topics := members[i].Topics
		if len(topics) == 0 {
			continue
		}
		list := identity{&topics[0], len(topics)}
		at, found := known[list]
		if !found {
			at = len(all)
			known[list] = at
			all = append(all, nil)
			for _, id := range topics {
				byTopic[id] = append(byTopic[id], int32(at))
			}
		}
		all[at] = append(all[at], i)
	}
	return all, byTopic
}

// appendMembers appends the members of some cohorts, in no order.
func (c cohorts) appendMembers(members []int, some []int32) []int {
	for _, at := range some {
		members = append(members, c[at]...)
	}
	return members
}
