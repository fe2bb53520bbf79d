package broker

import (
	"context"
	"maps"

	"kaas/internal/cluster/assignment"
	"kaas/internal/service/trash"
	"kaas/logstore"
	"kaas/meta"
)

// In cluster mode the observer only stops serving a removed topic. Its Bin is empty, and
// internal/cluster/lifecycle does the rest through Removals.

// Removals implements lifecycle.Broker.
type Removals struct{ broker *Broker }

// Removals returns what cluster mode needs to remove and restore topics.
func (b *Broker) Removals() Removals { return Removals{b} }

// Knows reports whether the view has the topic.
func (r Removals) Knows(id meta.UUID) bool { return r.broker.topicByID(id) != nil }

// RestoreResource gives a topic in the trash a resource again.
func (r Removals) RestoreResource(ctx context.Context, e *trash.Entry, replace bool) error {
	return r.broker.observer.restoreResource(ctx, e, replace)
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
	r.broker.observer.heldLog(log.Topic(), log.ID()) // commits read its Context
	return r.broker.coordinators.AppendSavedMarker(ctx, log, m)
}

// heldLog is trashedLog in cluster mode: any open log takes transaction markers, served or not.
func (o *observer) heldLog(topic string, partition int32) *logstore.Partition {
	log := o.broker.Store.Get(topic, partition)
	if log == nil {
		return nil
	}
	o.cluster.mu.Lock() // place attaches under it too
	defer o.cluster.mu.Unlock()
	if stateOf(log) == nil {
		o.attach(log).removed.Store(true)
	}
	return log
}

// keepUnclaimed takes the place of findUnclaimed in cluster mode and runs before the first list is
// served. Nothing is set aside, because the manifests of a directory that was copied in may be applied
// at any later time.
func (o *observer) keepUnclaimed(objects []meta.Object) {
	listed := make(map[meta.UUID]bool, len(objects))
	for _, object := range objects {
		listed[object.(*meta.KafkaTopic).Status.TopicID] = true
	}
	found := &unclaimedData{partitions: map[string]int32{}, ids: map[string]meta.UUID{}, resourcesMissing: true}
	for id, t := range o.cluster.state.Topics {
		if t.Phase == assignment.Active && !listed[id] && len(t.Partitions) > 0 {
			found.partitions[t.Name], found.ids[t.Name] = int32(len(t.Partitions)), id
		}
	}
	o.unclaimed.Store(found)
}

// currentUnclaimed leaves out the topics that other brokers have removed since the start.
func (o *observer) currentUnclaimed() *unclaimedData {
	u := o.unclaimed.Load()
	if o.cluster == nil || len(u.partitions) == 0 {
		return u
	}
	state, current := o.cluster.Log.Current(), *u
	current.partitions = maps.Clone(u.partitions)
	maps.DeleteFunc(current.partitions, func(name string, _ int32) bool {
		t := state.Topics[u.ids[name]]
		return t == nil || t.Phase != assignment.Active
	})
	return &current
}

// inTrash reports whether a topic of this name is in the trash.
func (o *observer) inTrash(name string) bool {
	if o.cluster == nil {
		return o.trash.bin.Holds(name)
	}
	for _, t := range o.cluster.Log.Current().Topics {
		if t.Name == name && t.Phase == assignment.Trashed {
			return true
		}
	}
	return false
}

// isLost reports whether the next resource of this name would get the records of a topic in the trash.
func (o *observer) isLost(name string) bool {
	if o.cluster == nil {
		return false
	}
	for _, t := range o.cluster.Log.Current().Topics {
		if t.Removal != nil && t.Removal.Lost && t.Name == name {
			return true
		}
	}
	return false
}

// trashTotals counts the whole trash, which in cluster mode is the same on every broker.
func (o *observer) trashTotals() (topics int, sizeBytes int64) {
	for _, e := range o.trash.bin.Entries() {
		topics, sizeBytes = topics+1, sizeBytes+e.SizeBytes
	}
	if o.cluster != nil {
		for _, t := range o.cluster.Log.Current().Topics {
			if t.Phase == assignment.Trashed && t.Removal != nil {
				topics, sizeBytes = topics+1, sizeBytes+t.Removal.TotalBytes()
			}
		}
	}
	return topics, sizeBytes
}
