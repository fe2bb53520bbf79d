package broker

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/broker/internal/served"
	"kaas/internal/base/budget"
	"kaas/internal/base/limits"
	"kaas/internal/cluster/peer"
	"kaas/internal/share/sharesession"
	"kaas/internal/share/sharestate"
	"kaas/meta/config"
)

const (
	// sharePartitionIdle is how long a share partition without fetches and locks stays in memory.
	sharePartitionIdle = 5 * time.Minute
	// deadLetterWriters is the number of share partitions that read and write dead letters at once.
	deadLetterWriters = 4
)

// shareTable has the share sessions and the share partitions of this broker.
type shareTable struct {
	broker   *Broker
	store    sharestate.Store
	sessions sharesession.Cache
	counters shareCounters
	started  time.Time
	// memory and idle are limits that tests replace.
	memory *budget.Share
	idle   time.Duration
	// usedBytes is what the share partitions have taken of memory.
	usedBytes atomic.Int64
	// partitions counts them.
	partitions atomic.Int64
	// offsets counts their offsets in flight.
	offsets atomic.Int64
	// ctx ends when the broker stops.
	ctx    context.Context
	cancel context.CancelFunc
	// deadLetterSlots has a token for each running writer of dead letters.
	deadLetterSlots chan struct{}

	// Lock order: sharePartition.mu, then mu.
	mu sync.Mutex
	// +checklocks:mu
	groups map[string]map[sharesession.Partition]*sharePartition
}

func (t *shareTable) start(b *Broker, store sharestate.Store) {
	t.broker, t.started = b, time.Now()
	t.memory, t.idle = b.memory.Groups, sharePartitionIdle
	t.sessions.MaxSessions = int(b.Config.GroupShareMaxShareSessions)
	t.sessions.Memory, t.sessions.MaxSessionPartitions = b.memory.Sessions, limits.FetchPartitions
	t.ctx, t.cancel = context.WithCancel(context.Background())
	t.deadLetterSlots = make(chan struct{}, deadLetterWriters)
	t.use(store)
	if b.Cluster != nil && b.Cluster.Peers != nil {
		b.Cluster.Peers.Handle(peer.DeadLetters, b.serveDeadLetters)
	}
}

func (t *shareTable) use(store sharestate.Store) {
	t.store = store
	store.Watch(func(key sharestate.Key) {
		if s := t.find(key.Group, sharesession.Partition{TopicID: key.TopicID, Index: key.Partition}); s != nil {
			s.drop(nil)
		}
	})
}

func (t *shareTable) stop() {
	t.cancel()
	for _, s := range t.all() {
		s.drop(kerr.NotLeaderForPartition)
	}
}

// nowMs is the clock of the locks.
func (t *shareTable) nowMs() int64 { return time.Since(t.started).Milliseconds() }

func (t *shareTable) config(group string) config.ShareDelivery {
	return t.broker.Config.ShareDelivery(t.broker.Images.Load().GroupConfig(group))
}

func (t *shareTable) find(group string, p sharesession.Partition) *sharePartition {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.groups[group][p]
}

func (t *shareTable) all() (all []*sharePartition) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, partitions := range t.groups {
		all = slices.AppendSeq(all, maps.Values(partitions))
	}
	return all
}

// current returns the share partition if it is in memory and belongs to the present leadership.
func (t *shareTable) current(group string, state *served.Partition) *sharePartition {
	s := t.find(group, sharesession.Partition{TopicID: state.TopicID, Index: state.Index})
	if s != nil && (s.state != state || s.leaderEpoch != state.Log.LeaderEpoch()) {
		s.drop(nil)
		return nil
	}
	return s
}

// open is current, but begins to load a share partition that is not in memory.
func (t *shareTable) open(group string, state *served.Partition) (*sharePartition, *kerr.Error) {
	if s := t.current(group, state); s != nil {
		return s, nil
	}
	p := sharesession.Partition{TopicID: state.TopicID, Index: state.Index}
	t.mu.Lock()
	s := t.groups[group][p]
	switch {
	case s != nil:
		t.mu.Unlock()
		return s, nil
	case t.ctx.Err() != nil:
		t.mu.Unlock()
		return nil, kerr.NotLeaderForPartition
	case !t.hasMemory(sharePartitionCost(group)):
		t.mu.Unlock()
		return nil, t.refuse(group, state)
	}
	s = &sharePartition{table: t, state: state, leaderEpoch: state.Log.LeaderEpoch(), key: sharestate.Key{Group: group, TopicID: p.TopicID, Partition: p.Index}}
	if t.groups == nil {
		t.groups = map[string]map[sharesession.Partition]*sharePartition{}
	}
	if t.groups[group] == nil {
		t.groups[group] = map[sharesession.Partition]*sharePartition{}
	}
	t.groups[group][p] = s
	t.charge(sharePartitionCost(group))
	t.partitions.Add(1)
	t.mu.Unlock()
	s.load()
	return s, nil
}

func (t *shareTable) remove(s *sharePartition) {
	t.mu.Lock()
	defer t.mu.Unlock()
	partitions := t.groups[s.key.Group]
	if delete(partitions, sharesession.Partition{TopicID: s.key.TopicID, Index: s.key.Partition}); len(partitions) == 0 {
		delete(t.groups, s.key.Group)
	}
	s.state.Unwatch(s)
}

// release gives up the locks of a session that has ended. done is called once for each partition.
func (t *shareTable) release(key sharesession.Key, entries []sharesession.Entry, done func()) {
	for _, e := range entries {
		if s := t.find(key.Group, e.Partition); s != nil {
			s.release(key.Member, done)
		} else {
			done()
		}
	}
}

// disconnect ends the sessions of a closed connection. The partitions of a group without sessions leave
// the memory, as in Kafka: its offsets may be altered now, and the store's notice of that can get lost.
func (t *shareTable) disconnect(c *connection) {
	last := c.shareGroup.Load()
	if last == nil {
		return
	}
	go func() { // the sessions may have very many partitions
		groups := map[string]bool{*last: true}
		t.sessions.Disconnect(c.ID, func(key sharesession.Key, entries []sharesession.Entry) {
			groups[key.Group] = true
			t.release(key, entries, func() {})
		})
		for group := range groups {
			if t.sessions.HasGroup(group) {
				continue
			}
			t.mu.Lock()
			partitions := slices.Collect(maps.Values(t.groups[group]))
			t.mu.Unlock()
			for _, s := range partitions {
				s.retire()
			}
		}
	}()
}
