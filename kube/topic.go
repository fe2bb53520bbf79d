package kube

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"kaas/meta"
	"kaas/meta/capacity"
)

// The rules of a topic: what status says for a spec. Nothing here writes.

// ready is the Ready condition; transition time and generation are stamped later.
func ready(status, reason, message string) []meta.Condition {
	return []meta.Condition{{Type: meta.ConditionReady, Status: status, Reason: reason, Message: message}}
}

// refused keeps what is in force and says why the spec is not.
func refused(_ *meta.KafkaTopic, inForce meta.KafkaTopicStatus, reason, message string) meta.KafkaTopicStatus {
	inForce.Conditions = ready("False", reason, message)
	return inForce
}

const reasonTooManyPartitions = "TooManyPartitions"

// refusal is a reason for Ready=False.
type refusal struct{ reason, message string }

func (r *refusal) Error() string { return r.reason + ": " + r.message }

const reasonNameReserved = "NameReserved"

// checkReserved applies ReconcilerHooks.Reserved to a resource that does not have its name yet.
func checkReserved(reserved func(meta.Object) error, object meta.Object) *refusal {
	if reserved == nil {
		return nil
	}
	if err := reserved(object); err != nil {
		return &refusal{reasonNameReserved, err.Error()}
	}
	return nil
}

// desired is the status of the resource that has its Kafka name. A spec that is
// refused changes nothing of what is in force: it is taken whole or not at all.
func (r *Reconciler) desired(topic *meta.KafkaTopic) meta.KafkaTopicStatus {
	inForce := meta.KafkaTopicStatus{}
	if r.holdsTopic(topic) {
		inForce = meta.KafkaTopicStatus{
			TopicID: topic.Status.TopicID, TopicName: topic.Status.TopicName,
			PartitionCount: topic.Status.PartitionCount, Config: maps.Clone(topic.Status.Config), Storage: topic.Status.Storage,
		}
		if inForce.TopicName == "" {
			inForce.TopicName = topic.KafkaName()
		}
	}
	next, err := inForce, error(nil)
	unresolved := len(topic.Spec.Unresolved) > 0
	if !unresolved || inForce.PartitionCount == 0 {
		// A new topic is created from what could be read: its data may be there already.
		next, err = r.acceptWithID(topic, inForce)
	}
	if err != nil {
		var because *refusal
		if !errors.As(err, &because) {
			because = &refusal{"Refused", err.Error()}
		}
		return refused(topic, inForce, because.reason, because.message)
	}
	if unresolved {
		next.Config = withoutDeletion(next.Config, false)
		return refused(topic, next, meta.ReasonUnresolved, unresolvedMessage(topic.Spec.Unresolved, true))
	}
	next.Conditions = r.servingCondition(topic, &next)
	return next
}

// servingCondition is Ready for an accepted spec. It is never False, which admin requests take for a refusal.
func (r *Reconciler) servingCondition(topic *meta.KafkaTopic, status *meta.KafkaTopicStatus) []meta.Condition {
	if reason := topic.WhyNotServed(status.TopicID); reason != "" && r.options.ExistingTopicID == nil {
		return ready("Unknown", "NotServed", fmt.Sprintf("%.1000s", reason))
	}
	if storage := status.Storage; storage.Waiting > 0 && len(storage.Volumes) > 0 {
		return ready("Unknown", "NotServed", "partitions wait for a broker with one of spec.storage.volumes")
	}
	return ready("True", "Reconciled", "")
}

// acceptWithID is accept for a resource that may ask for a topic id by annotation. A topic that gets
// another id is another topic: the broker moves the records of the old id to the trash.
func (r *Reconciler) acceptWithID(topic *meta.KafkaTopic, inForce meta.KafkaTopicStatus) (meta.KafkaTopicStatus, error) {
	text := topic.Metadata.Annotations[meta.TopicIDAnnotation]
	if text == "" || r.options.ExistingTopicID != nil { // a reconciler that sees the volume needs no annotation
		return r.accept(topic, inForce, meta.ZeroUUID)
	}
	id, err := meta.ParseUUID(text)
	if err != nil || id.IsZero() || id == (meta.UUID{15: 1}) || id.String() != text {
		return inForce, &refusal{"InvalidTopicID", fmt.Sprintf("the annotation %s must be a topic id as kaas trash list shows it, got %.40q", meta.TopicIDAnnotation, text)}
	}
	if id == inForce.TopicID {
		return r.accept(topic, inForce, meta.ZeroUUID)
	}
	for _, other := range r.byID[id] {
		if competeForID(topic, r.topics[other]) {
			r.retry[topic.ClaimedName()] = true // no event of this name tells that the id is free
			return inForce, &refusal{"TopicIDConflict", fmt.Sprintf("the annotation %s asks for the id of KafkaTopic %s; remove the annotation", meta.TopicIDAnnotation, other)}
		}
	}
	return r.accept(topic, inForce, id)
}

// accept returns what is in force with this spec, or a refusal. newID is zero unless the topic is to
// get that id.
func (r *Reconciler) accept(topic *meta.KafkaTopic, inForce meta.KafkaTopicStatus, newID meta.UUID) (meta.KafkaTopicStatus, error) {
	name := topic.KafkaName()
	isNew := inForce.TopicID.IsZero()
	if !isNew && name != inForce.TopicName {
		return inForce, &refusal{"TopicNameImmutable", fmt.Sprintf("spec.topicName says %s, but the topic was created as %s and can't be renamed", name, inForce.TopicName)}
	}
	if isNew {
		if err := meta.ValidateTopicName(name); err != nil {
			return inForce, &refusal{"InvalidTopicName", err.Error()}
		}
		if because := checkReserved(r.options.Reserved, topic); because != nil {
			return inForce, because
		}
		if other := r.collision(name); other != "" {
			return inForce, &refusal{"TopicNameCollision", fmt.Sprintf("topic %s collides with %s: names that differ only in '.' and '_' cannot coexist", name, other)}
		}
	}
	overrides, err := topic.ConfigOverrides()
	if err == nil && r.options.ValidateChange != nil {
		err = r.options.ValidateChange(name, inForce.Config, overrides)
	}
	if err != nil {
		return inForce, &refusal{"InvalidConfig", err.Error()}
	}
	if err := topic.Spec.Storage.Validate(); err != nil {
		return inForce, &refusal{"InvalidStorage", err.Error()}
	}
	count, err := r.partitionCount(topic, inForce.PartitionCount, !newID.IsZero())
	if err != nil {
		return inForce, err
	}
	fixedCount := meta.IsInternalTopicName(name) && !r.options.InternalTopicsMayGrow
	if !isNew && newID.IsZero() && count > inForce.PartitionCount {
		if fixedCount && inForce.PartitionCount > 0 {
			return inForce, &refusal{"InvalidPartitionCount", fmt.Sprintf("spec.partitions is %d, but the internal topic %s cannot grow: "+
				"its existing keys would map to other partitions; set it back to %d", count, name, inForce.PartitionCount)}
		}
		r.accepted(inForce.TopicID, inForce.PartitionCount)
	}
	inForce.TopicName, inForce.PartitionCount, inForce.Config = name, count, overrides
	inForce.Storage.Volumes = slices.Clone(topic.Spec.Storage.Volumes)
	if len(overrides) == 0 {
		inForce.Config = nil
	}
	if !newID.IsZero() {
		inForce.TopicID = newID
	} else if isNew {
		inForce.TopicID = r.mint(name, topic.Metadata.UID)
		if r.options.ExistingPartitions != nil { // the next pass refuses a spec that differs
			onDisk := r.options.ExistingPartitions(name, inForce.TopicID)
			if onDisk > count || onDisk > 0 && fixedCount {
				inForce.PartitionCount = onDisk
			}
		}
	}
	return inForce, nil
}

// mint makes the id of a new topic. When data of that name lies on disk, its id is
// taken: the resource's file was written anew by someone while no broker ran, or it
// could not be read at the start and is whole only now. Not when the topic was
// deleted and its data is about to go.
func (r *Reconciler) mint(name, uid string) meta.UUID {
	if r.options.ExistingTopicID != nil {
		id, ok := r.options.ExistingTopicID(name)
		if ok && !id.IsZero() && len(r.byID[id]) == 0 && !r.options.Store.TopicDeleted(id) && !r.removed(id) {
			r.logger.Info("a topic without an id in its status adopts the id of its data", "topic", name, "topicId", id.String())
			return id
		}
	}
	id := withChecksum(meta.NewUUID(), uid)
	r.accepted(id, 0)
	return id
}

// removed reports whether the topic's manifest went away. The store decides who gets its data.
func (r *Reconciler) removed(id meta.UUID) bool {
	return r.options.Store.TopicRemoved(id)
}

func (r *Reconciler) accepted(id meta.UUID, from int32) {
	if r.options.Accepted != nil {
		r.options.Accepted(id, from)
	}
}

// collision returns the name of a topic in force that name collides with.
func (r *Reconciler) collision(name string) string {
	var found []string
	for _, resource := range r.byFolded[foldName(name)] {
		if inForce, ok := r.topics[resource].InForce(); ok && inForce.Name != name {
			found = append(found, inForce.Name)
		}
	}
	if len(found) == 0 {
		return ""
	}
	return slices.Min(found)
}

// foldName maps names that collide (meta.TopicNamesCollide) to one.
func foldName(name string) string { return strings.ReplaceAll(name, ".", "_") }

func (r *Reconciler) partitionCount(topic *meta.KafkaTopic, have int32, getsID bool) (int32, error) {
	want := have
	if want == 0 {
		want = r.options.DefaultPartitions()
	}
	if topic.Spec.Partitions != nil {
		want = *topic.Spec.Partitions
	}
	switch {
	case want < 1:
		return 0, &refusal{"InvalidPartitionCount", fmt.Sprintf("spec.partitions is %d; a topic has at least 1", want)}
	case want < have && !getsID:
		return 0, &refusal{"InvalidPartitionCount", fmt.Sprintf("spec.partitions is %d, but the topic has %d and partitions cannot be removed", want, have)}
	}
	if r.options.MaxPartitions != nil && want > have {
		bound := int64(r.options.MaxPartitions())
		if sum := r.partitions - int64(have) + int64(want); bound > 0 && sum > bound {
			return 0, &refusal{reasonTooManyPartitions, fmt.Sprintf("spec.partitions is %d; all topics would have %d partitions, the limit is %d", want, sum, bound)}
		}
	}
	// A topic that is given an id has its data on the brokers' volume already.
	if want > have && !getsID {
		if err := r.checkSchemaPartitions(topic.KafkaName(), have, want); err != nil {
			return 0, err
		}
		if err := r.checkBrokerShare(topic, want); err != nil {
			return 0, err
		}
	}
	if want > have {
		return want, r.claimMemory(topic, want)
	}
	return want, nil
}

// claimMemory refuses partitions for which the broker has no memory, unless they have data already.
func (r *Reconciler) claimMemory(topic *meta.KafkaTopic, partitions int32) error {
	priority := capacity.Ordinary
	if r.crowded[topic.ClaimedName()] {
		priority = capacity.Repeated
	}
	demand := capacity.OfTopic(topic, partitions)
	claim, err := r.options.Capacity.Claim(demand, priority)
	if err != nil && r.hasData(topic) {
		claim, err = r.options.Capacity.Claim(demand, capacity.Required)
	}
	if err == nil {
		claim.End(true)
		return nil
	}
	return &refusal{reasonTooManyPartitions, fmt.Sprintf("spec.partitions is %d, but %v", partitions, err)}
}

// hasData reports whether a refusal would leave partitions on disk unserved.
func (r *Reconciler) hasData(topic *meta.KafkaTopic) bool {
	if r.options.ExistingTopicID == nil {
		return false
	}
	name := topic.KafkaName()
	id, exists := r.options.ExistingTopicID(name)
	if !exists || !r.holdsTopic(topic) || topic.Status.PartitionCount == 0 {
		return exists
	}
	onDisk := r.options.ExistingPartitions
	return onDisk != nil && onDisk(name, id) > topic.Status.PartitionCount
}

func sameStatus(a, b *meta.KafkaTopicStatus) bool {
	return a.TopicID == b.TopicID && a.TopicName == b.TopicName && a.PartitionCount == b.PartitionCount &&
		maps.Equal(a.Config, b.Config) && a.Storage.Equal(b.Storage) && a.ObservedGeneration == b.ObservedGeneration &&
		slices.EqualFunc(a.Conditions, b.Conditions, meta.SameCondition)
}
