package broker

import (
	"context"

	"kaas/broker/observer"
	"kaas/cluster/assignment"
	"kaas/cluster/trash"
	"kaas/logstore"
	"kaas/meta"
	"kaas/netio/peer"
)

// Cluster is what a broker knows of the cluster in cluster mode.
type Cluster struct {
	// Log says which broker holds which partition.
	Log assignment.Log
	// Self is this broker's incarnation.
	Self assignment.IncarnationID
	// Peers carries requests to other brokers.
	Peers *peer.Node
	// Liveness may be nil. A broker then counts as alive until Log says otherwise.
	Liveness observer.Liveness
	// Cache is the store that Options.Resources names.
	Cache observer.Cache
}

// Serve offers an open log of which this broker is the Holder. A nil log says that the partition
// cannot be opened. Serve does not block, and may be called before Start.
func (b *Broker) Serve(topic meta.UUID, index int32, log *logstore.Partition) {
	b.observer.Serve(topic, index, log)
}

// Withdraw takes back the offer of Serve. The partition may be served until Settle returns.
func (b *Broker) Withdraw(topic meta.UUID, index int32) { b.observer.Withdraw(topic, index) }

// Settle returns when the broker serves what the current assignment and all earlier calls of Serve and
// Withdraw say, and the coordinators and the parked requests have been told.
func (b *Broker) Settle(ctx context.Context) error { return b.observer.Settle(ctx) }

// Demand reports whether clients have asked this broker for a partition without a leader, and for
// its topic. It does not block, and may be called before Start.
func (b *Broker) Demand(topic meta.UUID, index int32) (forPartition, forTopic bool) {
	return b.catalog.Demand(topic, index)
}

// Removals implements lifecycle.Broker. In a cluster the observer only stops serving a removed topic,
// and cluster/lifecycle does the rest through these methods.
type Removals struct{ broker *Broker }

// Removals returns what cluster mode needs to remove and restore topics.
func (b *Broker) Removals() Removals { return Removals{b} }

// Knows reports whether the view has the topic.
func (r Removals) Knows(id meta.UUID) bool { return r.broker.catalog.TopicByID(id) != nil }

// RestoreResource gives a topic in the trash a resource again.
func (r Removals) RestoreResource(ctx context.Context, e *trash.Entry, replace bool) error {
	return r.broker.observer.RestoreResource(ctx, e, replace)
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
	r.broker.observer.TrashedLog(log.Topic, log.ID) // this sets log.Context, which commits read
	return r.broker.coordinators.AppendSavedMarker(ctx, log, m)
}
