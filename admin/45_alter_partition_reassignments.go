package admin

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/auth"
	"kaas/codec"
	"kaas/meta"
)

// AlterPartitionReassignments, key 45, v0 to v1 (KIP-455).
//
// In cluster mode a partition moves to its one new replica and is pinned there. The response does not
// wait for the move. Otherwise the only assignment is the one in force, which succeeds and changes
// nothing. Bad replica lists are refused with Kafka's messages.
//
//	v1     allow_replication_factor_change; more than one replica is refused either way
func (a *Admin) alterPartitionReassignmentsAPI() codec.API {
	return codec.API{
		Key: 45, Name: "AlterPartitionReassignments", MinVersion: 0, MaxVersion: 1, Class: codec.Pool,
		Handle: codec.Decoded(a.alterPartitionReassignments), Refuse: refusing(refuseAlterPartitionReassignments),
		Note: "moves leadership in cluster mode; one replica per partition",
	}
}

func refuseAlterPartitionReassignments(_ *kmsg.AlterPartitionAssignmentsRequest, response *kmsg.AlterPartitionAssignmentsResponse, errorCode int16, throttleMs int32) {
	response.ThrottleMillis, response.ErrorCode = throttleMs, errorCode
}

func (a *Admin) alterPartitionReassignments(r *codec.Request, request *kmsg.AlterPartitionAssignmentsRequest) {
	response := request.ResponseKind().(*kmsg.AlterPartitionAssignmentsResponse)
	response.AllowReplicationFactorChange = request.AllowReplicationFactorChange
	if !a.allowedCluster(r, auth.OperationAlter) {
		denied := fail(kerr.ClusterAuthorizationFailed, clusterDenied)
		response.ErrorCode, response.ErrorMessage = denied.code.Code, &denied.message
		response.Topics = eachReassignment(request, func(string, *kmsg.AlterPartitionAssignmentsRequestTopicPartition) *failure { return denied })
		r.Respond(response)
		return
	}
	image := a.Images.Load()
	whole := a.placement().move(r, request.TimeoutMillis, func(move mover) {
		response.Topics = eachReassignment(request, func(name string, partition *kmsg.AlterPartitionAssignmentsRequestTopicPartition) *failure {
			if problem := checkReassignment(image, name, partition, r.Version == 0 || request.AllowReplicationFactorChange); problem != nil {
				return problem
			}
			return move(image.Topic(name), partition.Partition, partition.Replicas)
		})
	})
	if whole != nil {
		response.Topics, response.ErrorCode, response.ErrorMessage = nil, whole.code.Code, &whole.message
	}
	r.Respond(response)
}

func eachReassignment(request *kmsg.AlterPartitionAssignmentsRequest, do func(string, *kmsg.AlterPartitionAssignmentsRequestTopicPartition) *failure) (answers []kmsg.AlterPartitionAssignmentsResponseTopic) {
	for i := range request.Topics {
		topic := &request.Topics[i]
		answer := kmsg.NewAlterPartitionAssignmentsResponseTopic()
		answer.Topic = topic.Topic
		for j := range topic.Partitions {
			partition := &topic.Partitions[j]
			one := kmsg.NewAlterPartitionAssignmentsResponseTopicPartition()
			one.Partition = partition.Partition
			if problem := do(topic.Topic, partition); problem != nil {
				one.ErrorCode = problem.code.Code
				if problem.message != "" {
					one.ErrorMessage = &problem.message
				}
			}
			answer.Partitions = append(answer.Partitions, one)
		}
		answers = append(answers, answer)
	}
	return answers
}

func checkReassignment(image *meta.Image, name string, partition *kmsg.AlterPartitionAssignmentsRequestTopicPartition, mayChangeFactor bool) *failure {
	topic := image.Topic(name)
	switch {
	case topic == nil:
		return fail(kerr.UnknownTopicOrPartition, "Unable to find a topic named %s.", name)
	case partition.Partition < 0 || int(partition.Partition) >= len(topic.Partitions):
		return fail(kerr.UnknownTopicOrPartition, "Unable to find partition %s:%d.", name, partition.Partition)
	case partition.Replicas == nil:
		return nil
	}
	switch problem := checkReplicas(image, partition.Replicas, -1); {
	case problem != nil || len(partition.Replicas) == 1:
		return problem
	case !mayChangeFactor:
		return fail(kerr.InvalidReplicationFactor, "The replication factor is changed from 1 to %d", len(partition.Replicas))
	default:
		return fail(kerr.InvalidReplicaAssignment, "The manual partition assignment has %d replicas, but kaas keeps one copy of a partition on the shared volume. Name only its leader.", len(partition.Replicas))
	}
}
