package group

import (
	"maps"
	"slices"

	"kaas/meta"
)

// Progress is a copy of a group's committed offsets, from which its lag is computed.
type Progress struct {
	ID string
	// Protocol is "classic", "consumer", "share" or "streams".
	Protocol string
	State    string
	Members  int
	// Offsets are in no order.
	Offsets []PartitionOffset
	// Consumed are the topics that members subscribe to, in no order and with repeats.
	Consumed []string
}

// PartitionOffset is one committed offset. TopicID is zero if the commit did not record it.
type PartitionOffset struct {
	Topic     string
	TopicID   meta.UUID
	Partition int32
	Offset    int64
	// Completed is the number of records after a share partition's start offset that are finished.
	Completed int32
}

// Progress copies the offsets of all groups. It leaves out those of open transactions, and negative ones,
// which stand for no offset. For a share group it lists the initialized partitions with offset -1, because
// the share coordinator has their start offsets.
func (m *Machine) Progress() []Progress {
	all := make([]Progress, 0, len(m.groups))
	for _, g := range m.groups {
		s := g.membership.summary()
		p := Progress{ID: g.id, Protocol: s.groupType, State: s.state, Members: s.members, Consumed: consumedTopics(g.membership)}
		count := 0
		for _, partitions := range g.offsets.topics {
			count += len(partitions.all())
		}
		p.Offsets = make([]PartitionOffset, 0, count)
		for topic, partitions := range g.offsets.topics {
			for _, o := range partitions.all() {
				if o.offset >= 0 && !o.kept() {
					p.Offsets = append(p.Offsets, PartitionOffset{Topic: topic, TopicID: o.topicID, Partition: o.partition, Offset: o.offset})
				}
			}
		}
		if share, ok := g.membership.(*shareGroup); ok {
			for id, topic := range share.topics {
				for _, partition := range topic.Initialized {
					p.Offsets = append(p.Offsets, PartitionOffset{Topic: topic.Name, TopicID: id, Partition: partition, Offset: noOffset})
				}
			}
		}
		all = append(all, p)
	}
	return all
}

// consumedTopics leaves out those of a share group, whose lag does not depend on them.
func consumedTopics(m membership) (topics []string) {
	if !m.occupied() {
		return nil
	}
	switch g := m.(type) {
	case *classicGroup:
		topics = slices.Collect(maps.Keys(g.subscribed))
	case *consumerGroup:
		topics = slices.Collect(maps.Keys(g.names))
		for _, r := range g.regexes {
			topics = append(topics, r.topics...)
		}
	case *streamsGroup:
		if g.topology != nil {
			topics = slices.Collect(maps.Keys(g.topology.readers))
		}
	}
	return topics
}
