package admin

import (
	"cmp"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/auth"
	"kaas/cluster/assignment"
	"kaas/codec"
	"kaas/kube/rules"
	"kaas/meta"
)

// DescribeQuorum, key 55, v0 to v2 (KIP-595).
//
// kaas has no KRaft quorum, but health checks and UIs ask this for the controller. The controller is
// shown as the leader, and every broker as a voter, since each may become the controller. The high
// watermark is the version of the assignment log. All brokers share that log, so none lags.
//
//	v1     fetch and catch-up timestamps (KIP-836)
//	v2     error messages, directory ids and the nodes' listeners (KIP-853)
func (a *Admin) describeQuorumAPI() codec.API {
	return codec.API{
		Key: 55, Name: "DescribeQuorum", MinVersion: 0, MaxVersion: 2, Class: codec.Pool,
		Handle: codec.Decoded(a.describeQuorum), Refuse: refusing(refuseDescribeQuorum),
		Note: "names the controller as the leader, and all brokers as voters",
	}
}

func refuseDescribeQuorum(_ *kmsg.DescribeQuorumRequest, response *kmsg.DescribeQuorumResponse, errorCode int16, _ int32) {
	response.ErrorCode = errorCode
}

func (a *Admin) describeQuorum(r *codec.Request, request *kmsg.DescribeQuorumRequest) {
	response := request.ResponseKind().(*kmsg.DescribeQuorumResponse)
	response.ErrorMessage = new("")
	switch topics := request.Topics; {
	case !a.allowedCluster(r, auth.OperationDescribe):
		response.ErrorCode, response.ErrorMessage = kerr.ClusterAuthorizationFailed.Code, new("Cluster authorization failed.")
	case len(topics) == 1 && topics[0].Topic == rules.MetadataTopicName && len(topics[0].Partitions) == 1 && topics[0].Partitions[0].Partition == 0:
		image := a.Images.Load()
		response.Topics = []kmsg.DescribeQuorumResponseTopic{{Topic: rules.MetadataTopicName, Partitions: []kmsg.DescribeQuorumResponseTopicPartition{a.quorum(image)}}}
		response.Nodes = quorumNodes(r.Session, image)
	default:
		for _, topic := range topics {
			answer := kmsg.DescribeQuorumResponseTopic{Topic: topic.Topic}
			for _, partition := range topic.Partitions {
				answer.Partitions = append(answer.Partitions, kmsg.DescribeQuorumResponseTopicPartition{
					Partition: partition.Partition, ErrorCode: kerr.UnknownTopicOrPartition.Code, ErrorMessage: &kerr.UnknownTopicOrPartition.Description,
				})
			}
			response.Topics = append(response.Topics, answer)
		}
	}
	r.Respond(response)
}

func (a *Admin) quorum(image *meta.Image) kmsg.DescribeQuorumResponseTopicPartition {
	quorum := kmsg.DescribeQuorumResponseTopicPartition{ErrorMessage: new("")}
	quorum.LeaderID, quorum.LeaderEpoch, quorum.HighWatermark = a.placement().controller(image)
	now, led := a.Clock().UnixMilli(), false
	for _, broker := range image.Brokers {
		led = led || broker.ID == quorum.LeaderID
		quorum.CurrentVoters = append(quorum.CurrentVoters, kmsg.DescribeQuorumResponseTopicPartitionReplicaState{
			ReplicaID: broker.ID, LogEndOffset: quorum.HighWatermark, LastFetchTimestamp: now, LastCaughtUpTimestamp: now,
		})
	}
	if !led {
		return kmsg.DescribeQuorumResponseTopicPartition{
			ErrorCode: kerr.NotLeaderForPartition.Code, ErrorMessage: new("No broker is the controller at present."), LeaderID: assignment.NoNode,
		}
	}
	return quorum
}

// quorumNodes gives the addresses on the request's listener, as Metadata does.
func quorumNodes(session *codec.Session, image *meta.Image) (nodes []kmsg.DescribeQuorumResponseNode) {
	for _, broker := range image.Brokers {
		endpoint, ok := broker.Endpoints[session.Listener]
		if broker.ID == image.NodeID {
			endpoint, ok = meta.Endpoint{Host: cmp.Or(endpoint.Host, session.LocalHost), Port: cmp.Or(endpoint.Port, session.LocalPort)}, true
		}
		if ok {
			listener := kmsg.DescribeQuorumResponseNodeListener{Name: session.Listener, Host: endpoint.Host, Port: uint16(endpoint.Port)}
			nodes = append(nodes, kmsg.DescribeQuorumResponseNode{NodeID: broker.ID, Listeners: []kmsg.DescribeQuorumResponseNodeListener{listener}})
		}
	}
	return nodes
}
