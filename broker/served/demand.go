package served

import (
	"slices"
	"sync/atomic"

	"kaas/meta"
)

// Demand notes what clients have asked for in a topic that has partitions without a leader, so that
// the cluster takes over or creates those first. A nil Demand notes nothing.
type Demand struct {
	// topic is set by Metadata requests, which name no partitions.
	topic      atomic.Bool
	partitions []atomic.Bool
}

// Next returns the demand for the topic's next state, which has these leaders.
func (d *Demand) Next(leaders []meta.PartitionInfo) *Demand {
	if !slices.ContainsFunc(leaders, func(p meta.PartitionInfo) bool { return p.Leader < 0 }) {
		return nil
	}
	if d != nil && len(d.partitions) == len(leaders) {
		return d
	}
	return &Demand{partitions: make([]atomic.Bool, len(leaders))}
}

func (d *Demand) has(index int32) bool {
	return d != nil && index >= 0 && int(index) < len(d.partitions)
}

func (d *Demand) notePartition(index int32) {
	if d.has(index) {
		d.partitions[index].Store(true)
	}
}

// NoteTopicDemand notes that a client has asked for the metadata of a topic.
func (c *Catalog) NoteTopicDemand(id meta.UUID) {
	if t := c.TopicByID(id); t != nil && t.Demand != nil {
		t.Demand.topic.Store(true)
	}
}

// Demand reports whether clients have asked for a partition without a leader, and for its topic.
func (c *Catalog) Demand(topic meta.UUID, index int32) (forPartition, forTopic bool) {
	t := c.TopicByID(topic)
	if t == nil || !t.Demand.has(index) {
		return false, false
	}
	return t.Demand.partitions[index].Load(), t.Demand.topic.Load()
}
