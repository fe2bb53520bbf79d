package lifecycle

import (
	"bytes"
	"encoding/json"
	"slices"
	"time"

	"kaas/cluster/assignment"
	"kaas/cluster/trash"
	"kaas/meta"
)

// entryOf describes a Trashed topic, without its offsets. If the log has no usable manifest, the
// entry gets one that keeps every record.
func entryOf(t *assignment.Topic) *trash.Entry {
	entry := trash.NewSetAsideEntry(t.Name, t.ID, int32(len(t.Partitions)), time.Time{}, 0)
	if t.Removal == nil {
		return entry
	}
	entry.RemovedAt, entry.SizeBytes = t.Removal.At, t.Removal.TotalBytes()
	manifest := new(meta.KafkaTopic)
	decoder := json.NewDecoder(bytes.NewReader(t.Removal.Manifest))
	decoder.UseNumber() // a float64 would round large values of spec.config
	if decoder.Decode(manifest) == nil && manifest.Status.TopicID == t.ID {
		// The broker that wrote the manifest may not have seen the last partitions.
		manifest.Status.PartitionCount = max(manifest.Status.PartitionCount, int32(len(t.Partitions)))
		entry.Topic, entry.SetAside = trash.Displaced(manifest), t.Removal.Keep
	}
	return entry
}

// trashed returns the Trashed topics.
func trashed(topics []*assignment.Topic) []*assignment.Topic {
	return slices.DeleteFunc(slices.Clone(topics), func(t *assignment.Topic) bool { return t.Phase != assignment.Trashed })
}

// shardsOf returns the partitions of __consumer_offsets that may have records.
func shardsOf(state *assignment.State) (shards []int32) {
	if t := activeByName(state, meta.ConsumerOffsetsTopic); t != nil {
		for index, p := range t.Partitions {
			if p.Holder != 0 {
				shards = append(shards, int32(index))
			}
		}
	}
	return shards
}
