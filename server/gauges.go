package server

import (
	"fmt"
	"path/filepath"
	"runtime"
	"slices"
	"sync"
	"time"

	"kaas/admin"
	"kaas/internal/limits"
	"kaas/logstore"
	"kaas/netio"
	"kaas/obs"
)

// metricsVolumeWait is how long a scrape waits for the answer how full a volume is.
const metricsVolumeWait = time.Second

// storeMetrics registers the log store's series.
func storeMetrics(registry *obs.Registry, store *logstore.Store) {
	counters := store.Counters()
	for name, value := range map[string]func() int64{
		"kaas_commit_round_partitions_total": counters.RoundTasks.Load,
		"kaas_commit_journal_bytes_total":    counters.JournalBytes.Load,
		"kaas_commit_journal_turns_total":    counters.JournalTurns.Load,
		"kaas_fence_reads_total":             counters.FenceReads.Load,
		"kaas_log_recoded_batches_total":     counters.RecodedBatches.Load,
		"kaas_cleaner_rounds_total":          counters.CleanerRounds.Load,
		"kaas_cleaner_read_bytes_total":      counters.CleanerReadBytes.Load,
		"kaas_cleaner_written_bytes_total":   counters.CleanerWrittenBytes.Load,
		"kaas_scrub_read_bytes_total":        counters.ScrubReadBytes.Load,
		"kaas_scrub_passes_total":            counters.ScrubPasses.Load,
		"kaas_recovery_read_bytes_total":     counters.RecoveredBytes.Load,
		"kaas_recovery_cut_bytes_total":      counters.CutBytes.Load,
		"kaas_partitions_reopened_total":     counters.Reopened.Load,

		"kaas_recovery_missing_partitions_total": func() int64 { return store.Losses().MissingPartitions },
		"kaas_recovery_gaps_total":               func() int64 { return store.Losses().Gaps },
		"kaas_recovery_set_aside_bytes_total":    func() int64 { return store.Losses().SetAsideBytes },
	} {
		registry.CounterFunc(name, func() float64 { return float64(value()) })
	}
	registry.Gauge("kaas_scrub_damaged_segments", func() float64 { return float64(counters.ScrubDamagedSegments.Load()) })
	counters.RoundSeconds.Store(registry.Histogram("kaas_commit_round_seconds"))
	counters.TaskSeconds.Store(registry.Histogram("kaas_commit_files_seconds"))
	volumes := make([]*volumeSpace, 0, len(store.Dirs()))
	for _, dir := range store.Dirs() {
		volumes = append(volumes, &volumeSpace{dir: dir, ask: func() (int64, int64, error) { return store.Usage(dir) }})
	}
	registry.Collect(func(add obs.Add) {
		census := censusOf(store)
		census.add(add)
		for _, v := range volumes {
			if total, usable, ok := v.usage(); ok {
				add("kaas_log_dir_volume_bytes", float64(total), v.dir)
				add("kaas_log_dir_usable_bytes", float64(usable), v.dir)
			}
		}
	})
}

// storeCensus is one look at all partitions.
type storeCensus struct {
	partitions, offline, stalled, moving int
	dirs                                 []dirCensus
	missing                              []string
	topics                               []topicCensus // those with a series
	topicCount                           int
}

type dirCensus struct {
	dir         string
	partitions  int
	uncleanable int
	bytes       int64
}

type topicCensus struct {
	topic          string
	partitions     int
	records, bytes int64
}

// censusOf takes no lock that an append waits for.
func censusOf(store *logstore.Store) (c storeCensus) {
	dirs := map[string]int{}
	for _, dir := range store.Dirs() {
		dirs[dir] = len(c.dirs)
		c.dirs = append(c.dirs, dirCensus{dir: dir})
	}
	_, waiting := store.Known().Waiting()
	c.offline = len(store.Offline()) + waiting
	c.missing = store.Known().Missing()
	last := ""
	for _, p := range store.All() { // by topic
		c.partitions++
		size := p.SizeBytes()
		if at, ok := dirs[p.Dir().Path]; ok {
			c.dirs[at].partitions++
			c.dirs[at].bytes += size
			if p.Compaction.Uncleanable() {
				c.dirs[at].uncleanable++
			}
		}
		if p.Stalled() {
			c.stalled++
		}
		if to, _, _ := p.Future(); to != "" {
			c.moving++
		}
		if topic := p.Topic; topic != last {
			last = topic
			if c.topicCount++; c.topicCount <= limits.MetricsTopics {
				c.topics = append(c.topics, topicCensus{topic: topic})
			}
		}
		if c.topicCount <= limits.MetricsTopics {
			t := &c.topics[len(c.topics)-1]
			t.partitions++
			t.bytes += size
			end := p.LogEndOffset()
			t.records += end - p.Gaps().List().Count(0, end)
		}
	}
	return c
}

func (c *storeCensus) add(add obs.Add) {
	add("kaas_partitions", float64(c.partitions))
	add("kaas_partitions_offline", float64(c.offline))
	add("kaas_partitions_stalled", float64(c.stalled))
	add("kaas_partitions_moving", float64(c.moving))
	add("kaas_topics", float64(c.topicCount))
	for _, t := range c.topics {
		add("kaas_topic_partitions", float64(t.partitions), t.topic)
		add("kaas_topic_records_total", float64(t.records), t.topic)
		add("kaas_topic_size_bytes", float64(t.bytes), t.topic)
	}
	missing := slices.Clone(c.missing)
	for _, d := range c.dirs {
		add("kaas_log_dir_partitions", float64(d.partitions), d.dir)
		add("kaas_log_dir_size_bytes", float64(d.bytes), d.dir)
		add("kaas_cleaner_uncleanable_partitions", float64(d.uncleanable), d.dir)
		absent := 0.0
		if full, err := filepath.Abs(d.dir); err == nil && slices.Contains(missing, full) {
			missing = slices.DeleteFunc(missing, func(dir string) bool { return dir == full })
			absent = 1
		}
		add("kaas_log_dir_missing", absent, d.dir)
	}
	for _, dir := range missing { // no longer in log.dirs
		add("kaas_log_dir_missing", 1, dir)
	}
}

// volumeSpace asks how full a log directory's volume is. A network volume that is
// gone may answer never: then there is no sample, a scrape has waited for
// metricsVolumeWait, and one question stays open however many scrapes
// come.
type volumeSpace struct {
	dir string
	ask func() (totalBytes, usableBytes int64, err error)

	mu sync.Mutex
	// +checklocks:mu
	open *question // nil: none
}

type question struct {
	answered                chan struct{}
	totalBytes, usableBytes int64 // these and err are written before answered is closed
	err                     error
}

func (v *volumeSpace) usage() (totalBytes, usableBytes int64, ok bool) {
	v.mu.Lock()
	q := v.open
	if q == nil {
		q = &question{answered: make(chan struct{})}
		v.open = q
		go v.answer(q)
	}
	v.mu.Unlock()
	select {
	case <-q.answered:
		return q.totalBytes, q.usableBytes, q.err == nil
	case <-time.After(metricsVolumeWait):
		return 0, 0, false
	}
}

func (v *volumeSpace) answer(q *question) {
	q.totalBytes, q.usableBytes, q.err = v.ask()
	v.mu.Lock()
	v.open = nil
	v.mu.Unlock()
	close(q.answered)
}

// poolMetrics registers the series of a pool of workers.
func poolMetrics(registry *obs.Registry, name string, workers int, pool *admin.Pool) {
	registry.Gauge(fmt.Sprintf("kaas_pool_requests{pool=%q}", name), func() float64 { return float64(pool.Waiting()) })
	registry.Gauge(fmt.Sprintf("kaas_pool_workers{pool=%q}", name), func() float64 { return float64(workers) })
}

// networkMetrics registers the network's series.
func networkMetrics(registry *obs.Registry, network *netio.Server) {
	registry.Collect(func(add obs.Add) {
		stats := network.Stats()
		add("kaas_connections", float64(stats.Connections))
		add("kaas_connections_accepted_total", float64(stats.Accepted))
		add("kaas_connections_refused_total", float64(stats.RefusedByIP))
		add("kaas_connections_delayed_total", float64(stats.AwaitedRoom))
		add("kaas_connections_rate_delayed_total", float64(stats.DelayedByRate))
		add("kaas_connections_rate_refused_total", float64(stats.RefusedByRate))
		add("kaas_tls_handshakes_failed_total", float64(stats.FailedHandshakes))
		add("kaas_received_bytes_total", float64(stats.ReceivedBytes))
		add("kaas_sent_bytes_total", float64(stats.SentBytes))
		add("kaas_requests_in_flight", float64(stats.OpenSlots))
		add("kaas_outbound_bytes", float64(stats.OutboundBytes))
		add("kaas_connections_moved_total", float64(stats.Moved))
		add("kaas_network_wakes_total", float64(stats.Wakes))
	})
}

// processMetrics registers what is known before anything has started.
func processMetrics(registry *obs.Registry, health *obs.Health, version string) {
	registry.Gauge(fmt.Sprintf("kaas_build_info{version=%q,go=%q}", version, runtime.Version()), func() float64 { return 1 })
	registry.Gauge("kaas_ready", func() float64 {
		if ready, _ := health.State(); ready {
			return 1
		}
		return 0
	})
}
