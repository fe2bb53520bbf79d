package group

import (
	"kaas/coord"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// These functions are for coord.Event.Brief. A heartbeat is brief if it concerns only its own member:
// it changes no subscription, and finds no topics to look up and no assignment to compute. They
// change nothing, and a wrong answer only costs time.

// IsBriefConsumerHeartbeat reports whether ConsumerHeartbeat will be brief.
func (m *Machine) IsBriefConsumerHeartbeat(t *coord.Turn, req *kmsg.ConsumerGroupHeartbeatRequest) bool {
	resubscribes := req.SubscribedTopicNames != nil || req.SubscribedTopicRegex != nil || req.ServerAssignor != nil
	c, ok := lookup[*consumerGroup](m, req.Group)
	if !ok || req.MemberEpoch <= epochJoin || resubscribes {
		return false
	}
	return c.seen.image == m.image() && len(c.regexes) == 0 && !c.seen.refused &&
		!c.assignmentDue(t, m.config.assignmentIntervalMs(c.id))
}

// IsBriefShareHeartbeat reports whether ShareHeartbeat will be brief.
func (m *Machine) IsBriefShareHeartbeat(t *coord.Turn, req *kmsg.ShareGroupHeartbeatRequest) bool {
	s, ok := lookup[*shareGroup](m, req.GroupID)
	if !ok || req.MemberEpoch <= epochJoin || req.SubscribedTopicNames != nil {
		return false
	}
	checksTargets := !s.targetsChecked && s.assignmentEpoch >= s.epoch
	return s.seen == m.image() && s.stateChecked && !checksTargets &&
		!s.assignmentDue(t, m.config.shareAssignmentIntervalMs(s.id))
}

// IsBriefStreamsHeartbeat reports whether StreamsHeartbeat will be brief.
func (m *Machine) IsBriefStreamsHeartbeat(t *coord.Turn, req *kmsg.StreamsGroupHeartbeatRequest) bool {
	changesMember := req.Topology != nil || req.ProcessID != nil || req.RackID != nil ||
		req.UserEndpoint != nil || req.ClientTags != nil || req.RebalanceTimeoutMillis != -1
	s, ok := lookup[*streamsGroup](m, req.Group)
	if !ok || req.MemberEpoch <= epochJoin || changesMember {
		return false
	}
	// A member with an endpoint may change the list of endpoints, and then gets all of it.
	mem := s.members[req.MemberID]
	if mem == nil || mem.metadata.Endpoint != nil {
		return false
	}
	buildsEndpoints := req.EndpointInformationEpoch != s.endpoints.epoch
	return s.topology != nil && s.topology.image == m.image() && !buildsEndpoints &&
		!s.assignmentDue(t, int64(m.config.streamsOf(s.id).AssignmentIntervalMs))
}
