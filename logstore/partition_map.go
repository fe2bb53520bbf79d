package logstore

import (
	"hash/maphash"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
)

// partitionMap maps a topic and a number to a partition. Get and First take no lock and do not
// allocate, because a writer copies the shard that it changes. Writers must exclude each other, as
// the store's do with Store.mu.
type partitionMap[P any] struct {
	shards [256]mapShard[P]
	seed   maphash.Seed
	// sorted caches the result of All. Each change replaces it by a nil slice.
	sorted atomic.Pointer[[]P]
}

// mapShard has the topics of one hash value.
type mapShard[P any] struct {
	topics atomic.Pointer[map[string]topicPartitions[P]] // immutable
}

// topicPartitions are the partitions of a topic, sorted by number. They are immutable, so each
// change copies both slices.
type topicPartitions[P any] struct {
	ids   []int32
	items []P
}

// find returns the index that a partition has or would get.
func (l *topicPartitions[P]) find(id int32) (at int, found bool) {
	if id >= 0 && int(id) < len(l.ids) && l.ids[id] == id {
		return int(id), true // the usual case: no lower number is missing
	}
	return slices.BinarySearch(l.ids, id)
}

func newPartitionMap[P any]() *partitionMap[P] { return &partitionMap[P]{seed: maphash.MakeSeed()} }

func (m *partitionMap[P]) shard(topic string) *mapShard[P] {
	return &m.shards[maphash.String(m.seed, topic)%uint64(len(m.shards))]
}

// Get returns the partition, or the zero P.
func (m *partitionMap[P]) Get(topic string, id int32) (p P) {
	topics := m.shard(topic).topics.Load()
	if topics == nil {
		return p
	}
	l := (*topics)[topic]
	if at, found := l.find(id); found {
		return l.items[at]
	}
	return p
}

// First returns the partition of a topic with the lowest number.
func (m *partitionMap[P]) First(topic string) (p P, ok bool) {
	if topics := m.shard(topic).topics.Load(); topics != nil {
		if l := (*topics)[topic]; len(l.items) > 0 {
			return l.items[0], true
		}
	}
	return p, false
}

// All returns every partition, sorted by topic and number. It sorts only after a change, since each
// health check calls it.
func (m *partitionMap[P]) All() []P {
	known := m.sorted.Load()
	if known != nil && *known != nil {
		return slices.Clone(*known)
	}
	all := m.collect()
	m.sorted.CompareAndSwap(known, &all) // fails when a change came in between
	return slices.Clone(all)
}

func (m *partitionMap[P]) collect() []P {
	type named struct {
		topic string
		items []P
	}
	var topics []named
	n := 0
	for i := range m.shards {
		if all := m.shards[i].topics.Load(); all != nil {
			for topic, l := range *all {
				topics = append(topics, named{topic, l.items})
				n += len(l.items)
			}
		}
	}
	slices.SortFunc(topics, func(a, b named) int { return strings.Compare(a.topic, b.topic) })
	out := make([]P, 0, n)
	for _, t := range topics {
		out = append(out, t.items...)
	}
	return out
}

// Put sets the partition and returns the one that was there.
func (m *partitionMap[P]) Put(topic string, id int32, p P) (old P, had bool) {
	return m.change(topic, id, []int32{id}, []P{p})
}

// Remove takes the partition out and returns it.
func (m *partitionMap[P]) Remove(topic string, id int32) (old P, had bool) {
	return m.change(topic, id, nil, nil)
}

func (m *partitionMap[P]) change(topic string, id int32, ids []int32, items []P) (old P, had bool) {
	s := m.shard(topic)
	next := map[string]topicPartitions[P]{}
	if now := s.topics.Load(); now != nil {
		maps.Copy(next, *now)
	}
	l := next[topic]
	at, had := l.find(id)
	after := at
	if had {
		old = l.items[at]
		after++
	}
	l = topicPartitions[P]{slices.Concat(l.ids[:at], ids, l.ids[after:]), slices.Concat(l.items[:at], items, l.items[after:])}
	if len(l.ids) > 0 {
		next[topic] = l
	} else {
		delete(next, topic)
	}
	s.topics.Store(&next)
	m.sorted.Store(new([]P))
	return old, had
}
