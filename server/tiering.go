package server

import (
	"context"
	"os"
	"sync"

	"kaas/archive/bucket"
	"kaas/archive/tiering"
	"kaas/internal/budget"
	"kaas/internal/limits"
	"kaas/internal/vfs"
	"kaas/logstore"
	"kaas/logstore/remotelog"
	"kaas/obs"
)

const (
	// cacheBlocks is the most blocks in the cache. Each holds a descriptor, a map and an index of
	// about 8 KiB. The limit of open files may allow fewer.
	cacheBlocks = 8_192
	// cacheKeepFreeBytes stay free for producers when the cache is in a log directory.
	cacheKeepFreeBytes = 1 << 30
)

// With a bucket, remote segments are served whatever remote.log.storage.system.enable says: turning
// tiering off must not hide the records that have left the volume.

// prepareTiering gives the log store its reader of remote segments.
func (s *Server) prepareTiering(options *logstore.Options) error {
	if s.bucket == nil {
		return nil
	}
	o := tiering.CacheOptions{
		Store: s.bucket, Dir: s.config.ObjectStorageCacheDir, SizeBytes: s.config.ObjectStorageCacheBytes, Logger: s.logger,
		MaxFiles: cacheBlocks, Memory: s.memory.Archiver,
	}
	if files := budget.ProcessDescriptors().CacheFiles(); files > 0 {
		o.MaxFiles = min(o.MaxFiles, files)
	}
	if o.Dir == "" && s.incarnation == nil && !willBeOnNetwork(s.config.LogDirs[0]) {
		// The log store makes and checks this directory. Creating it here would hide a lost mount.
		o.Dir, o.KeepFreeBytes = s.config.LogDirs[0], cacheKeepFreeBytes
	} else {
		named := o.Dir != ""
		if !named {
			o.Dir = os.TempDir()
		}
		if named || s.config.RemoteLogStorageSystemEnable {
			if err := tiering.PrepareDirectory(o.Dir); err != nil {
				return err
			}
		}
	}
	cache := tiering.NewCache(o)
	options.Remote = cache
	s.onStop("the cache of remote segments", bounded(limits.StopStepTimeout, func() error { cache.Close(); return nil }))
	s.registry.Collect(func(add obs.Add) { addCacheMetrics(add, cache.Stats()) })
	return nil
}

// willBeOnNetwork also answers for a directory that the first start has yet to make.
func willBeOnNetwork(dir string) bool {
	return vfs.OS.OnNetwork(vfs.NearestExisting(dir))
}

// startTiering runs the poller, without which no partition evicts a segment.
func (s *Server) startTiering(context.Context) error {
	if s.bucket == nil {
		return nil
	}
	store := s.store
	poller := &tiering.Poller{Own: s.ownCut, Interval: s.backupInterval(), Logger: s.logger}
	poller.Memory = s.memory.Archiver
	poller.Partitions = func(yield func(tiering.Partition) bool) {
		for _, p := range store.All() {
			if !yield(tiering.Partition{Topic: p.Topic, TopicID: p.TopicID, ID: p.ID, Tier: &p.Tier}) {
				return
			}
		}
	}
	if s.incarnation != nil {
		place := s.bucketPlace()
		poller.Follow = func() tiering.Source { return bucket.NewFollower(s.bucket, place).Poll }
	}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { poller.Run(ctx) })
	s.onStop("the poller of the bucket", bounded(limits.StopStepTimeout, func() error { cancel(); running.Wait(); return nil }))
	s.registry.Collect(func(add obs.Add) { addTierMetrics(add, store) })
	return nil
}

func (s *Server) ownCut() (cut *bucket.Cut, running bool) {
	archiver := s.archiver.Load()
	if archiver == nil {
		return nil, false
	}
	return archiver.Committed(), true
}

func addCacheMetrics(add obs.Add, s tiering.Stats) {
	add("kaas_remote_cache_size_bytes", float64(s.SizeBytes))
	add("kaas_remote_cache_blocks", float64(s.Blocks))
	add("kaas_remote_cache_queued_downloads", float64(s.Waiting))
	add("kaas_remote_cache_misses_total", float64(s.Misses))
	add("kaas_remote_requests_total", float64(s.Requests))
	add("kaas_remote_failed_requests_total", float64(s.Failures))
	add("kaas_remote_downloaded_bytes_total", float64(s.DownloadedBytes))
	add("kaas_remote_read_bytes_total", float64(s.ReadBytes))
}

// addTierMetrics takes no lock that an append waits for.
func addTierMetrics(add obs.Add, store *logstore.Store) {
	add("kaas_evicted_segments_total", float64(store.Counters().EvictedSegments.Load()))
	add("kaas_evicted_bytes_total", float64(store.Counters().EvictedBytes.Load()))
	type topicTiers struct {
		name string
		remotelog.Tiers
		stalledMs int64
	}
	var topics []topicTiers
	var segments, lost int64
	for _, p := range store.All() { // by topic
		if p.Remote().Lost() != nil {
			lost++
		}
		if !p.Config().RemoteStorage && !p.Reader().IsRemote(p.LogStartOffset()) {
			continue
		}
		if len(topics) == 0 || topics[len(topics)-1].name != p.Topic {
			topics = append(topics, topicTiers{name: p.Topic})
		}
		sum, t := &topics[len(topics)-1], p.Tier.Tiers()
		sum.RemoteBytes, sum.TieredBytes, sum.LagBytes = sum.RemoteBytes+t.RemoteBytes, sum.TieredBytes+t.TieredBytes, sum.LagBytes+t.LagBytes
		sum.stalledMs = max(sum.stalledMs, p.Tier.StalledMs())
		segments += t.RemoteSegments
	}
	add("kaas_remote_segments", float64(segments))
	add("kaas_remote_lost_partitions", float64(lost))
	for _, t := range topics[:min(len(topics), limits.MetricsTopics)] {
		add("kaas_topic_remote_bytes", float64(t.RemoteBytes), t.name)
		add("kaas_topic_tiered_bytes", float64(t.TieredBytes), t.name)
		add("kaas_topic_tiering_lag_bytes", float64(t.LagBytes), t.name)
		add("kaas_topic_tiering_stalled_seconds", float64(t.stalledMs)/1000, t.name)
	}
}
