package observer

import (
	"context"
	"errors"
	"iter"
	"slices"

	"kaas/broker/served"
	"kaas/cluster/trash"
	"kaas/internal/limits"
	"kaas/logstore"
	"kaas/meta"
)

// On a standalone broker, a topic enters the trash when its resource goes without a DeleteTopics request:
//
//  1. It leaves the view, so no offset can be committed for it any more.
//  2. Its committed offsets and its manifest are written to an entry.
//  3. Its offsets are deleted from the coordinators, and its partitions are set aside.
//
// It leaves the trash when a resource has its id again. The log store brings the partitions back, the
// offsets are committed again before clients see the topic, and the entry is removed.
//
// A crash or an error at any step leaves the records on disk. Without an entry they never expire.

var errNoOffsetsTopic = errors.New(meta.ConsumerOffsetsTopic +
	" does not exist; the first consumer group creates it")

func (s *standalone) trashItems() iter.Seq[trash.Item] { return s.bin.Items() }

func (s *standalone) trashItemsNamed(name string) iter.Seq[trash.Item] {
	return slices.Values(s.bin.ItemsNamed(name))
}

// deleted reports whether the resource store knows that a request deleted the topic. Without a store
// there is no other way for a topic to go.
func (s *standalone) deleted(id meta.UUID) bool {
	return s.Resources == nil || s.Resources.TopicDeleted(id)
}

// dropPredecessor recognizes kaas trash restore --replace.
func (s *standalone) dropPredecessor(c *change, current *served.Topic, before, now *meta.KafkaTopic) bool {
	if s.bin.Get(now.Status.TopicID) == nil || before.Status.TopicID != current.ID {
		return false
	}
	c.drop(removedTopic{Topic: current, fate: moveToTrash, resource: before})
	return true
}

func (s *standalone) beforePublish(c *change) {
	for _, t := range c.removed {
		if t.fate != moveToTrash {
			continue
		}
		for p := range openPartitions(t.Topic) {
			s.draining.Store(p.Log, true)
		}
	}
	s.finishRestores(c.view.Topic)
	s.supersede(c.view.Topic)
}

// supersede durably marks the entries whose names other topics have, before clients can delete those.
func (s *standalone) supersede(topic func(name string) *served.Topic) {
	holder := func(name string) meta.UUID {
		if t := topic(name); t != nil {
			return t.ID
		}
		return meta.ZeroUUID
	}
	superseded := s.bin.Supersede(holder)
	for _, entry := range superseded {
		if entry.SetAside && s.loaded {
			s.moveOffsetsToEntry(entry)
		}
	}
	if len(superseded) > 0 {
		s.flushTrash()
	}
}

// moveOffsetsToEntry takes the offsets of a topic that a start has set aside from the coordinators.
// Groups would otherwise use them for the next topic of that name, and skip its records.
func (s *standalone) moveOffsetsToEntry(entry *trash.Entry) {
	id := entry.ID()
	offsets, complete := s.saveOffsets(map[meta.UUID]string{id: entry.Name()})
	err := s.bin.Put(entry.WithOffsets(append(offsets[id], s.trashedOffsets(id)...)))
	s.warnOfRetry("a trash entry cannot be written", err)
	if complete && err == nil {
		s.Listener.TopicsRemoved(map[string][16]byte{entry.Name(): id})
	}
}

func (s *standalone) flushTrash() {
	s.warnOfRetry("the trash directory cannot be written", s.bin.Flush())
}

// retire does steps 2 and 3, and deletes the topics that do not go into the trash.
func (s *standalone) retire(c *change) {
	s.writeTrashEntries(c.removed)
	removed := map[string][16]byte{} // a change has each name once
	var destroyed [][16]byte
	for _, t := range c.removed {
		s.bin.SetRestoring(t.ID, false)
		c.announceRemoved(t)
		if t.keepOffsets {
			continue
		}
		removed[t.Name] = t.ID
		if t.fate == deleteLogs {
			destroyed = append(destroyed, t.ID)
		}
	}
	if len(removed) > 0 {
		s.Listener.TopicsRemoved(removed)
	}
	if len(destroyed) > 0 {
		s.Listener.TopicsDestroyed(destroyed)
	}
	s.deleteLogs(c.removed)
	s.setAsideDrained()
}

// writeTrashEntries does step 2. It sets keepOffsets for the topics whose offsets are not safe in an entry.
func (s *standalone) writeTrashEntries(removed []removedTopic) {
	names := map[meta.UUID]string{}
	for _, t := range removed {
		if t.fate == moveToTrash {
			names[t.ID] = t.Name
		}
	}
	if len(names) == 0 {
		return
	}
	s.warnOfRetry("the trash directory cannot be written", s.keeper.PublishRetention())
	offsets, complete := s.saveOffsets(names)
	for i := range removed {
		t := &removed[i]
		if t.fate != moveToTrash {
			continue
		}
		saved := offsets[t.ID]
		if wasRestoring := s.bin.SetRestoring(t.ID, false); wasRestoring {
			// The coordinators may lack some of the old entry's offsets.
			saved = append(saved, s.trashedOffsets(t.ID)...)
		}
		entry := trash.NewEntry(t.resource, s.Clock(), sizeBytes(t.Topic), saved)
		err := s.bin.Put(entry)
		if err != nil {
			s.Logger.Error("a trash entry cannot be written; trying again", "topic", t.Name, "error", err)
		}
		t.keepOffsets = !complete || err != nil
		s.Logger.Warn("a topic has moved to the trash; "+
			"its manifest, or kaas trash restore, brings it back",
			"topic", t.Name, "topicId", t.ID.String(), "bytes", entry.SizeBytes,
			"retentionMs", s.Config.TopicTrashRetentionMs)
	}
}

// saveOffsets returns the committed offsets of topics. If it cannot get all, it logs the error.
func (s *standalone) saveOffsets(names map[meta.UUID]string) (_ map[meta.UUID][]meta.CommittedOffset, complete bool) {
	ctx, cancel := context.WithTimeout(context.Background(), limits.TrashCoordinatorWait)
	defer cancel()
	offsets, err := s.Offsets.SaveOffsets(ctx, names)
	if err != nil {
		s.Logger.Error("committed offsets cannot be copied to the trash; they stay with their groups",
			"topics", len(names), "error", err)
	}
	return offsets, err == nil
}

func sizeBytes(t *served.Topic) (sum int64) {
	for p := range openPartitions(t) {
		sum += p.Log.SizeBytes()
	}
	return sum
}

func (s *standalone) trashedLog(topic string, partition int32) *logstore.Partition {
	log := s.Store.Get(topic, partition)
	if _, ok := s.draining.Load(log); !ok {
		return nil
	}
	return log
}

// setAsideDrained sets aside the partitions in the trash that have no open transaction, and forgets
// those that are served again or gone.
func (s *standalone) setAsideDrained() {
	for key := range s.draining.Range {
		log := key.(*logstore.Partition)
		if s.Store.Get(log.Topic, log.ID) == log && s.Catalog.TopicByID(log.TopicID) == nil {
			if log.LastStableOffset() < log.LogEndOffset() {
				continue
			}
			if err := s.Store.SetAside(log.Topic, log.TopicID, log.ID); err != nil {
				s.warnOfRetry("a partition in the trash cannot be set aside", err)
				continue
			}
		}
		s.draining.Delete(log)
	}
}

// resumeTrash runs at the start, before any topic is served. It finds the partitions in the trash that
// the last process had not set aside.
func (s *standalone) resumeTrash() {
	for _, log := range s.Store.All() {
		if s.bin.Get(log.TopicID) != nil {
			s.attach(log).Removed.Store(true)
			log.ClearConfig()
			s.draining.Store(log, true)
		}
	}
}

// admit serves every topic. A new one whose id is in the trash is being restored.
func (s *standalone) admit(name string, id meta.UUID, isNew bool) bool {
	if !isNew {
		return true
	}
	if entry := s.bin.Get(id); entry != nil {
		if wasRestoring := s.bin.SetRestoring(id, true); !wasRestoring {
			s.reportAbsent(entry)
		}
	} else if path := s.Store.AsidePath(name); path != "" && s.loaded {
		s.Logger.Warn("an earlier topic of this name is set aside; "+
			"kaas trash list shows whether it can be restored", "topic", name, "dir", path)
	}
	return true
}

// reportAbsent names the partitions that have lost their directories in the trash. The log store does
// not list them there, so it would take them for new ones.
func (s *standalone) reportAbsent(e *trash.Entry) {
	absent, err := s.Store.Absent(e.Name(), e.ID(), e.Partitions())
	if err != nil {
		s.Logger.Warn("cannot check that the trash has all partitions of a topic", "topic", e.Name(), "error", err)
	} else if len(absent) > 0 {
		s.Logger.Error("partitions are missing from the trash; unless a missing log directory has them, "+
			"they begin again at offset 0, and only a backup or a standby has their records",
			"topic", e.Name(), "partitions", absent)
	}
}

// finishRestores gives restored topics their offsets back and removes their entries. topic finds those
// that are served, or about to be. The next poll repeats what fails.
func (s *standalone) finishRestores(topic func(name string) *served.Topic) {
	var restoring []trash.Item
	for item := range s.bin.Items() {
		if item.Restoring {
			restoring = append(restoring, item)
		}
	}
	if len(restoring) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), limits.TrashCoordinatorWait)
	defer cancel()
	for _, item := range restoring {
		if t := topic(item.Name); t != nil && t.ID == item.ID { // otherwise it is being removed again
			s.finishRestore(ctx, t, topic(meta.ConsumerOffsetsTopic))
		}
	}
}

func (s *standalone) finishRestore(ctx context.Context, t, offsetsTopic *served.Topic) {
	if err := s.restoreOffsets(ctx, t, offsetsTopic); err != nil {
		s.warnOfRetry("the committed offsets of a restored topic are not restored yet", err, "topic", t.Name)
		return
	}
	if err := s.bin.Remove(t.ID); err != nil {
		s.warnOfRetry("the trash entry of a restored topic cannot be removed", err, "topic", t.Name)
		return
	}
	s.Logger.Info("a topic was restored from the trash", "topic", t.Name, "topicId", t.ID.String())
	for p := range openPartitions(t) {
		if p.Log.LastStableOffset() < p.Log.HighWatermark() {
			s.Logger.Warn("a restored partition has an open transaction; "+
				"if read_committed consumers stall, run kafka-transactions find-hanging",
				"topic", t.Name, "partition", p.Index)
		}
	}
}

func (s *standalone) restoreOffsets(ctx context.Context, t, offsetsTopic *served.Topic) error {
	saved := s.trashedOffsets(t.ID)
	if len(saved) == 0 {
		return nil
	}
	if offsetsTopic == nil {
		return errNoOffsetsTopic
	}
	return s.Offsets.RestoreOffsets(ctx, int32(len(offsetsTopic.Partitions)), t.Name, t.ID, saved)
}

// trashedOffsets only logs an error, because a damaged entry must not keep the records from coming back.
func (s *standalone) trashedOffsets(id meta.UUID) []meta.CommittedOffset {
	saved, err := s.bin.Offsets(id)
	if err != nil {
		s.Logger.Error("the committed offsets in a trash entry cannot be read", "topicId", id.String(), "error", err)
	}
	return saved
}

// pollTrash continues unfinished steps, answers the requests of kaas trash, and purges what has expired.
// It runs every limits.TrashPoll while the trash has entries, or may get one from the bucket.
func (s *standalone) pollTrash(ctx context.Context) {
	s.finishRestores(s.Catalog.Topic)
	s.supersede(s.Catalog.Topic)
	s.setAsideDrained()
	store := binStore{s.bin, s}
	s.warnOfRetry("requests of kaas trash cannot be read or answered", s.keeper.AnswerRequests(ctx, store))
	if s.bin.Len() == 0 {
		return
	}
	s.warnOfRetry("a trash entry cannot be purged", s.keeper.Expire(store))
	s.warnOfRetry("the trash directory cannot be written", s.keeper.PublishRetention())
	s.flushTrash()
}

// warnOfRetry logs the error, if any, of a step that the next poll repeats.
func (s *standalone) warnOfRetry(what string, err error, attributes ...any) {
	if err != nil {
		s.warnings.Warn(s.Logger, what+"; trying again", append(attributes, "error", err)...)
	}
}

// binStore implements trash.Store, through which a trash.Keeper restores and purges topics.
type binStore struct {
	*trash.Bin
	mode *standalone
}

// Requests reads the requests, and then looks for the topics that kaas restore --topic has added. In
// this order, no request names a topic that is not known yet.
func (b binStore) Requests() ([]trash.Request, error) {
	s := b.mode
	requests, err := b.Bin.Requests()
	found, scanErr := b.Rescan()
	s.warnOfRetry("the trash directory cannot be read", scanErr)
	if s.asideKnown && !found {
		return requests, err
	}
	scanErr = s.Store.RescanAside()
	s.asideKnown = scanErr == nil
	if scanErr != nil {
		return nil, scanErr
	}
	return requests, err
}

// Restore writes the topic's resource. The event for that resource does the rest.
func (b binStore) Restore(ctx context.Context, item trash.Item, replace bool) error {
	s := b.mode
	r := trash.Restoration{Resources: s.Resources, Entry: b.Get(item.ID), Replace: replace, Vet: s.VetRemoval}
	return r.ByStatus(ctx, func() bool { return b.Restorable(item.Name, item.ID, s.Clock()) }, s.displace)
}

// displace writes the entry of a topic before write overwrites its resource, so that a crash does not
// lose its manifest. retire writes the entry again. If the topic stays, the entry is removed like that
// of a restored one.
func (s *standalone) displace(holder *meta.KafkaTopic, write func() error) error {
	t := s.Catalog.TopicByID(holder.Status.TopicID)
	if t == nil || s.bin.Get(t.ID) != nil {
		return write()
	}
	offsets, _ := s.saveOffsets(map[meta.UUID]string{t.ID: t.Name}) // retire saves them again
	err := s.bin.Put(trash.NewEntry(holder, s.Clock(), sizeBytes(t), offsets[t.ID]))
	if err == nil {
		err = write()
	}
	s.bin.SetRestoring(t.ID, err != nil)
	return err
}

// Purge destroys the records of a topic, unless it is served again.
func (b binStore) Purge(item trash.Item, done func()) error {
	s := b.mode
	if s.Catalog.TopicByID(item.ID) != nil {
		return trash.ErrReserved
	}
	err := b.Bin.Purge(item.ID, s.Clock(), func() (err error) {
		if s.Catalog.Topic(item.Name) == nil { // a topic that was set aside has left its offsets behind
			s.Listener.TopicsRemoved(map[string][16]byte{item.Name: item.ID})
		}
		s.Listener.TopicsDestroyed([][16]byte{item.ID})
		for partition := range item.Partitions {
			err = errors.Join(err, s.Store.Purge(item.Name, item.ID, partition))
		}
		return err
	})
	if err == nil {
		done()
	}
	return err
}
