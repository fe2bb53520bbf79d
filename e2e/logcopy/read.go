// Package logcopy reads a partition as its leader serves it, and checks that a mirrored partition
// is a prefix of its source.
package logcopy

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	earliest = -2
	// lengthEnd is where a batch's base offset and length end. The length counts the rest.
	lengthEnd  = 12
	fetchBytes = 8 << 20
)

// Log is what a partition had while it was read.
type Log struct {
	// Start, Stable and End are the log start, the last stable offset and the high watermark.
	Start, Stable, End int64
	// LeaderEpoch is the one in Metadata.
	LeaderEpoch int32
	// Batches leaves out those without records, which only fill gaps.
	Batches []Batch
	// Committed are the records below Stable that a read_committed consumer gets.
	Committed []*kgo.Record
}

// Batch is one record batch with all its bytes.
type Batch struct {
	First, Last int64
	Bytes       []byte
}

// reader fetches one partition from its leader.
type reader struct {
	leader    *kgo.Broker
	topic     string
	topicID   [16]byte
	partition int32
}

// Read reads a partition at both isolation levels. It fails if the leader changes or retention
// overtakes it, and may then be repeated.
func Read(ctx context.Context, client *kgo.Client, topic string, partition int32) (*Log, error) {
	r, log := &reader{topic: topic, partition: partition}, new(Log)
	err := r.findLeader(ctx, client, log)
	if err == nil {
		err = r.readStart(ctx, log)
	}
	if err == nil { // this comes first, so that Stable is not above End
		err = r.readCommitted(ctx, log)
	}
	if err == nil {
		err = r.readBatches(ctx, log)
	}
	if err != nil {
		return nil, fmt.Errorf("%s-%d: %w", topic, partition, err)
	}
	return log, nil
}

func (r *reader) findLeader(ctx context.Context, client *kgo.Client, log *Log) error {
	request := kmsg.NewPtrMetadataRequest()
	request.AllowAutoTopicCreation = false
	request.Topics = []kmsg.MetadataRequestTopic{{Topic: &r.topic}}
	response, err := request.RequestWith(ctx, client)
	if err != nil {
		return err
	}
	for _, p := range response.Topics[0].Partitions {
		if p.Partition == r.partition && p.Leader >= 0 {
			r.leader, r.topicID = client.Broker(int(p.Leader)), response.Topics[0].TopicID
			log.LeaderEpoch = p.LeaderEpoch
			return nil
		}
	}
	return errors.New("it has no leader")
}

func (r *reader) readStart(ctx context.Context, log *Log) error {
	asked := kmsg.NewListOffsetsRequestTopicPartition()
	asked.Partition, asked.Timestamp = r.partition, earliest
	request := kmsg.NewPtrListOffsetsRequest()
	request.Topics = []kmsg.ListOffsetsRequestTopic{
		{Topic: r.topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{asked}},
	}
	response, err := request.RequestWith(ctx, r.leader)
	if err != nil {
		return err
	}
	answer := response.Topics[0].Partitions[0]
	log.Start = answer.Offset
	return kerr.ErrorForCode(answer.ErrorCode)
}

func (r *reader) fetch(ctx context.Context, offset int64, isolation int8) (*kmsg.FetchResponseTopicPartition, error) {
	asked := kmsg.NewFetchRequestTopicPartition()
	asked.Partition, asked.FetchOffset, asked.PartitionMaxBytes = r.partition, offset, fetchBytes
	request := kmsg.NewPtrFetchRequest()
	request.IsolationLevel, request.SessionEpoch = isolation, -1
	request.Topics = []kmsg.FetchRequestTopic{
		{Topic: r.topic, TopicID: r.topicID, Partitions: []kmsg.FetchRequestTopicPartition{asked}},
	}
	response, err := request.RequestWith(ctx, r.leader)
	if err != nil {
		return nil, err
	}
	if err := kerr.ErrorForCode(response.ErrorCode); err != nil {
		return nil, err
	}
	answer := &response.Topics[0].Partitions[0]
	return answer, kerr.ErrorForCode(answer.ErrorCode)
}

// readCommitted goes on to the end that the last response names. If compaction removes a record
// meanwhile, the one that replaces it is therefore read.
func (r *reader) readCommitted(ctx context.Context, log *Log) error {
	for offset := log.Start; ; {
		answer, err := r.fetch(ctx, offset, 1)
		if err != nil {
			return err
		}
		options := kgo.ProcessFetchPartitionOpts{
			Offset: offset, IsolationLevel: kgo.ReadCommitted(), Topic: r.topic, Partition: r.partition,
		}
		fetched, next := kgo.ProcessFetchPartition(options, answer, kgo.DefaultDecompressor(), nil)
		if fetched.Err != nil {
			return fetched.Err
		}
		log.Committed = append(log.Committed, fetched.Records...)
		if next >= answer.LastStableOffset {
			log.Stable = next
			return nil
		}
		if next == offset {
			return fmt.Errorf("no batch at offset %d, below the last stable offset", offset)
		}
		offset = next
	}
}

func (r *reader) readBatches(ctx context.Context, log *Log) error {
	log.End = log.Start
	for {
		offset := log.End
		answer, err := r.fetch(ctx, offset, 0)
		if err != nil {
			return err
		}
		if err := log.addBatches(answer.RecordBatches); err != nil {
			return err
		}
		if log.End >= answer.HighWatermark {
			return nil
		}
		if log.End == offset {
			return fmt.Errorf("no batch at offset %d, below the high watermark", offset)
		}
	}
}

// addBatches drops a last batch that is cut short.
func (log *Log) addBatches(records []byte) error {
	for len(records) >= lengthEnd {
		size := lengthEnd + int(binary.BigEndian.Uint32(records[lengthEnd-4:]))
		if size > len(records) {
			break
		}
		var b kmsg.RecordBatch
		if err := b.ReadFrom(records[:size]); err != nil {
			return err
		}
		log.End = b.FirstOffset + int64(b.LastOffsetDelta) + 1
		if b.NumRecords > 0 {
			log.Batches = append(log.Batches, Batch{b.FirstOffset, log.End - 1, records[:size]})
		}
		records = records[size:]
	}
	return nil
}
