package mirror

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/codec/batch"
	"kaas/logstore"
)

// headersPerRequest bounds the batch headers that one request asks a broker of this cluster for.
const headersPerRequest = 1000

type recordPosition struct {
	topicPartition
	offset int64
}

// batchFetch asks for one batch at each position, in a topic entry of its own.
func batchFetch(positions ...recordPosition) *kmsg.FetchRequest {
	request := kmsg.NewPtrFetchRequest()
	for _, at := range positions {
		p := kmsg.NewFetchRequestTopicPartition()
		p.Partition, p.FetchOffset, p.PartitionMaxBytes = at.index, at.offset, batch.HeaderBytes
		request.Topics = append(request.Topics, kmsg.FetchRequestTopic{
			Topic: at.topic, Partitions: []kmsg.FetchRequestTopicPartition{p},
		})
	}
	return request
}

// ownBatchHeaders returns those headers that the leaders can read now.
func (s *syncer) ownBatchHeaders(ctx context.Context, wanted map[recordPosition][]*group) map[recordPosition]string {
	image := s.o.Images.Load()
	led := map[int32][]recordPosition{}
	for at := range wanted {
		if topic := image.Topic(at.topic); topic != nil {
			leader := image.Leadership(topic, at.index).Leader
			led[leader] = append(led[leader], at)
		}
	}
	headers := map[recordPosition]string{}
	for leader, all := range led {
		for some := range slices.Chunk(all, headersPerRequest) {
			response, err := batchFetch(some...).RequestWith(ctx, s.o.Cluster.broker(leader))
			if err != nil || len(response.Topics) != len(some) { // an earlier release refuses it
				s.o.Logger.Debug("cannot read batch headers; retrying", "broker", leader, "error", err)
				break
			}
			for i, topic := range response.Topics {
				for _, p := range topic.Partitions {
					headers[some[i]] = string(p.RecordBatches)
				}
			}
		}
	}
	return headers
}

type localRequests = func(context.Context, kmsg.Request) (kmsg.Response, error)

// withBatchHeaders answers a batchFetch with headers only, and passes other requests on.
func (c *Copier) withBatchHeaders(others localRequests) localRequests {
	return func(ctx context.Context, request kmsg.Request) (kmsg.Response, error) {
		fetch, isFetch := request.(*kmsg.FetchRequest)
		if !isFetch {
			return others(ctx, request)
		}
		return c.readBatchHeaders(fetch), nil
	}
}

func (c *Copier) readBatchHeaders(request *kmsg.FetchRequest) *kmsg.FetchResponse {
	logs := map[topicPartition]*logstore.Partition{}
	for _, l := range c.o.Logs() {
		logs[topicPartition{l.Log.Topic, l.Log.ID}] = l.Log
	}
	response := request.ResponseKind().(*kmsg.FetchResponse)
	for _, topic := range request.Topics {
		answer := kmsg.FetchResponseTopic{Topic: topic.Topic}
		for _, asked := range topic.Partitions {
			log := logs[topicPartition{topic.Topic, asked.Partition}]
			if log == nil {
				continue
			}
			header, err := headerAt(log, asked.FetchOffset)
			header = headerIfAt(header, asked.FetchOffset)
			if err != nil { // it may be deleted, damaged or only in the bucket; the earlier mark stays
				c.o.Logger.Debug("cannot read a batch header", "topic", topic.Topic, "error", err)
			} else if header != nil {
				p := kmsg.NewFetchResponseTopicPartition()
				p.Partition, p.RecordBatches = asked.Partition, header
				answer.Partitions = append(answer.Partitions, p)
			}
		}
		response.Topics = append(response.Topics, answer)
	}
	return response
}

// headerIfAt returns nil if the batch with that offset is gone or only fills a gap.
func headerIfAt(v batch.View, offset int64) batch.View {
	if len(v) < batch.HeaderBytes || v.BaseOffset() > offset || v.IsFiller() {
		return nil
	}
	return slices.Clone(v[:batch.HeaderBytes])
}

// batchHeader returns nil if the source no longer has a batch there.
func (s *source) batchHeader(ctx context.Context, r *round, at recordPosition) (batch.View, error) {
	theirs := r.source.partitions[at.topicPartition]
	request := batchFetch(at)
	request.Topics[0].TopicID = theirs.topicID
	versioned := &fetchRequest{FetchRequest: request, byName: theirs.topicID == [16]byte{}}
	defer s.intake.release(theirs.Leader)
	answer, err := s.client.Broker(int(theirs.Leader)).Request(ctx, versioned)
	if err != nil {
		return nil, errors.New(s.explainBroker(theirs.Leader, err).reason)
	}
	response := answer.(*kmsg.FetchResponse)
	if len(response.Topics) != 1 || len(response.Topics[0].Partitions) != 1 {
		return nil, errors.New("the source's response lacks the partition")
	}
	p := &response.Topics[0].Partitions[0]
	if err := kerr.ErrorForCode(p.ErrorCode); err != nil && err != kerr.OffsetOutOfRange {
		return nil, fmt.Errorf("the source responds with %w", err)
	}
	return headerIfAt(p.RecordBatches, at.offset), nil
}
