package assignment

import (
	"encoding/json"
	"slices"
	"time"
)

// Resource identifies a KafkaTopic in the API server.
type Resource struct {
	Name string `json:"name"`
	UID  string `json:"uid"`
	// Version is the version of the log that tied the topic to the resource.
	Version int64 `json:"version"`
}

// Removal is the trash entry or the tombstone of a topic, and what the brokers still have to do for
// it. A shard is a partition of __consumer_offsets. Versions share a Removal, so a change replaces
// it, and also the slice or map that it changes.
type Removal struct {
	// Version is the version of the log that removed the topic. It tells one removal from the next.
	Version int64     `json:"version"`
	At      time.Time `json:"at"`
	// Manifest is the last KafkaTopic of a topic in the trash, with its status.
	Manifest json.RawMessage `json:"manifest,omitempty"`
	// Keep exempts the entry from expiry.
	Keep bool `json:"keep,omitempty"`
	// Lost says that the resource went with all others. The next resource of the name restores the topic.
	Lost bool `json:"lost,omitempty"`
	// SizeBytes has the size of each holder's partitions.
	SizeBytes map[IncarnationID]int64 `json:"sizeBytes,omitempty"`

	// Unsaved are the shards that have not copied the topic's committed offsets to the trash.
	Unsaved []int32 `json:"unsaved,omitempty"`
	// Undropped are the shards that may still have committed offsets of the topic.
	Undropped []int32 `json:"undropped,omitempty"`
	// Offsets are the files with saved offsets, the newest first.
	Offsets []OffsetsFile `json:"offsets,omitempty"`
	// Markers are the transaction markers that no holder was there to append.
	Markers []Marker `json:"markers,omitempty"`
	// RestoringSince is set when the topic has a resource again. It becomes Active when its offsets are back.
	RestoringSince time.Time `json:"restoringSince,omitzero"`

	// Request is what `kaas trash` has asked for, and Refusal why the last request was not carried out.
	Request string `json:"request,omitempty"`
	Refusal string `json:"refusal,omitempty"`
}

// Marker ends a producer's transaction in one partition.
type Marker struct {
	Partition        int32 `json:"partition"`
	ProducerID       int64 `json:"producerId"`
	ProducerEpoch    int16 `json:"producerEpoch"`
	CoordinatorEpoch int32 `json:"coordinatorEpoch"`
	Commit           bool  `json:"commit,omitempty"`
	// Raised is set if ProducerEpoch is above that of the transaction.
	Raised bool `json:"raised,omitempty"`
}

// LacksMarkers reports whether a partition must not be served yet, because markers wait for it.
func (t *Topic) LacksMarkers(partition int32) bool {
	return t.Removal != nil && slices.ContainsFunc(t.Removal.Markers, func(m Marker) bool { return m.Partition == partition })
}

// OffsetsFile is a file in the trash directory. It is durable before the log names it, and its name
// is never used again, so no broker can have cached that it is absent.
type OffsetsFile struct {
	Name  string `json:"name"`
	Count int    `json:"count"`
	// Shards have offsets in the file that they have not restored.
	Shards []int32 `json:"shards"`
}

// TotalBytes is the size of the partitions whose holders have reported it.
func (r *Removal) TotalBytes() (sum int64) {
	for _, sizeBytes := range r.SizeBytes {
		sum += sizeBytes
	}
	return sum
}
