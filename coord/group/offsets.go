package group

import (
	"cmp"
	"maps"
	"slices"

	"kaas/coord/offsetmark"
)

const (
	noExpiry      int64 = -1
	noLeaderEpoch int32 = -1
	noOffset      int64 = -1
)

// offset is one committed offset.
type offset struct {
	offset      int64
	leaderEpoch int32 // -1: not given
	partition   int32 // set when it is stored
	metadata    string
	commitMs    int64    // wall clock of the commit
	expireMs    int64    // -1: by offsets.retention.minutes; else given by OffsetCommit v2–v4
	topicID     [16]byte // zero: committed before topic ids were recorded
	order       int64    // rises with each offset record, live and at load: of two, the later one wins
	// mark is immutable, and nil unless the topic is or was a copy.
	mark *offsetmark.Mark
}

// offsets are the committed offsets of one group. Changed by Replay only.
type offsets struct {
	topics map[string]*partitionOffsets
	// pending offsets of open transactions, by producer id. They do not count until
	// the marker is replayed.
	pending map[int64]map[string]*partitionOffsets

	committedBytes, pendingBytes int64
	keyBytes                     int64 // see longIDBytes

	// users has group once for each topic in topics and in each map of pending.
	users *topicUsers
	group *group
}

func (o *offsets) void() bool { return len(o.topics) == 0 && len(o.pending) == 0 }

func (o *offsets) get(topic string, partition int32) (offset, bool) {
	if value := o.topics[topic].find(partition); value != nil {
		return *value, true
	}
	return offset{}, false
}

func (o *offsets) set(topic string, partition int32, value offset) {
	if o.topics == nil {
		o.topics = map[string]*partitionOffsets{}
		o.committedBytes += offsetMapBytes
	}
	o.committedBytes += o.put(o.topics, topic, partition, value)
}

func (o *offsets) remove(topic string, partition int32) {
	o.committedBytes -= o.take(o.topics, topic, partition)
	// A tombstone also takes back what transactions still hold for the partition:
	// the topic was deleted, or the offset was deleted on purpose.
	for producerID, topics := range o.pending {
		o.pendingBytes -= o.take(topics, topic, partition)
		if len(topics) == 0 {
			o.endPending(producerID, false)
		}
	}
}

// setPending returns true when this is the producer's first pending offset here.
func (o *offsets) setPending(producerID int64, topic string, partition int32, value offset) bool {
	if o.pending == nil {
		o.pending = map[int64]map[string]*partitionOffsets{}
	}
	first := o.pending[producerID] == nil
	if first {
		o.pending[producerID] = map[string]*partitionOffsets{}
		o.pendingBytes += transactionBytes
	}
	o.pendingBytes += o.put(o.pending[producerID], topic, partition, value)
	return first
}

// endPending ends a producer's transaction. An offset that was committed outside
// the transaction after the pending one stays: the later record wins, as in
// OffsetMetadataManager.replayEndTransactionMarker.
func (o *offsets) endPending(producerID int64, commit bool) {
	topics := o.pending[producerID]
	if topics == nil {
		return
	}
	delete(o.pending, producerID)
	if len(o.pending) == 0 {
		o.pending = nil
	}
	o.pendingBytes -= transactionBytes
	for topic, partitions := range topics {
		o.pendingBytes -= offsetTopicBytes + textBytes(topic)
		for _, value := range partitions.all() {
			o.pendingBytes -= value.bytes() + o.keyBytes
			if old, _ := o.get(topic, value.partition); commit && old.order <= value.order {
				o.set(topic, value.partition, value)
			}
		}
		o.users.Remove(topic, o.group)
	}
}

// hasPending says whether an open transaction may still change the offset.
func (o *offsets) hasPending(topic string, partition int32) bool {
	for _, topics := range o.pending {
		if topics[topic].find(partition) != nil {
			return true
		}
	}
	return false
}

// pendingOnly lists the partitions of which only open transactions have an offset.
func (o *offsets) pendingOnly() []topicPartition {
	if len(o.pending) == 0 {
		return nil
	}
	var only []topicPartition
	for _, producerID := range slices.Sorted(maps.Keys(o.pending)) {
		for _, topic := range slices.Sorted(maps.Keys(o.pending[producerID])) {
			for _, value := range o.pending[producerID][topic].sorted() {
				partition := value.partition
				if _, committed := o.get(topic, partition); !committed && !slices.Contains(only, topicPartition{topic, partition}) {
					only = append(only, topicPartition{topic, partition})
				}
			}
		}
	}
	return only
}

// pendingID is the topic's id in the newest pending offset of a partition.
func (o *offsets) pendingID(p topicPartition) [16]byte {
	var newest offset
	for _, topics := range o.pending {
		if value := topics[p.topic].find(p.partition); value != nil && value.order > newest.order {
			newest = *value
		}
	}
	return newest.topicID
}

type topicPartition struct {
	topic     string
	partition int32
}

// topicNames in order. Replies and tombstones are made in it.
func (o *offsets) topicNames() []string { return sortedKeys(o.topics) }

// sortedKeys allocates once, where slices.Sorted grows its result.
func sortedKeys[K cmp.Ordered, V any](m map[K]V) []K {
	keys := make([]K, 0, len(m))
	for key := range m {
		keys = append(keys, key)
	}
	slices.Sort(keys)
	return keys
}

// put returns by how many bytes topics has grown.
func (o *offsets) put(topics map[string]*partitionOffsets, topic string, partition int32, value offset) int64 {
	value.partition = partition
	bytes := value.bytes()
	partitions := topics[topic]
	if partitions == nil {
		partitions = &partitionOffsets{}
		topics[topic] = partitions
		o.users.Add(topic, o.group)
		bytes += offsetTopicBytes + textBytes(topic)
	}
	if old := partitions.find(partition); old != nil {
		bytes -= old.bytes()
		*old = value
		return bytes
	}
	partitions.add(value)
	return bytes + o.keyBytes
}

// take deletes an offset, and returns by how many bytes topics has shrunk.
func (o *offsets) take(topics map[string]*partitionOffsets, topic string, partition int32) int64 {
	partitions := topics[topic]
	i := partitions.position(partition)
	if i < 0 {
		return 0
	}
	bytes := partitions.values[i].bytes() + o.keyBytes
	partitions.removeAt(i)
	if len(partitions.values) == 0 {
		delete(topics, topic)
		o.users.Remove(topic, o.group)
		bytes += offsetTopicBytes + textBytes(topic)
	} else if !o.group.deleting {
		partitions.shrinkSparse()
	}
	return bytes
}
