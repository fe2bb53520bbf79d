// Package served says which topics and partitions this broker serves, and who leads the others.
//
// The Catalog has two snapshots, which package observer replaces and every request reads without a
// lock. The image (meta.Image) is what clients are told: all topics and their leaders. The View has
// the open logs of this broker. A Topic is immutable. A Partition is the same object in every view,
// and holds what requests keep for it, such as its parked fetches.
package served

import (
	"cmp"
	"context"
	"sync/atomic"
	"time"

	"kaas/meta"
)

// defaultMoveWait is how long a request waits for a partition that is changing its leader.
const defaultMoveWait = time.Second

// Catalog finds topics and partitions. Its lookups take no lock and do not allocate.
type Catalog struct {
	images *meta.Images
	view   atomic.Pointer[View]
	// MoveWait, if set, replaces defaultMoveWait.
	MoveWait time.Duration
}

// Init makes an empty catalog. It must be called before any other method.
func (c *Catalog) Init(images *meta.Images) {
	c.images = images
	c.view.Store(&View{})
}

// View returns the current view.
func (c *Catalog) View() *View { return c.view.Load() }

// Publish replaces the view and then the image, so that a client which learns of a topic finds it
// served. A removed topic is still in the image for that moment. Requests for it get
// UNKNOWN_TOPIC_OR_PARTITION, like those of a client with old metadata.
func (c *Catalog) Publish(view *View, image *meta.Image) {
	c.view.Store(view)
	c.images.Store(image)
}

// Topic returns the topic of the current view with this name, or nil.
func (c *Catalog) Topic(name string) *Topic { return c.View().Topic(name) }

// TopicByID returns the topic of the current view with this id, or nil.
func (c *Catalog) TopicByID(id meta.UUID) *Topic { return c.View().TopicByID(id) }

// TopicName returns the name of the topic with this id, wherever it is served, or "".
func (c *Catalog) TopicName(id meta.UUID) string {
	if local := c.TopicByID(id); local != nil {
		return local.Name
	}
	if listed := c.images.Load().TopicByID(id); listed != nil {
		return listed.Name
	}
	return ""
}

// NewTopic returns a topic without configuration and partitions, for a later view.
func (c *Catalog) NewTopic(name string, id meta.UUID) *Topic {
	return &Topic{Name: name, ID: id, Internal: meta.IsInternalTopicName(name), images: c.images}
}

// AwaitMove blocks until moving returns false, and asks it again after each new image. It returns
// false if that takes too long. The request is then refused without a leader.
//
// Nobody serves a partition for some milliseconds of a planned move. A client that is refused then
// backs off and asks for metadata, which takes far longer. After the wait, the old leader names the
// new one (KIP-951), and the new leader serves the request.
func (c *Catalog) AwaitMove(moving func() bool) bool {
	ctx, cancel := context.WithTimeout(context.Background(), cmp.Or(c.MoveWait, defaultMoveWait))
	defer cancel()
	return c.images.Await(ctx, func(*meta.Image) bool { return !moving() }) == nil
}
