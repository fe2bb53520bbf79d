package observer

import (
	"iter"
	"slices"

	"kaas/broker/served"
	"kaas/logstore"
	"kaas/meta"
)

// change collects what one batch of events does and publishes it at once, so that a thousand topics
// cost one copy of the view. The observer's goroutine owns it.
type change struct {
	o    *Observer
	view *served.Draft

	// opening are topics of view whose missing partitions have not been opened yet.
	opening []openingTopic
	// listed are the topics to set in the image.
	listed []*meta.Topic
	// removed are the topics that have left view.
	removed []removedTopic
	// left are partitions that are no longer served here, although their topic stays.
	left []*served.Partition
	// openErrs are the errors of the partitions that could not be opened. They are logged and retried.
	openErrs []error
}

// openingTopic waits for its partitions. Those of all topics of a change are opened together.
type openingTopic struct {
	key       string // in Observer.wanted
	topic     *served.Topic
	logConfig logstore.Config
}

// removedTopic is a topic that stops being served.
type removedTopic struct {
	*served.Topic
	fate fate
	// resource is its last state. It is set for moveToTrash.
	resource *meta.KafkaTopic
	// keepOffsets is set if its committed offsets could not be saved in the trash.
	keepOffsets bool
}

// fate is what becomes of the logs of a topic that stops being served.
type fate uint8

const (
	// keepLogs is for a topic whose id has changed. The log store sets the old directories aside when
	// it opens the new ones.
	keepLogs fate = iota
	moveToTrash
	// deleteLogs is only for a topic that a request has deleted.
	deleteLogs
)

func (o *Observer) beginChange() *change {
	return &change{o: o, view: o.Catalog.View().Edit()}
}

// set makes the served topic what the resource says.
//
// Only the status counts. The spec may hold an edit that was refused, and after a restart nothing but
// the status remembers what was valid before. A resource without a topic id serves nothing: it has not
// been reconciled, or it is a second resource of the same topic. What is served under its name stays,
// because a lost status is no deletion.
func (c *change) set(resource *meta.KafkaTopic) {
	inForce, ok := resource.InForce()
	if !ok {
		return
	}
	o, name, id := c.o, inForce.Name, resource.Status.TopicID
	current := c.view.Topic(name)
	if current != nil && current.ID == id && o.mode.ignores(resource) {
		return
	}
	if current != nil && current.ID != id {
		c.dropReplaced(current, resource)
		current = nil
	}
	if slices.ContainsFunc(c.removed, func(t removedTopic) bool { return t.Name == name }) {
		// The directories must be free before the new topic takes them.
		c.publish()
		c.view = o.Catalog.View().Edit()
		c.listed, c.removed, c.left = nil, nil, nil
	}
	o.wanted[o.mode.keyOf(resource)] = resource
	if !o.mode.admit(name, id, current == nil) {
		return
	}
	next, err := o.parseTopic(resource, current)
	if err != nil {
		o.Logger.Warn("the topic's configuration is not valid; "+
			"it is served with the last valid one, or without retention and compaction",
			"topic", name, "error", err)
	}
	c.serve(resource, current, next)
}

// dropReplaced stops serving a topic whose resource has another id now.
func (c *change) dropReplaced(current *served.Topic, resource *meta.KafkaTopic) {
	before := c.o.wanted[c.o.mode.keyOf(resource)]
	if before != nil && c.o.mode.dropPredecessor(c, current, before, resource) {
		return
	}
	c.o.Logger.Warn("a topic has a new id though its resource was not deleted; "+
		"the old partitions are set aside on disk",
		"topic", current.Name, "old id", current.ID, "new id", resource.Status.TopicID)
	c.drop(removedTopic{Topic: current, fate: keepLogs})
}

// serve puts next into the view, with the partitions of current, which may be nil. The others are
// opened later.
func (c *change) serve(resource *meta.KafkaTopic, current, next *served.Topic) {
	if slices.ContainsFunc(c.opening, func(t openingTopic) bool { return t.topic == current }) {
		c.open() // the batch has the same topic twice
	}
	var existing []*served.Partition
	if current != nil {
		existing = current.Partitions
	}
	// Kafka cannot take partitions away. A status with fewer is wrong, and must not hide data.
	next.Partitions = make([]*served.Partition, max(int(resource.Status.PartitionCount), len(existing)))
	copy(next.Partitions, existing)
	logConfig := c.o.logConfigOf(next)
	if current != nil && configDiffers(current, next) {
		for p := range openPartitions(next) {
			p.Log.SetConfig(logConfig)
		}
	}
	c.opening = append(c.opening, openingTopic{c.o.mode.keyOf(resource), next, logConfig})
	c.view.Put(next)
}

// openPartitions returns the partitions of a topic whose logs are open here.
func openPartitions(t *served.Topic) iter.Seq[*served.Partition] {
	return func(yield func(*served.Partition) bool) {
		for _, p := range t.Partitions {
			if p != nil && !yield(p) {
				return
			}
		}
	}
}

// listWithoutLeaders returns a topic for the image, in which the caller sets the leaders.
func listWithoutLeaders(t *served.Topic) *meta.Topic {
	return &meta.Topic{
		Name: t.Name, ID: t.ID, Config: t.Overrides, Internal: t.Internal,
		Partitions: slices.Repeat([]meta.PartitionInfo{{Leader: -1, LeaderEpoch: -1}}, len(t.Partitions)),
	}
}

// open serves the missing partitions of c.opening.
func (c *change) open() {
	c.o.mode.open(c)
	c.opening = nil
}

// servePartition makes an open log a partition of a topic that is not published yet.
func (c *change) servePartition(t *served.Topic, log *logstore.Partition) {
	p := c.o.attach(log)
	p.Removed.Store(false)
	t.Partitions[p.Index] = p
}

// remove stops serving the topic of a resource that has gone. A topic with the same name and another
// id is not touched.
func (c *change) remove(resource *meta.KafkaTopic) {
	c.open()
	key := c.o.mode.keyOf(resource)
	delete(c.o.failed, key)
	delete(c.o.wanted, key)
	current := c.view.Topic(resource.Status.TopicName)
	if current == nil || current.ID != resource.Status.TopicID {
		return
	}
	fate := moveToTrash
	if c.o.mode.deleted(current.ID) {
		fate = deleteLogs
	}
	c.drop(removedTopic{Topic: current, fate: fate, resource: resource})
}

// drop takes a topic out of the view.
func (c *change) drop(t removedTopic) {
	c.open() // the topic may be in c.opening
	c.view.Drop(t.Topic)
	c.removed = append(c.removed, t)
}

// publish makes the change visible, in the order that the package comment gives. c.view must not be
// changed afterwards.
func (c *change) publish() {
	c.open()
	if len(c.listed) == 0 && len(c.removed) == 0 {
		return
	}
	o := c.o
	c.markRemoved()
	c.announceAdded()
	o.mode.beforePublish(c)
	view := c.view.View()
	o.Catalog.Publish(view, c.nextImage())
	for _, p := range c.left {
		o.Listener.PartitionRemoved(p)
	}
	c.announceMirrored()
	o.noteClaims(view)
	o.mode.retire(c)
}

func (c *change) markRemoved() {
	for _, t := range c.removed {
		for p := range openPartitions(t.Topic) {
			p.Removed.Store(true)
			if t.fate == moveToTrash {
				p.Log.ClearConfig() // retention and compaction do not act in the trash
			}
		}
	}
	for _, p := range c.left {
		p.Removed.Store(true)
	}
}

// inView returns the topic of the next view that is listed as t. It is nil if the same change has
// removed the topic again.
func (c *change) inView(t *meta.Topic) *served.Topic {
	if now := c.view.Topic(t.Name); now != nil && now.ID == t.ID {
		return now
	}
	return nil
}

func (c *change) nextImage() *meta.Image {
	var remove []string
	for _, t := range c.removed {
		if c.view.Topic(t.Name) == nil {
			remove = append(remove, t.Name)
		}
	}
	var set []*meta.Topic
	for _, t := range c.listed {
		if c.inView(t) != nil {
			set = append(set, t)
		}
	}
	return c.o.mode.withBrokers(c.o.Images.Load()).WithTopics(set, remove)
}

// announceAdded tells the Listener of the partitions that the published view does not have.
func (c *change) announceAdded() {
	for _, listed := range c.listed {
		now := c.inView(listed)
		if now == nil {
			continue
		}
		old := c.o.Catalog.TopicByID(now.ID)
		for p := range openPartitions(now) {
			if old == nil || int(p.Index) >= len(old.Partitions) || old.Partitions[p.Index] != p {
				c.o.Listener.PartitionAdded(p)
			}
		}
	}
}

// announceRemoved tells the Listener of the partitions of a topic that has left the published view.
func (c *change) announceRemoved(t removedTopic) {
	for p := range openPartitions(t.Topic) {
		c.o.Listener.PartitionRemoved(p)
	}
}

// announceMirrored calls MirroredChanged if the change concerns a mirrored topic.
func (c *change) announceMirrored() {
	if c.o.MirroredChanged == nil {
		return
	}
	for name := range c.view.Changed() {
		if t := c.view.Topic(name); t != nil && slices.ContainsFunc(t.Partitions, t.Mirrors) {
			c.o.MirroredChanged()
			return
		}
	}
}
