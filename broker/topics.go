package broker

import (
	"context"

	"kaas/broker/observer"
	"kaas/broker/served"
	"kaas/logstore"
	"kaas/meta"
	"kaas/meta/config"
)

// Package observer decides which topics this broker serves. This file connects it to the other parts,
// and forwards the calls of the server to it. cluster.go has those for a broker in a cluster.

func (b *Broker) newObserver(o Options) *observer.Observer {
	options := observer.Options{
		Store:            b.Store,
		Images:           b.Images,
		Catalog:          &b.catalog,
		Config:           b.Config,
		Logger:           b.Logger,
		Clock:            b.Clock,
		Resources:        b.Resources,
		ResourceMemory:   b.memory.Resources,
		InternalResource: b.firstUse.InternalResource,
		Trash:            o.Trash,
		VetRemoval:       o.VetRemoval,
		MirroredChanged:  o.MirroredChanged,
		Listener:         topicEvents{b},
		Offsets:          topicEvents{b},
	}
	if c := b.Cluster; c != nil {
		options.Cluster = &observer.Cluster{Log: c.Log, Self: c.Self, Liveness: c.Liveness, Cache: c.Cache}
	}
	return observer.New(options)
}

// topicEvents implements observer.Listener and observer.Offsets.
type topicEvents struct{ broker *Broker }

func (e topicEvents) PartitionAdded(p *served.Partition) {
	e.broker.coordinators.PartitionAdded(p.TopicName, p.Index, p.Log)
	if owner := e.broker.schemaOwnerOf(p); owner != nil {
		owner.SchemasAdded(p.Log)
	}
}

func (e topicEvents) PartitionRemoved(p *served.Partition) {
	e.broker.wakeFetches(p)
	e.broker.coordinators.PartitionRemoved(p.TopicName, p.Index)
	if owner := e.broker.schemaOwnerOf(p); owner != nil {
		owner.SchemasRemoved()
	}
	for _, w := range p.Watchers() {
		w.PartitionRemoved()
	}
}

func (e topicEvents) TopicsRemoved(ids map[string][16]byte) { e.broker.coordinators.TopicsRemoved(ids) }

func (e topicEvents) TopicsDestroyed(ids [][16]byte) { e.broker.coordinators.TopicsDestroyed(ids) }

func (e topicEvents) TopicsLoaded() {
	e.broker.coordinators.TopicsLoaded()
	if resources := e.broker.Resources; resources != nil {
		e.broker.coordinators.DropDeletedTopics(resources.TopicDeleted)
	}
}

func (e topicEvents) SaveOffsets(ctx context.Context, topics map[meta.UUID]string) (map[meta.UUID][]meta.CommittedOffset, error) {
	return e.broker.coordinators.SaveOffsets(ctx, topics)
}

func (e topicEvents) RestoreOffsets(ctx context.Context, shards int32, topic string, id meta.UUID, saved []meta.CommittedOffset) error {
	return e.broker.coordinators.RestoreOffsets(ctx, shards, topic, id, saved)
}

// TopicDefaultsChanged makes the topics follow new defaults of the configuration. It does not wait.
func (b *Broker) TopicDefaultsChanged() { b.observer.TopicDefaultsChanged() }

// DropTopic removes a topic from the memory of a broker in dev mode. It returns meta.ErrNotFound if
// there is none.
func (b *Broker) DropTopic(ctx context.Context, name string) error {
	return b.observer.DropTopic(ctx, name)
}

// Unclaimed says why the broker is not ready although it has data, or returns "".
func (b *Broker) Unclaimed() string { return b.observer.Unclaimed() }

// CheckCreation refuses to create a topic over data that no resource claims. Automatic creation is also
// refused while the resources are missing, and for a name whose data is in the trash or set aside.
func (b *Broker) CheckCreation(name string, automatic bool) error {
	return b.observer.CheckCreation(name, automatic)
}

// CreateInternalResources gives each internal topic that is not served a resource, except
// __share_group_state without data. It does not wait until the topics are served.
func (b *Broker) CreateInternalResources(ctx context.Context) error {
	return b.observer.CreateInternalResources(ctx)
}

// LeaderEpochsRaised makes the image of a standalone broker show the present leader epochs of
// mirrored partitions. It does not wait for that. In a cluster they come from the assignment.
func (b *Broker) LeaderEpochsRaised() { b.observer.LeaderEpochsRaised() }

// MirroredLog is a served partition that has followed a source, or whose topic has mirror.state.
type MirroredLog struct {
	Log *logstore.Partition
	// Promote says that the topic has mirror.state=promoted.
	Promote bool
	// Planned says that the copy had all records of the source then.
	Planned bool
}

// MirroredLogs lists them, in no order.
func (b *Broker) MirroredLogs() []MirroredLog {
	var logs []MirroredLog
	for t := range b.catalog.View().Topics() {
		for _, p := range t.Partitions {
			if t.Mirrors(p) {
				promote := t.Config.MirrorState == config.MirrorPromoted
				logs = append(logs, MirroredLog{p.Log, promote, t.Config.MirrorPlanned})
			}
		}
	}
	return logs
}

// The observer does some of its work after the image or the configuration shows a change. Admin
// handlers wait for that through their request's connection, so that the next request sees it.

// AwaitRemovals returns when the topics that have left the image have lost their logs, and the
// coordinators have been told.
func (c *connection) AwaitRemovals(ctx context.Context) error { return c.observer.AwaitChange(ctx) }

// AwaitTopicDefaults returns when all partitions follow the broker's current configuration.
func (c *connection) AwaitTopicDefaults(ctx context.Context) error {
	return c.observer.AwaitTopicDefaults(ctx)
}
