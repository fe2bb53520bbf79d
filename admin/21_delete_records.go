package admin

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/auth"
	"kaas/codec"
	"kaas/internal/limits"
	"kaas/logstore"
	"kaas/meta"
	"kaas/meta/config"
)

// DeleteRecords, key 21, v0 to v2 (KIP-107).
//
// The log start offset moves to the offset given, -1 is the high watermark.
// What was appended before counts, also where its commit is under way.
// Beyond the high watermark: OFFSET_OUT_OF_RANGE. Below the start: nothing
// changes. A topic without "delete" in its cleanup.policy: POLICY_VIOLATION.
// Segments that are covered are removed, the active one after a roll.
//
//	v2     flexible
//
// Checks: Kafka's KafkaApis.handleDeleteRecordsRequest and
// ReplicaManager.deleteRecords.
func (a *Admin) deleteRecordsAPI() codec.API {
	return codec.API{
		Key: 21, Name: "DeleteRecords", MinVersion: 0, MaxVersion: 2, Class: codec.Pool,
		Handle: codec.Decoded(a.deleteRecords), Refuse: refusing(refuseDeleteRecords),
		Note: "moves the log start offset",
	}
}

func refuseDeleteRecords(request *kmsg.DeleteRecordsRequest, response *kmsg.DeleteRecordsResponse, errorCode int16, throttleMs int32) {
	response.ThrottleMillis = throttleMs
	eachDeletion(request, response, func(string, *kmsg.DeleteRecordsRequestTopicPartition) (int64, *failure) {
		return -1, &failure{code: kerr.TypedErrorForCode(errorCode)}
	})
}

// eachDeletion fills in the response, one answer per partition: of several for
// one partition the last counts, as in Kafka's map.
func eachDeletion(request *kmsg.DeleteRecordsRequest, response *kmsg.DeleteRecordsResponse, do func(topic string, partition *kmsg.DeleteRecordsRequestTopicPartition) (int64, *failure)) {
	type named struct {
		topic     string
		partition int32
	}
	last := make(map[named]*kmsg.DeleteRecordsRequestTopicPartition)
	for i := range request.Topics {
		topic := &request.Topics[i]
		for j := range topic.Partitions {
			last[named{topic.Topic, topic.Partitions[j].Partition}] = &topic.Partitions[j]
		}
	}
	for i := range request.Topics {
		topic := &request.Topics[i]
		answer := kmsg.NewDeleteRecordsResponseTopic()
		answer.Topic = topic.Topic
		for j := range topic.Partitions {
			partition := &topic.Partitions[j]
			if last[named{topic.Topic, partition.Partition}] != partition {
				continue
			}
			result := kmsg.NewDeleteRecordsResponseTopicPartition()
			result.Partition = partition.Partition
			lowWatermark, problem := do(topic.Topic, partition)
			result.LowWatermark = lowWatermark
			if problem != nil {
				result.ErrorCode = problem.code.Code
			}
			answer.Partitions = append(answer.Partitions, result)
		}
		if len(answer.Partitions) > 0 || len(topic.Partitions) == 0 {
			response.Topics = append(response.Topics, answer)
		}
	}
}

func (a *Admin) deleteRecords(r *codec.Request, request *kmsg.DeleteRecordsRequest) {
	response := request.ResponseKind().(*kmsg.DeleteRecordsResponse)
	eachDeletion(request, response, func(topic string, partition *kmsg.DeleteRecordsRequestTopicPartition) (int64, *failure) {
		return a.deleteBefore(r, topic, partition)
	})
	r.Respond(response)
}

// awaitVisible returns when what stands below offset is visible, or after limits.ListOffsetsCommitWait. In Kafka it is with its append: who has
// produced with acks=1 may delete it at once.
func awaitVisible(log *logstore.Partition, offset int64) {
	if log.HighWatermark() >= offset {
		return
	}
	done := make(chan struct{})
	log.WhenCommitted(&logstore.Waiter{Offset: offset, Done: func(*logstore.Waiter, error) { close(done) }}) // a partition that failed says so below
	select {
	case <-done:
	case <-time.After(limits.ListOffsetsCommitWait):
	}
}

func (a *Admin) deleteBefore(r *codec.Request, name string, request *kmsg.DeleteRecordsRequestTopicPartition) (int64, *failure) {
	if !a.allowed(r, auth.OperationDelete, auth.ResourceTopic, name) {
		return -1, &failure{code: kerr.TopicAuthorizationFailed}
	}
	image := a.Images.Load()
	topic := image.Topic(name)
	state := image.Leadership(topic, request.Partition).State
	if state == meta.PartitionUnknown {
		return -1, &failure{code: kerr.UnknownTopicOrPartition}
	}
	log := a.Logs.Get(name, request.Partition)
	if state != meta.LedHere || log == nil || meta.UUID(log.TopicID) != topic.ID {
		return -1, &failure{code: kerr.NotLeaderForPartition}
	}
	inForce, err := config.ParseTopic(a.Config, topic.Config)
	if err != nil {
		return -1, a.asFailure(err)
	}
	if !inForce.CleanupDelete || a.Config.IsSchemasTopic(name) {
		return -1, &failure{code: kerr.PolicyViolation}
	}
	before := request.Offset
	switch end := log.LogEndOffset(); {
	case before == -1:
		awaitVisible(log, end)
	case before <= end:
		awaitVisible(log, before)
	}
	highWatermark := log.HighWatermark()
	if before == -1 {
		before = highWatermark
	}
	if before < 0 || before > highWatermark {
		return -1, &failure{code: kerr.OffsetOutOfRange}
	}
	lowWatermark, err := log.DeleteRecords(before)
	if err != nil {
		return -1, a.asFailure(err)
	}
	return lowWatermark, nil
}
