package group

import "sync/atomic"

// Counters are what all shards have done, for metrics. Any goroutine may read them.
type Counters struct {
	Commits        atomic.Int64 // offsets that were committed, also in transactions
	Expired        atomic.Int64 // offsets whose retention was over
	Rebalances     atomic.Int64 // generations of classic groups
	Plans          atomic.Int64 // of consumer groups
	MembersDropped atomic.Int64 // for a deadline that they missed

	ShareAssignments, StreamsAssignments atomic.Int64 // target assignments that were computed
	// Requests beyond Config.MaxGroups and Config.MaxMembers.
	GroupsRefused, MembersRefused atomic.Int64

	groups, members atomic.Int64 // see usage
}

// Census is what a shard holds.
type Census struct {
	Classic, Consumer, Share, Streams                             map[string]int64 // groups by state
	ClassicMembers, ConsumerMembers, ShareMembers, StreamsMembers int64
	Offsets                                                       int64
}

// OfType returns the groups by state and the members of a group type, named as in ListGroups.
func (c *Census) OfType(groupType string) (groups map[string]int64, members *int64) {
	byState, members := &c.Classic, &c.ClassicMembers
	switch groupType {
	case typeConsumer:
		byState, members = &c.Consumer, &c.ConsumerMembers
	case typeShare:
		byState, members = &c.Share, &c.ShareMembers
	case typeStreams:
		byState, members = &c.Streams, &c.StreamsMembers
	}
	if *byState == nil {
		*byState = map[string]int64{}
	}
	return *byState, members
}

// Count makes a census. Its cost rises with groups and members: it is made when
// somebody looks at the metrics.
func (m *Machine) Count() Census {
	c := Census{Classic: map[string]int64{}, Consumer: map[string]int64{}}
	for _, g := range m.groups {
		for _, partitions := range g.offsets.topics {
			c.Offsets += int64(len(partitions.all()))
		}
		s := g.membership.summary()
		groups, members := c.OfType(s.groupType)
		groups[s.state]++
		*members += int64(s.members)
	}
	return c
}
