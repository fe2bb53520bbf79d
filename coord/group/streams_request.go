package group

import (
	"fmt"
	"slices"
	"strings"

	"kaas/coord/group/grouplog"
	"kaas/coord/group/topology"
	"kaas/internal/limits"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// streamsNameBytes is the longest subtopology id and the longest host of an endpoint. The id is
	// compared once for each task, and the host is sent to every member. Kafka Streams numbers its
	// subtopologies, and a DNS name has at most 253 bytes.
	streamsNameBytes = 255
	// streamsClientTags is the maximum number of client tags of a member. Kafka Streams uses at most 5
	// for the assignment.
	streamsClientTags = 1_000
	// streamsReportedTasks is the maximum number of tasks that a heartbeat lists as owned, and of its
	// task offsets and end offsets. The shard sorts them. A member may have each task in two roles for a moment.
	streamsReportedTasks = 2 * limits.StreamsTasks
	// streamsTaskOffsetBytes of memory hold a member's task offsets, and as many its end offsets: about
	// 25,000 tasks. The rest is dropped, because the offsets only help to choose among members.
	streamsTaskOffsetBytes = 1 << 20
)

// streamsRequest is a valid heartbeat with its lists sorted. A nil list has not changed.
type streamsRequest struct {
	*kmsg.StreamsGroupHeartbeatRequest
	client Client
	// owned counts only if reportsTasks is true.
	owned               grouplog.Tasks
	tags                []grouplog.Pair
	offsets, endOffsets []kmsg.TaskOffset
}

func (r *streamsRequest) joins() bool { return r.MemberEpoch == epochJoin }

func (r *streamsRequest) reportsTasks() bool { return r.ActiveTasks != nil }

// mayOwn is false once the member has reported that it owns none of the tasks.
func (r *streamsRequest) mayOwn(tasks grouplog.Tasks) bool {
	return !r.reportsTasks() || slices.ContainsFunc(tasks, r.owned.Has)
}

// ownsOnly is true if the member reports its tasks, and none beyond these.
func (r *streamsRequest) ownsOnly(tasks grouplog.Tasks) bool {
	return r.reportsTasks() && !slices.ContainsFunc(r.owned, func(task grouplog.Task) bool { return !tasks.Has(task) })
}

// readStreamsRequest checks what does not depend on the group.
func readStreamsRequest(client Client, req *kmsg.StreamsGroupHeartbeatRequest) (*streamsRequest, *refusal) {
	if problem := streamsFieldProblem(req); problem != "" {
		return nil, refuse(codeInvalidRequest, problem)
	}
	if problem := streamsSizeProblem(req); problem != "" {
		return nil, refuse(codeInvalidRequest, problem)
	}
	if err := checkOfferedTopology(req.Topology); err != nil {
		return nil, err
	}
	r := &streamsRequest{StreamsGroupHeartbeatRequest: req, client: client, owned: grouplog.TasksFromLists(req.ActiveTasks, req.StandbyTasks, req.WarmupTasks)}
	for _, tag := range req.ClientTags {
		r.tags = append(r.tags, grouplog.Pair{Key: tag.Key, Value: tag.Value})
	}
	if !sortDistinct(r.tags, func(a, b grouplog.Pair) int { return strings.Compare(a.Key, b.Key) }) {
		return nil, refuse(codeInvalidRequest, "the client tags have a key twice")
	}
	var err *refusal
	if r.offsets, err = sortedTaskOffsets(req.TaskOffsets); err == nil {
		r.endOffsets, err = sortedTaskOffsets(req.TaskEndOffsets)
	}
	return r, err
}

func streamsFieldProblem(req *kmsg.StreamsGroupHeartbeatRequest) string {
	blank := func(s *string) bool { return s != nil && strings.TrimSpace(*s) == "" }
	joins, reports := req.MemberEpoch == epochJoin, req.ActiveTasks != nil
	switch {
	case blank(&req.MemberID):
		return "a member id is missing"
	case blank(&req.Group):
		return "a group id is missing"
	case blank(req.InstanceID):
		return "the instance id is empty"
	case blank(req.RackID):
		return "the rack id is empty"
	case joins && req.RebalanceTimeoutMillis == -1:
		return "a member that joins must name its rebalance timeout"
	case reports != (req.StandbyTasks != nil) || reports != (req.WarmupTasks != nil):
		return "the active, standby and warm-up tasks must be sent together"
	case joins && (!reports || len(req.ActiveTasks)+len(req.StandbyTasks)+len(req.WarmupTasks) > 0):
		return "a member that joins must send empty lists of tasks"
	case joins != (req.Topology != nil):
		return "a member must send its topology when it joins, and only then"
	case req.MemberEpoch == epochStaticLeave && req.InstanceID == nil:
		return "only a static member can leave temporarily"
	case req.MemberEpoch < epochStaticLeave:
		return "the member epoch is below -2"
	}
	return ""
}

func streamsSizeProblem(req *kmsg.StreamsGroupHeartbeatRequest) string {
	owned, longestID := 0, 0
	for _, list := range [][]kmsg.TaskIDs{req.ActiveTasks, req.StandbyTasks, req.WarmupTasks} {
		for i := range list {
			owned, longestID = owned+max(len(list[i].Partitions), 1), max(longestID, len(list[i].SubtopologyID))
		}
	}
	for _, list := range [][]kmsg.TaskOffset{req.TaskOffsets, req.TaskEndOffsets} {
		for i := range list {
			longestID = max(longestID, len(list[i].SubtopologyID))
		}
	}
	switch tasks := max(owned, len(req.TaskOffsets), len(req.TaskEndOffsets)); {
	case tasks > streamsReportedTasks:
		return fmt.Sprintf("the heartbeat lists %d tasks, and at most %d are allowed", tasks, streamsReportedTasks)
	case longestID > streamsNameBytes:
		return fmt.Sprintf("a subtopology id has %d bytes, and at most %d are allowed", longestID, streamsNameBytes)
	case len(req.ClientTags) > streamsClientTags:
		return fmt.Sprintf("the member has %d client tags, and at most %d are allowed", len(req.ClientTags), streamsClientTags)
	case req.UserEndpoint != nil && len(req.UserEndpoint.Host) > streamsNameBytes:
		return fmt.Sprintf("the host of application.server has %d bytes, and at most %d are allowed", len(req.UserEndpoint.Host), streamsNameBytes)
	}
	return ""
}

func checkOfferedTopology(t *topology.Topology) *refusal {
	if t == nil {
		return nil
	}
	for i := range t.Subtopologies {
		if n := len(t.Subtopologies[i].SubtopologyID); n > streamsNameBytes {
			return refuse(kerr.StreamsInvalidTopology.Code, fmt.Sprintf("a subtopology id has %d bytes, and at most %d are allowed", n, streamsNameBytes))
		}
	}
	if err := topology.Validate(t); err != nil {
		return refuse(err.Code, err.Message)
	}
	return nil
}

func sortedTaskOffsets(reported []kmsg.TaskOffset) ([]kmsg.TaskOffset, *refusal) {
	id := func(o kmsg.TaskOffset) grouplog.TaskID {
		return grouplog.TaskID{Subtopology: o.SubtopologyID, Partition: o.Partition}
	}
	if !sortDistinct(reported, func(a, b kmsg.TaskOffset) int { return id(a).Compare(id(b)) }) {
		return nil, refuse(codeInvalidRequest, "the task offsets have a task twice")
	}
	return reported, nil
}

// keptTaskOffsets copies as many offsets as a member may keep in memory.
func keptTaskOffsets(reported []kmsg.TaskOffset) []kmsg.TaskOffset {
	const entryBytes = 40
	kept, room := []kmsg.TaskOffset{}, streamsTaskOffsetBytes
	for _, o := range reported {
		if room -= entryBytes + len(o.SubtopologyID); room < 0 {
			break
		}
		kept = append(kept, kmsg.TaskOffset{SubtopologyID: strings.Clone(o.SubtopologyID), Partition: o.Partition, Offset: o.Offset})
	}
	return kept
}

// sortDistinct sorts the list and reports whether no two elements are equal.
func sortDistinct[T any](list []T, compare func(a, b T) int) bool {
	slices.SortFunc(list, compare)
	for i := 1; i < len(list); i++ {
		if compare(list[i-1], list[i]) == 0 {
			return false
		}
	}
	return true
}

// metadataAfter returns a member's metadata with the fields that the heartbeat sets.
func (r *streamsRequest) metadataAfter(v grouplog.StreamsMember) grouplog.StreamsMember {
	v.ClientID, v.ClientHost = r.client.ID, r.client.Host
	if r.InstanceID != nil {
		v.InstanceID = r.InstanceID
	}
	if r.RackID != nil {
		v.RackID = r.RackID
	}
	if r.RebalanceTimeoutMillis != -1 {
		v.RebalanceTimeoutMs = r.RebalanceTimeoutMillis
	}
	if r.ProcessID != nil {
		v.ProcessID = *r.ProcessID
	}
	if r.ClientTags != nil {
		v.Tags = r.tags
	}
	if r.joins() {
		v.TopologyEpoch, v.Endpoint = r.Topology.Epoch, nil
	}
	if r.UserEndpoint != nil {
		v.Endpoint = &grouplog.Endpoint{Host: r.UserEndpoint.Host, Port: r.UserEndpoint.Port}
	}
	return v
}
