package rules

import (
	"slices"
	"strings"

	"kaas/meta"
	"kaas/registry/state"
)

// TopicIndex tells of the topics that are in force.
type TopicIndex interface {
	Has(name string) bool
	// Colliding returns another topic whose name differs only in '.' and '_', or "".
	Colliding(name string) string
	// Partitions is the sum over all topics.
	Partitions() int64
}

// State gives the Facts for a series of changes, each of which is decided as the earlier ones would
// leave the resources. The names and partitions of deleted topics stay taken, as they do in a broker
// until it has closed them.
type State struct {
	image   *meta.Image
	byName  map[key]meta.Object
	byClaim map[key][]meta.Object
	// newTopics has the names that the changes create, by FoldName.
	newTopics       map[string]string
	addedPartitions int64
}

type key struct {
	kind meta.Kind
	name string
}

// NewState returns a state that has the topics of an image, and no resource yet.
func NewState(image *meta.Image) *State {
	return &State{
		image: image, byName: map[key]meta.Object{}, byClaim: map[key][]meta.Object{},
		newTopics: map[string]string{},
	}
}

// claimOf returns the name in Kafka for which only one resource of a kind can be in force.
func claimOf(object meta.Object) key {
	if object.ResourceKind() == meta.KindSchema {
		return key{meta.KindSchema, state.Canonical(object.KafkaName())}
	}
	return key{object.ResourceKind(), meta.ClaimedName(object)}
}

// Claim returns a comparable value that is equal for the resources of one name in Kafka.
func Claim(object meta.Object) any { return claimOf(object) }

// FoldName maps the names that collide (meta.TopicNamesCollide) to one.
func FoldName(name string) string { return strings.ReplaceAll(name, ".", "_") }

// Add notes a resource that exists.
func (s *State) Add(object meta.Object) {
	claim := claimOf(object)
	s.byName[key{object.ResourceKind(), object.Meta().Name}] = object
	s.byClaim[claim] = append(s.byClaim[claim], object)
}

// Take notes a change that was accepted.
func (s *State) Take(change Change, accepted Accepted) {
	if before := change.Before; before != nil {
		claim := claimOf(before)
		delete(s.byName, key{before.ResourceKind(), before.Meta().Name})
		s.byClaim[claim] = slices.DeleteFunc(s.byClaim[claim], func(o meta.Object) bool { return o == before })
	}
	if change.After != nil {
		s.Add(change.After)
	}
	if change.CreatesTopic() {
		s.newTopics[FoldName(change.After.KafkaName())] = change.After.KafkaName()
	}
	s.addedPartitions += int64(max(accepted.AddedPartitions, 0))
}

// Find is for Facts.Find.
func (s *State) Find(kind meta.Kind, name string) meta.Object { return s.byName[key{kind, name}] }

// Oldest returns the resource that counts for a name in Kafka, or nil. It is not for topics.
func (s *State) Oldest(kind meta.Kind, name string) meta.Object {
	claims := s.byClaim[key{kind, name}]
	if len(claims) == 0 {
		return nil
	}
	return slices.MinFunc(claims, meta.CompareAge)
}

// InForce returns the resource whose topic has this name, or nil.
func (s *State) InForce(name string) meta.Object {
	for _, topic := range s.byClaim[key{meta.KindTopic, name}] {
		if StandsFor(topic, name) {
			return topic
		}
	}
	return nil
}

// StandsFor reports whether a resource, which may be nil, is the one in force for a topic.
func StandsFor(object meta.Object, name string) bool {
	topic := As[*meta.KafkaTopic](object)
	return topic != nil && topic.Status.TopicName == name && !topic.Status.TopicID.IsZero() && topic.Status.PartitionCount > 0
}

// Holder is for Facts.Holder.
func (s *State) Holder(change Change) meta.Object {
	if topic := As[*meta.KafkaTopic](change.Before); topic != nil && !topic.Status.TopicID.IsZero() {
		return nil // the resource with the records keeps the name
	}
	claim := claimOf(change.After)
	had := change.Before != nil && claimOf(change.Before) == claim
	for _, other := range s.byClaim[claim] {
		if other != change.Before && (!had || meta.CompareAge(other, change.Before) < 0) {
			return other
		}
	}
	return nil
}

// Has implements TopicIndex.
func (s *State) Has(name string) bool { return s.image.Topic(name) != nil }

// Colliding implements TopicIndex.
func (s *State) Colliding(name string) string {
	if topic := s.image.CollidingTopic(name); topic != nil {
		return topic.Name
	}
	if other := s.newTopics[FoldName(name)]; other != name {
		return other
	}
	return ""
}

// Partitions implements TopicIndex.
func (s *State) Partitions() int64 { return int64(s.image.PartitionCount()) + s.addedPartitions }
