package broker

import (
	"context"
	"iter"

	"kaas/internal/cluster/assignment"
	"kaas/internal/service/trash"
	"kaas/logstore"
	"kaas/meta"
)

// In cluster mode the observer only stops serving a removed topic, and
// internal/cluster/lifecycle does the rest through Removals.

// Removals implements lifecycle.Broker.
type Removals struct{ broker *Broker }

// Removals returns what cluster mode needs to remove and restore topics.
func (b *Broker) Removals() Removals { return Removals{b} }

// Knows reports whether the view has the topic.
func (r Removals) Knows(id meta.UUID) bool { return r.broker.topicByID(id) != nil }

// RestoreResource gives a topic in the trash a resource again.
func (r Removals) RestoreResource(ctx context.Context, e *trash.Entry, replace bool) error {
	c := r.broker.inCluster()
	return trash.Restoration{Resources: c.cache.Live(), Entry: e, Replace: replace, Vet: c.vetRemoval}.ByAnnotation(ctx)
}

// SaveShardOffsets returns the committed offsets that one coordinator has for these topics.
func (r Removals) SaveShardOffsets(ctx context.Context, shard int32, topics map[meta.UUID]string) (map[meta.UUID][]meta.CommittedOffset, error) {
	return r.broker.coordinators.SaveShardOffsets(ctx, shard, topics)
}

// DropShardOffsets durably deletes the committed offsets that one coordinator has for these topics.
func (r Removals) DropShardOffsets(ctx context.Context, shard int32, topics map[meta.UUID]string, wanted func(meta.UUID) bool) error {
	return r.broker.coordinators.DropShardOffsets(ctx, shard, topics, wanted)
}

// RestoreOffsets commits saved offsets again.
func (r Removals) RestoreOffsets(ctx context.Context, shards int32, topic string, id meta.UUID, saved []meta.CommittedOffset) error {
	return r.broker.coordinators.RestoreOffsets(ctx, shards, topic, id, saved)
}

// AppendMarker appends a marker that was saved while the partition had no live holder.
func (r Removals) AppendMarker(ctx context.Context, log *logstore.Partition, m assignment.Marker) error {
	r.broker.inCluster().trashedLog(log.Topic(), log.ID()) // commits read its Context
	return r.broker.coordinators.AppendSavedMarker(ctx, log, m)
}

func (*inCluster) deleted(meta.UUID) bool { return false }
func (*inCluster) beforePublish(*change)  {}

func (*inCluster) retire(c *change) {
	for _, t := range c.removed {
		c.forget(t)
	}
}

// trashItems is the same on every broker.
func (c *inCluster) trashItems() iter.Seq[trash.Item] { return trash.Assigned(c.Log.Current()) }

// trashedLog returns any open log, since all take transaction markers, served or not.
func (c *inCluster) trashedLog(topic string, partition int32) *logstore.Partition {
	log := c.o.broker.Store.Get(topic, partition)
	if log == nil {
		return nil
	}
	c.mu.Lock() // place attaches under it too
	defer c.mu.Unlock()
	if stateOf(log) == nil {
		c.o.attach(log).removed.Store(true)
	}
	return log
}
