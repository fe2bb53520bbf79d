package coordinators

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/auth"
	"kaas/codec"
	"kaas/coord"
	"kaas/coord/group"
)

// AlterShareGroupOffsets (key 91), v0 (KIP-932).
//
//   - Group Read, and Topic Read for each topic.
//   - A group with members is NON_EMPTY_GROUP. One that does not exist is made.
//   - A partition's delivery state is discarded. Start offset -1 leaves the start to share.auto.offset.reset.
func (c *Coordinators) alterShareGroupOffsetsAPI() codec.API {
	return codec.API{
		Key: 91, Name: "AlterShareGroupOffsets", MinVersion: 0, MaxVersion: 0, Class: codec.TwoPhase, Handle: codec.Decoded(c.alterShareGroupOffsets),
		Refuse: refuseWith(func() kmsg.Response {
			return &kmsg.AlterShareGroupOffsetsResponse{ErrorCode: refusedCode}
		}),
	}
}

func (c *Coordinators) alterShareGroupOffsets(r *codec.Request, request *kmsg.AlterShareGroupOffsetsRequest) {
	failed := func(code int16) { r.Respond(&kmsg.AlterShareGroupOffsetsResponse{ErrorCode: code}) }
	if !c.groupAllowed(r, auth.OperationRead, request.GroupID) {
		failed(kerr.GroupAuthorizationFailed.Code)
		return
	}
	var denied []kmsg.AlterShareGroupOffsetsResponseTopic
	allowed := request.Topics[:0]
	for _, asked := range request.Topics {
		if c.allowed(r, auth.OperationRead, auth.ResourceTopic, asked.Topic) {
			allowed = append(allowed, asked)
			continue
		}
		topic := kmsg.AlterShareGroupOffsetsResponseTopic{Topic: asked.Topic}
		for _, p := range asked.Partitions {
			topic.Partitions = append(topic.Partitions, kmsg.AlterShareGroupOffsetsResponseTopicPartition{Partition: p.Partition, ErrorCode: kerr.TopicAuthorizationFailed.Code})
		}
		denied = append(denied, topic)
	}
	request.Topics = allowed
	caller := r.Caller()
	c.groups.submit(request.GroupID, func(m *group.Machine, t *coord.Turn) {
		m.AlterShareOffsets(t, request, coord.Once(t, func(response *kmsg.AlterShareGroupOffsetsResponse) {
			if response.ErrorCode == 0 {
				c.logger.Info("a request altered offsets of a share group", "group", request.GroupID, "topics", len(allowed), caller)
				response.Topics = append(denied, response.Topics...)
			}
			r.Respond(response)
		}))
	}, failed)
}
