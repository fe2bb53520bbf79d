package observer

import (
	"context"
	"iter"

	"kaas/broker/served"
	"kaas/cluster/trash"
	"kaas/logstore"
	"kaas/meta"
)

// mode is what differs between a standalone broker (standalone) and one in a cluster (inCluster). It
// is chosen once. Requests never ask it: they read the view and the image that it shapes.
//
// The observer's goroutine calls the methods, except where any goroutine is named.
type mode interface {
	placementMode
	resourceMode
	trashMode
}

// placementMode says which brokers exist and which of them serves a partition.
type placementMode interface {
	// start turns the image of this broker alone into the first image.
	start(alone *meta.Image) *meta.Image
	stop()
	// withBrokers returns the image with the current brokers and controller.
	withBrokers(*meta.Image) *meta.Image
	// admit reports whether a topic that has a resource is served. isNew says that it was not before.
	admit(name string, id meta.UUID, isNew bool) bool
	// open serves this broker's partitions of c.opening, and adds the topics to c.listed.
	open(c *change)
}

// resourceMode says how far the resource store is trusted. Files are the truth, and a cache may be old.
type resourceMode interface {
	// keyOf identifies a topic in Observer.wanted and Observer.failed.
	keyOf(*meta.KafkaTopic) string
	// ignores reports whether a served topic stays as it is despite this state of its resource.
	ignores(*meta.KafkaTopic) bool
	// mayClean reports whether retention and compaction may act on this state of a topic.
	mayClean(*meta.KafkaTopic) bool
	// dropPredecessor stops serving a topic whose resource has changed from before to now, with another
	// id. It returns false and does nothing if it knows no reason for the new id.
	dropPredecessor(c *change, current *served.Topic, before, now *meta.KafkaTopic) bool
	// beforeFirstList and afterFirstList decide what becomes of data without a resource.
	beforeFirstList(objects []meta.Object)
	afterFirstList(ctx context.Context, objects []meta.Object)
	// beforeWait runs whenever the observer is about to wait for events.
	beforeWait(ctx context.Context)
	// describeSource names where a KafkaBrokerConfig was, for a message.
	describeSource(source string) string

	// Any goroutine may call the rest.

	currentUnclaimed() *unclaimedData
	// whyUnclaimed is Observer.Unclaimed after a start that found data and no resources.
	whyUnclaimed(*unclaimedData) string
	// errUnclaimed is the error for the creation of a topic over unclaimed data.
	errUnclaimed(topic string) error
	// checkSetAside refuses to create a topic automatically over data that is set aside without an entry.
	checkSetAside(topic string) error
}

// trashMode says what becomes of a topic that stops being served.
type trashMode interface {
	// deleted reports whether the observer must destroy the records, because a request deleted the topic.
	deleted(meta.UUID) bool
	// beforePublish runs before clients see a change.
	beforePublish(c *change)
	// retire runs afterwards, and calls c.announceRemoved for each removed topic.
	retire(c *change)

	// Any goroutine may call the rest.

	// trashedLog is Observer.TrashedLog.
	trashedLog(topic string, partition int32) *logstore.Partition
	trashItems() iter.Seq[trash.Item]
	trashItemsNamed(name string) iter.Seq[trash.Item]
}

func newMode(o *Observer) mode {
	if o.Cluster != nil {
		return newInCluster(o)
	}
	return newStandalone(o)
}
