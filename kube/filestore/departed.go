//go:build linux

package filestore

import (
	"time"

	"kaas/meta"
)

// A pruned topic's manifest goes before the trash has a copy. After a crash in between, the start
// would know neither the topic's set nor its retention. So the journal keeps the topic's last line, also
// through a rewrite, until the trash has its entry.

// departedLinger keeps a line while a start has set its partitions aside, and not yet listed them.
const departedLinger = time.Minute

// departedTopic is the last line of a topic that a set has owned.
type departedTopic struct {
	last *journalEntry
	name string
	// openAt is when its partitions were last seen open, or zero.
	openAt time.Time
}

// noteDeparted takes the line that the removal of a topic supersedes. last may be nil.
func (j *journal) noteDeparted(id meta.UUID, last *journalEntry) {
	if topic := last.topicOfSet(); topic != nil && topic.Status.TopicID == id {
		j.departed[id] = &departedTopic{last: last, name: topic.ClaimedName()}
	}
}

func (e *journalEntry) topicOfSet() *meta.KafkaTopic {
	if e == nil || e.Kind != meta.KindTopic || e.Spec == nil || e.Annotations[meta.SetAnnotation] == "" {
		return nil
	}
	object, _ := e.object() // the start has reported a line that cannot be read
	topic, _ := object.(*meta.KafkaTopic)
	return topic
}

// forgetDeparted drops the lines that no start would need.
func (x *index) forgetDeparted() {
	for id, topic := range x.journal.departed {
		var status meta.KafkaTopicStatus
		inTrash, now := false, x.options.Clock()
		if x.options.Records != nil {
			status, inTrash = x.options.Records.Last(topic.name)
		}
		_, lives := x.ids[id]
		switch {
		case !lives && !inTrash && status.TopicID == id:
			topic.openAt = now
		case lives || inTrash || now.Sub(topic.openAt) > departedLinger:
			delete(x.journal.departed, id)
		}
	}
}

// DepartedTopics returns, by topic id, the last manifests of the topics of sets that have gone and may
// not be in the trash.
func (s *Store) DepartedTopics() map[meta.UUID]*meta.KafkaTopic {
	s.writeMu.Lock()
	defer s.writeMu.Unlock()
	topics := map[meta.UUID]*meta.KafkaTopic{}
	for id, topic := range s.index.journal.departed {
		topics[id] = topic.last.topicOfSet()
	}
	for _, entry := range s.index.journal.entries { // the crash came before the line of the removal
		if entry.LostSince.IsZero() {
			continue
		}
		if topic := entry.topicOfSet(); topic != nil {
			topics[topic.Status.TopicID] = topic
		}
	}
	return topics
}
