//go:build linux

package filestore

import (
	"slices"

	"kaas/meta"
)

// Git keeps no status, and an older commit may have an outdated one. So a manifest that comes from a
// file finds the records of its topic by name. A resource that a request creates does not: that is an
// instruction to make a new topic.

// Records is what the store needs to know about the topics on the volume. Its methods must not call
// the store.
type Records interface {
	// Last returns the status of the topic that had a name last, or a zero one if its records are gone.
	// Unless it is in the trash, its partitions are open and its configuration keeps every record.
	Last(topic string) (status meta.KafkaTopicStatus, inTrash bool)
	// Complete reports that no log directory is missing.
	Complete() bool
	// Declared is told of a manifest that stands without the id of a live topic.
	Declared(topic string)
}

// lastRecords is Records.Last, unless a request has deleted that topic.
func (s *settler) lastRecords(name string) (status meta.KafkaTopicStatus, inTrash bool) {
	if s.options.Records == nil || meta.IsInternalTopicName(name) {
		return meta.KafkaTopicStatus{}, false
	}
	status, inTrash = s.options.Records.Last(name)
	if s.index.retired[status.TopicID] == deletedByRequest {
		return meta.KafkaTopicStatus{}, false
	}
	return status, inTrash
}

// correctStatus keeps the status of a new resource from hiding records: with fewer partitions than its
// topic has, or with another id than the one that has the records of its name. It also drops the id of
// a topic that was set aside and purged.
func (s *settler) correctStatus(topic *meta.KafkaTopic) {
	id, name := topic.Status.TopicID, topic.ClaimedName()
	if id.IsZero() || s.options.Records == nil || meta.IsInternalTopicName(name) {
		return
	}
	last, _ := s.lastRecords(name)
	if last.TopicID == id {
		topic.Status.PartitionCount = max(topic.Status.PartitionCount, last.PartitionCount)
		return
	}
	_, known := s.asRemembered(topic, s.options.Clock())
	if known && s.index.journal.entries[keyOf(topic)].LostSince.IsZero() {
		return // it was in force until the stop
	}
	hasOther := !last.TopicID.IsZero()
	if known && hasOther || (known || hasOther) && s.options.Records.Complete() && !s.index.restorable(name, id) {
		topic.Status = meta.KafkaTopicStatus{}
	}
}

// declareManifests reports the topics in files that lack the id of a live topic. It includes the
// documents that are ignored or refused, and runs before their status is written.
func (s *settler) declareManifests() {
	if s.options.Records == nil {
		return
	}
	for _, file := range s.index.files {
		for _, name := range file.hints.names {
			s.options.Records.Declared(name)
		}
		for _, document := range file.documents {
			topic, ok := document.object.(*meta.KafkaTopic)
			if !ok {
				continue
			}
			if _, live := s.index.ids[topic.Status.TopicID]; !live {
				s.options.Records.Declared(topic.KafkaName())
			}
		}
	}
}

// returnTopics gives the manifests without a topic the removed topics of their names. It runs after
// the deletions of a settling, so that a topic passes to a resource of another name in one step.
// removed has the status of the topics that those have removed, which the trash may lack yet.
func (s *settler) returnTopics(removed map[meta.UUID]meta.KafkaTopicStatus) {
	var waiting, holders []*meta.KafkaTopic
	for key, place := range s.index.places {
		topic, ok := s.catalog.current(key).(*meta.KafkaTopic)
		switch {
		case !ok:
		case !topic.Status.TopicID.IsZero():
			holders = append(holders, topic)
		case place.fromFile && place.missingSince.IsZero():
			waiting = append(waiting, topic)
		}
	}
	if len(waiting) == 0 {
		return
	}
	taken := make(map[string]bool, len(holders))
	for _, topic := range holders {
		taken[claimOf(topic)] = true
	}
	slices.SortFunc(waiting, func(a, b *meta.KafkaTopic) int { return meta.CompareAge(a, b) })
	for _, topic := range waiting {
		if !taken[claimOf(topic)] {
			taken[claimOf(topic)] = s.returnTopic(topic, removed)
		}
	}
}

// returnTopic reports whether the resource has got a topic. The reconciler then treats its spec as an
// edit of that topic, so one that it refuses changes nothing.
func (s *settler) returnTopic(topic *meta.KafkaTopic, removed map[meta.UUID]meta.KafkaTopicStatus) bool {
	name := topic.KafkaName()
	last, inTrash := s.lastRecords(name)
	// The reconciler itself finds open partitions that were never removed.
	if !inTrash && s.index.retired[last.TopicID] != fileRemoved {
		return false
	}
	if _, taken := s.index.ids[last.TopicID]; taken || !s.index.restorable(name, last.TopicID) {
		return false
	}
	if status, ok := removed[last.TopicID]; ok {
		last = status
	}
	next := topic.Copy()
	// Without topicName it is not served yet, so its old retention cannot act before the new one is known.
	next.Status.TopicID, next.Status.TopicName = last.TopicID, ""
	next.Status.PartitionCount, next.Status.Config = last.PartitionCount, last.Config
	s.index.publish(meta.Modified, next, false)
	s.logger.Info("a manifest gets the records of its removed topic",
		"resource", keyOf(topic).String(), "topic", name, "topicId", last.TopicID.String())
	return true
}

func (x *index) restorable(name string, id meta.UUID) bool {
	return x.options.Restorable != nil && x.options.Restorable(name, id)
}
