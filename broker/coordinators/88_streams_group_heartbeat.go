package coordinators

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/auth"
	"kaas/codec"
	"kaas/coord"
	"kaas/coord/group"
)

// StreamsGroupHeartbeat (key 88), v0 and v1 (KIP-1071).
//
//   - It needs Group Read, and Topic Describe for each topic of the topology that a join sends.
//   - Member epoch 0 joins, -1 leaves, and -2 leaves for a while (static members). A join turns an
//     empty classic group into a streams group, with its offsets.
//   - Missing internal topics are created in the client's name, and the status says why one is not.
//   - v1 adds the acceptable recovery lag and the status MISSING_CLIENT_TAGS.
//   - The response leaves when what it tells is committed.
func (c *Coordinators) streamsGroupHeartbeatAPI() codec.API {
	return codec.API{
		Key: 88, Name: "StreamsGroupHeartbeat", MinVersion: 0, MaxVersion: 1, Class: codec.TwoPhase, Handle: codec.Decoded(c.streamsGroupHeartbeat),
		Refuse: refuseRead(func(code int16) kmsg.Response { return group.StreamsHeartbeatError(code, "") }),
		Note:   "streams protocol of KIP-1071; assignor sticky",
	}
}

func (c *Coordinators) streamsGroupHeartbeat(r *codec.Request, request *kmsg.StreamsGroupHeartbeatRequest) {
	if !c.groupAllowed(r, auth.OperationRead, request.Group) {
		r.Respond(group.StreamsHeartbeatError(kerr.GroupAuthorizationFailed.Code, ""))
		return
	}
	if code, message := c.checkTopologyTopics(r, request.Topology); code != 0 {
		r.Respond(group.StreamsHeartbeatError(code, message))
		return
	}
	client := groupClient(r)
	done := func(response *kmsg.StreamsGroupHeartbeatResponse, missing []kmsg.TopicInfo) {
		c.createInternalTopics(r, request.Group, missing, response)
		r.Respond(response)
	}
	// The endpoints grow with the group, so the response's memory is reserved. A member whose response
	// is refused asks again, as after a lost one.
	run := func(m *group.Machine, t *coord.Turn) { m.StreamsHeartbeat(t, client, request, coord.Once2(t, done)) }
	brief := func(m *group.Machine, t *coord.Turn) bool { return m.IsBriefStreamsHeartbeat(t, request) }
	failed := func(code int16) { r.Respond(group.StreamsHeartbeatError(code, "")) }
	c.submitSmall(r, request.Group, brief, reserving(r, run, failed), failed)
}

func (c *Coordinators) streamsConfig() group.StreamsConfig {
	b := c.config
	return group.StreamsConfig{
		SessionTimeoutMs: b.GroupStreamsSessionTimeoutMs, HeartbeatIntervalMs: b.GroupStreamsHeartbeatIntervalMs, AssignmentIntervalMs: b.GroupStreamsAssignmentIntervalMs,
		SessionTimeout:     group.Bounds{MinMs: b.GroupStreamsMinSessionTimeoutMs, MaxMs: b.GroupStreamsMaxSessionTimeoutMs},
		HeartbeatInterval:  group.Bounds{MinMs: b.GroupStreamsMinHeartbeatIntervalMs, MaxMs: b.GroupStreamsMaxHeartbeatIntervalMs},
		AssignmentInterval: group.Bounds{MinMs: b.GroupStreamsMinAssignmentIntervalMs, MaxMs: b.GroupStreamsMaxAssignmentIntervalMs},
		MaxSize:            b.GroupStreamsMaxSize, InitialRebalanceDelayMs: b.GroupStreamsInitialRebalanceDelayMs,
		StandbyReplicas: b.GroupStreamsNumStandbyReplicas, MaxStandbyReplicas: b.GroupStreamsMaxStandbyReplicas,
		TaskOffsetIntervalMs: b.GroupStreamsTaskOffsetIntervalMs, MinTaskOffsetIntervalMs: b.GroupStreamsMinTaskOffsetIntervalMs,
		AcceptableRecoveryLag: b.GroupStreamsAcceptableRecoveryLag, RackAwareTags: b.GroupStreamsRackAwareAssignmentTags,
	}
}
