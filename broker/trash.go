package broker

import (
	"context"
	"sync"
	"time"

	"kaas/internal/base/limits"
	"kaas/internal/service/trash"
	"kaas/logstore"
	"kaas/meta"
	"kaas/obs"
)

// A topic enters the trash when its resource goes away without a DeleteTopics request:
//
//  1. It leaves the view, so no offset can be committed for it any more.
//  2. Its committed offsets and its manifest are written to an entry.
//  3. Its offsets are deleted from the coordinators, and its partitions are set aside.
//
// It leaves the trash when a resource has its id again: the log store brings the partitions back, the offsets
// are committed again before clients see the topic, and the entry is removed.
//
// A crash or an error at any step leaves the records on disk. Without an entry they never expire.

// trashState is what the observer keeps beside the Bin. Owner: the observer's goroutine, except for draining.
type trashState struct {
	bin        *trash.Bin
	vetRemoval func(*meta.KafkaTopic) error
	warnings   obs.Limited
	// draining holds partitions in the trash that are still open, as *logstore.Partition keys. Their open
	// transactions need markers, or the last stable offset would be stuck after a restore.
	draining sync.Map
	// restoring are the entries whose topics are served, but whose offsets are not back yet.
	restoring map[meta.UUID]bool
	// retentionPublished is set when the trash directory has this process's topic.trash.retention.ms.
	retentionPublished bool
	// evictAfter delays the next eviction, see limits.TrashEvictionPause.
	evictAfter time.Time
	// usage is Store.Usage; tests replace it.
	usage func(dir string) (totalBytes, usableBytes int64, err error)
}

func (t *trashState) init(o Options) {
	t.bin, t.vetRemoval, t.usage, t.restoring = o.Trash, o.VetRemoval, o.Store.Usage, map[meta.UUID]bool{}
	t.warnings.Every = time.Minute // the same failure comes back at each poll
	if o.Cluster != nil {
		t.bin = trash.Empty()
	} else if t.bin == nil {
		t.bin = trash.Open(o.Store, o.Logger)
	}
}

// deleted reports whether the resource store knows that a request deleted the topic. In dev mode there is no
// other way for a topic to go.
func (o *observer) deleted(id meta.UUID) bool {
	if o.cluster != nil {
		return false
	}
	history, ok := o.broker.Resources.(meta.TopicHistory)
	return o.broker.Resources == nil || ok && history.TopicDeleted(id)
}

// writeTrashEntries does step 2. It marks the topics whose offsets are not safe in an entry.
func (o *observer) writeTrashEntries(removed []removedTopic) {
	if o.cluster != nil {
		for i := range removed {
			removed[i].keepOffsets = true
		}
		return
	}
	names := map[meta.UUID]string{}
	for _, t := range removed {
		if t.fate == moveToTrash {
			names[t.id] = t.name
		}
	}
	if len(names) == 0 {
		return
	}
	o.publishTrashRetention()
	ctx, cancel := context.WithTimeout(context.Background(), limits.TrashCoordinatorWait)
	defer cancel()
	offsets, saveErr := o.broker.coordinators.SaveOffsets(ctx, names)
	if saveErr != nil {
		o.log.Error("committed offsets cannot be copied to the trash; they stay with their groups", "topics", len(names), "error", saveErr)
	}
	for i := range removed {
		t := &removed[i]
		if t.fate != moveToTrash {
			continue
		}
		saved := offsets[t.id]
		if o.trash.restoring[t.id] { // the coordinators may lack some of the old entry's offsets
			saved = append(saved, o.trashedOffsets(t.id)...)
			delete(o.trash.restoring, t.id)
		}
		entry := trash.NewEntry(t.resource, o.broker.Clock(), t.sizeBytes(), saved)
		err := o.trash.bin.Put(entry)
		if err != nil {
			o.log.Error("a trash entry cannot be written; trying again", "topic", t.name, "error", err)
		}
		t.keepOffsets = saveErr != nil || err != nil
		o.log.Warn("a topic has moved to the trash; its manifest with the status, or kaas trash restore, brings it back",
			"topic", t.name, "topicId", t.id.String(), "bytes", entry.SizeBytes, "retentionMs", o.broker.Config.TopicTrashRetentionMs)
	}
}

func (t *topicState) sizeBytes() (sum int64) {
	for _, p := range t.partitions {
		if p != nil {
			sum += p.log.SizeBytes()
		}
	}
	return sum
}

// holdForMarkers makes a partition that leaves the view reachable for transaction markers only.
func (o *observer) holdForMarkers(p *partitionState) {
	p.log.ClearConfig()
	if o.cluster == nil {
		o.trash.draining.Store(p.log, true)
	}
}

// trashedLog implements coordinators.Options.TrashedLog. Any goroutine may call it.
func (o *observer) trashedLog(topic string, partition int32) *logstore.Partition {
	if o.cluster != nil {
		return o.heldLog(topic, partition)
	}
	log := o.broker.Store.Get(topic, partition)
	if _, ok := o.trash.draining.Load(log); !ok {
		return nil
	}
	return log
}

// setAsideDrained sets aside the partitions in the trash that have no open transaction, and forgets
// those that are served again or gone.
func (o *observer) setAsideDrained() {
	store := o.broker.Store
	for key := range o.trash.draining.Range {
		log := key.(*logstore.Partition)
		if store.Get(log.Topic(), log.ID()) == log && o.broker.topicByID(log.TopicID()) == nil {
			if log.LastStableOffset() < log.LogEndOffset() {
				continue
			}
			if err := store.SetAside(log.Topic(), log.TopicID(), log.ID()); err != nil {
				o.trash.warnings.Warn(o.log, "a partition in the trash cannot be set aside; trying again", "error", err)
				continue
			}
		}
		o.trash.draining.Delete(log)
	}
}

// resumeTrash runs at the start, before any topic is served. It finds the partitions in the trash that the
// last process had not set aside.
func (o *observer) resumeTrash() {
	for _, log := range o.broker.Store.All() {
		if o.trash.bin.Get(log.TopicID()) != nil {
			p := o.attach(log)
			p.removed.Store(true)
			o.holdForMarkers(p)
		}
	}
}

// noteNewTopic is told of a topic that was not served under this id before.
func (o *observer) noteNewTopic(name string, id meta.UUID) {
	if o.trash.bin.Get(id) != nil {
		o.trash.restoring[id] = true
	} else if path := o.broker.Store.AsidePath(name); path != "" && o.loaded && o.cluster == nil {
		o.log.Warn("an earlier topic of this name is set aside; kaas trash list shows whether it can be restored", "topic", name, "dir", path)
	}
}

// finishRestores gives restored topics their offsets back and removes their entries. topics are those that are
// served, or about to be. What fails is tried again at the next tick.
func (o *observer) finishRestores(topics map[string]*topicState) {
	if len(o.trash.restoring) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), limits.TrashCoordinatorWait)
	defer cancel()
	for id := range o.trash.restoring {
		t := topics[o.trash.bin.Get(id).Name()]
		if t == nil || t.id != id {
			continue // it is on its way out again
		}
		if err := o.restoreOffsets(ctx, t, topics[meta.ConsumerOffsetsTopic]); err != nil {
			o.trash.warnings.Warn(o.log, "the committed offsets of a restored topic are not restored yet; trying again", "topic", t.name, "error", err)
			continue
		}
		if err := o.trash.bin.Remove(id); err != nil {
			o.trash.warnings.Warn(o.log, "the trash entry of a restored topic cannot be removed; trying again", "topic", t.name, "error", err)
			continue
		}
		delete(o.trash.restoring, id)
		o.log.Info("a topic was restored from the trash", "topic", t.name, "topicId", id.String())
		for _, p := range t.partitions {
			if p != nil && p.log.LastStableOffset() < p.log.HighWatermark() {
				o.log.Warn("a restored partition has an open transaction; if read_committed consumers stall, run kafka-transactions find-hanging", "topic", t.name, "partition", p.index)
			}
		}
	}
}

func (o *observer) restoreOffsets(ctx context.Context, t, offsetsTopic *topicState) error {
	saved := o.trashedOffsets(t.id)
	if len(saved) == 0 {
		return nil
	}
	if offsetsTopic == nil {
		return errNoOffsetsTopic
	}
	return o.broker.coordinators.RestoreOffsets(ctx, int32(len(offsetsTopic.partitions)), t.name, t.id, saved)
}

// trashedOffsets does not fail: a damaged entry must not keep the records from coming back.
func (o *observer) trashedOffsets(id meta.UUID) []meta.CommittedOffset {
	saved, err := o.trash.bin.Offsets(id)
	if err != nil {
		o.log.Error("the committed offsets in a trash entry cannot be read", "topicId", id.String(), "error", err)
	}
	return saved
}
