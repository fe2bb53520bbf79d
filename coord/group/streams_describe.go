package group

import (
	"slices"
	"strings"

	"kaas/coord"

	"github.com/twmb/franz-go/pkg/kmsg"
)

type describedSubtopology = kmsg.StreamsGroupDescribeResponseGroupTopologySubtopology

// DescribeStreamsGroup shows one streams group. The handler adds the authorized operations and checks
// that the client may see the topics. It must not modify the lists.
func (m *Machine) DescribeStreamsGroup(t *coord.Turn, id string, done func(*kmsg.StreamsGroupDescribeResponseGroup)) {
	if id == "" {
		done(DescribeStreamsError(id, codeInvalidGroupID))
		return
	}
	s, ok := lookup[*streamsGroup](m, id)
	if !ok {
		failed := DescribeStreamsError(id, codeGroupIDNotFound)
		failed.ErrorMessage = m.notOfType(id, typeStreams)
		done(failed)
		return
	}
	r := kmsg.NewStreamsGroupDescribeResponseGroup()
	r.Group, r.State, r.Epoch, r.AssignmentEpoch, r.AssignorName = id, s.state(), s.epoch, s.assignmentEpoch, kmsg.StringPtr(streamsAssignor)
	r.Topology = &kmsg.StreamsGroupDescribeResponseGroupTopology{Subtopologies: []describedSubtopology{}}
	if s.topology != nil {
		r.Topology.Epoch, r.Topology.Subtopologies = s.topology.Epoch, s.topology.describe()
	}
	for _, mem := range s.ordered() {
		r.Members = append(r.Members, s.describe(mem))
	}
	reply(t, done, &r, func(code int16) *kmsg.StreamsGroupDescribeResponseGroup { return DescribeStreamsError(id, code) })
}

// DescribeStreamsError is a group that cannot be shown.
func DescribeStreamsError(id string, code int16) *kmsg.StreamsGroupDescribeResponseGroup {
	r := kmsg.NewStreamsGroupDescribeResponseGroup()
	r.Group, r.ErrorCode = id, code
	return &r
}

// describe has the decided partition counts if the last heartbeat found the topology ready, and else
// those that the application sent.
func (t *streamsTopology) describe() []describedSubtopology {
	list := make([]describedSubtopology, 0, len(t.Subtopologies))
	if t.ready() {
		for _, sub := range t.configured.Subtopologies {
			list = append(list, describedSubtopology{
				SubtopologyID: sub.ID, SourceTopics: sub.Sources, RepartitionSinkTopics: sub.RepartitionSinks,
				StateChangelogTopics: sub.Changelogs, RepartitionSourceTopics: sub.RepartitionSources,
			})
		}
		return list
	}
	byName := func(topics []kmsg.TopicInfo) []kmsg.TopicInfo {
		return slices.SortedFunc(slices.Values(topics), func(a, b kmsg.TopicInfo) int { return strings.Compare(a.Topic, b.Topic) })
	}
	for i := range t.Subtopologies {
		sub := &t.Subtopologies[i]
		list = append(list, describedSubtopology{
			SubtopologyID: sub.SubtopologyID, SourceTopics: slices.Sorted(slices.Values(sub.SourceTopics)),
			RepartitionSinkTopics: slices.Sorted(slices.Values(sub.RepartitionSinkTopics)),
			StateChangelogTopics:  byName(sub.StateChangelogTopics), RepartitionSourceTopics: byName(sub.RepartitionSourceTopics),
		})
	}
	slices.SortFunc(list, func(a, b describedSubtopology) int { return strings.Compare(a.SubtopologyID, b.SubtopologyID) })
	return list
}

func (s *streamsGroup) describe(mem *streamsMember) kmsg.StreamsGroupDescribeResponseGroupMember {
	r, v := kmsg.NewStreamsGroupDescribeResponseGroupMember(), &mem.metadata
	r.MemberID, r.MemberEpoch, r.InstanceID, r.RackID = mem.id, mem.Epoch, v.InstanceID, v.RackID
	r.ClientID, r.ClientHost, r.TopologyEpoch, r.ProcessID = v.ClientID, v.ClientHost, v.TopologyEpoch, v.ProcessID
	r.TaskOffsets, r.TaskEndOffsets = mem.offsets, mem.endOffsets
	if v.Endpoint != nil {
		r.UserEndpoint = &kmsg.StreamsGroupDescribeResponseGroupMemberUserEndpoint{Host: v.Endpoint.Host, Port: v.Endpoint.Port}
	}
	for _, tag := range v.Tags {
		r.ClientTags = append(r.ClientTags, kmsg.StreamsGroupDescribeResponseGroupMemberClientTag{Key: tag.Key, Value: tag.Value})
	}
	r.Assignment.ActiveTasks, r.Assignment.StandbyTasks, r.Assignment.WarmupTasks = taskLists(mem.Assigned)
	r.TargetAssignment.ActiveTasks, r.TargetAssignment.StandbyTasks, r.TargetAssignment.WarmupTasks = taskLists(s.targets[mem.id])
	return r
}
