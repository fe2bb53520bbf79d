package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

// offsets are one topic's offsets by partition.
type offsets map[int32]int64

type offsetLister func(context.Context, ...string) (kadm.ListedOffsets, error)

// topic returns the metadata of a topic without creating it.
func (s *Session) topic(ctx context.Context, name string) (kadm.TopicDetail, error) {
	details, err := s.topics(ctx, name)
	return details[name], err
}

// topics describes topics with one request. Its error is that of the first that fails.
func (s *Session) topics(ctx context.Context, names ...string) (kadm.TopicDetails, error) {
	if len(names) == 0 { // that would mean all
		return nil, nil
	} else if slices.Contains(names, "") {
		return nil, errors.New("the topic name is empty")
	}
	metadata, err := s.admin.Metadata(ctx, names...)
	if isA[*kadm.AuthError](err) && len(names) > 1 { // kadm does not say which topic is denied
		for _, name := range names {
			if _, err := s.topic(ctx, name); err != nil {
				return nil, err
			}
		}
	}
	if err != nil {
		return nil, failure("topic", strings.Join(names, ", "), err, "")
	}
	for _, name := range names {
		if detail, found := metadata.Topics[name]; !found || errors.Is(detail.Err, kerr.UnknownTopicOrPartition) {
			return metadata.Topics, failure("topic", name, kerr.UnknownTopicOrPartition, "it does not exist")
		} else if detail.Err != nil {
			return metadata.Topics, failure("topic", name, detail.Err, "")
		}
	}
	return metadata.Topics, nil
}

// listOffsets is listPlaces for one topic.
func (s *Session) listOffsets(ctx context.Context, list offsetLister, topic string) (offsets, error) {
	found, err := s.listPlaces(ctx, list, topic)
	return found.ofOneTopic(), err
}

// bounds returns the start and end offsets of a topic.
func (s *Session) bounds(ctx context.Context, topic string, readCommitted bool) (starts, ends offsets, err error) {
	first, last, err := s.placeBounds(ctx, []string{topic}, readCommitted)
	return first.ofOneTopic(), last.ofOneTopic(), err
}

func (s *Session) endLister(readCommitted bool) offsetLister {
	if readCommitted {
		return s.admin.ListCommittedOffsets
	}
	return s.admin.ListEndOffsets
}

// offsetsAt returns the first offsets at or after a time, or the end where there is none.
func (s *Session) offsetsAt(ctx context.Context, topic string, at time.Time) (offsets, error) {
	return s.listOffsets(ctx, s.timeLister(at), topic)
}

func (s *Session) timeLister(at time.Time) offsetLister {
	return func(ctx context.Context, topics ...string) (kadm.ListedOffsets, error) {
		return s.admin.ListOffsetsAfterMilli(ctx, max(at.UnixMilli(), 0), topics...)
	}
}

func (o offsets) at(partition int32) *int64 {
	if offset, ok := o[partition]; ok {
		return &offset
	}
	return nil
}

func checkPartitions(topic string, wanted []int32, count int) error {
	for _, partition := range wanted {
		if partition < 0 || int(partition) >= count {
			return fmt.Errorf("topic %s has no partition %d; its partitions are 0 to %d", topic, partition, count-1)
		}
	}
	return nil
}

// place names an offset in an error.
func place(topic string, partition int32, offset int64) string {
	return fmt.Sprintf("%s, partition %d, offset %d", topic, partition, offset)
}
