package broker

import (
	"errors"
	"math"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/auth"
	"kaas/codec"
	"kaas/logstore"
	"kaas/logstore/remotelog"
)

// OffsetForLeaderEpoch (key 23), v2 to v4: where an epoch ends in this log.
//
//	v3  replica id; -1 and -2 are consumers
//	v4  flexible
//
// For the partition's current epoch that is the log end, for an older one the
// start of the next epoch, for one that never was here the next lower one, for one
// before the first, also below -1, the start of that. A future epoch, and -1, are
// answered -1, -1 without an error. The epoch that the client
// believes to be current is fenced as in Fetch: 74, 75. Unlike Kafka a consumer
// is told no end above the high watermark: what lies between is not committed,
// and a crash may take it back.
//
// In a mirrored partition, an epoch ends behind the gap that follows it. Finding that
// reads the log, so such a request leaves the event loop.

const offsetForLeaderEpochKey = 23

func (b *Broker) offsetForLeaderEpochAPI() codec.API {
	return codec.API{Key: offsetForLeaderEpochKey, Name: "OffsetForLeaderEpoch", MinVersion: 2, MaxVersion: 4, Class: codec.TwoPhase,
		Handle: b.handleOffsetForLeaderEpoch}
}

func (b *Broker) handleOffsetForLeaderEpoch(request *codec.Request) {
	message := kmsg.NewPtrOffsetForLeaderEpochRequest()
	if err := request.Decode(message); err != nil {
		request.Fail(err)
		return
	}
	interruptFetches(request)
	if len(request.Body) <= offsetsInlineBytes {
		if response := b.offsetsForLeaderEpochs(request, message, false); response != nil {
			request.Respond(response)
			return
		}
	}
	b.onColdWorker(request, func() { request.Respond(b.offsetsForLeaderEpochs(request, message, true)) })
}

// offsetsForLeaderEpochs returns nil if it would have to block and may not.
func (b *Broker) offsetsForLeaderEpochs(request *codec.Request, message *kmsg.OffsetForLeaderEpochRequest, blocking bool) *kmsg.OffsetForLeaderEpochResponse {
	session := request.Session
	// A replica has ClusterAction, a consumer Describe on each topic; Kafka asks
	// for the first and falls back to the second.
	all := b.Authorizer.Authorize(session.Principal, session.RemoteHost, auth.OperationClusterAction, auth.ResourceCluster, auth.ClusterName)
	response := kmsg.NewPtrOffsetForLeaderEpochResponse()
	for i := range message.Topics {
		asked := &message.Topics[i]
		topic := kmsg.NewOffsetForLeaderEpochResponseTopic()
		topic.Topic = asked.Topic
		may := all || b.allowed(request, auth.OperationDescribe, auth.ResourceTopic, asked.Topic)
		for j := range asked.Partitions {
			answer, ok := b.offsetForLeaderEpoch(asked.Topic, &asked.Partitions[j], message.ReplicaID, may, blocking)
			if !ok {
				return nil
			}
			topic.Partitions = append(topic.Partitions, answer)
		}
		response.Topics = append(response.Topics, topic)
	}
	return response
}

func (b *Broker) offsetForLeaderEpoch(topic string, asked *kmsg.OffsetForLeaderEpochRequestTopicPartition,
	replicaID int32, may, blocking bool) (kmsg.OffsetForLeaderEpochResponseTopicPartition, bool) {
	answer := kmsg.NewOffsetForLeaderEpochResponseTopicPartition()
	answer.Partition, answer.LeaderEpoch, answer.EndOffset = asked.Partition, -1, -1
	if !may {
		answer.ErrorCode = kerr.TopicAuthorizationFailed.Code
		return answer, true
	}
	state, unknown := b.catalog.Partition(topic, asked.Partition)
	if unknown != nil {
		answer.ErrorCode = unknown.Code
		return answer, true
	}
	if err := checkLeaderEpoch(state.Log, asked.CurrentLeaderEpoch); err != nil {
		answer.ErrorCode = errorCode(err)
		return answer, true
	}
	epoch, epochEnd := endOffsetForEpoch(state.Log, asked.LeaderEpoch)
	end, err := state.Log.Mirrored().EndOfGap(epochEnd, !blocking)
	switch {
	case !blocking && errors.Is(err, logstore.ErrWouldBlock):
		return answer, false
	case remotelog.PendingOf(err) != nil, errors.Is(err, logstore.ErrOffsetOutOfRange):
		// The download has begun, or the log start has just moved. Clients ask again.
		answer.ErrorCode = kerr.OffsetNotAvailable.Code
		return answer, true
	case err != nil:
		answer.ErrorCode = b.readError(state, epochEnd, err).Code
		return answer, true
	}
	answer.LeaderEpoch, answer.EndOffset = epoch, end
	if replicaID < 0 && answer.EndOffset > state.Log.HighWatermark() {
		answer.EndOffset = state.Log.HighWatermark()
	}
	if end, beyond := endAtSource(state.Log, asked.LeaderEpoch); beyond {
		answer.LeaderEpoch, answer.EndOffset = asked.LeaderEpoch, end
	}
	return answer, true
}

// endAtSource reports whether the epoch may go on at the source of a copy, and how far. A consumer
// that has read further must wait for the copy, and would take its end for a truncation. The
// promotion begins a new epoch, so the consumer then asks again.
func endAtSource(log *logstore.Partition, epoch int32) (end int64, beyond bool) {
	if !log.ReadOnly() || epoch < 0 || epoch < log.Mirrored().RecordEpoch() {
		return 0, false
	}
	end, known := log.SourceEnd()
	if !known {
		return math.MaxInt64, true
	}
	return end, end > log.HighWatermark()
}

// endOffsetForEpoch is the largest epoch at or below the given one with its end,
// or the given one with the start of the first; -1, -1 for an epoch of the future
// and for none (Kafka: LeaderEpochFileCache.endOffsetFor).
func endOffsetForEpoch(log *logstore.Partition, epoch int32) (found int32, end int64) {
	switch current := log.LeaderEpoch(); {
	case epoch == -1 || epoch > current:
		return -1, -1
	case epoch == current:
		return epoch, log.LogEndOffset() // also of a log that nobody has written to
	}
	return log.Epochs().EndOffset(epoch)
}
