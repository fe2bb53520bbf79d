package coordinators

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/auth"
	"kaas/codec"
	"kaas/coord"
	"kaas/coord/group"
)

// ShareGroupHeartbeat (key 76), v1 (KIP-932).
//
//   - Group Read, and Topic Describe for each subscribed name.
//   - Member epoch 0 joins and -1 leaves. Members make their ids themselves.
//   - The assignment is in the response when the request has a subscription or the assignment has
//     changed. A partition is assigned once the share coordinator has initialized its state.
func (c *Coordinators) shareGroupHeartbeatAPI() codec.API {
	return codec.API{
		Key: 76, Name: "ShareGroupHeartbeat", MinVersion: 1, MaxVersion: 1, Class: codec.TwoPhase, Handle: codec.Decoded(c.shareGroupHeartbeat),
		Refuse: refuseWith(func() kmsg.Response { return &kmsg.ShareGroupHeartbeatResponse{ErrorCode: refusedCode} }),
		Note:   "share groups of KIP-932; assignor simple",
	}
}

func (c *Coordinators) shareGroupHeartbeat(r *codec.Request, request *kmsg.ShareGroupHeartbeatRequest) {
	failed := func(code int16) { r.Respond(&kmsg.ShareGroupHeartbeatResponse{ErrorCode: code}) }
	if !c.groupAllowed(r, auth.OperationRead, request.GroupID) {
		failed(kerr.GroupAuthorizationFailed.Code)
		return
	}
	if message := c.checkSubscription(r, request.SubscribedTopicNames); message != "" {
		r.Respond(&kmsg.ShareGroupHeartbeatResponse{ErrorCode: kerr.TopicAuthorizationFailed.Code, ErrorMessage: &message})
		return
	}
	client := groupClient(r)
	brief := func(m *group.Machine, t *coord.Turn) bool { return m.IsBriefShareHeartbeat(t, request) }
	c.submitSmall(r, request.GroupID, brief, func(m *group.Machine, t *coord.Turn) {
		m.ShareHeartbeat(t, client, request, coord.Once(t, func(response *kmsg.ShareGroupHeartbeatResponse) { r.Respond(response) }))
	}, failed)
}
