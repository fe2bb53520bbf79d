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

// ShareGroupDescribe (key 77), v1 (KIP-932).
//
//   - Group Describe for each, and Topic Describe for each topic that is assigned in it. Otherwise it is
//     TOPIC_AUTHORIZATION_FAILED without members.
//   - A group that does not exist or has another type is GROUP_ID_NOT_FOUND.
func (c *Coordinators) shareGroupDescribeAPI() codec.API {
	return codec.API{
		Key: 77, Name: "ShareGroupDescribe", MinVersion: 1, MaxVersion: 1, Class: codec.TwoPhase, Handle: codec.Decoded(c.shareGroupDescribe),
		Refuse: refuseEachRead(func(request *kmsg.ShareGroupDescribeRequest, code int16) kmsg.Response {
			response := kmsg.NewPtrShareGroupDescribeResponse()
			response.Groups = slices.Grow(response.Groups, len(request.GroupIDs))
			for _, id := range request.GroupIDs {
				response.Groups = append(response.Groups, *describeShareError(id, code))
			}
			return response
		}),
	}
}

func describeShareError(id string, code int16) *kmsg.ShareGroupDescribeResponseGroup {
	failed := kmsg.NewShareGroupDescribeResponseGroup()
	failed.GroupID, failed.ErrorCode = id, code
	return &failed
}

func (c *Coordinators) shareGroupDescribe(r *codec.Request, request *kmsg.ShareGroupDescribeRequest) {
	session := *r.Session // read here, on the loop that owns it
	response := kmsg.NewPtrShareGroupDescribeResponse()
	response.Groups = make([]kmsg.ShareGroupDescribeResponseGroup, len(request.GroupIDs))
	all := newGather(len(request.GroupIDs), func() { r.Respond(response) })
	for i, id := range request.GroupIDs {
		done := func(described *kmsg.ShareGroupDescribeResponseGroup) {
			if !c.describesShareTopics(&session, described) {
				described = describeShareError(id, kerr.TopicAuthorizationFailed.Code)
			}
			if request.IncludeAuthorizedOperations && described.ErrorCode == 0 {
				described.AuthorizedOperations = auth.AuthorizedOperations(c.authorizer, session.Principal, session.RemoteHost, auth.ResourceGroup, id)
			}
			all.part(func() { response.Groups[i] = *described })
		}
		failed := func(code int16) { done(describeShareError(id, code)) }
		switch {
		case !c.groupAllowed(r, auth.OperationDescribe, id):
			failed(kerr.GroupAuthorizationFailed.Code)
		case id == "":
			failed(kerr.InvalidGroupID.Code)
		default:
			c.submitRead(r, id, func(m *group.Machine, t *coord.Turn) { m.DescribeShareGroup(t, id, coord.Once(t, done)) }, failed)
		}
	}
}

func (c *Coordinators) describesShareTopics(s *codec.Session, described *kmsg.ShareGroupDescribeResponseGroup) bool {
	visible := c.topicVisibility(s)
	for i := range described.Members {
		for _, topic := range described.Members[i].Assignment.TopicPartitions {
			if !visible(topic.Topic) {
				return false
			}
		}
	}
	return true
}
