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

// ConsumerGroupDescribe (key 69), v0 and v1. Kafka:
// GroupMetadataManager.consumerGroupDescribe (KIP-848).
//
//   - Group Describe for each, and Topic Describe for each topic that is assigned in
//     it: else TOPIC_AUTHORIZATION_FAILED without members.
//   - A group that does not exist, or is a classic one, is GROUP_ID_NOT_FOUND.
//   - v1: the protocol that each member speaks (KIP-1099).
func (c *Coordinators) consumerGroupDescribeAPI() codec.API {
	return codec.API{
		Key: 69, Name: "ConsumerGroupDescribe", MinVersion: 0, MaxVersion: 1, Class: codec.TwoPhase, Handle: codec.Decoded(c.consumerGroupDescribe),
		Refuse: refuseEachRead(func(request *kmsg.ConsumerGroupDescribeRequest, code int16) kmsg.Response {
			response := kmsg.NewPtrConsumerGroupDescribeResponse()
			response.Groups = slices.Grow(response.Groups, len(request.Groups))
			for _, id := range request.Groups {
				response.Groups = append(response.Groups, *group.DescribeConsumerError(id, code))
			}
			return response
		}),
	}
}

func (c *Coordinators) consumerGroupDescribe(r *codec.Request, request *kmsg.ConsumerGroupDescribeRequest) {
	session := *r.Session // read here, on the loop that owns it
	operations := request.IncludeAuthorizedOperations
	response := kmsg.NewPtrConsumerGroupDescribeResponse()
	response.Groups = make([]kmsg.ConsumerGroupDescribeResponseGroup, len(request.Groups))
	all := newGather(len(request.Groups), func() { r.Respond(response) })
	for i, id := range request.Groups {
		done := func(described *kmsg.ConsumerGroupDescribeResponseGroup) {
			if described.ErrorCode == 0 && !c.describesTopics(&session, described) {
				described = group.DescribeConsumerError(id, kerr.TopicAuthorizationFailed.Code)
			}
			if operations && described.ErrorCode == 0 {
				described.AuthorizedOperations = auth.AuthorizedOperations(c.authorizer, session.Principal, session.RemoteHost, auth.ResourceGroup, id)
			}
			all.part(func() { response.Groups[i] = *described })
		}
		if !c.groupAllowed(r, auth.OperationDescribe, id) {
			done(group.DescribeConsumerError(id, kerr.GroupAuthorizationFailed.Code))
			continue
		}
		c.submitRead(r, id,
			func(m *group.Machine, t *coord.Turn) { m.DescribeConsumerGroup(t, id, coord.Once(t, done)) },
			func(code int16) { done(group.DescribeConsumerError(id, code)) })
	}
}

// describesTopics: the client may see every topic that is assigned in the group.
func (c *Coordinators) describesTopics(s *codec.Session, described *kmsg.ConsumerGroupDescribeResponseGroup) bool {
	visible := c.topicVisibility(s)
	for i := range described.Members {
		member := &described.Members[i]
		for _, list := range [][]kmsg.AssignmentTopicPartition{member.Assignment.TopicPartitions, member.TargetAssignment.TopicPartitions} {
			for j := range list {
				if !visible(list[j].Topic) {
					return false
				}
			}
		}
	}
	return true
}

// topicVisibility returns a function that asks the authorizer once for each topic.
func (c *Coordinators) topicVisibility(s *codec.Session) func(topic string) bool {
	asked := map[string]bool{}
	return func(name string) bool {
		if _, known := asked[name]; !known {
			asked[name] = c.authorizer.Authorize(s.Principal, s.RemoteHost, auth.OperationDescribe, auth.ResourceTopic, name)
		}
		return asked[name]
	}
}
