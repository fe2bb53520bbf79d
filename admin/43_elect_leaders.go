package admin

import (
	"cmp"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/auth"
	"kaas/cluster/assignment"
	"kaas/codec"
	"kaas/meta"
)

// ElectLeaders, key 43, v0 to v2 (KIP-183, KIP-460).
//
// In cluster mode a preferred election moves a partition back to the broker that had it before a
// failover or a shutdown, and the response waits for that. An unclean election has nothing to choose
// from. One broker alone never needs an election. With null topics (all partitions), those that
// answer ELECTION_NOT_NEEDED are left out, as in Kafka.
//
//	v0     preferred election only, no error code of the whole reply
//	v1     election type
//	v2     flexible
func (a *Admin) electLeadersAPI() codec.API {
	return codec.API{
		Key: 43, Name: "ElectLeaders", MinVersion: 0, MaxVersion: 2, Class: codec.Pool,
		Handle: codec.Decoded(a.electLeaders), Refuse: codec.DecodedRefusal(refuseElectLeaders),
		Note: "moves partitions back to their preferred broker in cluster mode",
	}
}

func refuseElectLeaders(r *codec.Request, request *kmsg.ElectLeadersRequest, errorCode int16, throttleMs int32) {
	response := electedLeaders(request, func(string, int32) *failure { return &failure{code: kerr.TypedErrorForCode(errorCode)} })
	response.ThrottleMillis, response.ErrorCode = throttleMs, errorCode
	r.Respond(response)
}

func electedLeaders(request *kmsg.ElectLeadersRequest, result func(topic string, partition int32) *failure) *kmsg.ElectLeadersResponse {
	response := request.ResponseKind().(*kmsg.ElectLeadersResponse)
	for _, topic := range request.Topics {
		answer := kmsg.NewElectLeadersResponseTopic()
		answer.Topic = topic.Topic
		for _, partition := range topic.Partitions {
			one := kmsg.NewElectLeadersResponseTopicPartition()
			one.Partition = partition
			if problem := result(topic.Topic, partition); problem != nil {
				one.ErrorCode, one.ErrorMessage = problem.code.Code, &problem.message
			}
			answer.Partitions = append(answer.Partitions, one)
		}
		response.Topics = append(response.Topics, answer)
	}
	return response
}

func (a *Admin) electLeaders(r *codec.Request, request *kmsg.ElectLeadersRequest) {
	var whole *failure
	switch {
	case !a.allowedCluster(r, auth.OperationAlter):
		whole = fail(kerr.ClusterAuthorizationFailed, "Cluster authorization failed.")
	case request.ElectionType != 0 && request.ElectionType != 1:
		whole = fail(kerr.InvalidRequest, "Unknown election type %d", request.ElectionType)
	}
	if whole == nil {
		r.Respond(a.placement().elect(r, request, a.Images.Load()))
		return
	}
	response := electedLeaders(request, func(string, int32) *failure { return whole })
	response.ErrorCode = whole.code.Code
	r.Respond(response)
}

func electionResult(image *meta.Image, name string, partition int32) *failure {
	topic := image.Topic(name)
	switch state := image.Leadership(topic, partition).State; {
	case topic == nil:
		return fail(kerr.UnknownTopicOrPartition, "No such topic as %s", name)
	case state == meta.PartitionUnknown:
		return fail(kerr.UnknownTopicOrPartition, "No such partition as %s-%d", name, partition)
	case state == meta.PartitionOffline:
		return fail(kerr.EligibleLeadersNotAvailable, "The log of %s-%d can't be served; see the broker's log.", name, partition)
	}
	return fail(kerr.ElectionNotNeeded, "Leader election not needed for topic partition.")
}

func (a inCluster) elect(r *codec.Request, request *kmsg.ElectLeadersRequest, image *meta.Image) *kmsg.ElectLeadersResponse {
	all := request.Topics == nil
	if all {
		for _, topic := range image.Topics() {
			named := kmsg.ElectLeadersRequestTopic{Topic: topic.Name}
			for index := range int32(len(topic.Partitions)) {
				named.Partitions = append(named.Partitions, index)
			}
			request.Topics = append(request.Topics, named)
		}
	}
	ctx, cancel := a.writer.StoreContext(r, request.TimeoutMillis)
	defer cancel()
	results, moving := map[topicPartition]*failure{}, map[topicPartition]int32{}
	whole := a.changeAssignment(ctx, func(c *assignment.Change) {
		clear(moving)
		for _, topic := range request.Topics {
			for _, index := range topic.Partitions {
				key := topicPartition{topic.Topic, index}
				node, problem := elect(c, image, key, request.ElectionType == 0)
				if results[key] = problem; problem == nil {
					moving[key] = node
				}
			}
		}
	})
	a.await(ctx, func(image *meta.Image) bool {
		maps.DeleteFunc(moving, func(key topicPartition, node int32) bool {
			return image.Leadership(image.Topic(key.topic), key.partition).Leader == node
		})
		return len(moving) == 0 || whole != nil
	})
	for key, node := range moving {
		results[key] = fail(kerr.RequestTimedOut, "Partition %s-%d is still moving to broker %d.", key.topic, key.partition, node)
	}
	response := electedLeaders(request, func(topic string, index int32) *failure { return cmp.Or(whole, results[topicPartition{topic, index}]) })
	for i := range response.Topics {
		response.Topics[i].Partitions = slices.DeleteFunc(response.Topics[i].Partitions, func(p kmsg.ElectLeadersResponseTopicPartition) bool {
			return all && p.ErrorCode == kerr.ElectionNotNeeded.Code
		})
	}
	response.Topics = slices.DeleteFunc(response.Topics, func(t kmsg.ElectLeadersResponseTopic) bool { return all && len(t.Partitions) == 0 })
	return response
}

// elect sets the partition's Target and returns it, or says why there is no election.
func elect(c *assignment.Change, image *meta.Image, key topicPartition, preferred bool) (int32, *failure) {
	topic := image.Topic(key.topic)
	if !preferred || image.Leadership(topic, key.partition).State == meta.PartitionUnknown {
		return assignment.NoNode, electionResult(image, key.topic, key.partition)
	}
	p, ok := placed(c.State, topic.ID, key.partition)
	leader, to := c.Leader(p), c.OfNode(p.Preferred)
	available := ok && to != nil && to.Phase == assignment.Running && hasVolume(to, p)
	// Metadata shows the leader as the only replica, so a broker that is gone is missed only if a user chose it.
	switch {
	case ok && leader != nil && (leader.NodeID == p.Preferred || !available && !p.Pinned):
		return assignment.NoNode, fail(kerr.ElectionNotNeeded, "Leader election not needed for topic partition.")
	case !available:
		return assignment.NoNode, fail(kerr.PreferredLeaderNotAvailable, "The preferred leader was not available.")
	}
	p.Target = p.Preferred
	setPartition(c, topic.ID, key.partition, p)
	return p.Target, nil
}
