package mirror

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/internal/budget"
	"kaas/internal/clock"
	"kaas/internal/contain"
	"kaas/internal/parallel"
	"kaas/logstore"
	"kaas/logstore/checkpoint"
	"kaas/mirror/report"
)

// minWatchInterval is the least time between two requests for the source's metadata.
const minWatchInterval = 200 * time.Millisecond

// notAsked is the problem of a broker until its first request to the source has ended.
const notAsked = "the source has not responded yet"

// route is a partition with what a request to its leader at the source needs.
type route struct {
	*partition
	topicID     [16]byte
	leaderEpoch int32
}

// watcher follows the source's metadata, and gives each partition to the fetcher of its leader.
// It lasts as long as one version of the client file.
type watcher struct {
	*Copier
	source  *source
	started sync.WaitGroup
	// idsAreHigh is set once checkProducerIDs has passed.
	idsAreHigh bool
	// described is the result of describe, which counts its rounds.
	described sourceMetadata
	rounds    int

	routesMu sync.Mutex
	// routes has an entry for each running fetcher.
	// +checklocks:routesMu
	routes map[fetcherID][]route
	// leaders counts the brokers of the source that have routes.
	// +checklocks:routesMu
	leaders int
	// divided is true for the node ids with several fetchers, and false if that has failed.
	// +checklocks:routesMu
	divided map[int32]bool
	// +checklocks:routesMu
	busy map[fetcherID]bool
}

// followSource runs a watcher for each version of the client file, so that a corrected address or
// a new password needs no restart.
func (c *Copier) followSource(ctx context.Context) {
	memory := responseMemory{
		from:         budget.NewAllowance(c.o.Memory.Mirroring, budget.MirrorFetches),
		largestBytes: budget.LargestItemBytes(&c.o.Memory),
	}
	for s := c.first; s != nil; {
		s.memory = memory
		c.loaded.Store(s)
		c.o.Logger.Info("mirroring", "source", s.address, "topics", c.o.Config.MirrorTopics)
		for _, warning := range s.file.Warnings {
			c.o.Logger.Warn("mirror.source.config has a problem", "problem", warning)
		}
		c.summarize(func(r *report.Report) { r.Source = s.address })
		w := &watcher{
			Copier: c, source: s,
			routes: map[fetcherID][]route{}, divided: map[int32]bool{}, busy: map[fetcherID]bool{},
		}
		s = w.run(ctx)
	}
}

// run returns the source of a changed client file, or nil when ctx ends.
func (w *watcher) run(ctx context.Context) *source {
	ctx, cancel := context.WithCancel(ctx)
	if err := w.source.connect(ctx); err != nil {
		cancel()
		w.setProblem(fmt.Sprintf("mirror.source.config: %v; correct it and restart", err))
		return nil
	}
	defer func() {
		cancel()
		w.source.client.Close()
		w.started.Wait()
	}()
	for round := 0; ; round++ {
		var problem string
		w.supervise(ctx, func() { problem = w.round(ctx) }, func(t trouble) {
			w.described = sourceMetadata{}
			w.setProblem(t.reason)
		})
		if ctx.Err() != nil {
			return nil
		}
		switch next, err := w.reload(); {
		case next != nil:
			return next
		case err != nil:
			w.setProblem(fmt.Sprintf("%v; the broker keeps the previous content, but would not start with this", err))
		default:
			w.setProblem(problem)
		}
		if round == 0 {
			w.started.Go(func() { w.runSyncer(ctx) })
		}
		if !clock.Sleep(ctx, minWatchInterval) {
			return nil
		}
		wake := w.wakeWatcher
		if problem != "" {
			wake = nil // each failed login is in the source's log
		}
		await(ctx, wake, w.syncInterval)
	}
}

func (w *watcher) runSyncer(ctx context.Context) {
	w.supervise(ctx, func() { newSyncer(w.Copier, w.source).run(ctx) }, func(t trouble) {
		w.publish(func(r *syncResult) { r.GroupsProblem = t.reason })
	})
}

func (w *watcher) runFetcher(ctx context.Context, id fetcherID) {
	s := w.source
	if id.number != 0 {
		s = w.connectFetcher(ctx, id)
		if s == nil {
			return
		}
		defer s.client.Close()
	}
	w.supervise(ctx, func() { newFetcher(w, id, s).run(ctx) }, func(t trouble) {
		w.routesMu.Lock()
		routes := w.routes[id]
		w.routesMu.Unlock()
		for _, r := range routes {
			r.fetchFailed(t)
		}
	})
}

// reload reads the client file again if it has changed or the client is stuck, and otherwise returns nil.
func (w *watcher) reload() (*source, error) {
	path := w.o.Config.MirrorSourceConfig
	if info, err := os.Stat(path); err == nil && info.ModTime().Equal(w.source.modified) && !w.source.throttles.outlasted() {
		return nil, nil
	}
	return loadSource(path)
}

func (c *Copier) setProblem(problem string) {
	c.summarize(func(r *report.Report) {
		had := r.Problem != "" && r.Problem != notAsked
		if problem != "" && !had {
			c.o.Logger.Error("mirroring has a problem; retrying", "problem", problem)
		} else if problem == "" && had {
			c.o.Logger.Info("mirroring works again")
		}
		r.Problem = problem
	})
}

// round returns what keeps this broker from copying anything, or "". The routes stay then.
func (w *watcher) round(ctx context.Context) (problem string) {
	contain.Point("mirror.watch", w.source.address)
	partitions := w.refresh()
	refusal := w.checkProducerIDs(ctx, partitions)
	w.summarize(func(r *report.Report) { r.Refusal = refusal })

	described, err := w.describe(ctx, partitions)
	if err != nil {
		return fmt.Sprintf("cannot use the source %s: %s", w.source.address, w.source.explain(err))
	}

	w.judgePromoted(partitions, described)
	following, promoted := map[int32][]route{}, map[int32][]route{}
	group := parallel.NewGroup(workers)
	for _, p := range partitions {
		leader, t := w.locate(p, described)
		r := route{p, leader.topicID, leader.LeaderEpoch}
		if !p.log.ReadOnly() {
			if t == (trouble{}) && p.log.Mirror().File != nil {
				promoted[leader.Leader] = append(promoted[leader.Leader], r)
			}
			continue
		}
		if t == (trouble{}) && p.log.Mirror().File == nil && refusal != "" {
			t = waiting("this broker does not begin to mirror")
		}
		if m := p.log.Mirror().File; t != (trouble{}) || m != nil && m.Stopped != "" {
			p.setRouting(t)
			continue
		}
		following[leader.Leader] = append(following[leader.Leader], r)
		group.Go(func() { p.setRouting(w.prepare(r, described.cluster)) })
	}
	group.Wait()
	w.assign(ctx, following, described.addresses)
	w.watchPromoted(ctx, promoted)
	return ""
}

// locate finds a partition at the source, and checks that it is the one that was copied so far.
// Nothing that it finds is final: a wrong address is corrected, and metadata can be stale.
func (w *watcher) locate(p *partition, source sourceMetadata) (sourcePartition, trouble) {
	m := p.log.Mirror().File
	topic := source.topics[p.log.Topic]
	found, exists := source.partitions[p.key()]
	var t trouble
	switch {
	case !w.selects(p.log.Topic):
		// Otherwise, whoever may create a topic here could read any of the source's.
		t = stopped("the topic does not match mirror.topics, or matches mirror.topics.exclude; " +
			"change that, delete the topic, or promote it")
	case m != nil && m.SourceCluster != source.cluster:
		t = stopped("it was copied from the cluster %q, but the source is now %q; "+
			"correct bootstrap.servers in mirror.source.config, or %s",
			m.SourceCluster, source.cluster, checkpoint.StoppedCopyAdvice)
	case topic == nil || topic.ErrorCode == kerr.UnknownTopicOrPartition.Code:
		p.noteGone(source)
		t = stopped("the source has no such topic; delete it here, or keep it with kaas mirror promote --force")
	case topic.ErrorCode == kerr.TopicAuthorizationFailed.Code:
		t = stopped("%s", missingACL(kerr.TopicAuthorizationFailed, "Read", "topic"))
	case topic.ErrorCode != 0:
		t = waiting("the source cannot describe the topic: %s", describeCode(topic.ErrorCode, nil))
	case m != nil && !p.lacksTopicID() && topic.TopicID == [16]byte{}:
		t = waiting("the source names no id for the topic, which had the id %s; if this lasts, %s",
			m.SourceTopicID, checkpoint.StoppedCopyAdvice)
	case m != nil && !p.lacksTopicID() && m.SourceTopicID != checkpoint.UUIDString(topic.TopicID):
		t = stopped("the source's topic was created again: its id is %s, and was %s; %s",
			checkpoint.UUIDString(topic.TopicID), m.SourceTopicID, checkpoint.StoppedCopyAdvice)
	case !exists:
		t = stopped("the source's topic has only %d partitions; add more there, or %s",
			len(topic.Partitions), checkpoint.StoppedCopyAdvice)
	case found.Leader < 0:
		t = waiting("the partition has no leader at the source")
	case m.Following() && found.LeaderEpoch >= 0 && found.LeaderEpoch < p.log.Mirrored().RecordEpoch():
		// A deposed leader would look like a truncated source, so it is not asked.
		t = waiting("the source names a leader of epoch %d, but epoch %d was copied; if this lasts, "+
			"the source was set back: %s", found.LeaderEpoch, p.log.Mirrored().RecordEpoch(), checkpoint.StoppedCopyAdvice)
		if p.lacksTopicID() {
			t = stopped("the source's topic was created again or set back: its leader epoch is %d, and "+
				"epoch %d was copied; %s", found.LeaderEpoch, p.log.Mirrored().RecordEpoch(), checkpoint.StoppedCopyAdvice)
		}
	}
	return found, t
}

// prepare lets a new partition follow the source, and keeps the serving epoch above the source's.
func (w *watcher) prepare(r route, cluster string) trouble {
	defer r.haltOnPanic()
	if m := r.log.Mirror().File; m != nil && r.leaderEpoch < m.ServingEpoch || r.promote.Load() {
		return trouble{}
	}
	r.work.Lock()
	defer r.work.Unlock()
	var err error
	if r.log.Mirror().File == nil {
		err = r.log.Mirrored().Follow(cluster, r.topicID, r.leaderEpoch)
	} else {
		err = r.log.Mirrored().KeepEpochAbove(r.leaderEpoch)
	}
	if !errors.Is(err, logstore.ErrHasRecords) {
		w.o.EpochsRaised()
	}
	if err != nil {
		return waiting("%v", err)
	}
	return trouble{}
}

// assign replaces the routes, and starts the fetchers that are missing.
func (w *watcher) assign(ctx context.Context, byLeader map[int32][]route, addresses map[int32]string) {
	w.routesMu.Lock()
	defer w.routesMu.Unlock()
	for id := range w.routes {
		w.routes[id] = nil
	}
	w.leaders = len(byLeader)
	for node, routes := range byLeader {
		for _, r := range routes {
			id := w.fetcherFor(r, node, addresses[node])
			if _, running := w.routes[id]; !running {
				w.started.Go(func() { w.runFetcher(ctx, id) })
			}
			w.routes[id] = append(w.routes[id], r)
		}
	}
}

// routesOf returns a fetcher's partitions. If there are none, the fetcher must end.
func (w *watcher) routesOf(id fetcherID) []route {
	w.routesMu.Lock()
	defer w.routesMu.Unlock()
	routes := w.routes[id]
	if len(routes) == 0 {
		delete(w.routes, id)
		delete(w.busy, id)
	}
	return routes
}

// watchPromoted notes the source's ends of promoted partitions, which show a forgotten producer.
// A leader that does not respond shows in the age of the last contact.
func (w *watcher) watchPromoted(ctx context.Context, routes map[int32][]route) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	var asking sync.WaitGroup
	for node, assigned := range routes {
		asking.Go(func() {
			var ends map[topicPartition]listedOffset
			err := contain.Mirroring.Run(w.o.Logger, func() (err error) {
				ends, err = w.source.listOffsets(ctx, node, assigned, timestampLatest)
				return err
			})
			if err != nil {
				w.o.Logger.Debug("cannot ask the source about promoted partitions", "broker", node, "error", err)
			}
			for _, r := range assigned {
				if end, listed := ends[r.key()]; listed {
					r.update(func(k *progress) { k.sourceEnd, k.contact = end.offset, time.Now() })
				}
			}
		})
	}
	asking.Wait()
}
