package broker

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"maps"
	"sync/atomic"
	"time"

	"kaas/internal/service/capacity"
	"kaas/internal/service/listwatch"
	"kaas/meta"
	"kaas/meta/config"
)

const (
	// observerRetryMinMs and observerRetryMaxMs bound the wait before the resources
	// are listed again after an error; the latter is also how often partitions that
	// could not be opened are tried again.
	observerRetryMinMs = 50
	observerRetryMaxMs = 5_000
	// observerEventsPerChange is how many events are applied before they are
	// published: enough to share the copy of the maps, few enough to be seen soon.
	observerEventsPerChange = 512
)

// observer makes the broker serve what the topic resources say. It writes
// resources only to bring data back (trash.go, unclaimed.go).
// All changes of the view and of the image are made on its one
// goroutine, which is why it needs no lock for them; applying a change blocks on
// the disk and therefore never happens on an event loop.
//
// The order for a topic that appears: partitions are ensured on disk, hooks run,
// then view and image name it. For a topic that goes: removed is set, view and
// image are published without it, parked requests are woken, committed offsets
// go, and only then the log is deleted. So nobody finds a topic in the image that
// is not served, and nobody parks for ever on one that has gone.
type observer struct {
	broker *Broker
	log    *slog.Logger

	mode mode

	loop *listwatch.Loop
	// defaultsTask follows a change of the broker's topic defaults, and retryTask retries failed partitions.
	defaultsTask, retryTask *listwatch.Task
	// epochsTask serves LeaderEpochsRaised, and mirroredChanged is that of Options.
	epochsTask      *listwatch.Task
	mirroredChanged func()
	// ready is made by start, and closed when the first list is served.
	ready chan struct{}

	// The rest is owned by the observer's goroutine.

	// wanted is the last state of each topic resource that was seen with an id, by
	// keyOf: what a failed partition is retried with.
	wanted map[string]*meta.KafkaTopic
	// failed are the resources that are not served as wanted, with the error that was
	// logged; they are tried again. Its keys are among wanted's.
	failed map[string]string
	// loaded: a first complete list has been served.
	loaded bool

	// cleanupPause says why the topic defaults are not known, or is "".
	cleanupPause string
	// resourcesAreBack is set when a resource has claimed unclaimed data, until the internal topics are claimed too.
	resourcesAreBack bool

	// unclaimed is never nil. Any goroutine reads it.
	unclaimed atomic.Pointer[unclaimedData]
}

// topicCommand creates or drops a topic in dev mode.
type topicCommand struct {
	topic *meta.KafkaTopic // nil: drop
	name  string
	reply chan error // buffered, one answer
}

func (o *observer) init(b *Broker, options Options) {
	o.unclaimed.Store(&unclaimedData{})
	o.broker, o.log = b, b.Logger
	o.wanted, o.failed = map[string]*meta.KafkaTopic{}, map[string]string{}
	watch := listwatch.Options{
		Store: b.Resources, Kinds: []meta.Kind{meta.KindTopic}, Logger: o.log,
		Sync: o.sync, Apply: o.applyEvents, MaxBatch: observerEventsPerChange, BeforeWait: o.beforeWait,
		MinBackoff: observerRetryMinMs * time.Millisecond, MaxBackoff: observerRetryMaxMs * time.Millisecond,
	}
	if b.Config.Dev || b.Resources == nil { // dev mode: topics come from commands only
		watch.Kinds, watch.Sync = nil, func(context.Context, []meta.Object) { o.markLoaded() }
	}
	o.loop = listwatch.New(watch)
	o.defaultsTask, o.retryTask = o.loop.NewTask(o.applyDefaults), o.loop.NewTask(o.retry)
	o.epochsTask, o.mirroredChanged = o.loop.NewTask(o.publishLeaderEpochs), options.MirroredChanged
	o.mode = newMode(o, options)
}

// start publishes the first image and runs until stop. It returns when the topics
// that exist are served, or with ctx's error.
func (o *observer) start(ctx context.Context) error {
	if o.ready != nil {
		panic("BUG: the broker is started twice")
	}
	o.ready = make(chan struct{})
	o.publish(emptyView, o.mode.start(o.emptyImage()))
	o.loop.StartInBackground()
	select {
	case <-o.ready:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("the topics could not be listed in time: %w", ctx.Err())
	}
}

func (o *observer) stop() {
	o.loop.Stop()
	o.mode.stop()
}

// emptyImage is this broker alone, without topics.
func (o *observer) emptyImage() *meta.Image {
	cfg := o.broker.Config
	self := meta.BrokerInfo{ID: cfg.NodeID, Rack: cfg.BrokerRack, Endpoints: map[string]meta.Endpoint{}}
	for _, l := range cfg.Listeners {
		// An empty host stays empty: each client is told the address that it used.
		self.Endpoints[l.Name] = meta.Endpoint{Host: l.AdvertisedHost, Port: l.AdvertisedPort}
	}
	return meta.NewImage(o.broker.Store.ClusterID(), cfg.NodeID, cfg.NodeID, []meta.BrokerInfo{self}, nil)
}

// publish is the only writer of view and image. The view comes first: whoever
// learns of a topic from the image finds it served. (A topic that goes is still in
// the image for that moment; produce and fetch answer UNKNOWN_TOPIC_OR_PARTITION,
// as to a client whose metadata is old.)
func (o *observer) publish(v *view, image *meta.Image) {
	o.broker.view.Store(v)
	o.broker.Images.Store(image)
}

// sync serves exactly the topics of one complete list.
func (o *observer) sync(ctx context.Context, objects []meta.Object) {
	if !o.loaded {
		o.mode.beforeFirstList(objects)
		o.updateCleanupPause(ctx)
	}
	change := o.begin()
	gone := maps.Clone(o.wanted)
	for _, object := range objects {
		if topic, ok := object.(*meta.KafkaTopic); ok {
			delete(gone, o.mode.keyOf(topic))
			change.set(topic)
		}
	}
	for _, topic := range gone {
		change.remove(topic)
	}
	change.finish()
	if !o.loaded {
		o.mode.afterFirstList(ctx, objects)
		o.markLoaded()
	}
}

func (o *observer) markLoaded() {
	o.loaded = true
	for _, hook := range o.broker.hooks.topicsLoaded {
		hook()
	}
	close(o.ready)
}

func (o *observer) beforeWait(ctx context.Context) {
	o.mode.beforeWait(ctx)
	o.retryTask.Schedule(observerRetryMaxMs * time.Millisecond)
}

// applyEvents applies a batch of events as one change.
func (o *observer) applyEvents(_ context.Context, events iter.Seq[meta.Event]) {
	change := o.begin()
	for event := range events {
		change.event(event)
	}
	change.finish()
}

func (o *observer) retry(ctx context.Context) {
	o.retryFailed()
	if o.cleanupPause != "" {
		o.applyDefaults(ctx)
	}
}

func (o *observer) retryFailed() {
	if len(o.failed) == 0 {
		return
	}
	change := o.begin()
	for name := range maps.Clone(o.failed) {
		change.set(o.wanted[name])
	}
	change.finish()
}

// TopicDefaultsChanged makes the topics follow new defaults of the configuration.
// It does not wait for that.
func (b *Broker) TopicDefaultsChanged() { b.observer.defaultsTask.Trigger() }

// applyDefaults parses the configuration of all topics anew.
func (o *observer) applyDefaults(ctx context.Context) {
	o.updateCleanupPause(ctx)
	change := o.begin()
	for _, topic := range o.wanted {
		served := change.topics.Get(topic.Status.TopicName)
		if served == nil || served.id != topic.Status.TopicID {
			continue
		}
		if next, _ := change.parse(topic, served); next.config != served.config || next.cleanupPaused != served.cleanupPaused {
			change.serve(topic, served, next)
		}
	}
	change.finish()
}

// errObserverStopped answers commands after Close.
var errObserverStopped = errors.New("the broker is stopping")

// EnsureTopic implements meta.TopicCreator in dev mode: the topic lives in the
// memory of this broker.
func (o *observer) EnsureTopic(ctx context.Context, name string, partitions int32, overrides map[string]string) error {
	if o.broker.Resources != nil {
		panic("BUG: the observer makes topics in dev mode only; otherwise they are resources")
	}
	if err := meta.ValidateTopicName(name); err != nil {
		return fmt.Errorf("%w: %w", meta.ErrInvalid, err)
	}
	if _, err := config.ParseTopic(o.broker.Config, overrides); err != nil {
		return fmt.Errorf("%w: %w", meta.ErrInvalid, err)
	}
	if partitions == -1 {
		partitions = o.broker.Config.NumPartitions
	}
	topic := meta.NewKafkaTopic(name)
	topic.Spec.Config = make(map[string]any, len(overrides))
	for key, value := range overrides {
		topic.Spec.Config[key] = value
	}
	topic.Status = meta.KafkaTopicStatus{TopicID: meta.NewUUID(), TopicName: name, PartitionCount: partitions, Config: maps.Clone(overrides),
		Conditions: []meta.Condition{{Type: meta.ConditionReady, Status: "True"}}}
	return o.command(ctx, topicCommand{topic: topic, name: name})
}

// DropTopic removes a topic from the memory of a broker in dev mode.
// meta.ErrNotFound when there is none.
func (b *Broker) DropTopic(ctx context.Context, name string) error {
	if b.Resources != nil {
		panic("BUG: topics are dropped from memory in dev mode only; otherwise their resource is deleted")
	}
	return b.observer.command(ctx, topicCommand{name: name})
}

func (o *observer) command(ctx context.Context, command topicCommand) error {
	command.reply = make(chan error, 1)
	err := o.loop.Submit(ctx, func(context.Context) { o.applyCommand(command) })
	if errors.Is(err, listwatch.ErrStopped) {
		return errObserverStopped
	}
	if err != nil {
		return err
	}
	select {
	case err := <-command.reply: // the observer answers what it has taken
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (o *observer) applyCommand(command topicCommand) {
	served := o.broker.topic(command.name)
	switch {
	case command.topic != nil && served != nil:
		command.reply <- nil
		return
	case command.topic == nil && served == nil:
		command.reply <- fmt.Errorf("topic %s: %w", command.name, meta.ErrNotFound)
		return
	case command.topic != nil && !capacity.Fits(o.broker.memory.Resources, capacity.Of(command.topic)):
		o.broker.memory.Resources.CountRefusal()
		command.reply <- capacity.Refusal()
		return
	}
	change := o.begin()
	if command.topic != nil {
		change.set(command.topic)
	} else {
		change.remove(o.wanted[meta.TopicResourceName(command.name)])
	}
	command.reply <- change.finish()
}
