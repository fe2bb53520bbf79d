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

// topologyDescriptionNotStored is the status of a group for which no description was stored.
const topologyDescriptionNotStored = 1

// StreamsGroupDescribe (key 89), v0 and v1 (KIP-1071).
//
//   - It needs Group Describe, and Topic Describe for each topic of the group's topology.
//   - A group that does not exist or has another type gets GROUP_ID_NOT_FOUND.
//   - v1 adds the assignor's name, and the topology description, which is never stored (see key 93).
func (c *Coordinators) streamsGroupDescribeAPI() codec.API {
	return codec.API{
		Key: 89, Name: "StreamsGroupDescribe", MinVersion: 0, MaxVersion: 1, Class: codec.TwoPhase, Handle: codec.Decoded(c.streamsGroupDescribe),
		Refuse: refuseEachRead(func(request *kmsg.StreamsGroupDescribeRequest, code int16) kmsg.Response {
			response := kmsg.NewPtrStreamsGroupDescribeResponse()
			response.Groups = slices.Grow(response.Groups, len(request.Groups))
			for _, id := range request.Groups {
				response.Groups = append(response.Groups, *group.DescribeStreamsError(id, code))
			}
			return response
		}),
	}
}

func (c *Coordinators) streamsGroupDescribe(r *codec.Request, request *kmsg.StreamsGroupDescribeRequest) {
	session := *r.Session // read here, on the loop that owns it
	response := kmsg.NewPtrStreamsGroupDescribeResponse()
	response.Groups = make([]kmsg.StreamsGroupDescribeResponseGroup, len(request.Groups))
	all := newGather(len(request.Groups), func() { r.Respond(response) })
	for i, id := range request.Groups {
		done := func(described *kmsg.StreamsGroupDescribeResponseGroup) {
			if described.ErrorCode == 0 && !c.describesTopology(&session, described.Topology) {
				described = group.DescribeStreamsError(id, kerr.TopicAuthorizationFailed.Code)
				described.ErrorMessage = kmsg.StringPtr("The group's topology has topics that the client may not describe.")
			}
			if described.ErrorCode == 0 && request.IncludeAuthorizedOperations {
				described.AuthorizedOperations = auth.AuthorizedOperations(c.authorizer, session.Principal, session.RemoteHost, auth.ResourceGroup, id)
			}
			if described.ErrorCode == 0 && request.IncludeTopologyDescription {
				described.TopologyDescriptionStatus = topologyDescriptionNotStored
			}
			all.part(func() { response.Groups[i] = *described })
		}
		if !c.groupAllowed(r, auth.OperationDescribe, id) {
			done(group.DescribeStreamsError(id, kerr.GroupAuthorizationFailed.Code))
			continue
		}
		c.submitRead(r, id,
			func(m *group.Machine, t *coord.Turn) { m.DescribeStreamsGroup(t, id, coord.Once(t, done)) },
			func(code int16) { done(group.DescribeStreamsError(id, code)) })
	}
}

// describesTopology reports whether the client may see every topic of the topology.
func (c *Coordinators) describesTopology(s *codec.Session, topology *kmsg.StreamsGroupDescribeResponseGroupTopology) bool {
	hidden := func(name string) bool {
		return !c.authorizer.Authorize(s.Principal, s.RemoteHost, auth.OperationDescribe, auth.ResourceTopic, name)
	}
	hiddenInternal := func(topic kmsg.TopicInfo) bool { return hidden(topic.Topic) }
	for i := range topology.Subtopologies {
		sub := &topology.Subtopologies[i]
		if slices.ContainsFunc(sub.SourceTopics, hidden) || slices.ContainsFunc(sub.RepartitionSinkTopics, hidden) ||
			slices.ContainsFunc(sub.RepartitionSourceTopics, hiddenInternal) || slices.ContainsFunc(sub.StateChangelogTopics, hiddenInternal) {
			return false
		}
	}
	return true
}
