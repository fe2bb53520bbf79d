package cli

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/codec/offsetgap"
)

// gapsOf returns the gaps in the offsets of the partitions with these ends, which are no lag. It
// asks only for those whose end shows that they may have one. Kafka reports none.
func (s *Session) gapsOf(ctx context.Context, ends places) (map[topicPartition]offsetgap.List, error) {
	asked := map[string][]kmsg.ListOffsetsRequestTopicPartition{}
	for at, end := range ends {
		if offsetgap.MayFollow(end) {
			p := kmsg.NewListOffsetsRequestTopicPartition()
			p.Partition, p.Timestamp = at.partition, -1
			p.UnknownTags.Set(offsetgap.Tag, nil)
			asked[at.topic] = append(asked[at.topic], p)
		}
	}
	if len(asked) == 0 {
		return nil, nil
	}
	request := kmsg.NewPtrListOffsetsRequest()
	for topic, partitions := range asked {
		request.Topics = append(request.Topics, kmsg.ListOffsetsRequestTopic{Topic: topic, Partitions: partitions})
	}
	response, err := request.RequestWith(ctx, s.client)
	if err != nil {
		return nil, err
	}
	gaps := map[topicPartition]offsetgap.List{}
	for _, t := range response.Topics {
		for _, p := range t.Partitions {
			if refused := kerr.ErrorForCode(p.ErrorCode); refused != nil {
				err = errors.Join(err, partitionFailure(t.Topic, p.Partition, refused))
			}
			found, decodeErr := GapsIn(&p)
			gaps[topicPartition{t.Topic, p.Partition}], err = found, errors.Join(err, decodeErr)
		}
	}
	return gaps, err
}

// GapsIn returns the gaps in the answer for a partition that was asked with offsetgap.Tag.
func GapsIn(p *kmsg.ListOffsetsResponseTopicPartition) (gaps offsetgap.List, err error) {
	p.UnknownTags.Each(func(tag uint32, content []byte) {
		if tag == offsetgap.Tag {
			gaps, err = offsetgap.Decode(content)
		}
	})
	return gaps, err
}

// gapsOfTopic is gapsOf for the partitions of one topic.
func (s *Session) gapsOfTopic(ctx context.Context, topic string, ends offsets) (map[topicPartition]offsetgap.List, error) {
	all := places{}
	for partition, end := range ends {
		all[topicPartition{topic, partition}] = end
	}
	return s.gapsOf(ctx, all)
}
