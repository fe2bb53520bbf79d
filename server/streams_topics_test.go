package server

import (
	"os"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/internal/testkit/testutil"
	"kaas/meta/config"
)

var quickStreams = []string{"group.streams.heartbeat.interval.ms=10", "group.streams.min.heartbeat.interval.ms=10", "offsets.topic.num.partitions=1"}

// joinStreams joins the group of the changelog's name with a topology that reads the topic "in".
func joinStreams(t *testing.T, s *Server, changelog string, configs ...kmsg.TopicInfoConfig) *kmsg.StreamsGroupHeartbeatResponse {
	t.Helper()
	callAs(t, s, "app", &kmsg.FindCoordinatorRequest{CoordinatorKey: changelog})
	none := []kmsg.TaskIDs{}
	return callAs(t, s, "app", &kmsg.StreamsGroupHeartbeatRequest{
		Group: changelog, MemberID: "m", RebalanceTimeoutMillis: 60_000, ProcessID: new("p"), ActiveTasks: none, StandbyTasks: none, WarmupTasks: none,
		Topology: &kmsg.StreamsGroupHeartbeatRequestTopology{Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{
			{SubtopologyID: "0", SourceTopics: []string{"in"}, StateChangelogTopics: []kmsg.TopicInfo{{Topic: changelog, Configs: configs}}},
		}},
	}).(*kmsg.StreamsGroupHeartbeatResponse)
}

// awaitStreamsStatus heartbeats until the status has the text, or for "" until the changelog exists.
func awaitStreamsStatus(t *testing.T, s *Server, changelog, want string, configs ...kmsg.TopicInfoConfig) {
	t.Helper()
	testutil.Await(t, "the status of "+changelog+" says "+want, func() bool {
		r := joinStreams(t, s, changelog, configs...)
		if r.ThrottleMillis != 0 {
			t.Fatalf("the heartbeat is throttled for %d ms", r.ThrottleMillis)
		}
		if want == "" {
			return r.ErrorCode == 0 && s.images.Load().Topic(changelog) != nil
		}
		for _, status := range r.Status {
			if status.StatusCode == 3 && strings.Contains(status.StatusDetail, want) {
				return true
			}
		}
		return false
	})
}

var compactedChangelog = kmsg.TopicInfoConfig{Key: "cleanup.policy", Value: "compact"}

func TestStreamsTopicsAreCreatedAsByTheClient(t *testing.T) {
	t.Parallel()
	c := startIn(t, t.TempDir(), append([]string{`create.topic.policy=topic == "denied" ? "Not for " + principal : ""`}, quickStreams...)...)
	c.fill("in", 0, nil)

	awaitStreamsStatus(t, c.Server, "store", "", compactedChangelog)
	manifest, err := os.ReadFile(c.manifest("store"))
	testutil.Must(t, err)
	if !strings.Contains(string(manifest), "compact") {
		t.Errorf("the manifest lacks the topology's config:\n%s", manifest)
	}
	awaitStreamsStatus(t, c.Server, "denied", "denied (POLICY_VIOLATION: Not for User:ANONYMOUS)")
	awaitStreamsStatus(t, c.Server, "wrong", "wrong (INVALID_CONFIG", kmsg.TopicInfoConfig{Key: "retention.ms", Value: "soon"})
	for _, name := range []string{"__consumer_offsets", "a b"} {
		if code := joinStreams(t, c.Server, name).ErrorCode; code != kerr.StreamsInvalidTopology.Code {
			t.Errorf("%s: %v", name, kerr.ErrorForCode(code))
		}
	}

	// An empty changelog must not take the name of one whose manifest was removed by mistake.
	id := c.fill("trashed", 1, nil)
	putBack := c.moveToTrash("trashed")
	awaitStreamsStatus(t, c.Server, "trashed", "is in the trash")
	putBack()
	c.awaitTopic("trashed", id, 1)

	setQuota(t, c.Server, "client-id=app", "controller_mutation_rate", 0.001)
	awaitStreamsStatus(t, c.Server, "overdraws", "")
	awaitStreamsStatus(t, c.Server, "throttled", "THROTTLING_QUOTA_EXCEEDED")
	setQuota(t, c.Server, "client-id=app", "controller_mutation_rate", 0)
	awaitStreamsStatus(t, c.Server, "throttled", "")
}

func TestStreamsTopicsInDevMode(t *testing.T) {
	t.Parallel()
	cfg, _, err := config.LoadBroker(nil, nil, append([]string{"listeners=PLAINTEXT://127.0.0.1:0", "http.address=", "num.partitions=3", `create.topic.policy=topic != "denied"`}, quickStreams...))
	testutil.Must(t, err)
	cfg.Dev = true
	s := mustStart(t, cfg)
	callAs(t, s, "app", &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new("in")}}})

	awaitStreamsStatus(t, s, "store", "", compactedChangelog)
	if topic := s.images.Load().Topic("store"); len(topic.Partitions) != 3 || topic.Config["cleanup.policy"] != "compact" {
		t.Errorf("the changelog is %+v", topic)
	}
	awaitStreamsStatus(t, s, "denied", "POLICY_VIOLATION")
}
