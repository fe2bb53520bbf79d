package kube

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"kaas/kube/rules"
	"kaas/meta"
	"kaas/meta/capacity"
)

// This file gives a topic's status for its spec. Package rules decides; what has an effect is here:
// new topic ids, and claims of memory.

// ready is the Ready condition; transition time and generation are stamped later.
func ready(status, reason, message string) []meta.Condition {
	return []meta.Condition{{Type: meta.ConditionReady, Status: status, Reason: reason, Message: message}}
}

// refusal is a reason for Ready=False.
type refusal struct{ reason, message string }

func (r *refusal) Error() string { return r.reason + ": " + r.message }

func (r *refusal) conditions() []meta.Condition { return ready("False", r.reason, r.message) }

// refusalFor words a broken rule. It returns nil for nil.
func refusalFor(broken *rules.Refusal) *refusal {
	if broken == nil {
		return nil
	}
	return &refusal{broken.Reason(), broken.Error()}
}

// heldBy is the fact that another resource has the name in Kafka. holder may be nil.
func heldBy(holder meta.Object) func(rules.Change) meta.Object {
	return func(rules.Change) meta.Object { return holder }
}

// conflict is the status of a resource whose Kafka name belongs to another.
func (r *Reconciler) conflict(topic, holder *meta.KafkaTopic) meta.KafkaTopicStatus {
	claimant := *topic
	claimant.Spec.TopicName = topic.ClaimedName()
	_, broken := rules.Decide(rules.Facts{Holder: heldBy(holder)}, rules.Change{After: &claimant})
	return meta.KafkaTopicStatus{Conditions: refusalFor(broken).conditions()}
}

// desired is the status of the resource that has its Kafka name. A spec that is
// refused changes nothing of what is in force: it is taken whole or not at all.
func (r *Reconciler) desired(topic *meta.KafkaTopic) meta.KafkaTopicStatus {
	inForce := meta.KafkaTopicStatus{}
	if r.holdsTopic(topic) {
		inForce = meta.KafkaTopicStatus{
			TopicID: topic.Status.TopicID, TopicName: topic.ClaimedName(),
			PartitionCount: topic.Status.PartitionCount, Config: maps.Clone(topic.Status.Config), Storage: topic.Status.Storage,
		}
	}
	next, because := r.accept(topic, inForce)
	if because == nil {
		next.Conditions = r.servingCondition(topic, &next)
		return next
	}
	if because.reason == meta.ReasonUnresolved {
		if inForce.PartitionCount == 0 { // a new topic is created from what could be read: its data may be there
			readable := *topic
			readable.Spec.Unresolved = nil
			var other *refusal
			if next, other = r.accept(&readable, inForce); other != nil {
				next.Conditions = other.conditions()
				return next
			}
		}
		next.Config = withoutDeletion(next.Config, false)
	}
	next.Conditions = because.conditions()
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

// requestedID returns the other id that a resource asks for by annotation, or zero. A topic that gets
// another id is another topic: the broker moves the records of the old id to the trash.
func (r *Reconciler) requestedID(topic *meta.KafkaTopic, has meta.UUID) (meta.UUID, *refusal) {
	text := topic.Metadata.Annotations[meta.TopicIDAnnotation]
	// A reconciler that sees the volume needs no annotation.
	if text == "" || r.options.ExistingTopicID != nil || len(topic.Spec.Unresolved) > 0 {
		return meta.ZeroUUID, nil
	}
	id, err := meta.ParseUUID(text)
	if err != nil || id.IsZero() || id == (meta.UUID{15: 1}) || id.String() != text {
		return id, &refusal{"InvalidTopicID", fmt.Sprintf("the annotation %s must be a topic id as kaas trash list shows it, got %.40q", meta.TopicIDAnnotation, text)}
	}
	if id == has {
		return meta.ZeroUUID, nil
	}
	for _, other := range r.byID[id] {
		if competeForID(topic, r.topics[other]) {
			r.retry[topic.ClaimedName()] = true // no event of this name tells that the id is free
			return id, &refusal{"TopicIDConflict", fmt.Sprintf("the annotation %s asks for the id of KafkaTopic %s; remove the annotation", meta.TopicIDAnnotation, other)}
		}
	}
	return id, nil
}

// decide asks the rules whether a spec may follow what is in force.
func (r *Reconciler) decide(topic *meta.KafkaTopic, inForce meta.KafkaTopicStatus, getsID bool) (rules.Accepted, *refusal) {
	before, after := *topic, *topic
	before.Status = inForce
	index := topicIndex{r, r.partitions}
	if getsID && inForce.PartitionCount > 0 { // its partitions are those of the other id
		after.Spec.Partitions = cmp.Or(after.Spec.Partitions, &inForce.PartitionCount)
		before.Status.PartitionCount = 0
		index.partitions -= int64(inForce.PartitionCount)
	}
	facts := r.options.Facts
	facts.Topics = index
	accepted, broken := rules.Decide(facts, rules.Change{Before: &before, After: &after})
	return accepted, refusalFor(broken)
}

// accept returns what is in force with this spec, or inForce and a refusal.
func (r *Reconciler) accept(topic *meta.KafkaTopic, inForce meta.KafkaTopicStatus) (meta.KafkaTopicStatus, *refusal) {
	newID, because := r.requestedID(topic, inForce.TopicID)
	if because != nil {
		return inForce, because
	}
	name, isNew, getsID := topic.KafkaName(), inForce.TopicID.IsZero(), !newID.IsZero()
	accepted, because := r.decide(topic, inForce, getsID)
	grows := because == nil && accepted.Partitions > inForce.PartitionCount
	if grows && !getsID { // a topic that is given an id has its data on the brokers' volume already
		because = r.checkBrokerShare(topic, accepted.Partitions)
	}
	if grows && because == nil {
		because = r.claimMemory(topic, accepted.Partitions)
	}
	if because != nil {
		return inForce, because
	}
	if grows && !isNew && !getsID {
		r.accepted(inForce.TopicID, inForce.PartitionCount)
	}
	inForce.TopicName, inForce.PartitionCount, inForce.Config = name, accepted.Partitions, accepted.Config
	inForce.Storage.Volumes = slices.Clone(topic.Spec.Storage.Volumes)
	if len(accepted.Config) == 0 {
		inForce.Config = nil
	}
	if getsID {
		inForce.TopicID = newID
	} else if isNew {
		inForce.TopicID = r.mint(name, topic.Metadata.UID)
		if r.options.ExistingPartitions != nil { // the next pass refuses a spec that differs
			onDisk := r.options.ExistingPartitions(name, inForce.TopicID)
			if onDisk > accepted.Partitions || onDisk > 0 && r.options.Facts.FixedPartitions(name) != nil {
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

// topicIndex implements rules.TopicIndex.
type topicIndex struct {
	*Reconciler
	partitions int64
}

// Has is never true, because only the resource that holds a name is asked about it.
func (topicIndex) Has(string) bool { return false }

func (x topicIndex) Partitions() int64 { return x.partitions }

func (x topicIndex) Colliding(name string) string {
	var found []string
	for _, resource := range x.byFolded[rules.FoldName(name)] {
		if inForce, ok := x.topics[resource].InForce(); ok && inForce.Name != name {
			found = append(found, inForce.Name)
		}
	}
	if len(found) == 0 {
		return ""
	}
	return slices.Min(found)
}

// claimMemory refuses partitions for which the broker has no memory, unless they have data already.
func (r *Reconciler) claimMemory(topic *meta.KafkaTopic, partitions int32) *refusal {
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
	return &refusal{rules.ReasonTooManyPartitions, fmt.Sprintf("spec.partitions is %d, but %v", partitions, err)}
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
