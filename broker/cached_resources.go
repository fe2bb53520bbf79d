package broker

import (
	"context"
	"errors"
	"fmt"

	"kaas/internal/base/limits"
	"kaas/internal/service/trash"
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

// keyOf identifies a topic in wanted and failed. In cluster mode a topic can pass from one resource
// to another while it is served.
func (o *observer) keyOf(topic *meta.KafkaTopic) string {
	if o.cache != nil {
		return topic.Status.TopicName
	}
	return topic.Metadata.Name
}

// CreateInternalResources gives each internal topic that is not served a resource, with the partition
// count of its data if it has any. It does not wait until the topics are served.
func (b *Broker) CreateInternalResources(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, limits.TrashCoordinatorWait)
	defer cancel()
	for _, name := range []string{meta.ConsumerOffsetsTopic, meta.TransactionStateTopic} {
		if b.topic(name) != nil {
			continue
		}
		_, err := b.Resources.Create(ctx, b.firstUse.InternalResource(name, b.observer.currentUnclaimed().partitions[name]))
		if err != nil && !errors.Is(err, meta.ErrAlreadyExists) {
			return fmt.Errorf("topic %s: %w", name, err)
		}
	}
	return nil
}

// unclaimedInCluster is Unclaimed in cluster mode. Internal topics do not count as served, because the
// broker creates their resources itself.
func (b *Broker) unclaimedInCluster(u *unclaimedData) string {
	for name := range b.view.Load().topics {
		if !meta.IsInternalTopicName(name) {
			return ""
		}
	}
	return fmt.Sprintf("%d partitions on disk and no KafkaTopic in effect for them: apply their manifests, and check that the operator runs", u.count())
}

// restoreByAnnotation is restoreResource in cluster mode. It runs at each poll until the operator has
// given the resource the entry's id.
func (o *observer) restoreByAnnotation(ctx context.Context, e *trash.Entry, holder *meta.KafkaTopic) error {
	resources, restored := o.cache.Live(), e.Topic.WithRequestedID()
	if holder == nil {
		_, err := resources.Create(ctx, restored)
		if errors.Is(err, meta.ErrAlreadyExists) {
			return fmt.Errorf("KafkaTopic %s exists but is not one of this cluster; correct its label kaas.io/cluster or delete it", restored.Metadata.Name)
		}
		return err
	}
	if holder.Metadata.Annotations == nil {
		holder.Metadata.Annotations = map[string]string{}
	}
	holder.Metadata.Annotations[meta.TopicIDAnnotation] = e.ID().String()
	// The spec comes back in the same write: the other topic's retention could delete the restored records.
	restored.Spec.TopicName = holder.Spec.TopicName
	*restored.Spec.Partitions = max(e.Partitions(), holder.Status.PartitionCount) // the CRD forbids fewer
	holder.Spec = restored.Spec
	_, err := resources.Update(ctx, holder)
	if errors.Is(err, meta.ErrConflict) {
		return nil // the next poll tries again
	}
	return err
}

// refusalOfRestore returns why the operator does not give a resource the id that it asks for, or nil.
func refusalOfRestore(holder *meta.KafkaTopic) error {
	ready := meta.FindCondition(holder.Status.Conditions, meta.ConditionReady)
	if ready != nil && ready.Status == "False" && holder.Status.ObservedGeneration >= holder.Metadata.Generation {
		return fmt.Errorf("the operator refuses KafkaTopic %s: %s", holder.Metadata.Name, ready.Message)
	}
	return nil
}
