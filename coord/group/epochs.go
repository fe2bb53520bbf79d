package group

import (
	"encoding/binary"
	"errors"
	"hash/fnv"
	"slices"

	"kaas/coord"
	"kaas/coord/group/assignor"
	"kaas/meta"
)

// epochs is what consumer, share and streams groups have in common: the coordinator computes their
// target assignment. All fields but planning are durable.
type epochs struct {
	epoch           int32 // rises with each change of members, subscriptions or topics
	metadataHash    int64 // of the subscribed topics, see topicsHash
	assignmentEpoch int32 // the epoch that the target assignment was computed for
	assignmentMs    int64 // wall clock of that computation; 0: none, or not known
	planning        bool  // a computation is offloaded
}

// assignmentDue reports whether the target assignment is outdated and may be computed now. The
// interval lets 1,000 members that join together cost a few computations (KIP-1263). A clock that
// was set back does not hold a group up.
func (e *epochs) assignmentDue(t *coord.Turn, intervalMs int64) bool {
	sinceMs := t.WallMs - e.assignmentMs
	return e.epoch > e.assignmentEpoch && !e.planning && (e.assignmentMs == 0 || sinceMs < 0 || sinceMs >= intervalMs)
}

// subscriptions counts the members that subscribe to each topic by name.
type subscriptions map[string]int

func (s subscriptions) count(topics []string, delta int) {
	for _, name := range topics {
		if s[name] += delta; s[name] == 0 {
			delete(s, name)
		}
	}
}

// topicIDs returns the sorted ids of the named topics that exist.
func topicIDs(image *meta.Image, lists ...[]string) []assignor.TopicID {
	ids := make([]assignor.TopicID, 0, len(lists[0]))
	for _, names := range lists {
		for _, name := range names {
			if topic := image.Topic(name); topic != nil {
				ids = append(ids, topic.ID)
			}
		}
	}
	slices.SortFunc(ids, assignor.CompareTopics)
	return slices.Compact(ids)
}

// topicsHash covers the names, ids and partition counts of the topics that exist. It is 0 if none
// does. It reorders names, which may have duplicates.
func topicsHash(image *meta.Image, names []string) int64 {
	slices.Sort(names)
	hash := fnv.New64a()
	found := false
	var count [4]byte
	for _, name := range slices.Compact(names) {
		topic := image.Topic(name)
		if topic == nil {
			continue
		}
		found = true
		binary.BigEndian.PutUint32(count[:], uint32(len(topic.Partitions)))
		_, _ = hash.Write([]byte(name)) // a hash never fails
		_, _ = hash.Write(topic.ID[:])
		_, _ = hash.Write(count[:])
	}
	if !found {
		return 0
	}
	return int64(hash.Sum64())
}

// emit writes records of a group in one batch.
func (m *Machine) emit(t *coord.Turn, groupID string, records ...coord.Record) *refusal {
	if err := t.Emit(records...); err != nil {
		m.logger.Error("a group cannot be recorded; raise max.message.bytes of the offsets topic or use fewer members and topics", "group", groupID, "records", len(records), "error", err)
		return refuse(codeUnknownServerError, "the group's state does not fit into a batch of the offsets topic")
	}
	return nil
}

// emitSeries writes targets, and the record of their plan last, in as many batches as
// they need. A crash in between leaves targets of two plans under the older
// plan's epoch, which is below the group's, so the next heartbeat makes a new plan.
// Whatever a member does towards them until then, it gets no partition that another
// one has.
func (m *Machine) emitSeries(t *coord.Turn, groupID string, records []coord.Record) *refusal {
	if len(records) <= 1 {
		return m.emit(t, groupID, records...)
	}
	switch err := t.Emit(records...); {
	case err == nil:
		return nil
	case !errors.Is(err, coord.ErrTooLarge):
		return m.emit(t, groupID, records...) // which says it
	}
	half := len(records) / 2
	if err := m.emitSeries(t, groupID, records[:half]); err != nil {
		return err
	}
	return m.emitSeries(t, groupID, records[half:])
}
