package mirror

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/coord"
	"kaas/coord/offsetmark"
	"kaas/logstore/checkpoint"
	"kaas/meta"
)

// deletedAtSource lists the offsets of unclaimed that the source lacks.
func (g *group) deletedAtSource(r *round) []topicPartition {
	if g.theirs == nil || g.damaged {
		return nil
	}
	return slices.DeleteFunc(g.unclaimed(r), func(key topicPartition) bool {
		_, exists := g.theirs[key]
		return exists
	})
}

// unclaimed lists the offsets in following partitions, unless the group has committed here. Then it
// keeps all, also in partitions in which it has not committed, because the source will forget it.
func (g *group) unclaimed(r *round) (keys []topicPartition) {
	for key, ours := range g.ours {
		if ours.Author != offsetmark.Source && (r.partitions[key] == nil || !g.mayBeOldCopy(ours)) {
			return nil
		}
		if r.follows(key) {
			keys = append(keys, key)
		}
	}
	return keys
}

// confirmDeletions rules out the other causes of a missing offset, after which a standby needs its
// copy: the topic was deleted or hidden during the round, or the source has lost the offset.
func (s *syncer) confirmDeletions(ctx context.Context, r *round, groups []*group) error {
	gone := map[*group][]topicPartition{}
	topics := map[string]bool{meta.ConsumerOffsetsTopic: true}
	for _, g := range groups {
		for _, key := range g.deletedAtSource(r) {
			gone[g] = append(gone[g], key)
			topics[key.topic] = true
		}
	}
	if len(gone) == 0 {
		return nil
	}
	now, err := s.source.metadata(ctx, slices.Sorted(maps.Keys(topics)))
	if err != nil {
		return fmt.Errorf("cannot list the source's topics: %s", s.source.explain(err))
	}
	damaged, err := s.source.damagedOffsetLogs(ctx, now)
	if err != nil {
		return fmt.Errorf("cannot ask the source whether it has lost group offsets: %w", err)
	}
	for g, keys := range gone {
		for _, key := range keys {
			p, exists := now.partitions[key]
			if !exists || p.topicID != r.source.partitions[key].topicID || now.cluster != r.source.cluster {
				return fmt.Errorf("the source's topic %s has changed while its offsets were read", key.topic)
			}
		}
		g.damaged = len(damaged) > 0 && damaged[coord.PartitionFor(g.name, int32(len(damaged)))]
		if g.damaged {
			r.warn("group %q keeps offsets that the source lacks, because the source has lost records "+
				"of %s; commit them there again, or delete the group here", g.name, meta.ConsumerOffsetsTopic)
		}
	}
	return nil
}

// damagedOffsetLogs says for each partition of __consumer_offsets whether it has lost records. Only
// kaas tells that, and only to a login that may describe the topic.
func (s *source) damagedOffsetLogs(ctx context.Context, described sourceMetadata) (map[int32]bool, error) {
	topic := described.topics[meta.ConsumerOffsetsTopic]
	if topic == nil {
		return nil, nil
	}
	led := map[int32][]kmsg.ListOffsetsRequestTopicPartition{}
	for _, p := range topic.Partitions {
		asked := kmsg.NewListOffsetsRequestTopicPartition()
		asked.Partition, asked.Timestamp = p.Partition, timestampEarliest
		led[p.Leader] = append(led[p.Leader], asked)
	}
	damaged := map[int32]bool{}
	for leader, partitions := range led {
		request := kmsg.NewPtrListOffsetsRequest()
		request.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: meta.ConsumerOffsetsTopic, Partitions: partitions}}
		request.UnknownTags.Set(checkpoint.LostTag, nil)
		response, err := request.RequestWith(ctx, s.client.Broker(int(leader)))
		if err != nil {
			return nil, errors.New(s.explainBroker(leader, err).reason)
		}
		for _, t := range response.Topics {
			for _, p := range t.Partitions {
				if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
					return nil, fmt.Errorf("%s-%d: %w", t.Topic, p.Partition, err)
				}
				lost := false
				p.UnknownTags.Each(func(tag uint32, _ []byte) { lost = lost || tag == checkpoint.LostTag })
				damaged[p.Partition] = lost
			}
		}
	}
	return damaged, nil
}
