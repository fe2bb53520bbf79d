package cli

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// firstTieredFetch is the version of Fetch that came with tiered storage.
const firstTieredFetch = 14

// errDownloading says that the records are tiered, and the broker does not have them yet.
var errDownloading = errors.New("the broker is waiting for its bucket")

// isLocal reports whether an offset is known not to be in a remote segment.
func (s *Session) isLocal(ctx context.Context, topic string, partition int32, offset int64) bool {
	starts, _ := s.admin.ListLocalLogStartOffsets(ctx, topic) // a partition that failed is not listed
	start, listed := starts.Lookup(topic, partition)
	return listed && (start.Err == nil && offset >= start.Offset || errors.Is(start.Err, kerr.UnsupportedVersion))
}

// peek fetches once. It returns the first record that a consumer would get, or nil, and an offset before
// which it gets none. That offset is from if the fetch shows nothing new.
func (s *Session) peek(ctx context.Context, topic kadm.TopicDetail, partition int32, from int64, readCommitted bool) (first *kgo.Record, next int64, err error) {
	wanted := kmsg.NewFetchRequestTopicPartition()
	wanted.Partition, wanted.FetchOffset, wanted.PartitionMaxBytes = partition, from, 1<<20
	request, isolation := kmsg.NewPtrFetchRequest(), kgo.ReadUncommitted()
	if readCommitted {
		request.IsolationLevel, isolation = 1, kgo.ReadCommitted()
	}
	request.Topics = []kmsg.FetchRequestTopic{{Topic: topic.Topic, TopicID: topic.ID, Partitions: []kmsg.FetchRequestTopicPartition{wanted}}}
	response, err := request.RequestWith(ctx, s.client.Broker(int(topic.Partitions[partition].Leader)))
	if err != nil {
		return nil, from, err
	}
	if len(response.Topics) != 1 || len(response.Topics[0].Partitions) != 1 {
		return nil, from, kerr.ErrorForCode(response.ErrorCode) // a throttled response is empty
	}
	p := &response.Topics[0].Partitions[0]
	if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
		return nil, from, err
	}
	if len(p.RecordBatches) == 0 && response.ThrottleMillis == 0 {
		if response.Version >= firstTieredFetch && from < p.HighWatermark && !s.isLocal(ctx, topic.Topic, partition, from) {
			return nil, from, errDownloading
		}
		if readCommitted {
			return nil, max(from, p.LastStableOffset), nil
		}
		return nil, max(from, p.HighWatermark), nil
	}
	options := kgo.ProcessFetchPartitionOpts{Topic: topic.Topic, Partition: partition, Offset: from, IsolationLevel: isolation}
	fetched, next := kgo.ProcessFetchPartition(options, p, kgo.DefaultDecompressor(), nil)
	switch {
	case len(fetched.Records) > 0:
		return fetched.Records[0], fetched.Records[0].Offset, nil
	case fetched.Err != nil:
		return nil, from, fetched.Err
	}
	return nil, next, nil
}
