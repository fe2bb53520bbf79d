// Package mirror mirrors another cluster, the source, into this one. It only reads from the source.
// docs/dev/mirroring.md explains the design.
//
// Every broker copies the records of the partitions that it leads, and promotes them. One broker
// also copies topics, their configuration and group offsets.
//
// # Goroutines
//
// One goroutine does the local work: promotions, log starts and progress notes. It needs no source.
// With a source, one more watches its metadata, one fetches from each of its brokers, and one
// copies topics and group offsets.
//
// docs/dev/architecture.md has the lock order.
package mirror

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"kaas/auth/expiry"
	"kaas/internal/budget"
	"kaas/internal/clock"
	"kaas/internal/parallel"
	"kaas/logstore"
	"kaas/meta"
	"kaas/meta/config"
	"kaas/mirror/report"
)

// workers is how many partitions or groups are worked on at a time. Their syncs overlap.
const workers = 16

// Log is a mirrored partition that this broker leads.
type Log struct {
	Log *logstore.Partition
	// Promote says that its topic has mirror.state=promoted.
	Promote bool
	// Planned says that the copy had all records of the source then.
	Planned bool
}

// Options configure a Copier. All fields are required.
type Options struct {
	Config *config.Broker
	Logger *slog.Logger
	Images *meta.Images
	Memory budget.Budget
	// Logs lists the mirrored partitions. After a change of its result, call Wake.
	Logs func() []Log
	// AllLogs lists all partitions of this broker.
	AllLogs func() []*logstore.Partition
	// EpochsRaised has the cluster publish the leader epochs of the logs. It must not block.
	EpochsRaised func()
	// InCharge reports whether this broker is the one that copies topics and group offsets.
	InCharge func() bool
	// Cluster reaches the brokers of this cluster.
	Cluster *Cluster
}

// Storage is what a Copier with a source needs once the volume is open.
type Storage struct {
	Self report.Site
	IDs  *TopicIDGate
}

// Copier is one broker's part of mirroring.
type Copier struct {
	o            Options
	topics       selector
	groups       selector
	throttle     *clock.Throttle
	syncInterval time.Duration
	first        *source // nil without mirror.source.config

	wakeLocal   chan struct{}
	wakeWatcher chan struct{}
	cancel      context.CancelFunc
	running     sync.WaitGroup
	freshAsked  atomic.Int64 // the time of AskFresh, in monotonic milliseconds
	copiedBytes atomic.Int64
	woken       atomic.Bool // there has been a mirrored partition

	// Each of these has one writer, and is nil until that has something to say.
	storage   atomic.Pointer[Storage]
	upstream  atomic.Pointer[upstream]
	unrelated atomic.Pointer[map[*partition]string] // see judgePromoted
	listed    atomic.Pointer[[]string]              // the source's selected topics, while in charge
	newIDs    atomic.Pointer[map[string]meta.UUID]  // of the last CreateTopics
	// loaded is the latest usable version of the client file.
	loaded atomic.Pointer[source]
	// responsive is the source, if it has responded in the last round.
	responsive atomic.Pointer[source]

	mu sync.Mutex
	// +checklocks:mu
	partitions map[*logstore.Partition]*partition
	// +checklocks:mu
	summary report.Report // without Sync and Partitions
	// +checklocks:mu
	synced syncResult
}

// New reads the client file of the source, if there is one. It connects to nothing.
func New(o Options) (*Copier, error) {
	c := &Copier{
		o:            o,
		throttle:     clock.NewThrottle(float64(o.Config.MirrorMaxBytesPerSecond)),
		syncInterval: clock.FromMillis(o.Config.MirrorSyncIntervalMs),
		wakeLocal:    make(chan struct{}, 1),
		wakeWatcher:  make(chan struct{}, 1),
		summary:      report.Report{Broker: o.Config.NodeID},
	}
	o.Cluster.Local = c.withBatchHeaders(o.Cluster.Local)
	if o.Config.MirrorSourceConfig == "" {
		return c, nil
	}
	var err error
	if c.topics, err = newSelector(o.Config.MirrorTopics, o.Config.MirrorTopicsExclude); err != nil {
		return nil, err
	}
	if c.groups, err = newSelector(o.Config.MirrorGroups, o.Config.MirrorGroupsExclude); err != nil {
		return nil, err
	}
	if c.first, err = loadSource(o.Config.MirrorSourceConfig); err != nil {
		return nil, err
	}
	c.loaded.Store(c.first)
	c.summarize(func(r *report.Report) { r.Source, r.Problem = c.first.address, notAsked })
	return c, nil
}

// Start begins the work in the background.
func (c *Copier) Start(storage Storage) {
	c.refresh()
	c.storage.Store(&storage)
	ctx, cancel := context.WithCancel(context.Background())
	c.cancel = cancel
	c.running.Go(func() {
		c.supervise(ctx, func() { c.maintain(ctx) }, func(trouble) { parallel.Signal(c.wakeLocal) })
	})
	if c.first != nil {
		c.running.Go(func() { c.followSource(ctx) })
	}
}

// Certificates returns those of the client file. It needs mirror.source.config.
func (c *Copier) Certificates() []expiry.Certificate { return c.loaded.Load().file.Certificates() }

// Started reports whether Start was called.
func (c *Copier) Started() bool { return c.storage.Load() != nil }

// Stop ends what Start has begun, and waits for it.
func (c *Copier) Stop() {
	c.cancel()
	c.running.Wait()
}

// Wake says that Options.Logs has changed. It does not block.
func (c *Copier) Wake() {
	c.woken.Store(true)
	parallel.Signal(c.wakeLocal)
}

// CopiedBytes counts the bytes of batches that were received from the source.
func (c *Copier) CopiedBytes() int64 { return c.copiedBytes.Load() }

// Report returns this broker's part of the state of mirroring.
func (c *Copier) Report() *report.Report {
	partitions := c.refresh()
	c.mu.Lock()
	r := c.summary
	c.mu.Unlock()
	now := time.Now()
	r.Sync = c.syncReport(now)
	for _, p := range partitions {
		status := p.status(now, c.first != nil)
		if status.State == report.Waiting && r.Problem != "" {
			status.Reason = "" // it is the same problem
		}
		if status.State == report.Promoted {
			status.Reason = c.promotedReason(p)
		}
		if status.Reason == report.NotCompared && r.Problem != "" {
			status.Reason = r.Problem
		}
		r.Partitions = append(r.Partitions, status)
	}
	return &r
}

// summarize changes the broker's part of the report.
func (c *Copier) summarize(change func(*report.Report)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	change(&c.summary)
}

// refresh brings the partitions up to date with Options.Logs, and returns them in order.
func (c *Copier) refresh() []*partition {
	if !c.woken.Load() {
		return nil
	}
	return slices.SortedFunc(maps.Values(c.matchLogs()), func(a, b *partition) int {
		return cmp.Or(cmp.Compare(a.log.Topic, b.log.Topic), cmp.Compare(a.log.ID, b.log.ID))
	})
}

func (c *Copier) matchLogs() map[*logstore.Partition]*partition {
	c.mu.Lock()
	defer c.mu.Unlock()
	next := make(map[*logstore.Partition]*partition, len(c.partitions))
	for _, l := range c.o.Logs() {
		p := c.partitions[l.Log]
		if p == nil {
			p = newPartition(l.Log, c.o.Logger)
			parallel.Signal(c.wakeWatcher)
		}
		p.planned.Store(l.Planned)
		p.promote.Store(l.Promote)
		next[l.Log] = p
	}
	for log, p := range c.partitions {
		if next[log] == nil {
			p.gone.Store(true)
		}
	}
	c.partitions = next
	return next
}

// await waits for a signal, or for the timeout unless that is 0. It is false if ctx has ended.
func await(ctx context.Context, wake chan struct{}, timeout time.Duration) bool {
	var expired <-chan time.Time
	if timeout > 0 {
		expired = time.After(timeout)
	}
	select {
	case <-wake:
	case <-expired:
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}
