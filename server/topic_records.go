package server

import (
	"time"

	"kaas/cluster/trash"
	"kaas/logstore"
	"kaas/meta"
)

// topicRecords implements filestore.Records.
type topicRecords struct {
	logs *logstore.Store
	bin  *trash.Bin
}

// Last looks at the open partitions first, because a topic gets its entry before they are closed.
func (r topicRecords) Last(topic string) (_ meta.KafkaTopicStatus, inTrash bool) {
	id, open := r.logs.TopicID(topic)
	if open && !meta.UUID(id).IsZero() {
		partitions := max(1, leadingPartitions(r.logs, topic, id))
		if r.bin.Get(id) == nil {
			return trash.NewSetAsideEntry(topic, id, partitions, time.Time{}, 0).Topic.Status, false
		}
	}
	if entry := r.bin.Returning(topic); entry != nil {
		return entry.Topic.Copy().Status, true
	}
	return meta.KafkaTopicStatus{}, false
}

func (r topicRecords) Complete() bool        { return r.logs.Known().Complete() }
func (r topicRecords) Declared(topic string) { r.bin.Declare(topic) }

// leadingPartitions counts the open partitions of a topic up to the first that is missing.
func leadingPartitions(logs *logstore.Store, topic string, id meta.UUID) (count int32) {
	for {
		if p := logs.Get(topic, count); p == nil || p.TopicID != id {
			return count
		}
		count++
	}
}
