package cache

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"slices"
	"sync"
	"time"

	"kaas/internal/clock"
	"kaas/internal/limits"
	"kaas/internal/vfs"
	"kaas/kube/prefixes"
	"kaas/meta"
	"kaas/meta/watch"
	"kaas/obs"
)

// resourceCacheListTimeout ends a list that the API server does not answer, so that it is reported.
const resourceCacheListTimeout = 30 * time.Second

// Partition is a partition directory that is not in the trash.
type Partition struct {
	Topic   string
	Index   int32
	TopicID meta.UUID
}

// Volume is what the cache needs to know about the cluster's data. Other brokers change it at any time.
type Volume interface {
	// Partitions returns at least the last partition of each topic.
	Partitions() []Partition
	// HasData reports whether the topic has partitions that are not in the trash.
	HasData(topic string, id meta.UUID) bool
	// Trashed returns the topic in the trash that has this id, or nil.
	Trashed(id meta.UUID) *meta.KafkaTopic
	// Reserve keeps a topic in the trash from being purged for a while. It returns false if the
	// topic cannot be restored.
	Reserve(topic string, id meta.UUID) bool
	// Removed reports that the topic has gone to the trash or was deleted, perhaps by another broker.
	Removed(topic string, id meta.UUID) bool
	// NamesInUse returns, for each of these Kafka names, the id that keeps other topics from taking the name.
	NamesInUse(sorted []string) map[string]meta.UUID
	// Deleted is told of topics whose tombstones are written, before DeleteTopics is answered.
	Deleted(ctx context.Context, ids []meta.UUID)
	// Complete reports that no log directory is missing.
	Complete() bool
	// Accepted is told that the partitions of a topic from this index on have no data anywhere.
	Accepted(id meta.UUID, from int32)
}

// Options configure a Cache. TopicsChanged and the fields after it may be left out.
type Options struct {
	Upstream meta.ResourceStore
	Volume   Volume
	Logger   *slog.Logger
	Clock    func() time.Time
	FS       vfs.FS
	// Dir holds the cache file, which is bound to Namespace and Cluster.
	Dir, Namespace, Cluster string
	NodeID                  int32

	// VetRemoval returns an error if a topic must stay without its resource.
	VetRemoval func(*meta.KafkaTopic) error
	// ApplyConfigs gets all resources of a configuration kind, in Open and after each change. It must
	// not block, change the objects or call the cache.
	ApplyConfigs func(kind meta.Kind, objects []meta.Object)
	// DefaultsChanged is called after the broker configuration has changed, and when MayClean may have
	// changed without an event. Calls do not overlap.
	DefaultsChanged func()
	// TopicsChanged is called after Topic, Departures or Confirmed may have changed. It must not block.
	TopicsChanged func()
	// StandaloneConfigs returns what was in effect when the volume last ran in standalone mode. At
	// the first start these count as missing until their resources exist.
	StandaloneConfigs func() ([]*meta.KafkaBrokerConfig, error)

	// InternalTopicsMayGrow is controller.unstable.allow.internal.coordinator.partition.increase.
	InternalTopicsMayGrow bool
	// ListSeen takes the place of Upstream.List, and names the namespaces whose objects it may lack. With
	// meta.ErrForbidden it lacks all of them, and otherwise only some that have not been accepted.
	ListSeen func(context.Context, meta.Kind) (_ []meta.Object, unseen map[string]error, revision string, _ error)
	// Predates reports whether the upstream store's state is older than this version of an object.
	Predates func(meta.Object) bool
	// LostTopics returns, by Kafka name, the topics in the trash that the next resource of that name restores.
	LostTopics func() map[string]*meta.KafkaTopic
	// KeptTopics returns, by the UID of their resources, the topics in the trash that do not expire.
	KeptTopics func() map[string]*meta.KafkaTopic
	// Survivor is Cache.Survivor. Without it, only a deletion takes an object from the upstream store.
	Survivor func(ctx context.Context, last meta.Object) (meta.Object, error)
	// SaveMissing gets the users or configurations that a list lacks, before the cache forgets them. It
	// must not change the objects or call the cache.
	SaveMissing func(kind meta.Kind, objects []meta.Object)
	// IsController reports whether this broker is the one that writes meta.NotServedAnnotation.
	IsController func() bool
	// Prefixes is the rule that the upstream store applies. The file may be from a time with another.
	Prefixes *prefixes.Rule
	// NameOf returns the name of the topic that has this id on the volume, or "".
	NameOf func(id meta.UUID) string
}

// Cache is a meta.ResourceStore. List and Watch show what the broker is to serve, and work without
// the upstream store. All other methods of the interface go to the upstream store.
type Cache struct {
	liveStore
	options Options
	logger  *slog.Logger
	// warm is set if Open found a cache file.
	warm bool

	loops    map[meta.Kind]*watch.Loop
	requests *requester
	// recheck is the task of VolumeChanged.
	recheck  *watch.Task
	warnings obs.Limited

	writeMu sync.Mutex
	// +checklocks:writeMu
	file *cacheFile
	// +checklocks:writeMu
	topics topicState

	mu sync.Mutex
	// +checklocks:mu
	views map[meta.Kind]*view
	// gone has the topics and broker configurations that have disappeared.
	// +checklocks:mu
	gone map[key]entry
	// held says, by Kafka name, why a topic is not served as its resource says.
	// +checklocks:mu
	held map[string]string
	// defaultsPending is set while the operator has not processed a broker configuration.
	// +checklocks:mu
	defaultsPending bool
	// progress is closed and replaced when a list has succeeded or failed.
	// +checklocks:mu
	progress chan struct{}
}

// Open reads the cache file and does not wait for the upstream store. Call Fill next, and Follow
// when the broker serves the topics that Fill has left in the cache.
func Open(o Options) (*Cache, error) {
	c := &Cache{
		options: o, logger: o.Logger, loops: map[meta.Kind]*watch.Loop{},
		file:  &cacheFile{fs: o.FS, dir: o.Dir, header: header{formatVersion, o.Namespace, o.Cluster}},
		views: map[meta.Kind]*view{}, gone: map[key]entry{}, held: map[string]string{}, progress: make(chan struct{}),
	}
	c.liveStore = liveStore{o.Upstream, c}
	c.warnings.Every = limits.ResourceCacheWarningInterval
	if err := c.load(); err != nil {
		return nil, err
	}
	c.requests = startRequester(o.Upstream, o.Logger, c.creationFailed)
	for _, kind := range meta.AllKinds() {
		c.loops[kind] = c.newLoop(kind)
		// Cached topics are served first. One that has disappeared then takes the ordinary way into the trash.
		if kind != meta.KindTopic || !c.warm {
			c.loops[kind].StartInBackground()
		}
	}
	return c, nil
}

// Exists reports whether a broker has run in cluster mode with this directory.
func Exists(fsys vfs.FS, dir string) bool {
	_, err := fsys.Stat((&cacheFile{dir: dir}).path())
	return err == nil
}

func (c *Cache) load() error {
	c.writeMu.Lock()
	defer c.writeMu.Unlock()
	if err := vfs.MakeDir(c.options.FS, c.options.Dir); err != nil {
		return err
	}
	err := c.file.load()
	if errors.Is(err, errDamaged) {
		// The readable part is not used, because the rest may have revoked a user or raised a retention.
		c.logger.Error("the resource cache cannot be used; it is built again from the API server, and no records are deleted", "error", err)
		err = c.options.FS.Rename(c.file.path(), c.file.path()+damagedSuffix)
	}
	if err != nil {
		return fmt.Errorf("resource cache: %w", err)
	}
	if c.warm = c.file.exists; !c.warm {
		c.expectStandaloneConfigs()
	}
	c.confineObjects()
	c.loadTopics()

	c.mu.Lock()
	defer c.mu.Unlock()
	for _, kind := range meta.AllKinds() {
		c.views[kind] = newView()
	}
	for k, e := range c.file.entries {
		if k.Gone {
			c.gone[k] = e
		} else {
			c.views[k.Kind].objects[k.Name] = e.object
		}
	}
	for _, kind := range meta.AllKinds() {
		c.applyConfigs(kind)
	}
	c.options.DefaultsChanged()
	return nil
}

func (c *Cache) newLoop(kind meta.Kind) *watch.Loop {
	var retry, sweep *watch.Task
	var rest clock.PassDelay
	lists := &listObserver{ResourceStore: c.options.Upstream, cache: c}
	loop := watch.New(watch.Options{
		Store: lists, Kinds: []meta.Kind{kind},
		Logger:   obs.Discard(), // listObserver logs
		MaxBatch: limits.ResourceBatch, MaxBackoff: limits.ResourceCacheRetry,
		Sync: func(_ context.Context, objects []meta.Object) { c.sync(kind, objects, lists.unseen) },
		Apply: func(ctx context.Context, batch iter.Seq[meta.Event]) {
			clock.Sleep(ctx, rest.Left())
			events := slices.Collect(batch)
			survivors := c.survivingConfigs(ctx, events)
			c.writeMu.Lock()
			defer c.writeMu.Unlock()
			if kind == meta.KindTopic {
				c.applyTopics(events)
				if len(events) < limits.ResourceBatch { // else the next batch has gathered already
					rest.Begin(len(c.topics.resources))
				}
			} else {
				c.applyObjects(kind, events, survivors)
			}
		},
		BeforeWait: func(context.Context) {
			c.writeMu.Lock()
			defer c.writeMu.Unlock()
			if len(c.file.dirty) > 0 || kind == meta.KindTopic && len(c.topics.retry) > 0 {
				retry.Schedule(limits.ResourceCacheRetry)
			}
			if kind == meta.KindTopic && len(c.topics.departed) > 0 {
				sweep.Schedule(limits.ResourceCacheDepartureAge)
			}
		},
	})
	retry = loop.NewTask(func(context.Context) { c.retry() })
	sweep = loop.NewTask(func(context.Context) { c.sweep() })
	if kind == meta.KindTopic {
		c.recheck = loop.NewTask(func(context.Context) { c.retry() })
	}
	return loop
}

func (c *Cache) sync(kind meta.Kind, objects []meta.Object, unseen map[string]error) {
	c.writeMu.Lock()
	defer c.writeMu.Unlock()
	if kind == meta.KindTopic {
		c.syncTopics(objects, unseen)
	} else {
		c.syncObjects(kind, objects, unseen)
	}
	c.mu.Lock()
	v := c.views[kind]
	first, recovered := !v.listed, v.listError != nil
	v.listed, v.listError = true, nil
	c.signalProgress()
	c.mu.Unlock()
	if recovered {
		c.logger.Info("resources are read from the API server", "kind", string(kind))
	}
	if first && (kind == meta.KindTopic || kind == meta.KindBrokerConfig) {
		c.options.DefaultsChanged()
		c.topicsChanged()
	}
}

// +checklocks:c.mu
func (c *Cache) signalProgress() {
	close(c.progress)
	c.progress = make(chan struct{})
}

// flush writes the file and logs a failure. The loops retry it.
// +checklocks:c.writeMu
func (c *Cache) flush() error {
	err := c.file.flush()
	if err != nil {
		c.warnings.Warn(c.logger, "the resource cache cannot be written; new topics and partitions wait for it", "file", c.file.path(), "error", err)
	}
	return err
}

// listObserver bounds and records the lists of the upstream store.
type listObserver struct {
	meta.ResourceStore
	cache *Cache
	// unseen is that of the last list. It belongs to the goroutine of the loop.
	unseen map[string]error
}

func (o *listObserver) List(ctx context.Context, kind meta.Kind) (objects []meta.Object, revision string, err error) {
	bounded, cancel := context.WithTimeout(ctx, resourceCacheListTimeout)
	defer cancel()
	if listSeen := o.cache.options.ListSeen; listSeen != nil {
		objects, o.unseen, revision, err = listSeen(bounded, kind)
	} else {
		objects, revision, err = o.ResourceStore.List(bounded, kind)
	}
	if err != nil && ctx.Err() == nil {
		o.cache.listFailed(kind, err)
	}
	return objects, revision, err
}

func (c *Cache) listFailed(kind meta.Kind, err error) {
	c.mu.Lock()
	c.views[kind].listError = err
	c.signalProgress()
	c.mu.Unlock()
	if errors.Is(err, meta.ErrNotInstalled) {
		return // the upstream store has said so
	}
	message := "cannot read resources from the API server; serving the cached ones and retrying"
	switch {
	case c.Confirmed():
	case c.warm:
		message += ". Retention, compaction and expiry of the trash are paused"
	default:
		message = "waiting for the API server, because the volume has no cached resources"
	}
	c.warnings.Warn(c.logger, message, "kind", string(kind), "error", err)
}

// Fill returns at once if there was a cache file. Otherwise it waits for a list of every kind that
// is installed, and creates the file.
func (c *Cache) Fill(ctx context.Context) error {
	if c.warm {
		return nil
	}
	if err := c.awaitLists(ctx, false); err != nil {
		return err
	}
	c.writeMu.Lock()
	defer c.writeMu.Unlock()
	if err := c.file.rewrite(); err != nil {
		return fmt.Errorf("resource cache: %w", err)
	}
	return nil
}

// Follow starts to apply changes of topics. It returns when every kind has been listed or has failed
// to be, or when ctx ends. It must be called once.
func (c *Cache) Follow(ctx context.Context) {
	if c.warm {
		c.loops[meta.KindTopic].StartInBackground()
	}
	if err := c.awaitLists(ctx, true); errors.Is(err, context.DeadlineExceeded) {
		c.logger.Warn("the API server has not answered yet; serving the cached resources")
	}
}

func (c *Cache) awaitLists(ctx context.Context, failureCounts bool) error {
	for {
		c.mu.Lock()
		done, progress := true, c.progress
		for _, v := range c.views {
			done = done && (v.settled() || failureCounts && v.listError != nil)
		}
		c.mu.Unlock()
		if done {
			return nil
		}
		select {
		case <-progress:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// Waiting says why the broker has no resources to start with, or returns "".
func (c *Cache) Waiting() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	reason := ""
	for _, kind := range meta.AllKinds() {
		switch v := c.views[kind]; {
		case c.warm || v.settled():
		case v.listError != nil:
			return fmt.Sprintf("waiting for the API server, because the volume has no cached resources: %v", v.listError)
		default:
			reason = "waiting for the API server, because the volume has no cached resources"
		}
	}
	return reason
}

// Confirmed reports whether topics and broker configurations have been listed since the start.
// Before that the cache may be out of date by any amount.
func (c *Cache) Confirmed() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.confirmed()
}

// Listed is Confirmed for one kind.
func (c *Cache) Listed(kind meta.Kind) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.views[kind].listed
}

// +checklocks:c.mu
func (c *Cache) confirmed() bool {
	return c.views[meta.KindTopic].listed && c.views[meta.KindBrokerConfig].listed
}

// Close stops the goroutines and closes the file. It leaves the upstream store open.
func (c *Cache) Close() error {
	for _, loop := range c.loops {
		loop.Stop()
	}
	c.requests.stop()
	c.writeMu.Lock()
	defer c.writeMu.Unlock()
	_ = c.flush() // logged; the next start reads the same changes from the API server
	c.file.exists = false
	return c.file.close()
}
