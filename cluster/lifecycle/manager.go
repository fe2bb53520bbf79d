package lifecycle

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"kaas/cluster/assignment"
	"kaas/cluster/sharedvolume"
	"kaas/cluster/trash"
	"kaas/internal/clock"
	"kaas/internal/limits"
	"kaas/internal/parallel"
	"kaas/kube/cache"
	"kaas/logstore"
	"kaas/meta"
	"kaas/obs"
)

const (
	// removalBatch is the most topics that one append to the assignment log removes or restores.
	removalBatch = 1000
	// removalRetryMin is the first wait before a step of a removal is tried again. It doubles up to limits.TrashPoll.
	removalRetryMin = 10 * time.Millisecond
)

// Cache is what a Manager needs of *cache.Cache.
type Cache interface {
	Live() meta.ResourceStore
	Confirmed() bool
	Topic(name string) *meta.KafkaTopic
	Departures() []cache.Departure
	VolumeChanged()
	Survivor(ctx context.Context, last meta.Object) (meta.Object, error)
}

// Broker is what a Manager needs of *broker.Broker. A shard is a partition of __consumer_offsets.
type Broker interface {
	// Knows reports whether requests can still reach a topic, or commit offsets for it.
	Knows(id meta.UUID) bool
	// RestoreResource asks the operator for a resource with the entry's id. An error is a refusal.
	RestoreResource(ctx context.Context, entry *trash.Entry, replace bool) error
	SaveShardOffsets(ctx context.Context, shard int32, topics map[meta.UUID]string) (map[meta.UUID][]meta.CommittedOffset, error)
	// DropShardOffsets asks wanted for each topic on the shard's goroutine, just before it acts.
	DropShardOffsets(ctx context.Context, shard int32, topics map[meta.UUID]string, wanted func(meta.UUID) bool) error
	RestoreOffsets(ctx context.Context, shards int32, topic string, id meta.UUID, saved []meta.CommittedOffset) error
	AppendMarker(ctx context.Context, log *logstore.Partition, marker assignment.Marker) error
}

// Pool is what a Manager needs of *sharedvolume.Pool.
type Pool interface {
	ReadSizes(id assignment.IncarnationID) (sharedvolume.Sizes, error)
}

// Options configure a Manager. All fields are required.
type Options struct {
	Log    assignment.Log
	Self   assignment.IncarnationID
	NodeID int32
	Store  *logstore.Store
	Pool   Pool
	Trash  trash.Dir
	// RetentionMs is topic.trash.retention.ms.
	RetentionMs int64
	Logger      *slog.Logger
	Clock       func() time.Time
}

// Manager is one broker's part in the removal and restore of topics.
type Manager struct {
	ages     removalAges
	options  Options
	log      assignment.Log
	index    assignment.Index
	logger   *slog.Logger
	warnings obs.Limited

	// Start sets these.
	cache   Cache
	broker  Broker
	cancel  context.CancelFunc
	running sync.WaitGroup

	cacheChanged chan struct{} // capacity 1
	upkeep       upkeepState
	inTrashCall  atomic.Bool // see callTrash

	// These belong to the goroutine that changes phases.
	notices     []notice // oldest first
	requests    trash.Keeper
	hadRemovals bool // the last pass saw a topic with a Removal

	mu sync.Mutex
	// +checklocks:mu
	reservations map[meta.UUID]reservation
}

// reservation keeps one removal of a topic from being purged while its resource is on its way.
type reservation struct {
	version int64
	until   time.Time
}

// New returns a Manager that answers as a cache.Volume, and changes nothing before Start.
func New(o Options) *Manager {
	m := &Manager{
		options: o, log: o.Log, logger: o.Logger,
		cacheChanged: make(chan struct{}, 1), reservations: map[meta.UUID]reservation{},
	}
	m.upkeep.inquiries = inquiries{}
	m.upkeep.keeper = trash.Keeper{Dir: o.Trash, RetentionMs: o.RetentionMs, Logger: o.Logger, Clock: o.Clock}
	m.requests = m.upkeep.keeper
	m.warnings.Every = limits.ResourceCacheWarningInterval
	return m
}

// Start runs the Manager until Stop.
func (m *Manager) Start(cache Cache, broker Broker) {
	ctx, cancel := context.WithCancel(context.Background())
	m.cache, m.broker, m.cancel = cache, broker, cancel
	m.running.Go(func() { m.run(ctx, m.cacheChanged, m.changePhases) })
	m.running.Go(func() { m.run(ctx, nil, m.doOwnShare) })
	m.running.Go(func() { m.run(ctx, nil, m.doUpkeep) })
}

// Stop waits for the steps that are under way.
func (m *Manager) Stop() {
	m.cancel()
	m.running.Wait()
	m.logNotices(func(notice) bool { return true })
}

// TopicsChanged is told of each change of the cache's topics. It does not block.
func (m *Manager) TopicsChanged() {
	parallel.Signal(m.cacheChanged)
}

// errNotYet says that a step waits for another part of this broker, which is no fault.
var errNotYet = errors.New("not yet")

// urgency says when a pass wants to run again if nothing changes.
type urgency int

const (
	idle urgency = iota
	poll         // after limits.TrashPoll
	soon         // after waits that grow from removalRetryMin to limits.TrashPoll
)

// run calls pass after each change of the log, after each wake, and when pass has asked for it.
func (m *Manager) run(ctx context.Context, wake <-chan struct{}, pass func(context.Context, *assignment.State) urgency) {
	var rest clock.PassDelay
	backoff := clock.Backoff{First: removalRetryMin, Max: limits.TrashPoll}
	for clock.Sleep(ctx, rest.Left()) {
		state := m.log.Current()
		var again <-chan time.Time
		switch pass(ctx, state) {
		case soon:
			again = time.After(backoff.Next())
		case poll:
			again = time.After(limits.TrashPoll)
			backoff.Reset()
		case idle:
			backoff.Reset()
		}
		rest.Begin(len(state.Topics))
		select {
		case <-ctx.Done():
		case <-again:
		case <-wake:
		case <-m.log.Changed(state.Version):
		}
	}
}

// failed logs the error of a step that is tried again, and reports whether there is one.
func (m *Manager) failed(ctx context.Context, what string, err error) bool {
	if err != nil && ctx.Err() == nil && !errors.Is(err, errNotYet) {
		m.warnings.Warn(m.logger, what+"; trying again", "error", err)
	}
	return err != nil
}

// edit is one change of one topic in the log.
type edit struct {
	id meta.UUID
	// apply gets a writable copy of the topic, with a copy of its Removal. It returns false if the
	// change does not apply to this state, and must then have changed nothing.
	apply func(*assignment.Change, *assignment.Topic) bool
	// done, if set, is called when the change is in the log.
	done func()
}

// errDead keeps a broker that has been replaced from acting on what it saw long ago.
var errDead = errors.New("this broker has been declared dead")

func (m *Manager) commit(ctx context.Context, edits []edit) error {
	for batch := range slices.Chunk(edits, removalBatch) {
		applied := make([]bool, len(batch))
		_, err := m.log.Update(ctx, func(c *assignment.Change) error {
			if c.IsDead(m.options.Self) {
				return errDead
			}
			for i, e := range batch {
				applied[i] = applyEdit(c, e)
			}
			return nil
		})
		if err != nil {
			return err
		}
		for i, e := range batch {
			if applied[i] && e.done != nil {
				e.done()
			}
		}
	}
	return nil
}

func applyEdit(c *assignment.Change, e edit) bool {
	before := c.Topics[e.id]
	if before == nil {
		return false
	}
	topic := c.EditTopic(e.id)
	if topic.Removal != nil {
		topic.Removal = new(*topic.Removal)
	}
	if !e.apply(c, topic) {
		c.PutTopic(before)
		return false
	}
	return true
}

// editRemoval is an edit that applies only while the topic has the phase and the removal of seen.
func editRemoval(seen *assignment.Topic, apply func(*assignment.Change, *assignment.Topic) bool) edit {
	return edit{id: seen.ID, apply: func(c *assignment.Change, t *assignment.Topic) bool { return sameRemoval(t, seen) && apply(c, t) }}
}

func sameRemoval(a, b *assignment.Topic) bool {
	return a != nil && a.Phase == b.Phase && a.Removal != nil && a.Removal.Version == b.Removal.Version
}

// removed returns the topics that have a Removal. It visits all topics, unlike Manager.index.
func removed(state *assignment.State) (topics []*assignment.Topic) {
	for _, t := range state.Topics {
		if t.Removal != nil {
			topics = append(topics, t)
		}
	}
	return topics
}

func restoring(t *assignment.Topic) bool {
	return t.Phase == assignment.Trashed && t.Removal != nil && !t.Removal.RestoringSince.IsZero()
}

// inTrash reports a trash entry whose restore has not begun.
func inTrash(t *assignment.Topic) bool {
	return t != nil && t.Phase == assignment.Trashed && t.Removal != nil && !restoring(t)
}

func hasRecords(t *assignment.Topic) bool {
	return slices.ContainsFunc(t.Partitions, func(p assignment.Partition) bool { return p.Holder != 0 || p.MoveTo != 0 })
}

// activeByName returns the Active topic of a name, or nil.
func activeByName(state *assignment.State, name string) *assignment.Topic {
	for _, t := range state.Topics {
		if t.Name == name && t.Phase == assignment.Active {
			return t
		}
	}
	return nil
}

// without returns a new slice.
func without(shards, done []int32) []int32 {
	left := slices.DeleteFunc(slices.Clone(shards), func(shard int32) bool { return slices.Contains(done, shard) })
	if len(left) == 0 {
		return nil
	}
	return left
}
