// Package observer makes the broker serve what the topic resources say.
//
// It watches the KafkaTopic resources, opens or takes over their logs, and publishes the result in a
// served.Catalog. It also decides what becomes of a topic whose resource has gone, and of data that
// no resource claims. It writes resources only to bring such data back. What differs between a
// standalone broker and one in a cluster is behind the interface in mode.go.
//
// One goroutine makes all changes, so they need no lock, and may block on the disk. It collects a
// batch of events in a change, and publishes that in this order:
//
//   - A new partition is opened, the Listener hears of it, and then the view and the image name it.
//     So no client finds a topic in the image that is not served.
//   - A removed partition gets its Removed flag, and the view and the image are published without it.
//     Then the Listener answers its parked requests and drops its topic's committed offsets. Only
//     then is its log deleted or set aside. So no request stays parked on a partition that has gone.
package observer

import (
	"context"
	"fmt"
	"iter"
	"log/slog"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"kaas/broker/served"
	"kaas/cluster/trash"
	"kaas/internal/budget"
	"kaas/logstore"
	"kaas/meta"
	"kaas/meta/config"
	"kaas/meta/watch"
	"kaas/obs"
)

const (
	// minRetry and maxRetry bound the wait before the resources are listed again after an error.
	// Partitions that could not be opened are tried again every maxRetry.
	minRetry = 50 * time.Millisecond
	maxRetry = 5 * time.Second
	// eventsPerChange is the most events that are published together. More would make better use of
	// one copy of the view, and fewer would be visible sooner.
	eventsPerChange = 512
)

// Options are what an Observer works with.
type Options struct {
	Store   *logstore.Store
	Images  *meta.Images
	Catalog *served.Catalog
	Config  *config.Broker
	Logger  *slog.Logger
	Clock   func() time.Time

	// Resources is watched for topics. If it is nil, as in dev mode, topics exist only in memory, and
	// EnsureTopic and DropTopic change them.
	Resources meta.ResourceStore
	// ResourceMemory bounds the topics that EnsureTopic creates.
	ResourceMemory *budget.Share
	// InternalResource returns the resource of an internal topic with this many partitions.
	InternalResource func(name string, partitions int32) *meta.KafkaTopic
	// Cluster is nil for a standalone broker.
	Cluster *Cluster

	// Trash is that of a standalone broker. If it is nil, the one of Store is opened.
	Trash *trash.Bin
	// VetRemoval may refuse to move a topic to the trash for a restore over it. It may be nil.
	VetRemoval func(*meta.KafkaTopic) error
	// MirroredChanged is called after a change of a mirrored topic. It may be nil, and must not block.
	MirroredChanged func()

	Listener Listener
	Offsets  Offsets
}

// Listener is the rest of the broker. Its methods run on the observer's goroutine with no lock held,
// and must not block for long.
type Listener interface {
	// PartitionAdded is called before the partition is in a published view.
	PartitionAdded(*served.Partition)
	// PartitionRemoved is called after a view without the partition is published, and before its log
	// is deleted.
	PartitionRemoved(*served.Partition)
	// TopicsRemoved asks to drop the committed offsets of topics, whose ids are given by name. It follows
	// PartitionRemoved for all their partitions. Like TopicsDestroyed, it is called only on a standalone
	// broker, and may keep its argument.
	TopicsRemoved(ids map[string][16]byte)
	// TopicsDestroyed says that topics are deleted or purged, and cannot be restored.
	TopicsDestroyed(ids [][16]byte)
	// TopicsLoaded is called once, when the first complete list of topics is served.
	TopicsLoaded()
}

// Offsets are the committed offsets of all groups, which go into the trash with their topic.
type Offsets interface {
	// SaveOffsets returns the offsets of these topics, which are given with their names.
	SaveOffsets(ctx context.Context, topics map[meta.UUID]string) (map[meta.UUID][]meta.CommittedOffset, error)
	// RestoreOffsets commits saved offsets again. shards is the partition count of __consumer_offsets.
	RestoreOffsets(ctx context.Context, shards int32, topic string, id meta.UUID, saved []meta.CommittedOffset) error
}

// Observer is the one writer of a broker's catalog. Any goroutine may call its exported methods.
type Observer struct {
	Options
	mode mode

	loop *watch.Loop
	// The loop runs these between batches of events.
	defaultsTask, retryTask, epochsTask *watch.Task
	// ready is made by Start, and closed when the first list is served.
	ready chan struct{}
	// serials is the last served.Partition.Serial.
	serials atomic.Uint64
	// unclaimed is never nil. The observer's goroutine replaces it.
	unclaimed atomic.Pointer[unclaimedData]

	// The observer's goroutine owns the rest.

	// wanted has the last state of each resource that was seen with a topic id, by mode.keyOf.
	wanted map[string]*meta.KafkaTopic
	// failed has the keys of wanted that are not fully served, with the error that was logged.
	failed map[string]string
	// loaded is set when the first complete list is served.
	loaded bool
	// cleanupPause says why the topic defaults are not known, or is "".
	cleanupPause string
	// resourcesAreBack is set when a resource has claimed unclaimed data, until the internal topics
	// are claimed too.
	resourcesAreBack bool
}

// New returns an observer that does nothing until Start.
func New(options Options) *Observer {
	o := &Observer{Options: options, wanted: map[string]*meta.KafkaTopic{}, failed: map[string]string{}}
	o.unclaimed.Store(&unclaimedData{})
	watcher := watch.Options{
		Store:      o.Resources,
		Kinds:      []meta.Kind{meta.KindTopic},
		Logger:     o.Logger,
		Sync:       o.applyList,
		Apply:      o.applyEvents,
		MaxBatch:   eventsPerChange,
		BeforeWait: o.beforeWait,
		MinBackoff: minRetry,
		MaxBackoff: maxRetry,
	}
	if o.Resources == nil {
		watcher.Kinds = nil
		watcher.Sync = func(context.Context, []meta.Object) { o.markLoaded() }
	}
	o.loop = watch.New(watcher)
	o.defaultsTask = o.loop.NewTask(o.applyDefaults)
	o.retryTask = o.loop.NewTask(o.retry)
	o.epochsTask = o.loop.NewTask(o.publishLeaderEpochs)
	o.mode = newMode(o)
	return o
}

// Start publishes the first image and observes until Stop. It returns when the topics that exist are
// served, or with the error of ctx.
func (o *Observer) Start(ctx context.Context) error {
	if o.ready != nil {
		panic("BUG: the broker is started twice")
	}
	o.ready = make(chan struct{})
	self := []meta.BrokerInfo{o.configuredBroker()}
	alone := meta.NewImage(o.Store.ClusterID(), o.Config.NodeID, o.Config.NodeID, self, nil)
	o.Catalog.Publish(&served.View{}, o.mode.start(alone))
	o.loop.StartInBackground()
	select {
	case <-o.ready:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("the topics could not be listed in time: %w", ctx.Err())
	}
}

// Stop ends the observer's goroutines. The catalog stays as it is.
func (o *Observer) Stop() {
	o.loop.Stop()
	o.mode.stop()
}

// configuredBroker describes this broker as its configuration does.
func (o *Observer) configuredBroker() meta.BrokerInfo {
	self := meta.BrokerInfo{ID: o.Config.NodeID, Rack: o.Config.BrokerRack, Endpoints: map[string]meta.Endpoint{}}
	for _, l := range o.Config.Listeners {
		// An empty host stays empty: each client is told the address that it used.
		self.Endpoints[l.Name] = meta.Endpoint{Host: l.AdvertisedHost, Port: l.AdvertisedPort}
	}
	return self
}

// applyList serves exactly the topics of one complete list.
func (o *Observer) applyList(ctx context.Context, objects []meta.Object) {
	if !o.loaded {
		o.mode.beforeFirstList(objects)
		o.updateCleanupPause(ctx)
	}
	c := o.beginChange()
	gone := maps.Clone(o.wanted)
	for _, object := range objects {
		if topic, ok := object.(*meta.KafkaTopic); ok {
			delete(gone, o.mode.keyOf(topic))
			c.set(topic)
		}
	}
	for _, topic := range gone {
		c.remove(topic)
	}
	c.publish()
	if !o.loaded {
		o.mode.afterFirstList(ctx, objects)
		o.markLoaded()
	}
}

func (o *Observer) markLoaded() {
	o.loaded = true
	o.Listener.TopicsLoaded()
	close(o.ready)
}

// applyEvents applies a batch of events as one change.
func (o *Observer) applyEvents(_ context.Context, events iter.Seq[meta.Event]) {
	c := o.beginChange()
	for event := range events {
		topic, ok := event.Object.(*meta.KafkaTopic)
		switch {
		case !ok: // meta.Synced has no object
		case event.Type == meta.Deleted:
			c.remove(topic)
		default:
			c.set(topic)
		}
	}
	c.publish()
}

func (o *Observer) beforeWait(ctx context.Context) {
	o.mode.beforeWait(ctx)
	o.retryTask.Schedule(maxRetry)
}

// retry opens the partitions that have failed, and checks whether a cleanup pause can end.
func (o *Observer) retry(ctx context.Context) {
	if len(o.failed) > 0 {
		c := o.beginChange()
		for key := range maps.Clone(o.failed) {
			c.set(o.wanted[key])
		}
		c.publish()
	}
	if o.cleanupPause != "" {
		o.applyDefaults(ctx)
	}
}

// TopicDefaultsChanged makes the topics follow the broker's current configuration. It does not wait.
func (o *Observer) TopicDefaultsChanged() { o.defaultsTask.Trigger() }

// AwaitTopicDefaults returns when all partitions follow the broker's current configuration.
func (o *Observer) AwaitTopicDefaults(ctx context.Context) error {
	if err := o.loop.Submit(ctx, o.applyDefaults); err != nil {
		return err
	}
	return o.AwaitChange(ctx)
}

// AwaitChange returns when the change in progress, if any, is complete. Topics that have left the image
// have then lost their logs, and the Listener has been told.
func (o *Observer) AwaitChange(ctx context.Context) error {
	return o.loop.Submit(ctx, func(context.Context) {}) // the loop takes it after its present work
}

// applyDefaults parses the configuration of all topics again.
func (o *Observer) applyDefaults(ctx context.Context) {
	o.updateCleanupPause(ctx)
	c := o.beginChange()
	for _, resource := range o.wanted {
		current := c.view.Topic(resource.Status.TopicName)
		if current == nil || current.ID != resource.Status.TopicID {
			continue
		}
		next, _ := o.parseTopic(resource, current) // change.set has logged an invalid configuration
		if configDiffers(current, next) {
			c.serve(resource, current, next)
		}
	}
	c.publish()
}

// LeaderEpochsRaised makes the image of a standalone broker show the present leader epochs of mirrored
// partitions. It does not wait.
func (o *Observer) LeaderEpochsRaised() { o.epochsTask.Trigger() }

func (o *Observer) publishLeaderEpochs(context.Context) {
	c := o.beginChange()
	for t := range o.Catalog.View().Topics() {
		if slices.ContainsFunc(t.Partitions, t.Mirrors) {
			c.listed = append(c.listed, o.listLocally(t))
		}
	}
	c.publish()
}

// attach returns the served.Partition of a log. A log that has stayed open in the trash keeps the one
// that it has, because the commits of transaction markers read log.Context at any time.
func (o *Observer) attach(log *logstore.Partition) *served.Partition {
	p := served.PartitionOf(log)
	if p == nil {
		p = &served.Partition{
			Log: log, TopicName: log.Topic, TopicID: log.TopicID, Index: log.ID,
			Serial:   o.serials.Add(1),
			Reserved: meta.IsInternalTopicName(log.Topic) || o.Config.IsSchemasTopic(log.Topic),
		}
		log.Context = p
	}
	return p
}

// TrashedLog returns a log that is not served but still takes transaction markers, or nil.
func (o *Observer) TrashedLog(topic string, partition int32) *logstore.Partition {
	return o.mode.trashedLog(topic, partition)
}

// Collect reports the metrics of data that is kept without being served or cleaned.
func (o *Observer) Collect(add obs.Add) {
	var trashed, trashBytes, paused int64
	for item := range o.mode.trashItems() {
		trashed++
		trashBytes += item.SizeBytes
	}
	for t := range o.Catalog.View().Topics() {
		if t.CleanupPaused {
			paused++
		}
	}
	add("kaas_trash_topics", float64(trashed))
	add("kaas_trash_bytes", float64(trashBytes))
	add("kaas_partitions_unclaimed", float64(o.mode.currentUnclaimed().count()))
	add("kaas_topics_cleanup_paused", float64(paused))
}
