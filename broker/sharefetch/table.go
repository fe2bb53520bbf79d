package sharefetch

import (
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/broker/served"
	"kaas/coord/share"
	"kaas/internal/limits"
)

// table has the share partitions that are in memory or being loaded.
type table struct {
	mu sync.Mutex
	// +checklocks:mu
	groups map[string]map[share.TopicPartition]*sharePartition
}

func partitionOf(key share.Key) share.TopicPartition {
	return share.TopicPartition{TopicID: key.TopicID, Index: key.Partition}
}

func keyOf(group string, p *served.Partition) share.Key {
	return share.Key{Group: group, TopicID: p.TopicID, Partition: p.Index}
}

func (t *table) find(group string, p share.TopicPartition) *sharePartition {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.groups[group][p]
}

func (t *table) ofGroup(group string) []*sharePartition {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Collect(maps.Values(t.groups[group]))
}

// groupsKeptAs returns the set of groups that a result of codec.KeptText can stand for.
func (t *table) groupsKeptAs(kept string) map[string]bool {
	groups := map[string]bool{kept: true}
	if len(kept) < limits.ClientTextBytes {
		return groups
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for group := range t.groups {
		if strings.HasPrefix(group, kept) {
			groups[group] = true
		}
	}
	return groups
}

func (t *table) all() (all []*sharePartition) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, partitions := range t.groups {
		all = slices.AppendSeq(all, maps.Values(partitions))
	}
	return all
}

// findOrAdd returns the share partition with this key. If there is none, it adds the result of create,
// which runs under the lock and may return nil.
func (t *table) findOrAdd(key share.Key, create func() *sharePartition) (sp *sharePartition, added bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if sp := t.groups[key.Group][partitionOf(key)]; sp != nil {
		return sp, false
	}
	sp = create()
	if sp == nil {
		return nil, false
	}
	if t.groups == nil {
		t.groups = map[string]map[share.TopicPartition]*sharePartition{}
	}
	if t.groups[key.Group] == nil {
		t.groups[key.Group] = map[share.TopicPartition]*sharePartition{}
	}
	t.groups[key.Group][partitionOf(key)] = sp
	return sp, true
}

func (t *table) remove(key share.Key) {
	t.mu.Lock()
	defer t.mu.Unlock()
	partitions := t.groups[key.Group]
	delete(partitions, partitionOf(key))
	if len(partitions) == 0 {
		delete(t.groups, key.Group)
	}
}

// current returns the share partition if it is in the table and belongs to the present leadership.
func (s *Server) current(group string, p *served.Partition) *sharePartition {
	sp := s.table.find(group, partitionOf(keyOf(group, p)))
	if sp != nil && (sp.partition != p || sp.leaderEpoch != p.Log.LeaderEpoch()) {
		sp.drop(nil)
		return nil
	}
	return sp
}

// open is like current, but begins to load a share partition that is not in the table.
func (s *Server) open(group string, p *served.Partition) (*sharePartition, *kerr.Error) {
	if sp := s.current(group, p); sp != nil {
		return sp, nil
	}
	key := keyOf(group, p)
	sp, added := s.table.findOrAdd(key, func() *sharePartition {
		if s.ctx.Err() != nil || !s.hasMemory(baseBytes(group)) {
			return nil
		}
		s.charge(baseBytes(group))
		s.usage.partitions.Add(1)
		return &sharePartition{server: s, key: key, partition: p, leaderEpoch: p.Log.LeaderEpoch()}
	})
	switch {
	case added:
		sp.load()
	case sp == nil && s.ctx.Err() != nil:
		return nil, kerr.NotLeaderForPartition
	case sp == nil:
		return nil, s.refuseForMemory(group, p)
	}
	return sp, nil
}
