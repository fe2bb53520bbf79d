package observer

import (
	"context"
	"errors"
	"sync"
	"time"

	"kaas/broker/served"
	"kaas/cluster/trash"
	"kaas/internal/limits"
	"kaas/internal/parallel"
	"kaas/logstore/checkpoint"
	"kaas/meta"
	"kaas/meta/watch"
	"kaas/obs"
)

// standalone is the mode of a broker that serves every partition. Its resources are files, or exist
// only in memory. standalone_trash.go and standalone_unclaimed.go have the rest of it.
type standalone struct {
	*Observer
	bin       *trash.Bin
	keeper    trash.Keeper
	trashTask *watch.Task
	warnings  obs.Limited
	// asideKnown says that the log store has seen the directories of all trash entries.
	asideKnown bool
	// draining has the partitions in the trash that are still open, as *logstore.Partition keys. Their
	// open transactions need markers, or the last stable offset would be stuck after a restore.
	draining sync.Map
}

func newStandalone(o *Observer) *standalone {
	s := &standalone{Observer: o, bin: o.Trash}
	if s.bin == nil {
		s.bin = trash.Open(o.Store, o.Logger)
	}
	s.keeper = trash.Keeper{
		Dir:         s.bin.Dir(),
		RetentionMs: o.Config.TopicTrashRetentionMs,
		Logger:      o.Logger,
		Clock:       o.Clock,
	}
	s.trashTask = o.loop.NewTask(s.pollTrash)
	s.warnings.Every = time.Minute // the same failure comes back at each poll
	return s
}

func (*standalone) start(alone *meta.Image) *meta.Image       { return alone }
func (s *standalone) stop()                                   { s.flushTrash() }
func (*standalone) withBrokers(image *meta.Image) *meta.Image { return image }
func (*standalone) keyOf(resource *meta.KafkaTopic) string    { return resource.Metadata.Name }
func (*standalone) mayClean(*meta.KafkaTopic) bool            { return true }
func (*standalone) describeSource(source string) string       { return "the file of " + source }

// ignores keeps a topic as it is while its resource is not Ready, unless partitions are to be retried.
func (s *standalone) ignores(resource *meta.KafkaTopic) bool {
	return !resource.Ready() && s.failed[s.keyOf(resource)] == ""
}

func (s *standalone) beforeFirstList(objects []meta.Object) {
	finishInterruptedDeletions(s.Store, s.Resources, objects, s.Logger)
	s.resumeTrash()
}

func (s *standalone) beforeWait(ctx context.Context) {
	if s.resourcesAreBack {
		s.claimInternalTopics(ctx)
	}
	if s.bin.Len() > 0 || s.Config.ObjectStorageURL != "" { // otherwise an idle broker does not poll
		s.trashTask.Schedule(limits.TrashPoll)
	}
}

// open opens several partitions at a time, because each may wait for the disk. A partition that
// fails stays nil, and the others are served.
func (s *standalone) open(c *change) {
	group := parallel.NewGroup(limits.ObserverEnsureWorkers)
	errs := make([][]error, len(c.opening))
	for n, opening := range c.opening {
		t := opening.topic
		errs[n] = make([]error, len(t.Partitions))
		for i := range t.Partitions {
			if t.Partitions[i] != nil {
				continue
			}
			group.Go(func() {
				log, err := s.Store.Ensure(t.Name, t.ID, int32(i), opening.logConfig)
				if err != nil {
					errs[n][i] = err
					return
				}
				c.servePartition(t, log)
			})
		}
	}
	group.Wait()
	for n, opening := range c.opening {
		err := errors.Join(errs[n]...)
		s.noteOpened(opening, err)
		if err != nil {
			c.openErrs = append(c.openErrs, err)
		}
		c.listed = append(c.listed, s.listLocally(opening.topic))
	}
}

// noteOpened remembers a topic with failed partitions for Observer.retry, and logs each new error once.
func (s *standalone) noteOpened(opening openingTopic, err error) {
	if err == nil {
		delete(s.failed, opening.key)
		return
	}
	if s.failed[opening.key] != err.Error() {
		s.failed[opening.key] = err.Error()
		s.Logger.Error("partitions of a topic cannot be served; retrying",
			"topic", opening.topic.Name, "everyMs", maxRetry.Milliseconds(), "error", err)
	}
}

// listLocally returns a topic for the image, in which this broker leads the open partitions and
// nobody leads the others.
func (o *Observer) listLocally(t *served.Topic) *meta.Topic {
	listed := listWithoutLeaders(t)
	for p := range openPartitions(t) {
		listed.Partitions[p.Index] = meta.PartitionInfo{Leader: o.Config.NodeID, LeaderEpoch: p.Log.LeaderEpoch()}
	}
	return listed
}

// deleteLogs deletes the logs of the topics with that fate.
func (s *standalone) deleteLogs(removed []removedTopic) {
	var keys []checkpoint.Key
	for _, t := range removed {
		if t.fate != deleteLogs {
			continue
		}
		for index := range int32(len(t.Partitions)) {
			// A partition that could not be served may have the directory of another topic id in its place.
			if log := s.Store.Get(t.Name, index); log != nil && log.TopicID != t.ID {
				continue
			}
			keys = append(keys, checkpoint.Key{Topic: t.Name, Partition: index})
		}
	}
	for key, err := range s.Store.DeleteAll(keys) {
		s.Logger.Error("a deleted topic's partition could not be removed from disk; "+
			"remove the directory by hand", "topic", key.Topic, "partition", key.Partition, "error", err)
	}
}
