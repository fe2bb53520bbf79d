package member

import (
	"bytes"
	"cmp"
	"slices"
	"time"

	"kaas/meta"
)

// rank says who waits for a partition. Lower ranks go first.
type rank int

const (
	ofCoordinator rank = iota
	partitionInDemand
	topicInDemand
	notInDemand
	rankCount
)

func (m *Member) rank(p partition) rank {
	forPartition, forTopic := m.Broker.Demand(p.topic, p.index)
	switch {
	case meta.IsInternalTopicName(p.name), m.ServesSchemas && p.name == meta.SchemasTopic:
		return ofCoordinator
	case forPartition:
		return partitionInDemand
	case forTopic:
		return topicInDemand
	}
	return notInDemand
}

// inOrder sorts partitions by rank. Within a rank, new work goes before retries, and a topic's
// partitions stay together so that an append touches few topics.
func (q *queue) inOrder(due []partition) []key {
	type ranked struct {
		key
		rank    rank
		retryAt time.Time
	}
	all := make([]ranked, len(due))
	for i, p := range due {
		all[i] = ranked{p.key, q.member.rank(p), q.pending[p.key].at}
		if q.isThrottled(p) { // it must not hold up those that may start at once
			all[i].rank += rankCount
		}
	}
	slices.SortFunc(all, func(a, b ranked) int {
		return cmp.Or(cmp.Compare(a.rank, b.rank), a.retryAt.Compare(b.retryAt),
			bytes.Compare(a.topic[:], b.topic[:]), cmp.Compare(a.index, b.index))
	})
	keys := make([]key, len(all))
	for i := range all {
		keys[i] = all[i].key
	}
	return keys
}
