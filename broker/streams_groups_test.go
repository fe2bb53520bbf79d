package broker

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/meta"
)

// streamsJoin joins member m to g, with a topology that reads t.
func streamsJoin(version int16) *kmsg.StreamsGroupHeartbeatRequest {
	r := versioned(kmsg.NewPtrStreamsGroupHeartbeatRequest(), version)
	r.Group, r.MemberID, r.RebalanceTimeoutMillis = "g", "m", 10_000
	r.ActiveTasks, r.StandbyTasks, r.WarmupTasks = []kmsg.TaskIDs{}, []kmsg.TaskIDs{}, []kmsg.TaskIDs{}
	r.Topology = &kmsg.StreamsGroupHeartbeatRequestTopology{
		Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{{SubtopologyID: "0", SourceTopics: []string{"t"}}},
	}
	return r
}

func streamsDescribe(version int16) *kmsg.StreamsGroupDescribeRequest {
	r := versioned(kmsg.NewPtrStreamsGroupDescribeRequest(), version)
	r.Groups, r.IncludeAuthorizedOperations, r.IncludeTopologyDescription = []string{"g", "nobody", ""}, true, true
	return r
}

func newStreamsBroker(t *testing.T) *Broker {
	b := newGroupBroker(t)
	b.Images.SetConfigs(meta.KindGroupConfig, meta.NamedConfigs{"g": {"streams.initial.rebalance.delay.ms": "0"}})
	return b
}

func TestStreamsGroupKeysInEveryVersion(t *testing.T) {
	t.Parallel()
	b := newStreamsBroker(t)
	for version := int16(0); version <= 1; version++ {
		got := call[*kmsg.StreamsGroupHeartbeatResponse](t, b, testSession(), streamsJoin(version))
		if got.ErrorCode != 0 || got.MemberEpoch != 2 || got.HeartbeatIntervalMillis != 5_000 || got.TaskOffsetIntervalMillis != 60_000 ||
			(got.AcceptableRecoveryLag == 10_000) != (version == 1) || len(got.ActiveTasks) != 1 || len(got.ActiveTasks[0].Partitions) != 2 ||
			got.StandbyTasks == nil || got.WarmupTasks == nil || got.Status == nil || got.PartitionsByUserEndpoint != nil {
			t.Errorf("v%d: %+v", version, got)
		}
		groups := call[*kmsg.StreamsGroupDescribeResponse](t, b, testSession(), streamsDescribe(version)).Groups
		if g := groups[0]; g.ErrorCode != 0 || g.State != "Stable" || g.Members[0].ClientHost != "/192.0.2.7" || g.AuthorizedOperations != 3400 ||
			g.Topology.Subtopologies[0].SourceTopics[0] != "t" || int16(g.TopologyDescriptionStatus) != version || (g.AssignorName != nil) != (version == 1) {
			t.Errorf("v%d: %+v", version, g)
		}
		if groups[1].ErrorCode != kerr.GroupIDNotFound.Code || groups[2].ErrorCode != kerr.InvalidGroupID.Code {
			t.Errorf("v%d: %+v", version, groups[1:])
		}
	}
}

func TestStreamsGroupAuthorization(t *testing.T) {
	t.Parallel()
	b := newStreamsBroker(t)
	join := func() int16 {
		return call[*kmsg.StreamsGroupHeartbeatResponse](t, b, testSession(), streamsJoin(1)).ErrorCode
	}
	describe := func() int16 {
		g := call[*kmsg.StreamsGroupDescribeResponse](t, b, testSession(), streamsDescribe(1)).Groups[0]
		if g.ErrorCode != 0 && (g.Topology != nil || len(g.Members) > 0) {
			t.Errorf("a refusal shows %+v", g)
		}
		return g.ErrorCode
	}
	update := func() int16 {
		r := kmsg.NewPtrStreamsGroupTopologyDescriptionUpdateRequest()
		r.Group, r.MemberID = "g", "m"
		return call[*kmsg.StreamsGroupTopologyDescriptionUpdateResponse](t, b, testSession(), r).ErrorCode
	}
	group, topic := kerr.GroupAuthorizationFailed.Code, kerr.TopicAuthorizationFailed.Code
	for _, tc := range []struct {
		denied string
		want   int16
		ask    func() int16
	}{
		{"READ GROUP g", group, join},
		{"DESCRIBE TOPIC t", topic, join},
		{"DESCRIBE TOPIC u", 0, join},
		{"DESCRIBE GROUP g", group, describe},
		{"DESCRIBE TOPIC t", topic, describe},
		{"DESCRIBE TOPIC u", 0, describe},
		{"READ GROUP g", group, update},
		{"READ GROUP other", kerr.UnsupportedVersion.Code, update},
	} {
		b.Authorizer = deny{tc.denied: true} // no request is under way between two of them
		if got := tc.ask(); got != tc.want {
			t.Errorf("%s denied: code %d, want %d", tc.denied, got, tc.want)
		}
	}
}
