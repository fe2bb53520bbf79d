package broker

import (
	"context"
	"iter"

	"kaas/broker/coordinators"
	"kaas/internal/service/lag"
	"kaas/internal/service/trash"
	"kaas/logstore"
	"kaas/meta"
)

// mode is what differs between a standalone broker (standalone) and one of a cluster (inCluster). It is
// chosen once. Requests do not ask it who leads: they read the view and the image that it shapes.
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
	// admit reports whether a topic that has a resource is served. isNew: it was not served before.
	admit(name string, id meta.UUID, isNew bool) bool
	// open serves this broker's partitions of c.opening, and adds the topics to c.image.
	open(c *change)
	// coordinatorsCluster and backlogs say how the coordinators and the lag reach other brokers.
	coordinatorsCluster() *coordinators.Cluster
	backlogs(local *lag.Reader) func([]lag.Position) []lag.Backlog
}

// resourceMode says how far the resource store is trusted: files are the truth, a cache may be old.
type resourceMode interface {
	// keyOf identifies a topic in wanted and failed.
	keyOf(*meta.KafkaTopic) string
	// frozen reports whether a served topic ignores this state of its resource.
	frozen(*meta.KafkaTopic) bool
	// mayClean reports whether retention and compaction may act on this state of a topic.
	mayClean(*meta.KafkaTopic) bool
	// dropPredecessor stops serving a topic whose resource, once before, has another id now. It returns
	// false if nothing explains the new id.
	dropPredecessor(c *change, served *topicState, before, now *meta.KafkaTopic) bool
	// The first list decides what becomes of data without a resource.
	beforeFirstList(objects []meta.Object)
	afterFirstList(ctx context.Context, objects []meta.Object)
	beforeWait(ctx context.Context)
	// describeSource names where a KafkaBrokerConfig was, for a message.
	describeSource(source string) string

	// Any goroutine may call these. whyUnclaimed is Broker.Unclaimed for data that lacks all resources.
	currentUnclaimed() *unclaimedData
	whyUnclaimed(*unclaimedData) string
	errUnclaimed(topic string) error
	// checkSetAside refuses to create a topic automatically over data that is set aside without an entry.
	checkSetAside(topic string) error
}

// trashMode says what becomes of a topic that stops being served.
type trashMode interface {
	// deleted reports whether the observer must destroy the records, because a request deleted the topic.
	deleted(meta.UUID) bool
	// beforePublish runs before clients see a change. retire runs afterwards, and calls c.forget for
	// each removed topic.
	beforePublish(c *change)
	retire(c *change)

	// Any goroutine may call these. trashedLog is coordinators.Options.TrashedLog.
	trashedLog(topic string, partition int32) *logstore.Partition
	trashItems() iter.Seq[trash.Item]
}

func newMode(o *observer, options Options) mode {
	if options.Cluster != nil {
		return newInCluster(o, options)
	}
	return newStandalone(o, options)
}
