package cli

import (
	"cmp"
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

type topicPartition struct {
	topic     string
	partition int32
}

// places are offsets in the partitions of several topics.
type places map[topicPartition]int64

func (a topicPartition) compare(b topicPartition) int {
	return cmp.Or(cmp.Compare(a.topic, b.topic), cmp.Compare(a.partition, b.partition))
}

func (a topicPartition) set() map[string][]int32 { return map[string][]int32{a.topic: {a.partition}} }

// setAt stores a value in a map of the shape that franz-go takes.
func setAt[V any](byTopic map[string]map[int32]V, at topicPartition, value V) {
	if byTopic[at.topic] == nil {
		byTopic[at.topic] = map[int32]V{}
	}
	byTopic[at.topic][at.partition] = value
}

// listPlacesOnce returns the offsets that it gets, and the partitions that failed.
func listPlacesOnce(ctx context.Context, list offsetLister, topics []string) (found places, failed []kadm.ListedOffset, _ error) {
	if found = (places{}); len(topics) == 0 { // none would mean all
		return found, nil, nil
	}
	listed, err := list(ctx, topics...)
	for topic, partitions := range listed {
		for partition, o := range partitions {
			if o.Err == nil {
				found[topicPartition{topic, partition}] = o.Offset
			} else {
				failed = append(failed, kadm.ListedOffset{Topic: topic, Partition: partition, Err: o.Err})
			}
		}
	}
	return found, failed, err
}

// listPlaces retries while a partition is between leaders. With an error it returns what it has.
func (s *Session) listPlaces(ctx context.Context, list offsetLister, topics ...string) (places, error) {
	for {
		found, failed, err := listPlacesOnce(ctx, list, topics)
		if err == nil && len(failed) == 0 {
			return found, nil
		}
		topic := topics[0]
		if err == nil {
			topic, err = failed[0].Topic, failed[0].Err
		}
		if errors.Is(err, kerr.UnknownTopicOrPartition) {
			if _, err := s.topic(ctx, topic); err != nil {
				return found, err
			}
		}
		if !kerr.IsRetriable(err) || !pause(ctx) {
			return found, failure("offsets of topic", topic, err, "")
		}
	}
}

// placeBounds returns the start and end offsets of topics.
func (s *Session) placeBounds(ctx context.Context, topics []string, readCommitted bool) (starts, ends places, err error) {
	if starts, err = s.listPlaces(ctx, s.admin.ListStartOffsets, topics...); err != nil {
		return starts, nil, err
	}
	ends, err = s.listPlaces(ctx, s.endLister(readCommitted), topics...)
	return starts, ends, err
}

// ofOneTopic drops the topic's name.
func (p places) ofOneTopic() offsets {
	byPartition := offsets{}
	for at, offset := range p {
		byPartition[at.partition] = offset
	}
	return byPartition
}
