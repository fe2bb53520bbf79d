package broker

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"kaas/broker/coordinators"
	"kaas/broker/leftover"
	"kaas/internal/base/limits"
	"kaas/internal/base/parallel"
	"kaas/internal/service/lag"
	"kaas/internal/service/listwatch"
	"kaas/internal/service/trash"
	"kaas/meta"
	"kaas/obs"
)

// standalone is the mode of a broker that serves every partition and whose resources are files, or, in dev
// mode, commands. trash.go and unclaimed.go have the rest of it.
type standalone struct {
	*observer
	bin        *trash.Bin
	keeper     trash.Keeper
	vetRemoval func(*meta.KafkaTopic) error
	trashTask  *listwatch.Task
	warnings   obs.Limited
	// asideKnown says that the log store has seen the directories of all entries.
	asideKnown bool
	// draining holds partitions in the trash that are still open, as *logstore.Partition keys. Their open
	// transactions need markers, or the last stable offset would be stuck after a restore.
	draining sync.Map
}

func newStandalone(o *observer, options Options) *standalone {
	s, b := &standalone{observer: o, bin: options.Trash, vetRemoval: options.VetRemoval}, o.broker
	if s.bin == nil {
		s.bin = trash.Open(b.Store, o.log)
	}
	s.keeper = trash.Keeper{Dir: s.bin.Dir(), RetentionMs: b.Config.TopicTrashRetentionMs, LogDirs: b.Store.Dirs(), Usage: b.Store.Usage, Logger: o.log, Clock: b.Clock}
	s.trashTask = o.loop.NewTask(s.tendTrash)
	s.warnings.Every = time.Minute // the same failure comes back at each poll
	return s
}

func (*standalone) start(alone *meta.Image) *meta.Image        { return alone }
func (*standalone) stop()                                      {}
func (*standalone) withBrokers(image *meta.Image) *meta.Image  { return image }
func (*standalone) coordinatorsCluster() *coordinators.Cluster { return nil }
func (*standalone) keyOf(topic *meta.KafkaTopic) string        { return topic.Metadata.Name }
func (*standalone) mayClean(*meta.KafkaTopic) bool             { return true }
func (*standalone) describeSource(source string) string        { return "the file of " + source }
func (o *standalone) currentUnclaimed() *unclaimedData         { return o.unclaimed.Load() }

func (*standalone) backlogs(local *lag.Reader) func([]lag.Position) []lag.Backlog {
	return local.Backlogs
}

// open opens partitions several at a time: each may wait for the disk. A partition that fails stays
// nil, the others are served.
func (*standalone) open(c *change) {
	group := parallel.NewGroup(limits.ObserverEnsureWorkers)
	errs := make([][]error, len(c.opening))
	for n, o := range c.opening {
		errs[n] = make([]error, len(o.topic.partitions))
		for i := range o.topic.partitions {
			if o.topic.partitions[i] != nil {
				continue
			}
			group.Go(func() { errs[n][i] = c.ensure(o.topic, int32(i), o.logConfig) })
		}
	}
	group.Wait()
	for n, o := range c.opening {
		c.opened(o, errors.Join(errs[n]...))
	}
}

func (o *standalone) frozen(topic *meta.KafkaTopic) bool {
	return !topic.Ready() && o.failed[o.keyOf(topic)] == ""
}

func (o *standalone) beforeFirstList(objects []meta.Object) {
	leftover.FinishDeletions(o.broker.Store, o.broker.Resources, objects, o.log)
	o.resumeTrash()
}

func (o *standalone) beforeWait(ctx context.Context) {
	if o.resourcesAreBack {
		o.claimInternalTopics(ctx)
	}
	if o.bin.Len() > 0 || o.broker.Config.ObjectStorageURL != "" { // otherwise an idle broker does not poll
		o.trashTask.Schedule(limits.TrashPoll)
	}
}

func (*standalone) whyUnclaimed(u *unclaimedData) string {
	return fmt.Sprintf("%d partitions on disk and no topic resource for them: is the log directory with resources/ in log.dirs, and mounted?", u.count())
}

func (*standalone) errUnclaimed(topic string) error {
	return fmt.Errorf("topic %s has data on disk but no KafkaTopic resource; put its manifest back, or stop the broker and move its partition directories away", topic)
}

func (o *standalone) checkSetAside(topic string) error {
	if path := o.broker.Store.AsidePath(topic); path != "" {
		return fmt.Errorf("data of topic %s is set aside in %s; put its manifest back, remove those directories, or create the topic explicitly", topic, path)
	}
	return nil
}
