package observer

import (
	"log/slog"
	"slices"

	"kaas/logstore"
	"kaas/meta"
)

// This file runs once, at the start of a standalone broker, and decides what becomes of partition
// directories that no topic resource claims.

// finishInterruptedDeletions removes the data of topics whose deletion a crash has interrupted. It
// removes data only if the resource store has recorded the deletion.
func finishInterruptedDeletions(store *logstore.Store, history meta.History, objects []meta.Object, logger *slog.Logger) {
	lives := make(map[meta.UUID]bool, len(objects))
	for _, object := range objects {
		if topic, ok := object.(*meta.KafkaTopic); ok {
			lives[topic.Status.TopicID] = true
		}
	}
	for _, p := range store.All() {
		id := meta.UUID(p.TopicID)
		if id.IsZero() || lives[id] || !history.TopicDeleted(id) {
			continue
		}
		if err := store.Delete(p.Topic, p.ID); err != nil {
			logger.Error("the data of a deleted topic could not be removed", "topic", p.Topic, "partition", p.ID, "topicId", id.String(), "error", err)
			continue
		}
		logger.Info("removed the data of a topic whose deletion was interrupted", "topic", p.Topic, "partition", p.ID, "topicId", id.String())
	}
}

// setAsideUnclaimed renames and keeps the directories whose topic has no resource, except those for
// which stays is true. It runs after a list that was read without error. If there are partitions
// but no topic resources at all, the resources are probably missing. It then changes nothing and
// returns the number of partitions.
func setAsideUnclaimed(store *logstore.Store, history meta.History, objects []meta.Object, logger *slog.Logger, stays func(*logstore.Partition) bool) (unclaimed int) {
	if n := history.Unreadable(); n > 0 {
		logger.Warn("directories without a topic are not set aside, because resource files that are unreadable or wait for memory may hold their topics", "files", n)
		return 0
	}
	if len(objects) == 0 {
		n := len(slices.DeleteFunc(slices.Clone(store.All()), stays))
		if n > 0 {
			logger.Error("there are partitions on disk but no topic resources at all; they are kept as they are and not served. Is the log directory with resources/ in log.dirs, and mounted? Restore the resources, or move the partition directories away", "partitions", n, "resources", store.Known().Resources())
		}
		return n
	}
	if err := store.Known().AllAsked(); err != nil {
		logger.Error("cannot record that a log directory is no longer needed; the next start retries", "error", err)
	}
	type claim struct {
		id         meta.UUID
		partitions int32
	}
	claims := make(map[string][]claim, len(objects))
	for _, object := range objects {
		if topic, ok := object.(*meta.KafkaTopic); ok {
			name := topic.ClaimedName()
			claims[name] = append(claims[name], claim{topic.Status.TopicID, topic.Status.PartitionCount})
		}
	}
	err := store.Stray(func(name string, partition int32, id [16]byte) bool {
		for _, c := range claims[name] {
			// A resource without an id has not been reconciled yet: it may be this topic.
			if c.id.IsZero() || c.id == id && partition < c.partitions {
				return true
			}
		}
		return stays(store.Get(name, partition))
	})
	if err != nil {
		logger.Error("directories without a topic could not be set aside; they are not served", "error", err)
	}
	return 0
}
