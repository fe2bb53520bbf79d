package coordinators

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/auth"
	"kaas/codec"
	"kaas/logstore/producer"
	"kaas/meta"
)

// DescribeProducers (key 61), v0. Kafka: KafkaApis.handleDescribeProducersRequest.
//
//   - Topic Read. What each partition knows of its producers, also idempotent ones:
//     the last batch, the coordinator of the last marker, where an open transaction
//     begins. kafka-transactions finds hanging transactions by it.
func (c *Coordinators) describeProducersAPI() codec.API {
	return codec.API{
		Key: 61, Name: "DescribeProducers", MinVersion: 0, MaxVersion: 0, Class: codec.Pool, DataPlane: true, Handle: codec.Decoded(c.describeProducers),
		Refuse: refuseEachRead(func(request *kmsg.DescribeProducersRequest, code int16) kmsg.Response {
			refusal := kerr.NotLeaderForPartition
			if code == kerr.InvalidRequest.Code {
				refusal = kerr.InvalidRequest
			}
			return describedProducers(request, func(string, int32) ([]producer.Producer, *kerr.Error) { return nil, refusal })
		}),
	}
}

// describedProducerBytes is one producer of an answer, in memory and encoded.
const describedProducerBytes = 96

func (c *Coordinators) describeProducers(r *codec.Request, request *kmsg.DescribeProducersRequest) {
	r.Respond(describedProducers(request, func(name string, partition int32) ([]producer.Producer, *kerr.Error) {
		if meta.ValidateTopicName(name) != nil {
			return nil, kerr.InvalidTopicException
		}
		if !c.allowed(r, auth.OperationRead, auth.ResourceTopic, name) {
			return nil, kerr.TopicAuthorizationFailed
		}
		topic := c.topics.Topic(name)
		if topic == nil {
			return nil, kerr.UnknownTopicOrPartition
		}
		log, err := topic.Log(partition)
		if err != nil {
			return nil, err
		}
		if r.AnswerRefused() {
			return nil, nil
		}
		producers, stalled := log.Producers().TryList()
		if stalled != nil {
			return nil, kerr.NotLeaderForPartition // retriable, as for an append to a stalled volume
		}
		if !r.ReserveAnswerBytes(int64(len(producers)) * describedProducerBytes) {
			return nil, nil
		}
		return producers, nil
	}))
}

func describedProducers(request *kmsg.DescribeProducersRequest, find func(string, int32) ([]producer.Producer, *kerr.Error)) *kmsg.DescribeProducersResponse {
	response := kmsg.NewPtrDescribeProducersResponse()
	response.Topics = slices.Grow(response.Topics, len(request.Topics))
	for _, asked := range request.Topics {
		topic := kmsg.NewDescribeProducersResponseTopic()
		topic.Topic = asked.Topic
		topic.Partitions = slices.Grow(topic.Partitions, len(asked.Partitions))
		for _, index := range asked.Partitions {
			partition := kmsg.NewDescribeProducersResponseTopicPartition()
			partition.Partition = index
			producers, err := find(asked.Topic, index)
			if err != nil {
				partition.ErrorCode, partition.ErrorMessage = err.Code, &err.Description
			}
			slices.SortFunc(producers, func(a, b producer.Producer) int { return cmp.Compare(a.ID, b.ID) })
			for _, p := range producers {
				active := kmsg.NewDescribeProducersResponseTopicPartitionActiveProducer()
				active.ProducerID, active.ProducerEpoch, active.LastSequence, active.LastTimestamp = p.ID, int32(p.Epoch), p.LastSequence, p.LastTimestampMs
				active.CoordinatorEpoch, active.CurrentTxnStartOffset = p.CoordinatorEpoch, p.TxnFirstOffset
				partition.ActiveProducers = append(partition.ActiveProducers, active)
			}
			topic.Partitions = append(topic.Partitions, partition)
		}
		response.Topics = append(response.Topics, topic)
	}
	return response
}
