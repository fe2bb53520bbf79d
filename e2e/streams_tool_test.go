//go:build e2e

package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// TestStreamsGroupTool uses every action of kafka-streams-groups. Steps build on one another.
func TestStreamsGroupTool(t *testing.T) {
	t.Parallel()
	needJava(t)
	b := startBrokerWithoutDisk(t, "group.streams.initial.rebalance.delay.ms=0", "group.streams.session.timeout.ms=600000", "group.streams.max.session.timeout.ms=600000")
	s := toolSession{b: b, bootstrap: []string{"--bootstrap-server", b.Address}}
	tool := func(arguments ...string) string {
		t.Helper()
		return s.tool(t, "", "kafka-streams-groups", arguments...)
	}
	// A refusal is not always told by the exit code.
	refused := func(arguments ...string) string {
		answer := runTool(t, "", "kafka-streams-groups", append(slices.Clone(s.bootstrap), arguments...)...)
		return answer.Stdout + answer.Stderr
	}
	b.CreateTopic(t, "lines", 1, nil)
	for range 10 {
		must(t, b.Client(t).ProduceSync(testContext(t), &kgo.Record{Topic: "lines"}).FirstErr())
	}
	admin, conn := b.Admin(t), streamsConn(t, b)
	eventually(t, time.Minute, func() error { return admin.FindGroupCoordinators(testContext(t), "app").Error() })
	joined := awaitJoin(t, conn, countingJoin("app", "m", "lines"), hasTasks)
	commit := &kmsg.OffsetCommitRequest{Version: 9, Group: "app", MemberID: "m", Generation: joined.MemberEpoch,
		Topics: []kmsg.OffsetCommitRequestTopic{{Topic: "lines", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: 4, LeaderEpoch: -1}}}}}
	must(t, kerr.ErrorForCode(exchange(t, conn, commit).(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode))
	expectOffset := func(want int64) {
		t.Helper()
		offsets, err := admin.FetchOffsets(testContext(t), "app")
		must(t, err)
		if o, found := offsets.Lookup("lines", 0); found != (want >= 0) || found && o.At != want {
			t.Errorf("the offsets are %v, want %d", offsets, want)
		}
	}
	expectTopics := func(want ...string) {
		t.Helper()
		eventually(t, 30*time.Second, func() error {
			topics, err := b.Admin(t).ListTopics(testContext(t))
			if err == nil && !slices.Equal(topics.Names(), want) {
				return fmt.Errorf("the topics are %v, want %v", topics.Names(), want)
			}
			return err
		})
	}

	mustBeRows(t, tool("--list"), "app")
	mustBeRows(t, tool("--list", "--state", "Stable"), "app Stable")
	mustBeRows(t, tool("--list", "--state", "Empty,NotReady"))
	mustContain(t, tool("--describe", "--group", "app", "--state", "--verbose"), "Stable", b.Address)
	mustContain(t, tool("--describe", "--group", "app", "--members", "--verbose"), "process-m", "ACTIVE: 0:[0]; 1:[0];")
	mustBeRows(t, tool("--describe", "--all-groups", "--offsets"), "app app-words-repartition 0 0", "app lines 0 6")
	mustContain(t, refused("--describe", "--group", "app", "--topology"), "No topology description is stored")
	mustContain(t, refused("--describe", "--group", "nobody"), "nobody")
	mustContain(t, refused("--reset-offsets", "--group", "app", "--all-input-topics", "--to-earliest", "--execute"), "inactive")
	mustContain(t, refused("--delete-offsets", "--group", "app", "--input-topic", "lines"), "subscribed")
	mustContain(t, refused("--delete", "--group", "app"), "GroupNotEmptyException")
	expectOffset(4)

	leave := exchange(t, conn, &kmsg.StreamsGroupHeartbeatRequest{Group: "app", MemberID: "m", MemberEpoch: -1})
	must(t, kerr.ErrorForCode(leave.(*kmsg.StreamsGroupHeartbeatResponse).ErrorCode))
	plan := filepath.Join(t.TempDir(), "plan.csv")
	reset := []string{"--reset-offsets", "--group", "app"}
	must(t, os.WriteFile(plan, []byte(tool(append(reset, "--input-topic", "lines", "--to-offset", "7", "--dry-run", "--export")...)), 0o600))
	expectOffset(4)
	for _, step := range []struct {
		arguments []string
		want      int64
	}{
		{[]string{"--from-file", plan}, 7}, {[]string{"--input-topic", "lines:0", "--shift-by", "-2"}, 5}, {[]string{"--all-input-topics", "--to-current"}, 5},
		{[]string{"--all-input-topics", "--to-latest"}, 10}, {[]string{"--input-topic", "lines", "--by-duration", "P1D"}, 0},
		{[]string{"--input-topic", "lines", "--to-datetime", "2100-01-01T00:00:00.000"}, 10},
		{[]string{"--all-input-topics", "--to-earliest", "--delete-internal-topic", "app-counts-changelog"}, 0},
	} {
		tool(slices.Concat(reset, step.arguments, []string{"--execute"})...)
		expectOffset(step.want)
	}
	expectTopics("app-words-repartition", "lines")
	tool("--delete-offsets", "--group", "app", "--all-input-topics")
	expectOffset(-1)
	tool("--delete", "--group", "app", "--delete-all-internal-topics")
	expectTopics("lines")
	mustBeRows(t, tool("--list"))
}
