package coordinators

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/auth"
	"kaas/codec"
	"kaas/coord"
	"kaas/coord/group"
)

// OffsetDelete (key 47), v0. Kafka: OffsetMetadataManager.deleteOffsets.
//
//   - Group Delete for the group, Topic Read for each topic. Offsets of a topic that
//     the group subscribes to are GROUP_SUBSCRIBED_TO_TOPIC; a group with members that
//     are no consumers is NON_EMPTY_GROUP. An offset that is not there is deleted.
func (c *Coordinators) offsetDeleteAPI() codec.API {
	return codec.API{
		Key: 47, Name: "OffsetDelete", MinVersion: 0, MaxVersion: 0, Class: codec.TwoPhase, Handle: codec.Decoded(c.offsetDelete),
		Refuse: refuseWith(func() kmsg.Response { return offsetDeleteError(refusedCode) }),
	}
}

func (c *Coordinators) offsetDelete(r *codec.Request, request *kmsg.OffsetDeleteRequest) {
	if !c.groupAllowed(r, auth.OperationDelete, request.Group) {
		r.Respond(offsetDeleteError(kerr.GroupAuthorizationFailed.Code))
		return
	}
	request.Topics = slices.DeleteFunc(request.Topics, func(t kmsg.OffsetDeleteRequestTopic) bool {
		return len(t.Partitions) == 0 && leftOut(c.offsetTopic(r, false, t.Topic, [16]byte{}, auth.OperationRead))
	})
	response := kmsg.NewPtrOffsetDeleteResponse()
	response.Topics = make([]kmsg.OffsetDeleteResponseTopic, len(request.Topics))
	valid := *request
	valid.Topics = nil
	var places []*int16
	for i := range request.Topics {
		asked, answer := &request.Topics[i], &response.Topics[i]
		answer.Topic = asked.Topic
		answer.Partitions = make([]kmsg.OffsetDeleteResponseTopicPartition, len(asked.Partitions))
		topic, code := c.offsetTopic(r, false, asked.Topic, [16]byte{}, auth.OperationRead)
		accepted := kmsg.OffsetDeleteRequestTopic{Topic: asked.Topic}
		for j := range asked.Partitions {
			place := &answer.Partitions[j].ErrorCode
			answer.Partitions[j].Partition, *place = asked.Partitions[j].Partition, code
			if code != 0 {
				continue
			}
			if err := c.checkOffsetPartition(topic, asked.Partitions[j].Partition); err != nil {
				*place = err.Code
				continue
			}
			accepted.Partitions = append(accepted.Partitions, asked.Partitions[j])
			places = append(places, place)
		}
		if len(accepted.Partitions) > 0 {
			valid.Topics = append(valid.Topics, accepted)
		}
	}
	if request.Group == "" {
		r.Respond(offsetDeleteError(kerr.InvalidGroupID.Code))
		return
	}
	c.groups.submit(request.Group,
		func(m *group.Machine, t *coord.Turn) {
			m.OffsetDelete(t, &valid, coord.Once(t, func(done *kmsg.OffsetDeleteResponse) {
				if done.ErrorCode != 0 {
					r.Respond(offsetDeleteError(done.ErrorCode))
					return
				}
				next, deleted := 0, 0
				for i := range done.Topics {
					for j := range done.Topics[i].Partitions {
						*places[next] = done.Topics[i].Partitions[j].ErrorCode
						if *places[next] == 0 {
							deleted++
						}
						next++
					}
				}
				if deleted > 0 { // a group may consist of nothing else
					c.logger.Info("a request deleted offsets of a group", "group", request.Group, "partitions", deleted, r.Caller())
				}
				r.Respond(response)
			}))
		},
		func(code int16) { r.Respond(offsetDeleteError(code)) })
}

func offsetDeleteError(code int16) *kmsg.OffsetDeleteResponse {
	response := kmsg.NewPtrOffsetDeleteResponse()
	response.ErrorCode = code
	return response
}
