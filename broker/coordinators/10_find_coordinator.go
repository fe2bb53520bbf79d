package coordinators

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/auth"
	"kaas/codec"
	"kaas/coord"
	"kaas/meta"
)

// FindCoordinator (key 10), v0 to v6. Kafka: KafkaApis.handleFindCoordinatorRequest.
//
//   - v0: groups only; v1: key types, throttle time, message; v4: many keys in one
//     request (KIP-699), one answer each; v6: share keys (KIP-932).
//   - The internal topic of the key type is created at first need. Kafka answers
//     COORDINATOR_NOT_AVAILABLE until it is there; here the reply waits for it on
//     the worker pool, for as long as the broker's autoCreator waits.
//   - The coordinator's address is on the listener that the client came by.
//   - Share keys are for brokers, and need ClusterAction.
//   - Error messages as Kafka 4.4 writes them: up to v3 the error's own, also the
//     word NONE for success; from v4 the empty string, except for an unknown key type
//     and a denied share key.

// Key types (Kafka: CoordinatorType).
const (
	coordinatorGroup       = int8(0)
	coordinatorTransaction = int8(1)
	coordinatorShare       = int8(2)
)

func (c *Coordinators) findCoordinatorAPI() codec.API {
	return codec.API{
		Key: 10, Name: "FindCoordinator", MinVersion: 0, MaxVersion: 6, Class: codec.TwoPhase,
		Handle: c.offLoopWhenLarge(codec.Decoded(c.findCoordinator)),
		Refuse: refuseEach(func(request *kmsg.FindCoordinatorRequest) kmsg.Response {
			response := kmsg.NewPtrFindCoordinatorResponse()
			response.ErrorCode, response.NodeID, response.Port = kerr.CoordinatorNotAvailable.Code, -1, -1
			for _, key := range request.CoordinatorKeys {
				coordinator := kmsg.NewFindCoordinatorResponseCoordinator()
				coordinator.Key, coordinator.NodeID, coordinator.Port, coordinator.ErrorCode = key, -1, -1, kerr.CoordinatorNotAvailable.Code
				response.Coordinators = append(response.Coordinators, coordinator)
			}
			return response
		}),
		Note: "group, transaction and share keys, batches",
	}
}

func (c *Coordinators) findCoordinator(r *codec.Request, request *kmsg.FindCoordinatorRequest) {
	if request.Version < 4 {
		request.CoordinatorKeys = []string{request.CoordinatorKey}
	}
	k := c.kindOfKeyType[request.CoordinatorType]
	if k != nil && c.images.Load().Topic(k.topic) == nil &&
		slices.ContainsFunc(request.CoordinatorKeys, func(key string) bool { return k.checkKey(r, key) == nil }) &&
		c.submitWork(func() {
			c.createTopic(k.topic)
			r.Respond(c.findCoordinatorResponse(r, request))
		}) {
		return
	}
	r.Respond(c.findCoordinatorResponse(r, request))
}

// needsDescribe is the checkKey of a kind whose keys name resources of this type.
func (c *Coordinators) needsDescribe(resource auth.ResourceType, denied *kerr.Error) func(*codec.Request, string) *kerr.Error {
	return func(r *codec.Request, key string) *kerr.Error {
		if !c.allowed(r, auth.OperationDescribe, resource, key) {
			return denied
		}
		return nil
	}
}

func (c *Coordinators) findCoordinatorResponse(r *codec.Request, request *kmsg.FindCoordinatorRequest) *kmsg.FindCoordinatorResponse {
	response := kmsg.NewPtrFindCoordinatorResponse()
	response.Coordinators = slices.Grow(response.Coordinators, len(request.CoordinatorKeys))
	for _, key := range request.CoordinatorKeys {
		response.Coordinators = append(response.Coordinators, c.coordinatorOf(r, request.CoordinatorType, key))
	}
	if request.Version < 4 {
		first := &response.Coordinators[0]
		response.ErrorCode, response.NodeID, response.Host, response.Port = first.ErrorCode, first.NodeID, first.Host, first.Port
		message := "NONE"
		if err := kerr.TypedErrorForCode(first.ErrorCode); err != nil {
			message = err.Description
		}
		response.ErrorMessage = &message
	}
	return response
}

func (c *Coordinators) coordinatorOf(r *codec.Request, keyType int8, key string) kmsg.FindCoordinatorResponseCoordinator {
	coordinator := kmsg.NewFindCoordinatorResponseCoordinator()
	coordinator.Key, coordinator.NodeID, coordinator.Port = key, -1, -1
	message := ""
	coordinator.ErrorMessage = &message
	k, refused := c.kindOfKeyType[keyType], kerr.InvalidRequest
	if k != nil {
		refused = k.checkKey(r, key)
	}
	if refused != nil {
		coordinator.ErrorCode = refused.Code
		if keyType < coordinatorGroup || keyType > coordinatorShare || refused == kerr.ClusterAuthorizationFailed {
			message = refused.Description
		}
		return coordinator
	}
	node, endpoint, ok := c.coordinatorNode(r.Session, k.topic, key)
	if !ok {
		coordinator.ErrorCode = kerr.CoordinatorNotAvailable.Code
		return coordinator
	}
	coordinator.NodeID, coordinator.Host, coordinator.Port = node, endpoint.Host, endpoint.Port
	return coordinator
}

// coordinatorNode is the leader of the partition of the internal topic that the
// key hashes to.
func (c *Coordinators) coordinatorNode(session *codec.Session, topicName, key string) (node int32, endpoint meta.Endpoint, ok bool) {
	image := c.images.Load()
	topic := image.Topic(topicName)
	if topic == nil || len(topic.Partitions) == 0 {
		return 0, meta.Endpoint{}, false
	}
	leader := topic.Partitions[coord.PartitionFor(key, int32(len(topic.Partitions)))].Leader
	for i := range image.Brokers {
		if image.Brokers[i].ID == leader {
			endpoint, ok = c.endpoint(session, image, &image.Brokers[i])
			return leader, endpoint, ok
		}
	}
	return 0, meta.Endpoint{}, false
}
