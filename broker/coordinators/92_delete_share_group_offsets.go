package coordinators

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/auth"
	"kaas/codec"
	"kaas/coord"
	"kaas/coord/group"
)

// DeleteShareGroupOffsets (key 92), v0 (KIP-932).
//
//   - Group Delete, and Topic Read for each topic.
//   - A group with members is NON_EMPTY_GROUP, and an unknown one GROUP_ID_NOT_FOUND.
//   - A topic of which the group has no state is UNKNOWN_TOPIC_OR_PARTITION.
func (c *Coordinators) deleteShareGroupOffsetsAPI() codec.API {
	return codec.API{
		Key: 92, Name: "DeleteShareGroupOffsets", MinVersion: 0, MaxVersion: 0, Class: codec.TwoPhase, Handle: codec.Decoded(c.deleteShareGroupOffsets),
		Refuse: refuseWith(func() kmsg.Response {
			return &kmsg.DeleteShareGroupOffsetsResponse{ErrorCode: refusedCode}
		}),
	}
}

func (c *Coordinators) deleteShareGroupOffsets(r *codec.Request, request *kmsg.DeleteShareGroupOffsetsRequest) {
	failed := func(code int16) { r.Respond(&kmsg.DeleteShareGroupOffsetsResponse{ErrorCode: code}) }
	if !c.groupAllowed(r, auth.OperationDelete, request.GroupID) {
		failed(kerr.GroupAuthorizationFailed.Code)
		return
	}
	var denied []kmsg.DeleteShareGroupOffsetsResponseTopic
	allowed := request.Topics[:0]
	for _, asked := range request.Topics {
		if c.allowed(r, auth.OperationRead, auth.ResourceTopic, asked.Topic) {
			allowed = append(allowed, asked)
		} else {
			denied = append(denied, kmsg.DeleteShareGroupOffsetsResponseTopic{Topic: asked.Topic, ErrorCode: kerr.TopicAuthorizationFailed.Code})
		}
	}
	request.Topics = allowed
	caller := r.Caller()
	c.groups.submit(request.GroupID, func(m *group.Machine, t *coord.Turn) {
		m.DeleteShareOffsets(t, request, coord.Once(t, func(response *kmsg.DeleteShareGroupOffsetsResponse) {
			if response.ErrorCode == 0 {
				c.logger.Info("a request deleted offsets of a share group", "group", request.GroupID, "topics", len(allowed), caller)
				response.Topics = append(denied, response.Topics...)
			}
			r.Respond(response)
		}))
	}, failed)
}
