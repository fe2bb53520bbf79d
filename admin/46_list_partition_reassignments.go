package admin

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/auth"
	"kaas/cluster/assignment"
	"kaas/codec"
)

// ListPartitionReassignments, key 46, v0 (KIP-455).
//
// It lists the partitions that are on their way to the broker that a reassignment has named. Outside
// cluster mode there are none.
func (a *Admin) listPartitionReassignmentsAPI() codec.API {
	return codec.API{
		Key: 46, Name: "ListPartitionReassignments", MinVersion: 0, MaxVersion: 0, Class: codec.Pool,
		Handle: codec.Decoded(a.listPartitionReassignments), Refuse: refusing(refuseListPartitionReassignments),
		Note: "reassignments under way in cluster mode",
	}
}

func refuseListPartitionReassignments(_ *kmsg.ListPartitionReassignmentsRequest, response *kmsg.ListPartitionReassignmentsResponse, errorCode int16, throttleMs int32) {
	response.ThrottleMillis, response.ErrorCode = throttleMs, errorCode
}

func (a *Admin) listPartitionReassignments(r *codec.Request, request *kmsg.ListPartitionReassignmentsRequest) {
	response := request.ResponseKind().(*kmsg.ListPartitionReassignmentsResponse)
	if !a.allowedCluster(r, auth.OperationDescribe) {
		response.ErrorCode = kerr.ClusterAuthorizationFailed.Code
		response.ErrorMessage = kmsg.StringPtr("Cluster authorization failed.")
		for _, topic := range request.Topics { // Kafka echoes the request
			echo := kmsg.ListPartitionReassignmentsResponseTopic{Topic: topic.Topic}
			for _, partition := range topic.Partitions {
				echo.Partitions = append(echo.Partitions, kmsg.ListPartitionReassignmentsResponseTopicPartition{Partition: partition})
			}
			response.Topics = append(response.Topics, echo)
		}
	} else if topics, problem := a.placement().moving(r, request); problem != nil {
		response.ErrorCode, response.ErrorMessage = problem.code.Code, &problem.message
	} else {
		response.Topics = topics
	}
	r.Respond(response)
}

// moving reads the newest state, so that a client sees what it has asked of another broker. Null topics
// mean all topics.
func (a inCluster) moving(r *codec.Request, request *kmsg.ListPartitionReassignmentsRequest) (answers []kmsg.ListPartitionReassignmentsResponseTopic, _ *failure) {
	ctx, cancel := a.writer.StoreContext(r, request.TimeoutMillis)
	defer cancel()
	var state *assignment.State
	var err error
	if a.writer.CallStore(func() { state, err = a.Cluster.Log.Refresh(ctx) }); err != nil {
		return nil, a.assignmentFailure(err)
	}
	image, topics := a.Images.Load(), request.Topics
	wanted := map[topicPartition]bool{}
	for _, topic := range topics {
		for _, index := range topic.Partitions {
			wanted[topicPartition{topic.Topic, index}] = true
		}
	}
	for _, topic := range image.Topics() {
		answer := kmsg.ListPartitionReassignmentsResponseTopic{Topic: topic.Name}
		for index := range int32(len(topic.Partitions)) {
			if p, ok := placed(state, topic.ID, index); ok && reassigning(state, p) && (topics == nil || wanted[topicPartition{topic.Name, index}]) {
				from := holderNode(state, p)
				answer.Partitions = append(answer.Partitions, kmsg.ListPartitionReassignmentsResponseTopicPartition{
					Partition: index, Replicas: []int32{p.Target, from}, AddingReplicas: []int32{p.Target}, RemovingReplicas: []int32{from},
				})
			}
		}
		if len(answer.Partitions) > 0 {
			answers = append(answers, answer)
		}
	}
	return answers, nil
}
