package trash

import (
	"context"
	"errors"
	"fmt"

	"kaas/internal/limits"
	"kaas/meta"
)

// Restoration gives a topic in the trash a resource again. The watch then brings it back like any
// other topic. An error is a refusal.
type Restoration struct {
	Resources meta.ResourceStore
	Entry     *Entry
	// Replace allows moving the topic that has the name to the trash, if Vet is nil or accepts that.
	Replace bool
	Vet     func(*meta.KafkaTopic) error
}

// ByStatus writes the id into the status, as a standalone broker may. restorable is Bin.Restorable.
// displace saves the topic that has the name, and then calls write, which overwrites its resource.
func (r Restoration) ByStatus(ctx context.Context, restorable func() bool, displace func(holder *meta.KafkaTopic, write func() error) error) error {
	ctx, cancel := context.WithTimeout(ctx, limits.TrashCoordinatorWait)
	defer cancel()
	resources, e := r.Resources, r.Entry
	holder, err := holderOf(ctx, resources, e)
	if err != nil || holder != nil && holder.Status.TopicID == e.ID() { // the watch has not shown it yet
		return err
	}
	if err := r.mayReplace(holder); err != nil {
		return err
	}
	if !restorable() {
		return fmt.Errorf("no partition of topic %s with id %s is on disk; is a log directory missing?", e.Name(), e.ID())
	}
	restored := e.Topic.Copy()
	if holder == nil {
		restored.Metadata.ResourceVersion = ""
		_, err = resources.Create(ctx, restored)
		return err
	}
	if e.SetAside { // its configuration is not known, so the manifest that has the name decides
		restored = holder.Copy()
		restored.Status.TopicID, restored.Status.TopicName = e.ID(), e.Name()
		restored.Status.PartitionCount = max(holder.Status.PartitionCount, e.Partitions())
	}
	restored.Metadata.Name, restored.Metadata.ResourceVersion, restored.Spec.TopicName = holder.Metadata.Name, holder.Metadata.ResourceVersion, holder.Spec.TopicName
	// Spec and id change together: the retention of either topic could delete the records of the other.
	err = displace(holder, func() error {
		_, err := resources.UpdateWithStatus(ctx, restored)
		return err
	})
	if errors.Is(err, meta.ErrConflict) {
		return nil // the next poll tries again
	}
	return err
}

// ByAnnotation asks the operator for the id. It is called at each poll until the resource has it.
func (r Restoration) ByAnnotation(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, limits.TrashCoordinatorWait)
	defer cancel()
	resources, e := r.Resources, r.Entry
	holder, err := holderOf(ctx, resources, e)
	if err != nil || holder != nil && holder.Status.TopicID == e.ID() { // the watch has not shown it yet
		return err
	}
	if holder != nil && holder.Metadata.Annotations[meta.TopicIDAnnotation] == e.ID().String() {
		return refusalOfRestore(holder)
	}
	if err := r.mayReplace(holder); err != nil {
		return err
	}
	restored := e.Topic.WithRequestedID()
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
	_, err = resources.Update(ctx, holder)
	if errors.Is(err, meta.ErrConflict) {
		return nil // the next poll tries again
	}
	return err
}

func (r Restoration) mayReplace(holder *meta.KafkaTopic) error {
	switch {
	case holder == nil:
	case !r.Replace:
		return fmt.Errorf("topic %s exists again; add --replace to move that one to the trash", r.Entry.Name())
	case r.Vet != nil:
		if err := r.Vet(holder); err != nil {
			return fmt.Errorf("topic %s cannot be replaced: %w", r.Entry.Name(), err)
		}
	}
	return nil
}

// refusalOfRestore returns why the operator does not give a resource the id that it asks for, or nil.
func refusalOfRestore(holder *meta.KafkaTopic) error {
	ready := meta.FindCondition(holder.Status.Conditions, meta.ConditionReady)
	if ready == nil || ready.Status != "False" || holder.Status.ObservedGeneration < holder.Metadata.Generation {
		return nil
	}
	err := fmt.Errorf("the operator refuses KafkaTopic %s: %s", holder.Metadata.Name, ready.Message)
	if !holder.Status.TopicID.IsZero() {
		err = fmt.Errorf("%w. It has the spec of the topic in the trash now; to give up the restore, "+
			"put back the settings of status.config before you remove the annotation %s", err, meta.TopicIDAnnotation)
	}
	return err
}

// Displaced returns the manifest that a topic has in the trash of a cluster. If the last state of its resource
// asks for another id, the spec belongs to that topic (see ByAnnotation), and only the status is its own.
func Displaced(last *meta.KafkaTopic) *meta.KafkaTopic {
	if asked := last.Metadata.Annotations[meta.TopicIDAnnotation]; asked == "" || asked == last.Status.TopicID.String() {
		return last
	}
	own := last.Copy()
	delete(own.Metadata.Annotations, meta.TopicIDAnnotation)
	own.Spec = meta.KafkaTopicSpec{
		TopicName: last.Spec.TopicName, Partitions: new(last.Status.PartitionCount), Config: map[string]any{},
		Storage: meta.TopicStorage{Volumes: own.Status.Storage.Volumes},
	}
	for key, value := range last.Status.Config {
		own.Spec.Config[key] = value
	}
	return own
}

// holderOf returns the resource that has the name of the entry's topic, or nil. It fails when another topic
// stands in the way.
func holderOf(ctx context.Context, resources meta.ResourceStore, e *Entry) (holder *meta.KafkaTopic, err error) {
	objects, _, err := resources.List(ctx, meta.KindTopic)
	var obstacle error
	for _, object := range objects {
		topic, ok := object.(*meta.KafkaTopic)
		switch {
		case !ok:
		case topic.ClaimedName() == e.Name():
			if holder == nil || !topic.Status.TopicID.IsZero() {
				holder = topic
			}
		case meta.TopicNamesCollide(topic.ClaimedName(), e.Name()):
			return nil, fmt.Errorf("topic %s collides with topic %s; delete that one first", e.Name(), topic.ClaimedName())
		case topic.Metadata.Name == e.Topic.Metadata.Name:
			obstacle = fmt.Errorf("KafkaTopic %s declares topic %s now; remove it first", topic.Metadata.Name, topic.ClaimedName())
		}
	}
	if holder == nil {
		err = errors.Join(err, obstacle)
	}
	return holder, err
}
