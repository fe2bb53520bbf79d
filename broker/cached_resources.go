package broker

import (
	"context"
	"errors"
	"fmt"
	"maps"

	"kaas/internal/base/limits"
	"kaas/internal/cluster/assignment"
	"kaas/meta"
)

// cachedResources is the resource store of cluster mode, see internal/k8s/resourcecache. It lists one
// topic for each Kafka name, may be out of date, and does not let the broker write status.
type cachedResources interface {
	// Live is the store behind the cache.
	Live() meta.ResourceStore
	// MayClean reports whether retention and compaction may act on this state of a topic.
	MayClean(*meta.KafkaTopic) bool
}

// uncached is a store that is never out of date.
type uncached struct{ meta.ResourceStore }

func (u uncached) Live() meta.ResourceStore     { return u.ResourceStore }
func (uncached) MayClean(*meta.KafkaTopic) bool { return true }

func asCache(resources meta.ResourceStore) cachedResources {
	if cache, ok := resources.(cachedResources); ok {
		return cache
	}
	return uncached{resources}
}

// keyOf is the Kafka name, because a topic can pass from one resource to another while it is served.
func (*inCluster) keyOf(topic *meta.KafkaTopic) string { return topic.Status.TopicName }

func (*inCluster) frozen(*meta.KafkaTopic) bool                  { return false }
func (c *inCluster) mayClean(topic *meta.KafkaTopic) bool        { return c.cache.MayClean(topic) }
func (*inCluster) afterFirstList(context.Context, []meta.Object) {}
func (*inCluster) beforeWait(context.Context)                    {}
func (*inCluster) describeSource(source string) string           { return source }
func (*inCluster) checkSetAside(string) error                    { return nil }

// dropPredecessor makes up for the event of a removal that the observer has missed.
func (*inCluster) dropPredecessor(c *change, _ *topicState, before, _ *meta.KafkaTopic) bool {
	c.remove(before)
	return true
}

// beforeFirstList notes the unclaimed data. Nothing is set aside, because the manifests of a directory
// that was copied in may be applied at any later time.
func (c *inCluster) beforeFirstList(objects []meta.Object) {
	listed := make(map[meta.UUID]bool, len(objects))
	for _, object := range objects {
		listed[object.(*meta.KafkaTopic).Status.TopicID] = true
	}
	found := &unclaimedData{partitions: map[string]int32{}, ids: map[string]meta.UUID{}, resourcesMissing: true}
	for id, t := range c.state.Topics {
		if t.Phase == assignment.Active && !listed[id] && len(t.Partitions) > 0 {
			found.partitions[t.Name], found.ids[t.Name] = int32(len(t.Partitions)), id
		}
	}
	c.o.unclaimed.Store(found)
}

// currentUnclaimed leaves out the topics that other brokers have removed since the start.
func (c *inCluster) currentUnclaimed() *unclaimedData {
	u := c.o.unclaimed.Load()
	if len(u.partitions) == 0 {
		return u
	}
	state, current := c.Log.Current(), *u
	current.partitions = maps.Clone(u.partitions)
	maps.DeleteFunc(current.partitions, func(name string, _ int32) bool {
		t := state.Topics[u.ids[name]]
		return t == nil || t.Phase != assignment.Active
	})
	return &current
}

func (*inCluster) errUnclaimed(topic string) error {
	return fmt.Errorf("topic %s has data on the volume but no KafkaTopic resource; apply its manifest", topic)
}

// CreateInternalResources gives each internal topic that is not served a resource, with the partition
// count of its data if it has any. It does not wait until the topics are served. __share_group_state
// without data is left to its first use, since many clusters have no share group.
func (b *Broker) CreateInternalResources(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, limits.TrashCoordinatorWait)
	defer cancel()
	for _, name := range []string{meta.ConsumerOffsetsTopic, meta.TransactionStateTopic, meta.ShareGroupStateTopic} {
		partitions := b.observer.mode.currentUnclaimed().partitions[name]
		if b.topic(name) != nil || name == meta.ShareGroupStateTopic && partitions == 0 {
			continue
		}
		_, err := b.Resources.Create(ctx, b.firstUse.InternalResource(name, partitions))
		if err != nil && !errors.Is(err, meta.ErrAlreadyExists) {
			return fmt.Errorf("topic %s: %w", name, err)
		}
	}
	return nil
}

// whyUnclaimed does not count internal topics as served, because the broker creates their resources itself.
func (c *inCluster) whyUnclaimed(u *unclaimedData) string {
	for t := range c.o.broker.view.Load().topics.Values() {
		if !t.internal {
			return ""
		}
	}
	return fmt.Sprintf("%d partitions on disk and no KafkaTopic in effect for them: apply their manifests, and check that the operator runs", u.count())
}
