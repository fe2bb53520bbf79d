package broker

import (
	"errors"
	"slices"

	"kaas/internal/base/cowmap"
	"kaas/internal/base/limits"
	"kaas/internal/base/parallel"
	"kaas/logstore"
	"kaas/meta"
	"kaas/meta/config"
)

// change collects what one batch of events does and publishes it at once, so that
// a thousand topics cost one copy of the maps. Owner: the observer's goroutine.
type change struct {
	o *observer

	topics  cowmap.Draft[string, topicState]
	byID    cowmap.Draft[meta.UUID, topicState]
	touched map[string]bool // the names that were set or dropped

	opening []openingTopic // in topics, with partitions that are not open yet
	image   []*meta.Topic  // to set
	removed []removedTopic // no longer in topics
	// left are partitions that are no longer served here although their topic stays.
	left []*partitionState
	errs []error
}

// openingTopic waits for the partitions that serve has found missing: those of all
// topics of a batch are opened together.
type openingTopic struct {
	resource  string
	topic     *topicState
	logConfig logstore.Config
}

// removedTopic is a topic that stops being served.
type removedTopic struct {
	*topicState
	fate     fate
	resource *meta.KafkaTopic // its last state; set for moveToTrash
	// keepOffsets is set when its committed offsets could not be saved in the trash.
	keepOffsets bool
}

// fate is what becomes of the logs of a topic that stops being served.
type fate uint8

const (
	// keepLogs is for a topic whose id has changed. The log store sets the old directories aside when it
	// opens the new ones.
	keepLogs fate = iota
	moveToTrash
	deleteLogs // only when a request has deleted the topic
)

func (o *observer) begin() *change {
	c := &change{o: o}
	c.reset()
	return c
}

// reset starts from what is served now: what was published is immutable.
func (c *change) reset() {
	current := c.o.broker.view.Load()
	c.topics, c.byID, c.touched = current.topics.Edit(), current.byID.Edit(), map[string]bool{}
	c.image, c.removed, c.left = nil, nil, nil
}

func (c *change) event(e meta.Event) {
	topic, ok := e.Object.(*meta.KafkaTopic)
	switch {
	case !ok: // Synced has no object
	case e.Type == meta.Deleted:
		c.remove(topic)
	default:
		c.set(topic)
	}
}

// set makes the served topic what the resource says.
//
// A resource without an id serves nothing: it has not been reconciled, or never
// will be (a second resource of the same topic); what was served by its name goes
// on, since a lost status is no deletion. A resource that is not Ready keeps being
// served as it was: its spec is not accepted, its data is.
//
// All that is served is what status says is in force: spec may hold an edit that
// is refused, and after a restart nothing else remembers what was valid before.
func (c *change) set(topic *meta.KafkaTopic) {
	inForce, ok := topic.InForce()
	if !ok {
		return
	}
	name, status := inForce.Name, &topic.Status
	served := c.topics.Get(name)
	if served != nil && served.id == status.TopicID && c.o.mode.frozen(topic) {
		return
	}
	if served != nil && served.id != status.TopicID {
		c.replace(served, topic)
		served = nil
	}
	for _, removed := range c.removed {
		if removed.name == name {
			// The directory must be free before the new topic takes it.
			c.publish()
			c.reset()
			break
		}
	}
	c.o.wanted[c.o.mode.keyOf(topic)] = topic
	if !c.o.mode.admit(name, status.TopicID, served == nil) {
		return
	}
	next, err := c.parse(topic, served)
	if err != nil {
		c.o.log.Warn("the topic's configuration is not valid; it is served with the last valid one, or without retention and compaction", "topic", name, "error", err)
	}
	c.serve(topic, served, next)
}

// replace stops serving a topic whose resource has another id now.
func (c *change) replace(served *topicState, topic *meta.KafkaTopic) {
	if before := c.o.wanted[c.o.mode.keyOf(topic)]; before != nil && c.o.mode.dropPredecessor(c, served, before, topic) {
		return
	}
	c.o.log.Warn("a topic has a new id though its resource was not deleted; the old partitions are set aside on disk", "topic", served.name, "old id", served.id, "new id", topic.Status.TopicID)
	c.drop(removedTopic{topicState: served, fate: keepLogs})
}

// parse returns the topic without partitions. A configuration that is not valid falls back to what is served,
// or else to the broker's defaults without cleanup: a wrong value in a resource never takes the data away.
func (c *change) parse(topic *meta.KafkaTopic, served *topicState) (*topicState, error) {
	name := topic.Status.TopicName
	next := &topicState{name: name, id: topic.Status.TopicID, internal: meta.IsInternalTopicName(name), overrides: topic.Status.Config, images: c.o.broker.Images}
	next.cleanupPaused = !next.internal && (c.o.cleanupPause != "" || !c.o.mode.mayClean(topic))
	var err error
	switch next.config, err = config.ParseTopic(c.o.broker.Config, next.overrides); {
	case err == nil:
	case served != nil:
		next.overrides, next.config, next.cleanupPaused = served.overrides, served.config, served.cleanupPaused
	default:
		next.overrides, next.config, next.cleanupPaused = nil, c.o.broker.Config.CurrentTopicDefaults(), true
	}
	return next, err
}

func (c *change) serve(topic *meta.KafkaTopic, served, next *topicState) {
	if slices.ContainsFunc(c.opening, func(o openingTopic) bool { return o.topic == served }) {
		c.open() // the same topic twice in one batch
	}
	next.partitions = make([]*partitionState, topic.Status.PartitionCount)
	if served != nil {
		if len(served.partitions) > len(next.partitions) {
			// The number never goes down (Kafka has no way to); a status that says so is
			// wrong and must not hide data.
			next.partitions = make([]*partitionState, len(served.partitions))
		}
		copy(next.partitions, served.partitions)
	}
	logConfig := next.logConfig()
	for _, p := range next.partitions {
		if p != nil && (served.config != next.config || served.cleanupPaused != next.cleanupPaused) {
			p.log.SetConfig(logConfig)
			p.config.Store(&next.config)
		}
	}
	c.opening = append(c.opening, openingTopic{c.o.mode.keyOf(topic), next, logConfig})
	c.put(next)
}

func (c *change) put(t *topicState) {
	c.topics.Set(t.name, t)
	c.byID.Set(t.id, t)
	c.touched[t.name] = true
}

func (t *topicState) logConfig() logstore.Config {
	logConfig := partitionConfig(&t.config)
	if t.cleanupPaused {
		logConfig.CleanupDelete, logConfig.CleanupCompact = false, false
	}
	if t.name == meta.ShareGroupStateTopic { // retention and compaction would lose state, whatever is configured
		logConfig.CleanupDelete, logConfig.CleanupCompact, logConfig.RetentionMs, logConfig.RetentionBytes = !t.cleanupPaused, false, -1, -1
	}
	if t.cleanupPaused || t.internal {
		logConfig.RemoteStorage, logConfig.DeleteRemote = false, false
	}
	logConfig.MirrorFollowing = t.config.MirrorState == config.MirrorFollowing && !t.internal
	return logConfig
}

// open serves the partitions that are not served yet.
func (c *change) open() {
	c.o.mode.open(c)
	c.opening = nil
}

// ensure opens one partition. The error names topic and partition.
func (c *change) ensure(t *topicState, partition int32, logConfig logstore.Config) error {
	log, err := c.o.broker.Store.Ensure(t.name, t.id, partition, logConfig)
	if err != nil {
		return err
	}
	state := c.o.attach(log)
	state.config.Store(&t.config)
	state.removed.Store(false)
	t.partitions[partition] = state
	return nil
}

// attach returns the state of a log. A log that stayed open in the trash keeps its state, since commits of
// transaction markers read log.Context at any time.
func (o *observer) attach(log *logstore.Partition) *partitionState {
	state := stateOf(log)
	if state == nil {
		state = &partitionState{topicName: log.Topic(), topicID: log.TopicID(), index: log.ID(), log: log, turn: o.broker.data.turns.Add(1)}
		log.Context = state
	}
	return state
}

func (c *change) opened(o openingTopic, err error) {
	switch failed := c.o.failed; {
	case err == nil:
		delete(failed, o.resource)
	default:
		c.errs = append(c.errs, err)
		if failed[o.resource] != err.Error() {
			failed[o.resource] = err.Error()
			c.o.log.Error("partitions of a topic cannot be served; retrying", "topic", o.topic.name, "everyMs", observerRetryMaxMs, "error", err)
		}
	}
	c.image = append(c.image, c.imageTopic(o.topic))
}

// imageTopic is the topic as clients see it. A partition that cannot be served has
// no leader.
func (c *change) imageTopic(t *topicState) *meta.Topic {
	topic := &meta.Topic{Name: t.name, ID: t.id, Config: t.overrides, Internal: t.internal,
		Partitions: make([]meta.PartitionInfo, len(t.partitions))}
	for i, p := range t.partitions {
		topic.Partitions[i] = meta.PartitionInfo{Leader: -1, LeaderEpoch: -1}
		if p != nil {
			topic.Partitions[i] = meta.PartitionInfo{Leader: c.o.broker.Config.NodeID, LeaderEpoch: p.log.LeaderEpoch()}
		}
	}
	return topic
}

// remove stops serving the topic of a resource that has gone. Another resource of
// the same Kafka name, with another id, is not touched.
func (c *change) remove(topic *meta.KafkaTopic) {
	c.open()
	delete(c.o.failed, c.o.mode.keyOf(topic))
	delete(c.o.wanted, c.o.mode.keyOf(topic))
	if served := c.topics.Get(topic.Status.TopicName); served != nil && served.id == topic.Status.TopicID {
		fate := moveToTrash
		if c.o.mode.deleted(served.id) {
			fate = deleteLogs
		}
		c.drop(removedTopic{topicState: served, fate: fate, resource: topic})
	}
}

func (c *change) drop(t removedTopic) {
	c.open() // it may be one of them
	c.topics.Set(t.name, nil)
	c.byID.Set(t.id, nil)
	c.touched[t.name] = true
	c.removed = append(c.removed, t)
}

// finish publishes what is left and returns what could not be served.
func (c *change) finish() error {
	c.publish()
	return errors.Join(c.errs...)
}

// publish makes the change visible, in the order that the observer promises. The view
// owns the maps then, so a change that goes on calls reset.
func (c *change) publish() {
	c.open()
	if len(c.image) == 0 && len(c.removed) == 0 {
		return
	}
	b := c.o.broker
	previous := b.view.Load()
	for _, t := range c.removed {
		for _, p := range t.partitions {
			if p == nil {
				continue
			}
			p.removed.Store(true)
			if t.fate == moveToTrash {
				p.log.ClearConfig()
			}
		}
	}
	for _, p := range c.left {
		p.removed.Store(true)
	}
	c.runAdded(previous)
	c.o.mode.beforePublish(c)
	c.o.publish(c.nextView(previous), c.nextImage())
	for _, p := range c.left {
		for _, hook := range b.hooks.partitionRemoved {
			hook(p)
		}
	}
	c.announceMirrored()
	c.o.noteClaims(&c.topics.Map)
	c.o.mode.retire(c)
}

func (c *change) nextView(previous *view) *view {
	next := &view{topics: c.topics.Snapshot(), byID: c.byID.Snapshot(), partitions: previous.partitions, moving: previous.moving}
	count := func(t *topicState, sign int) {
		if t != nil {
			next.partitions += sign * len(t.partitions)
			next.moving += sign * len(t.moving)
		}
	}
	for name := range c.touched {
		count(previous.topics.Get(name), -1)
		count(next.topics.Get(name), 1)
	}
	return next
}

func (c *change) nextImage() *meta.Image {
	var remove []string
	for _, t := range c.removed {
		if c.topics.Get(t.name) == nil {
			remove = append(remove, t.name)
		}
	}
	var set []*meta.Topic
	for _, t := range c.image {
		// A topic that was set and then removed in the same change is not there.
		if now := c.topics.Get(t.Name); now != nil && now.id == t.ID {
			set = append(set, t)
		}
	}
	return c.o.mode.withBrokers(c.o.broker.Images.Load()).WithTopics(set, remove)
}

func (c *change) runAdded(previous *view) {
	hooks := c.o.broker.hooks.partitionAdded
	if len(hooks) == 0 {
		return
	}
	for _, topic := range c.image {
		now := c.topics.Get(topic.Name)
		if now == nil || now.id != topic.ID {
			continue
		}
		old := previous.byID.Get(now.id)
		for i, p := range now.partitions {
			if p == nil || old != nil && i < len(old.partitions) && old.partitions[i] == p {
				continue
			}
			for _, hook := range hooks {
				hook(p)
			}
		}
	}
}

// forget runs after the topic is in no view any more, before its logs go.
func (c *change) forget(t removedTopic) {
	b := c.o.broker
	for _, p := range t.partitions {
		if p == nil {
			continue
		}
		for _, hook := range b.hooks.partitionRemoved {
			hook(p)
		}
	}
}

// deleteLogs deletes the logs of what was removed, several at a time.
func (c *change) deleteLogs() {
	group := parallel.NewGroup(limits.ObserverEnsureWorkers)
	for _, t := range c.removed {
		for i := range t.partitions {
			// A partition that could not be served may have the directory of another topic id in its place.
			if log := c.o.broker.Store.Get(t.name, int32(i)); t.fate != deleteLogs || log != nil && log.TopicID() != t.id {
				continue
			}
			group.Go(func() {
				if err := c.o.broker.Store.Delete(t.name, int32(i)); err != nil {
					c.o.log.Error("a deleted topic's partition could not be removed from disk; remove the directory by hand", "topic", t.name, "partition", i, "error", err)
				}
			})
		}
	}
	group.Wait()
}
