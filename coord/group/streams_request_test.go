package group

import (
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestBadStreamsHeartbeats(t *testing.T) {
	t.Parallel()
	type request = kmsg.StreamsGroupHeartbeatRequest
	long, one := strings.Repeat("x", streamsNameBytes+1), []kmsg.TaskIDs{{SubtopologyID: "0", Partitions: []int32{0}}}
	inGroup := func(r *request, epoch int32) { r.MemberEpoch, r.Topology = epoch, nil }
	for _, tc := range []struct {
		message string
		change  func(*request)
	}{
		{"member id is missing", func(r *request) { r.MemberID = " " }},
		{"group id is missing", func(r *request) { r.Group = "" }},
		{"instance id is empty", func(r *request) { r.InstanceID = new(string) }},
		{"rack id is empty", func(r *request) { r.RackID = new(string) }},
		{"rebalance timeout", func(r *request) { r.RebalanceTimeoutMillis = -1 }},
		{"sent together", func(r *request) { r.WarmupTasks = nil }},
		{"empty lists", func(r *request) { r.ActiveTasks, r.StandbyTasks, r.WarmupTasks = nil, nil, nil }},
		{"empty lists", func(r *request) { r.StandbyTasks = one }},
		{"send its topology", func(r *request) { r.Topology = nil }},
		{"send its topology", func(r *request) { r.MemberEpoch = 1 }},
		{"only a static member", func(r *request) { inGroup(r, epochStaticLeave) }},
		{"below -2", func(r *request) { inGroup(r, -3) }},
		{"pattern", func(r *request) { r.Topology.Subtopologies[0].SourceTopicRegex = []string{".*"} }},
		{"key twice", func(r *request) { r.ClientTags = make([]kmsg.StreamsGroupHeartbeatRequestClientTag, 2) }},
		{"task twice", func(r *request) { r.TaskOffsets = make([]kmsg.TaskOffset, 2) }},
		{"task twice", func(r *request) { r.TaskEndOffsets = make([]kmsg.TaskOffset, 2) }},
		{"1001 client tags", func(r *request) {
			r.ClientTags = make([]kmsg.StreamsGroupHeartbeatRequestClientTag, streamsClientTags+1)
		}},
		{"application.server", func(r *request) { r.UserEndpoint = &kmsg.StreamsGroupHeartbeatRequestUserEndpoint{Host: long} }},
		{"subtopology id has 256", func(r *request) { r.TaskOffsets = []kmsg.TaskOffset{{SubtopologyID: long}} }},
		{"subtopology id has 256", func(r *request) { inGroup(r, 1); r.ActiveTasks = []kmsg.TaskIDs{{SubtopologyID: long}} }},
		{"200001 tasks", func(r *request) {
			inGroup(r, 1)
			r.ActiveTasks = []kmsg.TaskIDs{{Partitions: make([]int32, streamsReportedTasks+1)}}
		}},
	} {
		r := streamsJoinRequest("g", "m", "p", testTopology("", 0))
		tc.change(r)
		if _, err := readStreamsRequest(Client{}, r); err == nil || err.code != codeInvalidRequest || !strings.Contains(err.message, tc.message) {
			t.Errorf("want %q, got %+v", tc.message, err)
		}
	}
	r := streamsJoinRequest("g", "m", "p", testTopology("", 0))
	r.Topology.Subtopologies[0].SubtopologyID = long
	if _, err := readStreamsRequest(Client{}, r); err == nil || err.code != kerr.StreamsInvalidTopology.Code {
		t.Errorf("a long id in the topology: %+v", err)
	}
}

func TestTaskOffsetsTakeBoundedMemory(t *testing.T) {
	t.Parallel()
	reported := make([]kmsg.TaskOffset, 10_000)
	for i := range reported {
		reported[i].SubtopologyID = strings.Repeat("x", 200) + strconv.Itoa(i)
	}
	if kept := keptTaskOffsets(reported); len(kept) == 0 || 200*len(kept) > streamsTaskOffsetBytes {
		t.Errorf("%d offsets are kept", len(kept))
	}
	w := newBudgetWorld(t, 4<<20)
	for i := range 10 {
		join := streamsJoinRequest("g", strconv.Itoa(i), "process", testTopology("stateful", 0))
		join.TaskOffsets = reported
		w.want(w.streamsBeat(join), 0)
	}
	if used := w.share.UsedBytes(); used < streamsTaskOffsetBytes || used > w.share.LimitBytes() {
		t.Errorf("ten members take %d bytes", used)
	}
}
