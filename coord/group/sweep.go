package group

import (
	"maps"
	"slices"

	"kaas/coord"
	"kaas/internal/clock"
)

const (
	// groupSweepRecords a turn: tombstones of expired offsets, deleted topics and groups are written in turns of this
	// size, so that a sweep over a million offsets neither holds the shard nor fills the memory.
	groupSweepRecords = 5_000
	// groupSweepGroups visited a turn.
	groupSweepGroups = 2_000
	// groupSweeps that wait for one another (one per retention check and per change of the image that deletes topics).
	groupSweeps = 16
)

// sweeps are walks over groups that write tombstones, in turns of bounded
// size. The ids are taken when a walk begins; groups that are made later are the
// next walk's business.
type sweeps struct {
	timer coord.Timer
	queue []sweep
}

type sweep struct {
	ids   []string
	visit func(t *coord.Turn, g *group) (tombstones []coord.Record)
}

func (m *Machine) begin(t *coord.Turn, ids []string, visit func(t *coord.Turn, g *group) []coord.Record) {
	if len(ids) == 0 {
		return
	}
	m.sweeps.queue = append(m.sweeps.queue, sweep{ids: ids, visit: visit})
	if !m.sweeps.timer.Active() {
		m.sweep(t)
	}
}

// sweep goes on with the oldest walk and comes back in the next turn for the rest.
func (m *Machine) sweep(t *coord.Turn) {
	groups, tombstones := groupSweepGroups, groupSweepRecords
	for len(m.sweeps.queue) > 0 {
		s := &m.sweeps.queue[0]
		for len(s.ids) > 0 {
			// A walk that is too far behind ends now, so that the queue stays short.
			if (groups <= 0 || tombstones <= 0) && len(m.sweeps.queue) <= groupSweeps {
				t.Schedule(&m.sweeps.timer, t.NowMs)
				return
			}
			g := m.groups[s.ids[0]]
			s.ids = s.ids[1:]
			if g == nil {
				continue
			}
			groups--
			records := s.visit(t, g)
			m.emitTombstones(t, g, records)
			tombstones -= len(records)
			m.dropIfVoid(t, g)
		}
		m.sweeps.queue = m.sweeps.queue[1:]
	}
	m.sweeps.queue = nil
}

// checkRetention begins the walk for expired offsets, every
// offsets.retention.check.interval.ms.
func (m *Machine) checkRetention(t *coord.Turn) {
	t.Schedule(&m.retention, clock.AddMillis(t.NowMs, m.config.RetentionCheckIntervalMs))
	m.transactions.expire(t.NowMs)
	m.begin(t, m.sortedIDs(), m.expire)
}

// expire writes tombstones for what the retention has reached (KIP-211), and for
// an empty group of which no offset is left.
func (m *Machine) expire(t *coord.Turn, g *group) []coord.Record {
	if g.isShare() {
		return nil // it stays until it is deleted, as in Kafka
	}
	left := 0
	tombstones := g.offsetTombstones(g.offsets.topicNames(), func(topic string, partition int32, o offset) bool {
		expired := m.expired(t, g, topic, partition, &o)
		if !expired {
			left++
		}
		return expired
	})
	m.counts.Expired.Add(int64(len(tombstones)))
	unused := left == 0 && len(g.offsets.pending) == 0 && !g.membership.occupied() && g.membership.summary().pendingMembers == 0
	if unused && g.recorded {
		tombstones = append(tombstones, groupTombstone(g.id))
	}
	if len(tombstones) > 0 {
		m.logger.Info("offsets expired", "group", g.id, "tombstones", len(tombstones))
	}
	if unused {
		tombstones = append(tombstones, g.membership.tombstones()...)
	}
	return tombstones
}

func (m *Machine) expired(t *coord.Turn, g *group, topic string, partition int32, o *offset) bool {
	sinceMs, expires := g.membership.retainedSince(topic, o.commitMs)
	if !expires || g.offsets.hasPending(topic, partition) {
		return false
	}
	wallMs := m.clock.wallMs(t, m.config.OffsetsRetentionMs)
	if o.expireMs != noExpiry {
		return wallMs >= o.expireMs
	}
	return wallMs-sinceMs >= m.config.OffsetsRetentionMs
}

// TopicsDeleted removes the offsets of topics that are gone, ids by name. When a
// topic of the same name exists by now, its offsets have another id and stay.
func (m *Machine) TopicsDeleted(t *coord.Turn, topics map[string][16]byte) {
	used := map[string][]string{} // the deleted topics of each group
	for name := range topics {
		for g := range m.users.Values(name) {
			used[g.id] = append(used[g.id], name)
		}
	}
	m.begin(t, slices.Sorted(maps.Keys(used)), func(_ *coord.Turn, g *group) []coord.Record {
		names := used[g.id]
		slices.Sort(names)
		tombstones := m.endOffsets(g, names, func(topic string, id [16]byte) bool { return sameTopic(id, topics[topic]) })
		// What an open transaction has for such a topic must not count when it commits.
		for _, p := range g.offsets.pendingOnly() {
			if id, deleted := topics[p.topic]; deleted && sameTopic(g.offsets.pendingID(p), id) {
				tombstones = append(tombstones, offsetTombstone(g.id, p.topic, p.partition))
			}
		}
		return append(tombstones, g.dropShareTopics(func(name string, id [16]byte) bool { return topics[name] == id })...)
	})
}

// TopicsReplaced removes the offsets of topics that were deleted and made anew
// while nobody told this shard, for instance during a crash: currentID returns
// the id that the name has now, zero when there is none. An absent topic says
// nothing, since the broker may not have seen it yet; its offsets wait for their
// retention.
func (m *Machine) TopicsReplaced(t *coord.Turn, currentID func(topic string) [16]byte) {
	m.dropOffsets(t, func(topic string, id [16]byte) bool { return !sameTopic(id, currentID(topic)) })
}

// DropDeletedTopics removes the offsets of every topic id for which deleted is true. A crash can
// come between the deletion of a topic and TopicsDeleted.
func (m *Machine) DropDeletedTopics(t *coord.Turn, deleted func(id [16]byte) bool) {
	m.dropOffsets(t, func(_ string, id [16]byte) bool { return id != [16]byte{} && deleted(id) })
}

func (m *Machine) dropOffsets(t *coord.Turn, drop func(topic string, id [16]byte) bool) {
	m.begin(t, m.sortedIDs(), func(_ *coord.Turn, g *group) []coord.Record {
		tombstones := m.endOffsets(g, g.offsets.topicNames(), drop)
		return append(tombstones, g.dropShareTopics(drop)...)
	})
}
