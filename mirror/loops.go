package mirror

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/mirror/report"
)

// Clusters that mirror a topic from each other bring it back whenever one of them deletes it. To
// find such a ring, each broker asks its source from where that mirrors each topic, and tells those
// who ask the same with itself in front. A cluster that finds itself on the path is in a ring.

// maxPathSites bounds what a source can make this broker keep, and so the rings that are found.
const maxPathSites = 16

// pathsPerRound is how many known paths a round asks for again. It bounds the idle traffic.
const pathsPerRound = 40

const loopProblem = "mirroring runs in a loop: the source is this cluster, or mirrors the same topics " +
	"from it, so they are not created or reconfigured here while that lasts; remove " +
	"mirror.source.config from the cluster that clients write to, and restart it"

// upstream is what the source has said about its own sources. It is immutable.
type upstream struct {
	// source is zero if it cannot be part of a ring: it is Kafka, or has no source.
	source report.Site
	// paths begin with the source.
	paths map[string][]report.Site
	// turn is the index of the topic with which the next round begins.
	turn int
}

// Path is the value of a topic's mirror.path.
func (c *Copier) Path(topic string) report.Path {
	if c.first == nil {
		return report.Path{}
	}
	self := report.Site{Cluster: c.o.Images.Load().ClusterID}
	if storage := c.storage.Load(); storage != nil {
		self = storage.Self
	}
	sites := []report.Site{self}
	if !c.selects(topic) {
		return report.Path{Sites: sites}
	}
	above := c.sitesAbove(topic)
	if at := slices.Index(above, self); at >= 0 {
		above = above[:at]
	}
	return report.Path{Sites: append(sites, above...)}
}

func (c *Copier) sitesAbove(topic string) []report.Site {
	u := c.upstream.Load()
	switch {
	case u == nil:
		return c.recordedSource()
	case u.paths[topic] != nil:
		return u.paths[topic]
	case u.source != report.Site{}: // it may have deleted the topic
		return []report.Site{u.source}
	}
	return nil
}

// recordedSource stands in for a source that has not responded since the start.
func (c *Copier) recordedSource() []report.Site {
	if !c.Started() { // the listeners open a moment earlier
		c.refresh()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for log := range c.partitions {
		if m := log.Mirror().File; m != nil && m.SourceCluster != "" {
			return []report.Site{{Cluster: m.SourceCluster}}
		}
	}
	return nil
}

// loops reports whether the source has the topic, and mirrors it from this cluster.
func (c *Copier) loops(topic string) bool {
	u := c.upstream.Load()
	return u != nil && slices.ContainsFunc(u.paths[topic], c.storage.Load().Self.MayBe)
}

// traceLocalTopics keeps Path current on a broker that is not in charge.
func (s *syncer) traceLocalTopics(ctx context.Context) {
	var names []string
	for _, t := range s.o.Images.Load().Topics() {
		if s.selects(t.Name) {
			names = append(names, t.Name)
		}
	}
	metadata, err := s.noteResponse(s.source.metadata(ctx, []string{}))
	if err == nil {
		err = s.trace(ctx, metadata.cluster, names)
	}
	if err != nil { // the broker in charge reports it
		s.o.Logger.Debug("cannot ask the source from where it mirrors", "error", err)
	}
}

// trace asks the source for the paths of topics. It begins with one topic, because that is enough
// to tell that a source has no paths.
func (s *syncer) trace(ctx context.Context, cluster string, names []string) error {
	u := &upstream{source: report.Site{Cluster: cluster}, paths: map[string][]report.Site{}}
	names = s.duePaths(u, names)
	for count := 1; len(names) > 0; count = min(topicsPerRequest, len(names)) {
		response, err := topicConfigsRequest(names[:count], report.PathKey).RequestWith(ctx, s.source.client)
		if err != nil {
			return err
		}
		names = names[count:]
		for _, described := range response.Resources {
			if described.ErrorCode != 0 { // it is not created either, for lack of its settings
				continue
			}
			sites, err := sitesIn(described.Configs)
			if err != nil {
				return err
			}
			if len(sites) == 0 {
				s.upstream.Store(&upstream{})
				return nil
			}
			name := described.ResourceName
			if sites[len(sites)-1].Volume == "" && s.loops(name) {
				sites = s.sitesAbove(name) // a cluster of the ring cannot see further at the moment
			}
			u.source, u.paths[name] = sites[0], sites
		}
	}
	s.upstream.Store(u)
	return nil
}

// duePaths returns the topics to ask about, and gives next the known paths of the others. A topic
// that is missing here is always due, because it is about to be created.
func (s *syncer) duePaths(next *upstream, names []string) (due []string) {
	last, image := s.upstream.Load(), s.o.Images.Load()
	if last == nil {
		return names
	}
	for i, name := range names {
		hasTurn := i >= last.turn && i < last.turn+pathsPerRound
		if hasTurn || last.paths[name] == nil || image.Topic(name) == nil {
			due = append(due, name)
		} else {
			next.paths[name] = last.paths[name]
		}
	}
	if last.turn+pathsPerRound < len(names) {
		next.turn = last.turn + pathsPerRound
	}
	return due
}

func sitesIn(entries []kmsg.DescribeConfigsResponseResourceConfig) ([]report.Site, error) {
	path, err := report.Read[report.Path](report.PathKey, entries)
	if path == nil {
		return nil, err
	}
	return slices.Clone(path.Sites[:min(len(path.Sites), maxPathSites)]), nil
}
