//go:build compat

package compat

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/internal/testkit/testutil"
)

const (
	streamsGroup  = "totals"
	streamsMember = "thread"
)

// writeStreamsGroup leaves a topology with both kinds of internal topics, a member with its tasks,
// and a committed offset.
func (b *instance) writeStreamsGroup() {
	join := streamsHeartbeat(0)
	join.RebalanceTimeoutMillis = 60_000
	join.ProcessID = new("process")
	join.UserEndpoint = &kmsg.StreamsGroupHeartbeatRequestUserEndpoint{Host: "localhost", Port: 7070}
	join.ClientTags = []kmsg.StreamsGroupHeartbeatRequestClientTag{{Key: "zone", Value: "a"}}
	join.ActiveTasks = []kmsg.TaskIDs{}
	join.StandbyTasks = []kmsg.TaskIDs{}
	join.WarmupTasks = []kmsg.TaskIDs{}
	join.Topology = &kmsg.StreamsGroupHeartbeatRequestTopology{
		Epoch: 3,
		Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{{
			SubtopologyID:         "read",
			SourceTopics:          []string{"orders"},
			RepartitionSinkTopics: []string{"totals-repartition"},
		}, {
			SubtopologyID:           "sum",
			RepartitionSourceTopics: []kmsg.TopicInfo{{Topic: "totals-repartition", NumPartitions: 1}},
			StateChangelogTopics: []kmsg.TopicInfo{{
				Topic:   "totals-changelog",
				Configs: []kmsg.TopicInfoConfig{{Key: "cleanup.policy", Value: "compact"}},
			}},
		}},
	}
	response := b.sendStreamsHeartbeat(join)
	testutil.Await(b.t, "the member has its tasks", func() bool {
		response = b.sendStreamsHeartbeat(streamsHeartbeat(response.MemberEpoch))
		return len(response.ActiveTasks) == len(join.Topology.Subtopologies)
	})
	b.commitAsStreamsMember(response.MemberEpoch)
}

// checkStreamsGroup requires that the member goes on in its epoch, without sending its topology again.
func (b *instance) checkStreamsGroup() {
	b.t.Helper()
	members := b.describeStreamsGroup().Members
	if len(members) != 1 {
		b.t.Fatalf("the streams group has the members %+v, want one", members)
	}
	epoch := members[0].MemberEpoch
	response := b.sendStreamsHeartbeat(streamsHeartbeat(epoch))
	if response.MemberEpoch != epoch || len(response.Status) > 0 {
		b.t.Errorf("a heartbeat in epoch %d got %+v", epoch, response)
	}
	b.commitAsStreamsMember(epoch)
}

func (b *instance) streamsGroupLines() (lines []string) {
	add := func(format string, arguments ...any) {
		lines = append(lines, "streams "+fmt.Sprintf(format, arguments...))
	}
	group := b.describeStreamsGroup()
	add("group %s epoch %d assignment epoch %d", group.State, group.Epoch, group.AssignmentEpoch)
	for _, member := range group.Members {
		id := member.MemberID
		add("member %s epoch %d topology epoch %d", id, member.MemberEpoch, member.TopologyEpoch)
		add("member %s client %s process %s", id, member.ClientID, member.ProcessID)
		if endpoint := member.UserEndpoint; endpoint != nil {
			add("member %s endpoint %s:%d", id, endpoint.Host, endpoint.Port)
		}
		for _, tag := range member.ClientTags {
			add("member %s tag %s=%s", id, tag.Key, tag.Value)
		}
		for _, tasks := range member.Assignment.ActiveTasks {
			add("member %s has %s %v", id, tasks.SubtopologyID, tasks.Partitions)
		}
		for _, tasks := range member.TargetAssignment.ActiveTasks {
			add("member %s target %s %v", id, tasks.SubtopologyID, tasks.Partitions)
		}
	}
	if group.Topology == nil {
		return lines
	}
	add("topology epoch %d", group.Topology.Epoch)
	for _, part := range group.Topology.Subtopologies {
		id := part.SubtopologyID
		add("subtopology %s reads %v writes %v", id, part.SourceTopics, part.RepartitionSinkTopics)
		for _, topic := range part.RepartitionSourceTopics {
			add("subtopology %s repartition %s partitions %d", id, topic.Topic, topic.NumPartitions)
		}
		for _, topic := range part.StateChangelogTopics {
			// Its partition count is not stored: the first heartbeat after a load derives it.
			add("subtopology %s changelog %s", id, topic.Topic)
			for _, config := range topic.Configs {
				add("subtopology %s changelog %s config %s=%s", id, topic.Topic, config.Key, config.Value)
			}
		}
	}
	return lines
}

// streamsCoordinator is needed because franz-go does not route the requests of streams groups.
func (b *instance) streamsCoordinator() *kgo.Broker {
	b.t.Helper()
	// This request is routed, and repeated until the coordinator has loaded the group.
	value(b.admin.FetchOffsets(b.ctx, streamsGroup))(b.t)
	found := b.admin.FindGroupCoordinators(b.ctx, streamsGroup)[streamsGroup]
	testutil.Must(b.t, found.Err)
	return b.requests.Broker(int(found.NodeID))
}

func (b *instance) describeStreamsGroup() kmsg.StreamsGroupDescribeResponseGroup {
	b.t.Helper()
	request := kmsg.StreamsGroupDescribeRequest{Groups: []string{streamsGroup}}
	group := value(request.RequestWith(b.ctx, b.streamsCoordinator()))(b.t).Groups[0]
	testutil.Must(b.t, kerr.ErrorForCode(group.ErrorCode))
	return group
}

func streamsHeartbeat(epoch int32) *kmsg.StreamsGroupHeartbeatRequest {
	return &kmsg.StreamsGroupHeartbeatRequest{
		Group: streamsGroup, MemberID: streamsMember, MemberEpoch: epoch, RebalanceTimeoutMillis: -1,
	}
}

func (b *instance) sendStreamsHeartbeat(request *kmsg.StreamsGroupHeartbeatRequest) *kmsg.StreamsGroupHeartbeatResponse {
	b.t.Helper()
	response := value(request.RequestWith(b.ctx, b.streamsCoordinator()))(b.t)
	testutil.Must(b.t, kerr.ErrorForCode(response.ErrorCode))
	return response
}

func (b *instance) commitAsStreamsMember(epoch int32) {
	b.t.Helper()
	request := kmsg.OffsetCommitRequest{
		Group: streamsGroup, MemberID: streamsMember, Generation: epoch,
		Topics: []kmsg.OffsetCommitRequestTopic{{
			Topic:   "orders",
			TopicID: value(b.admin.ListTopics(b.ctx, "orders"))(b.t)["orders"].ID,
			Partitions: []kmsg.OffsetCommitRequestTopicPartition{
				{Partition: 1, Offset: 17, LeaderEpoch: -1, Metadata: new("stream time")},
			},
		}},
	}
	response := value(request.RequestWith(b.ctx, b.requests))(b.t)
	testutil.Must(b.t, kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode))
}
