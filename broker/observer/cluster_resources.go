package observer

import (
	"context"
	"fmt"
	"iter"
	"maps"
	"slices"

	"kaas/broker/served"
	"kaas/cluster/assignment"
	"kaas/cluster/trash"
	"kaas/logstore"
	"kaas/meta"
)

// Cache is the resource store of a cluster; see kube/cache. It lists one
// topic for each Kafka name, may be out of date, and does not let the broker write a status.
type Cache interface {
	// Live is the store behind the cache.
	Live() meta.ResourceStore
	// MayClean reports whether retention and compaction may act on this state of a topic.
	MayClean(*meta.KafkaTopic) bool
}

// keyOf is the Kafka name, because a topic can pass from one resource to another while it is served.
func (*inCluster) keyOf(resource *meta.KafkaTopic) string { return resource.Status.TopicName }

func (*inCluster) ignores(*meta.KafkaTopic) bool                 { return false }
func (m *inCluster) mayClean(resource *meta.KafkaTopic) bool     { return m.Cache.MayClean(resource) }
func (*inCluster) afterFirstList(context.Context, []meta.Object) {}
func (*inCluster) beforeWait(context.Context)                    {}
func (*inCluster) describeSource(source string) string           { return source }
func (*inCluster) checkSetAside(string) error                    { return nil }

// dropPredecessor makes up for the event of a removal that the observer has missed.
func (*inCluster) dropPredecessor(c *change, _ *served.Topic, before, _ *meta.KafkaTopic) bool {
	c.remove(before)
	return true
}

// beforeFirstList notes the unclaimed data. Nothing is set aside, because the manifests of a directory
// that was copied in may be applied at any later time.
func (m *inCluster) beforeFirstList(objects []meta.Object) {
	listed := make(map[meta.UUID]bool, len(objects))
	for _, object := range objects {
		listed[object.(*meta.KafkaTopic).Status.TopicID] = true
	}
	found := &unclaimedData{partitions: map[string]int32{}, ids: map[string]meta.UUID{}, resourcesMissing: true}
	for id, t := range m.state.Topics {
		if t.Phase == assignment.Active && !listed[id] && len(t.Partitions) > 0 {
			found.partitions[t.Name] = int32(len(t.Partitions))
			found.ids[t.Name] = id
		}
	}
	m.o.unclaimed.Store(found)
}

// currentUnclaimed leaves out the topics that other brokers have removed since the start.
func (m *inCluster) currentUnclaimed() *unclaimedData {
	u := m.o.unclaimed.Load()
	if len(u.partitions) == 0 {
		return u
	}
	state, current := m.Log.Current(), *u
	current.partitions = maps.Clone(u.partitions)
	maps.DeleteFunc(current.partitions, func(name string, _ int32) bool {
		t := state.Topics[u.ids[name]]
		return t == nil || t.Phase != assignment.Active
	})
	return &current
}

// whyUnclaimed does not count internal topics as served, because the broker creates their resources itself.
func (m *inCluster) whyUnclaimed(u *unclaimedData) string {
	for t := range m.o.Catalog.View().Topics() {
		if !t.Internal {
			return ""
		}
	}
	return fmt.Sprintf("%d partitions on disk and no KafkaTopic in effect for them: "+
		"apply their manifests, and check that the operator runs", u.count())
}

func (*inCluster) errUnclaimed(topic string) error {
	return fmt.Errorf("topic %s has data on the volume but no KafkaTopic resource; apply its manifest", topic)
}

// In a cluster the observer only stops serving a removed topic. cluster/lifecycle moves it
// to the trash, restores it and purges it.

func (*inCluster) deleted(meta.UUID) bool { return false }
func (*inCluster) beforePublish(*change)  {}

func (*inCluster) retire(c *change) {
	for _, t := range c.removed {
		c.announceRemoved(t)
	}
}

// trashItems is the same on every broker.
func (m *inCluster) trashItems() iter.Seq[trash.Item] {
	return trash.Assigned(maps.Values(m.Log.Current().Topics))
}

func (m *inCluster) trashItemsNamed(name string) iter.Seq[trash.Item] {
	return trash.Assigned(slices.Values(m.index.Named(m.Log.Current(), name)))
}

// trashedLog returns any open log, since all take transaction markers, served or not.
func (m *inCluster) trashedLog(topic string, partition int32) *logstore.Partition {
	log := m.o.Store.Get(topic, partition)
	if log == nil {
		return nil
	}
	m.mu.Lock() // place attaches under it too
	defer m.mu.Unlock()
	if served.PartitionOf(log) == nil {
		m.o.attach(log).Removed.Store(true)
	}
	return log
}

// RestoreResource gives a topic in the trash of a cluster a resource again.
func (o *Observer) RestoreResource(ctx context.Context, e *trash.Entry, replace bool) error {
	r := trash.Restoration{Resources: o.inCluster().Cache.Live(), Entry: e, Replace: replace, Vet: o.VetRemoval}
	return r.ByAnnotation(ctx)
}
