package assignment

import (
	"maps"
	"slices"

	"kaas/meta"
)

// Change edits a copy of a state. Read through State, and write its scalar fields directly. Topics and
// incarnations are shared with the base, so they are changed only through the methods.
type Change struct {
	*State
	base *State
}

// NewChange begins the version after base.
func NewChange(base *State) *Change {
	next := *base
	next.Version++
	next.Incarnations, next.Topics = cloneMap(base.Incarnations), cloneMap(base.Topics)
	next.lineage = descend(base.lineage)
	return &Change{State: &next, base: base}
}

func cloneMap[K comparable, V any](m map[K]V) map[K]V {
	if m == nil {
		return map[K]V{}
	}
	return maps.Clone(m)
}

// Result returns the state that the edits so far lead to. That is the base if they change nothing.
func (c *Change) Result() *State {
	if diff(c.base, c.State) == nil {
		return c.base
	}
	c.Version = c.base.Version + 1
	return c.State
}

// EditTopic returns a writable copy of a topic, or nil if there is none.
func (c *Change) EditTopic(id meta.UUID) *Topic {
	topic := c.Topics[id]
	if topic != nil && topic == c.base.Topics[id] {
		topic = new(*topic)
		topic.Partitions = slices.Clone(topic.Partitions)
		c.PutTopic(topic)
	}
	return topic
}

// EditIncarnation returns a writable copy of an incarnation, or nil if there is none. Its map and
// slice must be replaced, not changed.
func (c *Change) EditIncarnation(id IncarnationID) *Incarnation {
	incarnation := c.Incarnations[id]
	if incarnation != nil && incarnation == c.base.Incarnations[id] {
		incarnation = new(*incarnation)
		c.Incarnations[id] = incarnation
	}
	return incarnation
}

// PutTopic adds or replaces a topic.
func (c *Change) PutTopic(topic *Topic) {
	c.Topics[topic.ID] = topic
	c.touch(topic.ID)
}

// RemoveTopic forgets a topic whose records are gone.
func (c *Change) RemoveTopic(id meta.UUID) {
	delete(c.Topics, id)
	c.touch(id)
}

// AddIncarnation gives an incarnation the next id and adds it.
func (c *Change) AddIncarnation(incarnation Incarnation) *Incarnation {
	incarnation.ID = max(c.NextIncarnation, 1)
	c.NextIncarnation = incarnation.ID + 1
	c.Incarnations[incarnation.ID] = &incarnation
	return &incarnation
}

// RemoveIncarnation forgets a Dead incarnation to which no partition refers.
func (c *Change) RemoveIncarnation(id IncarnationID) { delete(c.Incarnations, id) }
