package broker

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"kaas/internal/base/limits"
	"kaas/internal/service/trash"
	"kaas/meta"
)

var errNoOffsetsTopic = errors.New(meta.ConsumerOffsetsTopic + " does not exist; the first consumer group creates it")

// tendTrash runs every limits.TrashPoll while the trash has entries.
func (o *observer) tendTrash(ctx context.Context) {
	o.publishTrashRetention()
	o.finishRestores(o.broker.view.Load().topics)
	o.setAsideDrained()
	o.answerTrashRequests(ctx)
	now := o.broker.Clock()
	for _, e := range o.trash.bin.Entries() {
		var err error
		if expiry, expires := e.Expiry(o.broker.Config.TopicTrashRetentionMs); o.trash.bin.Purging(e.ID()) {
			err = o.purge(e, "its purge was interrupted")
		} else if expires && !now.Before(expiry) {
			err = o.purge(e, "topic.trash.retention.ms has passed")
		} else {
			err = o.trash.bin.Flush(e.ID())
		}
		o.warnOfTrash(e, err)
	}
	if !now.Before(o.trash.evictAfter) {
		o.evictTrash()
	}
}

func (o *observer) publishTrashRetention() {
	if o.trash.retentionPublished {
		return
	}
	err := o.trash.bin.PublishRetention(o.broker.Config.TopicTrashRetentionMs)
	if o.trash.retentionPublished = err == nil; err != nil {
		o.trash.warnings.Warn(o.log, "the trash directory cannot be written; trying again", "error", err)
	}
}

func (o *observer) warnOfTrash(e *trash.Entry, err error) {
	if err != nil && !errors.Is(err, trash.ErrReserved) {
		o.trash.warnings.Warn(o.log, "a trash entry cannot be written or purged; trying again", "topic", e.Name(), "error", err)
	}
}

// evictTrash purges the oldest entries on volumes that are short of space, until they make up the shortfall.
func (o *observer) evictTrash() {
	short := map[string]int64{} // bytes, by log directory
	for _, dir := range o.broker.Store.Dirs() {
		// An error leaves the directory out: it says nothing about space, and /readyz reports it.
		if total, usable, err := o.trash.usage(dir); err == nil {
			if lacking := min(total/limits.TrashFreeShare, limits.TrashFreeBytes) - usable; lacking > 0 {
				short[dir] = lacking
			}
		}
	}
	if len(short) == 0 {
		return
	}
	o.trash.evictAfter = o.broker.Clock().Add(limits.TrashEvictionPause)
	for _, e := range o.trash.bin.Entries() {
		if e.SetAside || e.SizeBytes == 0 {
			continue
		}
		dirs, err := o.broker.Store.Locate(e.Name(), e.ID(), e.Partitions())
		if err == nil && slices.ContainsFunc(dirs, func(dir string) bool { return short[dir] > 0 }) {
			if err = o.purge(e, "its volume is short of space"); err == nil {
				for dir := range short { // all of them, since several log directories may share a volume
					short[dir] -= e.SizeBytes
				}
			}
		}
		o.warnOfTrash(e, err)
	}
}

func (o *observer) purge(e *trash.Entry, reason string) error {
	if o.broker.topicByID(e.ID()) != nil {
		return trash.ErrReserved
	}
	err := o.trash.bin.Purge(e.ID(), o.broker.Clock(), func() (err error) {
		for partition := range e.Partitions() {
			err = errors.Join(err, o.broker.Store.Purge(e.Name(), e.ID(), partition))
		}
		return err
	})
	if err == nil {
		o.log.Warn("a topic in the trash is deleted permanently", "topic", e.Name(), "topicId", e.ID().String(), "bytes", e.SizeBytes, "reason", reason)
	}
	return err
}

// answerTrashRequests carries out what `kaas trash` has asked for. A restore is answered when the topic is
// served and its entry is removed.
func (o *observer) answerTrashRequests(ctx context.Context) {
	requests, err := o.trash.bin.Requests()
	for _, r := range requests {
		var refusal error
		switch e := o.trash.bin.Get(r.ID); {
		case e == nil:
			refusal = fmt.Errorf("topic id %s is not in the trash", r.ID)
		case r.Action == trash.Purge:
			refusal = o.purge(e, "kaas trash purge")
		case !o.trash.restoring[r.ID]:
			refusal = o.restoreResource(ctx, e, r.Action == trash.Replace)
		}
		if refusal != nil && ctx.Err() == nil {
			o.log.Warn("a request of kaas trash is refused", "topicId", r.ID.String(), "reason", refusal)
			err = errors.Join(err, o.trash.bin.Refuse(r, refusal))
		}
	}
	if err != nil {
		o.trash.warnings.Warn(o.log, "requests of kaas trash cannot be read or answered", "error", err)
	}
}

// restoreResource gives the topic a resource again. The watch then brings it back like any other topic.
func (o *observer) restoreResource(ctx context.Context, e *trash.Entry, replace bool) error {
	ctx, cancel := context.WithTimeout(ctx, limits.TrashCoordinatorWait)
	defer cancel()
	resources := o.broker.Resources
	if o.cache != nil {
		resources = o.cache.Live()
	}
	holder, err := holderOf(ctx, resources, e)
	switch {
	case err != nil:
		return err
	case holder != nil && holder.Status.TopicID == e.ID():
		return nil // the watch has not shown it yet
	case holder != nil && o.cache != nil && holder.Metadata.Annotations[meta.TopicIDAnnotation] == e.ID().String():
		return refusalOfRestore(holder)
	case holder != nil && !replace:
		return fmt.Errorf("topic %s exists again; add --replace to move that one to the trash", e.Name())
	case holder != nil && o.trash.vetRemoval != nil:
		if err := o.trash.vetRemoval(holder); err != nil {
			return fmt.Errorf("topic %s cannot be replaced: %w", e.Name(), err)
		}
	}
	if o.cache != nil {
		return o.restoreByAnnotation(ctx, e, holder)
	}
	if !o.trash.bin.Restorable(e.Name(), e.ID(), o.broker.Clock()) {
		return fmt.Errorf("no partition of topic %s with id %s is on disk; is a log directory missing?", e.Name(), e.ID())
	}
	restored := e.Topic.Copy()
	if holder == nil {
		restored.Metadata.ResourceVersion = ""
		_, err = resources.Create(ctx, restored)
		return err
	}
	if e.SetAside { // its configuration is not known, so the manifest that has the name decides
		holder.Metadata.ResourceVersion, holder.Status.TopicID, holder.Status.TopicName = "", e.ID(), e.Name()
		holder.Status.PartitionCount = max(holder.Status.PartitionCount, e.Partitions())
		_, err = resources.UpdateStatus(ctx, holder)
		return err
	}
	// The spec comes back too: the other topic's retention could delete the restored records.
	restored.Metadata.Name, restored.Metadata.ResourceVersion, restored.Spec.TopicName = holder.Metadata.Name, "", holder.Spec.TopicName
	if _, err = resources.Update(ctx, restored); err == nil {
		_, err = resources.UpdateStatus(ctx, restored)
	}
	return err
}

// holderOf returns the resource that has the name of the entry's topic, or nil. It fails when another topic
// stands in the way.
func holderOf(ctx context.Context, resources meta.ResourceStore, e *trash.Entry) (holder *meta.KafkaTopic, err error) {
	objects, _, err := resources.List(ctx, meta.KindTopic)
	var obstacle error
	for _, object := range objects {
		topic, ok := object.(*meta.KafkaTopic)
		switch {
		case !ok:
		case topic.ClaimedName() == e.Name():
			if holder == nil || !topic.Status.TopicID.IsZero() {
				holder = topic
			}
		case meta.TopicNamesCollide(topic.ClaimedName(), e.Name()):
			return nil, fmt.Errorf("topic %s collides with topic %s; delete that one first", e.Name(), topic.ClaimedName())
		case topic.Metadata.Name == e.Topic.Metadata.Name:
			obstacle = fmt.Errorf("KafkaTopic %s declares topic %s now; remove it first", topic.Metadata.Name, topic.ClaimedName())
		}
	}
	if holder == nil {
		err = errors.Join(err, obstacle)
	}
	return holder, err
}
