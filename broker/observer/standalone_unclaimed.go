package observer

import (
	"context"
	"errors"
	"fmt"

	"kaas/cluster/trash"
	"kaas/internal/limits"
	"kaas/logstore"
	"kaas/meta"
)

// afterFirstList sets aside the data that has no resource, and notes what stays unclaimed.
func (s *standalone) afterFirstList(ctx context.Context, objects []meta.Object) {
	inTrash := func(log *logstore.Partition) bool { return s.bin.Get(log.TopicID) != nil }
	isServed := func(log *logstore.Partition) bool { return s.Catalog.Topic(log.Topic) != nil }
	sizes := map[*logstore.Partition]int64{}
	for _, log := range s.Store.All() {
		sizes[log] = log.SizeBytes()
	}
	setAsideUnclaimed(s.Store, s.Resources, objects, s.Logger, func(log *logstore.Partition) bool {
		return inTrash(log) || meta.IsInternalTopicName(log.Topic) && !isServed(log)
	})
	s.listSetAside(sizes)
	found := &unclaimedData{
		partitions:       map[string]int32{},
		resourcesMissing: len(s.Catalog.View().SortedTopics()) == 0,
	}
	for _, log := range s.Store.All() {
		if !isServed(log) && !inTrash(log) {
			found.partitions[log.Topic] = log.ID + 1 // All is sorted
		}
	}
	s.unclaimed.Store(found)
	if !found.resourcesMissing {
		s.claimInternalTopics(ctx)
	}
}

// listSetAside writes trash entries for the topics that the start has set aside, so that they can be
// restored without their status. sizes has the partitions that were open before.
func (s *standalone) listSetAside(sizes map[*logstore.Partition]int64) {
	type topic struct {
		name       string
		partitions int32
		sizeBytes  int64
	}
	topics := map[meta.UUID]topic{}
	for log, bytes := range sizes {
		id := meta.UUID(log.TopicID)
		if id.IsZero() || s.Store.Get(log.Topic, log.ID) == log || s.Catalog.TopicByID(id) != nil {
			continue
		}
		t := topics[id]
		topics[id] = topic{log.Topic, max(t.partitions, log.ID+1), t.sizeBytes + bytes}
	}
	var departed map[meta.UUID]*meta.KafkaTopic
	if len(topics) > 0 && s.bin.Departed != nil {
		departed = s.bin.Departed()
	}
	for id, t := range topics {
		entry := trash.NewSetAsideEntry(t.name, id, t.partitions, s.Clock(), t.sizeBytes)
		if last := departed[id]; last != nil && last.Status.TopicName == t.name { // so that its set brings it back
			last.Status.PartitionCount = max(last.Status.PartitionCount, t.partitions)
			entry.Topic = last
		}
		s.warnOfRetry("a trash entry cannot be written", s.bin.Put(entry))
	}
}

// claimInternalTopics writes the resources of internal topics whose data has none. Their manifests are
// kept out of git, so a fresh clone lacks them, and new empty topics would lose every committed offset.
// The caller has seen other topic resources, so the directory is not an empty mount point.
func (s *standalone) claimInternalTopics(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, limits.TrashCoordinatorWait)
	defer cancel()
	s.resourcesAreBack = false
	for name, partitions := range s.unclaimed.Load().partitions {
		if !meta.IsInternalTopicName(name) {
			continue
		}
		_, err := s.Resources.Create(ctx, s.InternalResource(name, partitions))
		switch {
		case err == nil:
			s.Logger.Warn("an internal topic had data and no resource; its resource is written again",
				"topic", name, "partitions", partitions)
		case !errors.Is(err, meta.ErrAlreadyExists):
			s.Logger.Error("the resource of an internal topic cannot be written; trying again",
				"topic", name, "error", err)
			s.resourcesAreBack = true
		}
	}
}

func (s *standalone) currentUnclaimed() *unclaimedData { return s.unclaimed.Load() }

func (*standalone) whyUnclaimed(u *unclaimedData) string {
	return fmt.Sprintf("%d partitions on disk and no topic resource for them: "+
		"is the log directory with resources/ in log.dirs, and mounted?", u.count())
}

func (*standalone) errUnclaimed(topic string) error {
	return fmt.Errorf("topic %s has data on disk but no KafkaTopic resource; "+
		"put its manifest back, or stop the broker and move its partition directories away", topic)
}

func (s *standalone) checkSetAside(topic string) error {
	if s.trashedLog(topic, 0) != nil { // clients see it go before its entry exists
		return fmt.Errorf("topic %s is moving to the trash; put its manifest back, or create the topic explicitly", topic)
	}
	if path := s.Store.AsidePath(topic); path != "" {
		return fmt.Errorf("data of topic %s is set aside in %s; "+
			"put its manifest back, remove those directories, or create the topic explicitly", topic, path)
	}
	return nil
}
