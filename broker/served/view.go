package served

import (
	"iter"
	"maps"
	"slices"
	"strings"

	"kaas/internal/cowmap"
	"kaas/meta"
	"kaas/meta/config"
)

// View is what this broker serves at one moment. It is immutable, and the zero value is empty.
//
// A reader of an older view may still hold a Partition that has gone. That is harmless: its log
// returns logstore.ErrClosed, and Partition.Removed is set.
type View struct {
	byName cowmap.Map[string, Topic]
	byID   cowmap.Map[meta.UUID, Topic]
	// partitions and moving are the sums over all topics.
	partitions, moving int
}

// Topic is one topic of a view. It is immutable once published. A change of its configuration or of
// its partitions makes a new Topic with the same Partition objects.
type Topic struct {
	Name     string
	ID       meta.UUID
	Internal bool
	Config   config.Topic
	// Overrides are the topic's own settings, by their dotted names.
	Overrides map[string]string
	// CleanupPaused is set while the topic's retention is not known. Nothing is deleted or compacted then.
	CleanupPaused bool
	// Partitions has an element for each partition, which is nil if its log is not open here. Requests
	// use the lookups of the Catalog, which also ask the image.
	Partitions []*Partition
	// Moving are the sorted indexes of the partitions that are about to leave this broker or to be
	// served by it.
	Moving []int32
	// Demand is nil unless some partition has no leader.
	Demand *Demand

	images *meta.Images
}

// Mirrors reports whether p, which may be nil, has followed a source or its topic has mirror.state.
func (t *Topic) Mirrors(p *Partition) bool {
	return p != nil && !t.Internal && (t.Config.MirrorState != "" || p.Log.Mirror().File != nil)
}

// Topic returns the topic with this name, or nil.
func (v *View) Topic(name string) *Topic { return v.byName.Get(name) }

// TopicByID returns the topic with this id, or nil.
func (v *View) TopicByID(id meta.UUID) *Topic { return v.byID.Get(id) }

// topicOf returns the topic of a partition that a request names, or nil.
func (v *View) topicOf(name PartitionName) *Topic {
	if name.ByID {
		return v.byID.Get(name.TopicID)
	}
	return cowmap.GetBytes(&v.byName, name.Topic)
}

// Topics returns the topics in no order.
func (v *View) Topics() iter.Seq[*Topic] { return v.byName.Values() }

// SortedTopics returns the topics by name.
func (v *View) SortedTopics() []*Topic {
	return slices.SortedFunc(v.Topics(), func(a, b *Topic) int { return strings.Compare(a.Name, b.Name) })
}

// PartitionCount returns the number of partitions of all topics, served here or not.
func (v *View) PartitionCount() int { return v.partitions }

// HasMoves reports whether IsMoving is true for any partition.
func (v *View) HasMoves() bool { return v.moving > 0 }

// IsMoving reports whether a partition is about to leave this broker or to be served by it.
func (v *View) IsMoving(name PartitionName) bool {
	t := v.topicOf(name)
	if t == nil {
		return false
	}
	_, found := slices.BinarySearch(t.Moving, name.Index)
	return found
}

// Draft is the next view while one goroutine builds it.
type Draft struct {
	base   *View
	byName cowmap.Draft[string, Topic]
	byID   cowmap.Draft[meta.UUID, Topic]
	// changed has the names that were put or dropped.
	changed map[string]bool
}

// Edit returns a draft with the topics of v.
func (v *View) Edit() *Draft {
	return &Draft{base: v, byName: v.byName.Edit(), byID: v.byID.Edit(), changed: map[string]bool{}}
}

// Topic returns the topic with this name, or nil.
func (d *Draft) Topic(name string) *Topic { return d.byName.Get(name) }

// TopicByID returns the topic with this id, or nil.
func (d *Draft) TopicByID(id meta.UUID) *Topic { return d.byID.Get(id) }

// Changed returns the names of the topics that were put or dropped.
func (d *Draft) Changed() iter.Seq[string] { return maps.Keys(d.changed) }

// Put adds or replaces a topic. The caller may fill in its partitions until it calls View.
func (d *Draft) Put(t *Topic) {
	d.byName.Set(t.Name, t)
	d.byID.Set(t.ID, t)
	d.changed[t.Name] = true
}

// Drop removes a topic.
func (d *Draft) Drop(t *Topic) {
	d.byName.Set(t.Name, nil)
	d.byID.Set(t.ID, nil)
	d.changed[t.Name] = true
}

// View returns the finished view. The draft may only be read afterwards.
func (d *Draft) View() *View {
	next := *d.base
	next.byName, next.byID = d.byName.Snapshot(), d.byID.Snapshot()
	for name := range d.changed {
		next.count(d.base.Topic(name), -1)
		next.count(next.Topic(name), 1)
	}
	return &next
}

func (v *View) count(t *Topic, sign int) {
	if t != nil {
		v.partitions += sign * len(t.Partitions)
		v.moving += sign * len(t.Moving)
	}
}
