// Package loss finds the changes between two sets of resources that destroy data, and estimates how
// much they destroy.
//
// It compares the effective configuration of each topic, so it does not matter whether a topic, a
// KafkaBrokerConfig or a removed key causes a change. What the caller cannot know, such as a default
// or a topic that it may not describe, counts as the worst case.
//
// Some keys look dangerous and are not. Local retention removes only segments that the bucket has.
// segment.ms, max.compaction.lag.ms and min.cleanable.dirty.ratio only hasten the removal of records
// that may go already. The retention of committed offsets and of the trash is read at the start, so
// no resource changes it.
package loss

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"kaas/meta"
)

// Loss is one way in which a change destroys data of one topic.
type Loss struct {
	// Kind and Name (metadata.name) are those of the resource that causes the loss, or
	// "file" and "server.properties".
	Kind meta.Kind `json:"kind"`
	Name string    `json:"name"`
	// Topic is empty if a default changes for topics that the states do not show.
	Topic  string `json:"topic,omitempty"`
	Reason string `json:"reason"`
	// Records and Bytes are set by Estimate, and nil if they are not known. The estimates of two
	// losses of one topic can cover the same records.
	Records *int64 `json:"records,omitempty"`
	Bytes   *int64 `json:"bytes,omitempty"`

	extent extent
}

// Find returns what is lost if the resources before are replaced by those after, sorted by topic.
// Both are whole states. A resource counts by its status if it has one and after does not change its
// spec, and otherwise by its spec. defaults come from Defaults or DefaultsOf, or are nil for those
// of kaas.
func Find(before, after []meta.Object, defaults map[string]string) []Loss {
	return FindWithDefaults(before, after, defaults, defaults)
}

// FindWithDefaults is Find for brokers whose static defaults change too.
func FindWithDefaults(before, after []meta.Object, oldDefaults, defaults map[string]string) []Loss {
	was := readState(before, nil)
	now := readState(after, was)
	was.static, now.static = parseDefaults(oldDefaults), parseDefaults(defaults)
	brokers := compareBrokers(was, now)

	var losses []Loss
	for name, old := range was.topics {
		next := now.topics[name]
		if reason := whyRemoved(old, next); reason != "" {
			losses = append(losses, Loss{
				Kind: meta.KindTopic, Name: old.resource.Metadata.Name, Topic: name, Reason: reason,
				extent: extent{whole: true, tiered: old.tiered()},
			})
		} else if next != nil {
			losses = append(losses, lossesOfTopic(name, old, next, brokers)...)
		}
	}
	if !was.static.showsAllTopics(was) {
		losses = append(losses, lossesOfUnseenTopics(brokers)...)
	}
	slices.SortFunc(losses, compareLosses)
	return slices.CompactFunc(losses, func(a, b Loss) bool { return compareLosses(a, b) == 0 })
}

func compareLosses(a, b Loss) int {
	return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Kind, b.Kind),
		cmp.Compare(a.Name, b.Name), cmp.Compare(a.Reason, b.Reason))
}

// whyRemoved says why all records of a topic go, or is empty. next is nil without a resource.
func whyRemoved(old, next *topic) string {
	if meta.IsInternalTopicName(old.resource.ClaimedName()) {
		return "" // it stays served without a resource
	}
	if next == nil {
		return "the topic is deleted"
	}
	from, to := &old.resource.Metadata, &next.resource.Metadata
	if from.Name != to.Name && from.Namespace != "" {
		return fmt.Sprintf("in Kubernetes, the topic is deleted with its resource, and %s starts empty", to.Name)
	}
	id := to.Annotations[meta.TopicIDAnnotation]
	if id != "" && id != from.Annotations[meta.TopicIDAnnotation] && id != old.resource.Status.TopicID.String() {
		return "in Kubernetes, the annotation " + meta.TopicIDAnnotation + " replaces the topic with another"
	}
	return ""
}

func lossesOfTopic(name string, old, next *topic, brokers []brokerChange) (losses []Loss) {
	if name == meta.ShareGroupStateTopic {
		return nil // the broker ignores its retention and compaction
	}
	sameTopic := old.suspended == next.suspended && maps.Equal(old.overrides, next.overrides)
	for _, broker := range brokers {
		if sameTopic && !broker.differs {
			continue
		}
		change := newChange(name, old, next, broker)
		for _, found := range change.findings() {
			kind, resource := change.cause(found.keys)
			found.extent.tiered = old.tiered()
			losses = append(losses, Loss{
				Kind: kind, Name: resource, Topic: name, Reason: found.reason, extent: found.extent,
			})
		}
	}
	return losses
}

// lossesOfUnseenTopics judges new defaults for topics that are in neither state. Such a topic may
// have a cleanup.policy of its own.
func lossesOfUnseenTopics(brokers []brokerChange) (losses []Loss) {
	for _, overrides := range []map[string]string{nil, {keyPolicy: "delete"}, {keyPolicy: "compact"}} {
		unseen := &topic{resource: &meta.KafkaTopic{}, settings: settings{overrides: overrides}}
		losses = append(losses, lossesOfTopic("", unseen, unseen, brokers)...)
	}
	for i := range losses {
		losses[i].Reason = "for topics that are not listed here, " + losses[i].Reason
	}
	return losses
}
