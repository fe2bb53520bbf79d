//go:build kubernetes

package brokers

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/internal/testkit/testutil"
)

// tool runs one of Kafka's tools against broker 0, and requires that it succeeds and prints want.
func (c *fixture) tool(want, name string, arguments ...string) string {
	c.t.Helper()
	out, err := exec.CommandContext(c.t.Context(), "../../kafka/tool", append([]string{name, "--bootstrap-server", c.Node(0).Address}, arguments...)...).CombinedOutput()
	if err != nil || !regexp.MustCompile(want).Match(out) {
		c.t.Fatalf("%s %v: %v, want %s in:\n%s", name, arguments, err, want, out)
	}
	return string(out)
}

func (c *fixture) file(text string) string {
	name := filepath.Join(c.t.TempDir(), "tool.json")
	must(c.t, os.WriteFile(name, []byte(text), 0o600))
	return name
}

func (c *fixture) awaitLeaders(want ...int32) {
	c.t.Helper()
	eventually(c.t, fmt.Sprint("the leaders are ", want), func() bool {
		return slices.EqualFunc(c.picture(0).leaders, want, func(l leader, node int32) bool { return l.node == node })
	})
}

func TestKafkasToolsMoveLeaders(t *testing.T) {
	testutil.Nightly(t, "starts many JVMs")
	c := newCluster(t)
	c.Overrides = []string{"auto.leader.rebalance.enable=false"}
	c.Start(0, 1, 2)
	eventually(t, "all brokers have joined", func() bool { return len(c.picture(0).brokers) == 3 })
	c.tool("Created topic", "kafka-topics", "--create", "--topic", topic, "--replica-assignment", "2,2")
	c.awaitLeaders(2, 2)
	c.tool("", "kafka-topics", "--alter", "--topic", topic, "--partitions", "4", "--replica-assignment", "2,2,0,0")
	c.awaitLeaders(2, 2, 0, 0)
	load := c.startLoad(4)
	verify := load.follow()

	const reassign = "kafka-reassign-partitions"
	proposal := c.tool("Proposed", reassign, "--generate", "--broker-list", "1", "--topics-to-move-json-file", c.file(`{"version":1,"topics":[{"topic":"orders"}]}`))
	plan := c.file(proposal[strings.LastIndex(proposal, `{"version"`):])
	c.tool("Successfully started", reassign, "--execute", "--throttle", "1000000", "--reassignment-json-file", plan)
	c.awaitLeaders(1, 1, 1, 1)
	c.tool("(?s)(is completed.*){4}Clearing", reassign, "--verify", "--reassignment-json-file", plan)
	c.tool("None of the specified partition reassignments are active", reassign, "--cancel", "--reassignment-json-file", plan)

	c.Stop(1)
	c.Start(1)
	eventually(t, "broker 1 has joined", func() bool { return len(c.picture(0).brokers) == 3 })
	c.tool("Successfully completed leader election", "kafka-leader-election", "--election-type", "preferred", "--all-topic-partitions")
	c.awaitLeaders(1, 1, 1, 1)
	c.tool(fmt.Sprintf(`(?s)LeaderId:\s+%d.*MaxFollowerLag:\s+0`, c.picture(0).controller), "org.apache.kafka.tools.MetadataQuorumCommand", "describe", "--status")
	load.progress()
	verify()
}

func TestPartitionsKeepTheirVolumes(t *testing.T) {
	c := newCluster(t)
	volumes := []string{filepath.Join(c.Brokers.Dir, "data"), filepath.Join(c.Brokers.Dir, "fast")}
	c.Overrides = []string{"log.dirs=" + strings.Join(volumes, ",")}
	c.Start(0)
	c.Start(1)
	c.createTopic(4)
	c.settled()
	load := c.startLoad(4)
	verify := load.follow()
	byVolume := func() map[int32]string {
		described, err := kadm.NewClient(c.client()).DescribeAllLogDirs(t.Context(), nil)
		must(t, err)
		found := map[int32]string{}
		for _, dirs := range described {
			dirs.EachPartition(func(p kadm.DescribedLogDirPartition) {
				if p.Topic == topic {
					found[p.Partition] = p.Dir
				}
			})
		}
		return found
	}
	c.Kill(1)
	c.settled()
	load.progress()
	found := byVolume()
	if got := slices.Sorted(maps.Values(found)); !slices.Equal(got, []string{volumes[0], volumes[0], volumes[1], volumes[1]}) {
		t.Fatalf("the partitions are in %v", found)
	}
	for _, dir := range volumes {
		var request kadm.AlterReplicaLogDirsReq
		request.Add(dir, kadm.TopicsSet{topic: {0: {}}})
		results, err := kadm.NewClient(c.client()).AlterBrokerReplicaLogDirs(t.Context(), 0, request)
		must(t, err)
		if err := results[topic][0].Err; dir == found[0] && err != nil || dir != found[0] && !errors.Is(err, kerr.InvalidRequest) {
			t.Errorf("from %s to %s: %v", found[0], dir, err)
		}
	}
	verify()
}
