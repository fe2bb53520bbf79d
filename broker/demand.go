package broker

import (
	"slices"
	"sync/atomic"

	"kaas/meta"
)

// demand notes what clients have asked for in a topic that has partitions without a leader, so
// that those are taken over or created first. It is nil for any other topic.
type demand struct {
	// topic is set by Metadata, which names no partitions.
	topic      atomic.Bool
	partitions []atomic.Bool
}

// following returns the demand of the topic's next state, which has these leaders.
func (d *demand) following(leaders []meta.PartitionInfo) *demand {
	if !slices.ContainsFunc(leaders, func(p meta.PartitionInfo) bool { return p.Leader < 0 }) {
		return nil
	}
	if d != nil && len(d.partitions) == len(leaders) {
		return d
	}
	return &demand{partitions: make([]atomic.Bool, len(leaders))}
}

func (d *demand) has(index int32) bool {
	return d != nil && index >= 0 && int(index) < len(d.partitions)
}

func (d *demand) notePartition(index int32) {
	if d.has(index) {
		d.partitions[index].Store(true)
	}
}

func (b *Broker) noteTopicDemand(id meta.UUID) {
	if t := b.topicByID(id); t != nil && t.demand != nil {
		t.demand.topic.Store(true)
	}
}

// Demand reports whether clients have asked this broker for a partition without a leader, and for
// its topic. It does not block, and may be called before Start.
func (b *Broker) Demand(topic meta.UUID, index int32) (forPartition, forTopic bool) {
	t := b.topicByID(topic)
	if t == nil || !t.demand.has(index) {
		return false, false
	}
	return t.demand.partitions[index].Load(), t.demand.topic.Load()
}
