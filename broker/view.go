package broker

import (
	"sync/atomic"

	"kaas/broker/internal/purgatory"
	"kaas/internal/base/cowmap"
	"kaas/logstore"
	"kaas/meta"
	"kaas/meta/config"
)

// view is what this broker serves at one moment. Immutable once stored in
// Broker.view; the observer builds the next one from it and replaces it whole.
//
// A reader that loaded an older view may still hold a partitionState of a topic
// that has gone. That is harmless: the partition's log is closed and answers
// logstore.ErrClosed, and removed is set before the new view is stored, so
// whoever parks on a partition checks it after parking (see partitionState).
type view struct {
	topics cowmap.Map[string, topicState]
	byID   cowmap.Map[meta.UUID, topicState]
	// partitions is the number of partitions of all topics.
	partitions int
	// moving is the number of partitions that requests wait for (moving.go).
	moving int
}

var emptyView = &view{}

// topicState is one topic of a view. Immutable; a change of configuration or a
// new partition makes a new one with the same partitionStates.
type topicState struct {
	name     string
	id       meta.UUID
	internal bool
	config   config.Topic
	// overrides are the settings of the topic itself, by their dotted names.
	overrides map[string]string
	// cleanupPaused is set while the topic's retention is not known. Nothing is deleted or compacted then.
	cleanupPaused bool
	// partitions[i] is partition i; nil when its log is not open here. Requests use
	// the lookups of leadership.go.
	partitions []*partitionState
	// moving are the partitions that are about to leave this broker or to be served by it, in order.
	moving []int32
	demand *demand
	// images is the broker's, for Log.
	images *meta.Images
}

// partitionState is one served partition, the same object from the moment that
// it appears in a view until its topic is removed or it moves away. log.Context points back to it.
type partitionState struct {
	// What a produce touches comes first.
	log       *logstore.Partition
	topicName string
	// removed is set by the observer, before it publishes a view without this
	// partition and before it runs the partitionRemoved hooks. Whoever parks a
	// request here looks at it after parking: either the hook finds the parked
	// request, or the parker sees removed. It is cleared when the open log of a
	// topic in the trash is restored.
	removed atomic.Bool
	index   int32
	// bytesIn and recordsIn count what producers have appended here (traffic.go).
	bytesIn, recordsIn atomic.Int64
	// purgatory holds the parked fetches.
	purgatory purgatory.PartitionList
	// shares are the share partitions that are loaded. shareTable replaces the list.
	shares atomic.Pointer[[]*sharePartition]

	// config is the topic's configuration, replaced by the observer before the view
	// that goes with it.
	config  atomic.Pointer[config.Topic]
	topicID meta.UUID
	// turn orders all partitions, from 1 on (fetch_bound.go).
	turn uint64

	// bytesOut counts the bytes of batches in fetch responses.
	bytesOut atomic.Int64
}

// topic finds a served topic by name, or nil. Lock-free.
func (b *Broker) topic(name string) *topicState { return b.view.Load().topics.Get(name) }

// topicBytes is topic for a name that is a view into a request; it does not allocate.
func (b *Broker) topicBytes(name []byte) *topicState {
	return cowmap.GetBytes(&b.view.Load().topics, name)
}

// topicByID finds a served topic by id, or nil. Lock-free.
func (b *Broker) topicByID(id meta.UUID) *topicState { return b.view.Load().byID.Get(id) }

// stateOf finds the broker's state of a partition of the log store, or nil before
// the observer has attached it.
func stateOf(p *logstore.Partition) *partitionState {
	state, _ := p.Context.(*partitionState)
	return state
}
