package broker

import (
	"context"
	"errors"
	"iter"

	"kaas/internal/base/cowmap"
	"kaas/internal/base/limits"
	"kaas/internal/service/trash"
	"kaas/logstore"
	"kaas/meta"
)

// On a standalone broker, a topic enters the trash when its resource goes without a DeleteTopics request:
//
//  1. It leaves the view, so no offset can be committed for it any more.
//  2. Its committed offsets and its manifest are written to an entry.
//  3. Its offsets are deleted from the coordinators, and its partitions are set aside.
//
// It leaves the trash when a resource has its id again: the log store brings the partitions back, the offsets
// are committed again before clients see the topic, and the entry is removed.
//
// A crash or an error at any step leaves the records on disk. Without an entry they never expire.

var errNoOffsetsTopic = errors.New(meta.ConsumerOffsetsTopic + " does not exist; the first consumer group creates it")

// binStore implements trash.Store.
type binStore struct {
	*trash.Bin
	o *standalone
}

// Requests then looks for the topics that `kaas restore --topic` has added, so that none is asked for and unknown.
func (s binStore) Requests() ([]trash.Request, error) {
	requests, err := s.Bin.Requests()
	found, scanErr := s.Rescan()
	s.o.warn("the trash directory cannot be read", scanErr)
	if s.o.asideKnown && !found {
		return requests, err
	}
	scanErr = s.o.broker.Store.RescanAside()
	if s.o.asideKnown = scanErr == nil; scanErr != nil {
		return nil, scanErr
	}
	return requests, err
}

func (s binStore) Restore(ctx context.Context, it trash.Item, replace bool) error {
	r := trash.Restoration{Resources: s.o.broker.Resources, Entry: s.Get(it.ID), Replace: replace, Vet: s.o.vetRemoval}
	return r.ByStatus(ctx, func() bool { return s.Restorable(it.Name, it.ID, s.o.broker.Clock()) }, s.o.displace)
}

// displace writes the entry of a topic before write overwrites its resource, so that a crash does not lose its
// manifest. retire writes the entry again. If the topic stays, the entry goes like that of a restored one.
func (o *standalone) displace(holder *meta.KafkaTopic, write func() error) error {
	t := o.broker.topicByID(holder.Status.TopicID)
	if t == nil || o.bin.Get(t.id) != nil {
		return write()
	}
	offsets, _ := o.saveOffsets(map[meta.UUID]string{t.id: t.name}) // logged; retire tries again
	err := o.bin.Put(trash.NewEntry(holder, o.broker.Clock(), t.sizeBytes(), offsets[t.id]))
	if err == nil {
		err = write()
	}
	o.bin.SetRestoring(t.id, err != nil)
	return err
}

func (s binStore) Purge(it trash.Item, done func()) error {
	b := s.o.broker
	if b.topicByID(it.ID) != nil {
		return trash.ErrReserved
	}
	err := s.Bin.Purge(it.ID, b.Clock(), func() (err error) {
		b.coordinators.TopicDestroyed(it.ID)
		for partition := range it.Partitions {
			err = errors.Join(err, b.Store.Purge(it.Name, it.ID, partition))
		}
		return err
	})
	if err == nil {
		done()
	}
	return err
}

// tendTrash runs every limits.TrashPoll while the trash has entries, or may get one from the bucket.
func (o *standalone) tendTrash(ctx context.Context) {
	o.finishRestores(&o.broker.view.Load().topics)
	o.setAsideDrained()
	store := binStore{o.bin, o}
	o.warn("requests of kaas trash cannot be read or answered", o.keeper.AnswerRequests(ctx, store))
	if o.bin.Len() == 0 {
		return
	}
	o.warn("a trash entry cannot be purged", o.keeper.Expire(store))
	o.warn("the trash directory cannot be written", errors.Join(o.keeper.PublishRetention(), o.bin.Flush()))
}

// warn logs the error, if any, of a step that the next poll repeats.
func (o *standalone) warn(what string, err error) {
	if err != nil {
		o.warnings.Warn(o.log, what+"; trying again", "error", err)
	}
}

func (o *standalone) trashItems() iter.Seq[trash.Item] { return o.bin.Items() }

// dropPredecessor recognizes kaas trash restore --replace.
func (o *standalone) dropPredecessor(c *change, served *topicState, before, now *meta.KafkaTopic) bool {
	if o.bin.Get(now.Status.TopicID) == nil || before.Status.TopicID != served.id {
		return false
	}
	c.drop(removedTopic{topicState: served, fate: moveToTrash, resource: before})
	return true
}

func (o *standalone) beforePublish(c *change) {
	for _, t := range c.removed {
		for _, p := range t.partitions {
			if p != nil && t.fate == moveToTrash {
				o.draining.Store(p.log, true)
			}
		}
	}
	o.finishRestores(&c.topics.Map)
}

// retire does steps 2 and 3.
func (o *standalone) retire(c *change) {
	o.writeTrashEntries(c.removed)
	for _, t := range c.removed {
		o.bin.SetRestoring(t.id, false)
		if c.forget(t); t.keepOffsets {
			continue
		}
		for _, hook := range o.broker.hooks.topicRemoved {
			hook(t.name, t.id)
		}
		if t.fate == deleteLogs {
			o.broker.coordinators.TopicDestroyed(t.id)
		}
	}
	c.deleteLogs()
	o.setAsideDrained()
}

// deleted reports whether the resource store knows that a request deleted the topic. In dev mode there is no
// other way for a topic to go.
func (o *standalone) deleted(id meta.UUID) bool {
	history, ok := o.broker.Resources.(meta.TopicHistory)
	return o.broker.Resources == nil || ok && history.TopicDeleted(id)
}

// writeTrashEntries does step 2. It marks the topics whose offsets are not safe in an entry.
func (o *standalone) writeTrashEntries(removed []removedTopic) {
	names := map[meta.UUID]string{}
	for _, t := range removed {
		if t.fate == moveToTrash {
			names[t.id] = t.name
		}
	}
	if len(names) == 0 {
		return
	}
	o.warn("the trash directory cannot be written", o.keeper.PublishRetention())
	offsets, saveErr := o.saveOffsets(names)
	for i := range removed {
		t := &removed[i]
		if t.fate != moveToTrash {
			continue
		}
		saved := offsets[t.id]
		if o.bin.SetRestoring(t.id, false) { // the coordinators may lack some of the old entry's offsets
			saved = append(saved, o.trashedOffsets(t.id)...)
		}
		entry := trash.NewEntry(t.resource, o.broker.Clock(), t.sizeBytes(), saved)
		err := o.bin.Put(entry)
		if err != nil {
			o.log.Error("a trash entry cannot be written; trying again", "topic", t.name, "error", err)
		}
		t.keepOffsets = saveErr != nil || err != nil
		o.log.Warn("a topic has moved to the trash; its manifest with the status, or kaas trash restore, brings it back",
			"topic", t.name, "topicId", t.id.String(), "bytes", entry.SizeBytes, "retentionMs", o.broker.Config.TopicTrashRetentionMs)
	}
}

func (o *standalone) saveOffsets(names map[meta.UUID]string) (map[meta.UUID][]meta.CommittedOffset, error) {
	ctx, cancel := context.WithTimeout(context.Background(), limits.TrashCoordinatorWait)
	defer cancel()
	offsets, err := o.broker.coordinators.SaveOffsets(ctx, names)
	if err != nil {
		o.log.Error("committed offsets cannot be copied to the trash; they stay with their groups", "topics", len(names), "error", err)
	}
	return offsets, err
}

func (t *topicState) sizeBytes() (sum int64) {
	for _, p := range t.partitions {
		if p != nil {
			sum += p.log.SizeBytes()
		}
	}
	return sum
}

func (o *standalone) trashedLog(topic string, partition int32) *logstore.Partition {
	log := o.broker.Store.Get(topic, partition)
	if _, ok := o.draining.Load(log); !ok {
		return nil
	}
	return log
}

// setAsideDrained sets aside the partitions in the trash that have no open transaction, and forgets
// those that are served again or gone.
func (o *standalone) setAsideDrained() {
	store := o.broker.Store
	for key := range o.draining.Range {
		log := key.(*logstore.Partition)
		if store.Get(log.Topic(), log.ID()) == log && o.broker.topicByID(log.TopicID()) == nil {
			if log.LastStableOffset() < log.LogEndOffset() {
				continue
			}
			if err := store.SetAside(log.Topic(), log.TopicID(), log.ID()); err != nil {
				o.warnings.Warn(o.log, "a partition in the trash cannot be set aside; trying again", "error", err)
				continue
			}
		}
		o.draining.Delete(log)
	}
}

// resumeTrash runs at the start, before any topic is served. It finds the partitions in the trash that the
// last process had not set aside.
func (o *standalone) resumeTrash() {
	for _, log := range o.broker.Store.All() {
		if o.bin.Get(log.TopicID()) != nil {
			p := o.attach(log)
			p.removed.Store(true)
			log.ClearConfig()
			o.draining.Store(log, true)
		}
	}
}

// admit serves every topic. A new one whose id is in the trash is being restored.
func (o *standalone) admit(name string, id meta.UUID, isNew bool) bool {
	if !isNew {
		return true
	}
	if entry := o.bin.Get(id); entry != nil {
		if was := o.bin.SetRestoring(id, true); !was {
			o.reportAbsent(entry)
		}
	} else if path := o.broker.Store.AsidePath(name); path != "" && o.loaded {
		o.log.Warn("an earlier topic of this name is set aside; kaas trash list shows whether it can be restored", "topic", name, "dir", path)
	}
	return true
}

// reportAbsent names the partitions that have lost their directories in the trash. The log store does
// not list them there, so it would take them for new ones.
func (o *standalone) reportAbsent(e *trash.Entry) {
	absent, err := o.broker.Store.Absent(e.Name(), e.ID(), e.Partitions())
	if err != nil {
		o.log.Warn("cannot check that the trash has all partitions of a topic", "topic", e.Name(), "error", err)
	} else if len(absent) > 0 {
		o.log.Error("partitions are missing from the trash; unless a missing log directory has them, "+
			"they begin again at offset 0, and only a backup or a standby has their records",
			"topic", e.Name(), "partitions", absent)
	}
}

// finishRestores gives restored topics their offsets back and removes their entries. topics are those that are
// served, or about to be. What fails is tried again at the next tick.
func (o *standalone) finishRestores(topics *cowmap.Map[string, topicState]) {
	var restoring []trash.Item
	for it := range o.bin.Items() {
		if it.Restoring {
			restoring = append(restoring, it)
		}
	}
	if len(restoring) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), limits.TrashCoordinatorWait)
	defer cancel()
	for _, it := range restoring {
		t, id := topics.Get(it.Name), it.ID
		if t == nil || t.id != id {
			continue // it is on its way out again
		}
		if err := o.restoreOffsets(ctx, t, topics.Get(meta.ConsumerOffsetsTopic)); err != nil {
			o.warnings.Warn(o.log, "the committed offsets of a restored topic are not restored yet; trying again", "topic", t.name, "error", err)
			continue
		}
		if err := o.bin.Remove(id); err != nil {
			o.warnings.Warn(o.log, "the trash entry of a restored topic cannot be removed; trying again", "topic", t.name, "error", err)
			continue
		}
		o.log.Info("a topic was restored from the trash", "topic", t.name, "topicId", id.String())
		for _, p := range t.partitions {
			if p != nil && p.log.LastStableOffset() < p.log.HighWatermark() {
				o.log.Warn("a restored partition has an open transaction; if read_committed consumers stall, run kafka-transactions find-hanging", "topic", t.name, "partition", p.index)
			}
		}
	}
}

func (o *standalone) restoreOffsets(ctx context.Context, t, offsetsTopic *topicState) error {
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
func (o *standalone) trashedOffsets(id meta.UUID) []meta.CommittedOffset {
	saved, err := o.bin.Offsets(id)
	if err != nil {
		o.log.Error("the committed offsets in a trash entry cannot be read", "topicId", id.String(), "error", err)
	}
	return saved
}
