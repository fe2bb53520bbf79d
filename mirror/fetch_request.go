package mirror

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const fetchWithTopicIDs = 13

// fetchRequest is a Fetch in a version that can name all its topics. A source with
// inter.broker.protocol.version below 2.8 offers the versions with topic ids, but has no ids.
type fetchRequest struct {
	*kmsg.FetchRequest
	byName bool
}

// newFetchRequest has no partitions yet, and does not wait for records.
func newFetchRequest(positions []*position, sizeBytes int32) *fetchRequest {
	request := kmsg.NewPtrFetchRequest()
	request.MaxBytes, request.SessionEpoch = sizeBytes, noSessionEpoch
	return &fetchRequest{request, slices.ContainsFunc(positions, func(at *position) bool {
		return at.topicID == [16]byte{}
	})}
}

// MaxVersion implements kmsg.Request.
func (r *fetchRequest) MaxVersion() int16 {
	if r.byName {
		return fetchWithTopicIDs - 1
	}
	return r.FetchRequest.MaxVersion()
}

func (at *position) wish(limitBytes int32) wish {
	if at.last != nil {
		limitBytes = int32(at.last.SizeBytes())
	}
	return wish{at.offset, at.leaderEpoch, at.lastEpoch, limitBytes}
}

func (r *fetchRequest) add(at *position, w wish) {
	if n := len(r.Topics); n == 0 || r.Topics[n-1].Topic != at.log.Topic {
		r.Topics = append(r.Topics, kmsg.FetchRequestTopic{Topic: at.log.Topic, TopicID: at.topicID})
	}
	asked := kmsg.NewFetchRequestTopicPartition()
	asked.Partition, asked.CurrentLeaderEpoch = at.log.ID, w.leaderEpoch
	asked.FetchOffset, asked.LastFetchedEpoch, asked.PartitionMaxBytes = w.offset, w.lastEpoch, w.sizeBytes
	topic := &r.Topics[len(r.Topics)-1]
	topic.Partitions = append(topic.Partitions, asked)
}

// match gives each position its part of the response, and returns the size of all batches.
func match(positions []*position, response *kmsg.FetchResponse) (sizeBytes int) {
	type key struct {
		topic string
		id    [16]byte
		index int32
	}
	keyOf := func(topic string, id [16]byte, index int32) key {
		if response.Version >= fetchWithTopicIDs {
			return key{id: id, index: index}
		}
		return key{topic: topic, index: index}
	}
	parts := make(map[key]*kmsg.FetchResponseTopicPartition, len(positions))
	for _, t := range response.Topics {
		for i := range t.Partitions {
			parts[keyOf(t.Topic, t.TopicID, t.Partitions[i].Partition)] = &t.Partitions[i]
			sizeBytes += len(t.Partitions[i].RecordBatches)
		}
	}
	for _, at := range positions {
		at.got = parts[keyOf(at.log.Topic, at.topicID, at.log.ID)]
	}
	return sizeBytes
}
