package group

import (
	"slices"
	"sync"

	"kaas/coord"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// groupTombstonesPerBatch when a whole group is deleted; not atomic, and need not be: the group's own tombstone
// comes last.
const groupTombstonesPerBatch = 1_000

// DeleteGroup forgets a group without members, with all its offsets.
func (m *Machine) DeleteGroup(t *coord.Turn, id string, done func(code int16)) {
	g := m.groups[id]
	switch {
	case g == nil:
		done(codeGroupIDNotFound)
	case g.membership.occupied():
		done(codeNonEmptyGroup)
	case g.isShare():
		m.deleteShareGroup(t, g.membership.(*shareGroup), done)
	default:
		m.removeGroup(t, g, done)
	}
}

// tombstoneBuffer holds the tombstones of a group of usual size, so that deleting it makes no garbage.
type tombstoneBuffer struct {
	records [64]coord.Record
	keys    [8 << 10]byte
}

var tombstoneBuffers = sync.Pool{New: func() any { return new(tombstoneBuffer) }}

func (m *Machine) removeGroup(t *coord.Turn, g *group, done func(code int16)) {
	id := g.id
	buffer := tombstoneBuffers.Get().(*tombstoneBuffer)
	defer tombstoneBuffers.Put(buffer)
	all := func(string, int32, offset) bool { return true }
	tombstones := g.appendOffsetTombstones(buffer.records[:0], buffer.keys[:0], g.offsets.topicNames(), all)
	for _, p := range g.offsets.pendingOnly() {
		tombstones = append(tombstones, offsetTombstone(id, p.topic, p.partition))
	}
	if g.recorded {
		tombstones = append(tombstones, groupTombstone(id))
	}
	g.deleting = true
	m.emitTombstones(t, g, append(tombstones, g.membership.tombstones()...))
	g.recount()
	if classic, ok := g.membership.(*classicGroup); ok {
		classic.dropPending(t) // as in Kafka
	}
	m.dropIfVoid(t, g)
	g.deleting = false
	t.Reply(func(err error) { done(ErrorCode(err)) })
}

// offsetTombstones delete those committed offsets of the topics for which drop is true.
func (g *group) offsetTombstones(topics []string, drop func(topic string, partition int32, o offset) bool) []coord.Record {
	return g.appendOffsetTombstones(nil, nil, topics, drop)
}

// appendOffsetTombstones puts the keys into the capacity of keys. Further keys of a topic share one
// allocation.
func (g *group) appendOffsetTombstones(
	tombstones []coord.Record, keys []byte, topics []string, drop func(topic string, partition int32, o offset) bool,
) []coord.Record {
	for _, topic := range topics {
		stored := g.offsets.topics[topic].sorted()
		for i := range stored {
			partition := stored[i].partition
			if !drop(topic, partition, stored[i]) {
				continue
			}
			if keyBytes := offsetKeyBytes(g.id, topic); cap(keys) < keyBytes {
				left := min(len(stored)-i, groupTombstonesPerBatch)
				keys, tombstones = make([]byte, 0, left*keyBytes), slices.Grow(tombstones, left)
			}
			keys = appendOffsetKey(keys, g.id, topic, partition)
			tombstones = append(tombstones, coord.Record{Key: slices.Clip(keys)})
			keys = keys[len(keys):]
		}
	}
	return tombstones
}

// emitTombstones writes tombstones in batches of bounded size.
func (m *Machine) emitTombstones(t *coord.Turn, g *group, tombstones []coord.Record) {
	for len(tombstones) > 0 {
		n, room := 1, t.Room()-tombstones[0].Bytes()
		for ; n < min(len(tombstones), groupTombstonesPerBatch) && tombstones[n].Bytes() <= room; n++ {
			room -= tombstones[n].Bytes()
		}
		if err := t.Emit(tombstones[:n]...); err != nil {
			// Names are at most 32 KiB, so only a tiny max.message.bytes gets here. What was
			// not written stays; the next sweep tries again.
			m.logger.Error("tombstones do not fit into max.message.bytes of the offsets topic", "group", g.id, "error", err)
			return
		}
		tombstones = tombstones[n:]
	}
}

// OffsetDelete deletes single offsets of a group. A group of consumers keeps
// those of the topics that it subscribes to; any other group must be empty. The
// handler has authorised the topics; every topic of the request exists.
func (m *Machine) OffsetDelete(t *coord.Turn, req *kmsg.OffsetDeleteRequest, done func(*kmsg.OffsetDeleteResponse)) {
	r := kmsg.NewPtrOffsetDeleteResponse()
	g := m.groups[req.Group]
	if g == nil {
		r.ErrorCode = codeGroupIDNotFound
	} else {
		r.ErrorCode = g.membership.checkOffsetDelete()
	}
	if r.ErrorCode != 0 {
		done(r)
		return
	}
	var tombstones []coord.Record
	for i := range req.Topics {
		asked := &req.Topics[i]
		topic := kmsg.OffsetDeleteResponseTopic{Topic: asked.Topic}
		subscribed := g.membership.subscribesTo(asked.Topic)
		for j := range asked.Partitions {
			p := kmsg.OffsetDeleteResponseTopicPartition{Partition: asked.Partitions[j].Partition}
			if subscribed {
				p.ErrorCode = codeGroupSubscribed
			} else if _, ok := g.offsets.get(asked.Topic, p.Partition); ok || g.offsets.hasPending(asked.Topic, p.Partition) {
				tombstones = append(tombstones, offsetTombstone(req.Group, asked.Topic, p.Partition))
			}
			topic.Partitions = append(topic.Partitions, p)
		}
		r.Topics = append(r.Topics, topic)
	}
	m.emitTombstones(t, g, tombstones)
	m.dropIfVoid(t, g)
	reply(t, done, r, func(code int16) *kmsg.OffsetDeleteResponse {
		failed := kmsg.NewPtrOffsetDeleteResponse()
		failed.ErrorCode = code
		return failed
	})
}
