//go:build e2e

package e2e

import (
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The command line, the console and the lag metrics know share and streams groups.
func TestNewGroupTypesInTheTools(t *testing.T) {
	t.Parallel()
	var flags []string
	address := freeAddress(t)
	if !targetIsKafka() {
		flags = []string{"--override", "http.address=" + address}
	}
	b := startOne(t, t.TempDir(), targetIsKafka(), flags, "offsets.topic.num.partitions=1", "share.coordinator.state.topic.num.partitions=1",
		"group.share.min.heartbeat.interval.ms=100", "group.share.heartbeat.interval.ms=100", "group.share.assignment.interval.ms=0",
		"group.streams.initial.rebalance.delay.ms=0", "group.streams.assignment.interval.ms=0")
	serves := func(t *testing.T, path string, texts ...string) {
		t.Helper()
		eventually(t, 30*time.Second, func() error {
			if targetIsKafka() {
				return nil
			}
			response, err := http.Get("http://" + address + path)
			must(t, err)
			defer response.Body.Close()
			body, err := io.ReadAll(response.Body)
			for _, text := range texts {
				if !strings.Contains(string(body), text) {
					return fmt.Errorf("%s lacks %q", path, text)
				}
			}
			return err
		})
	}
	t.Run("share", func(t *testing.T) {
		c := commandLine{t, []string{"--bootstrap", b.Address}}
		c.ok("", "topics create jobs -p 1")
		c.ok("a\nb\nc\nd\ne\n", "produce jobs")
		c.fails("", "consume jobs --share-group workers --from-beginning", "kaas groups reset --share")
		c.ok("", "groups reset workers --share --topic jobs --to-earliest --execute")
		c.shows("groups list", "workers share Empty")
		// Only the first run's delivery counts are known: a run may fetch and release the records after its last one.
		first := c.ok("", "consume jobs --share-group workers --count 2 -o json")
		mustContain(t, first, `"value":"a","headers":[],"deliveryCount":1}`)
		mustContain(t, first, `"value":"b","headers":[],"deliveryCount":1}`)
		c.shows("groups describe workers -o json", `"lag": 3, "members": []`)
		serves(t, "/metrics", `kaas_group_lag_offsets{group="workers",topic="jobs"} 3`+"\n")
		c.prints("consume jobs --share-group workers --count 1", "c\n")
		c.prints("consume jobs --share-group workers --exit", "d\ne\n")
		serves(t, "/metrics", `kaas_group_lag_offsets{group="workers",topic="jobs"} 0`+"\n", `kaas_group_lag_seconds{group="workers",topic="jobs"} 0`+"\n")
		c.ok("", "groups reset workers --all-topics --to-offset 4 --execute")
		member, out := c.follow("consume jobs --share-group workers")
		c.shows("groups describe workers -o json", `"assignment": { "jobs": [ 0 ] }`)
		serves(t, "/console/group?name=workers", "kaas-cli", "jobs [0]", ">share<")
		c.fails("", "groups reset workers --all-topics --to-earliest", "stop its consumers")
		must(t, out.Close())
		must(t, member.Wait())
		c.decodesInternal("__share_group_state", "workers",
			`"type":"ShareSnapshot"} .*"startOffset":4,`, `"type":"ShareUpdate"} .*"deliveryCount":1,"first":0,`)
		c.decodesInternal("__consumer_offsets", "workers",
			`"type":"ShareGroupMemberMetadata"} .*"clientId":"kaas-cli".*"topics":\["jobs"\]`, `"type":"ShareGroupMemberMetadata"} $`,
			`"type":"ShareGroupMetadata"} {"epoch":[1-9]`, `"type":"ShareGroupStatePartitionMetadata"} .*"initialized":\[0\].*"name":"jobs"`,
			`"type":"ShareGroupTargetAssignmentMember"} .*"partitions":\[0\]`, `"type":"ShareGroupCurrentMemberAssignment"} {"assigned":{"[^"]{22}":\[0\]}`)
		c.prints("groups delete workers", "group workers deleted\n")
	})
	t.Run("streams", func(t *testing.T) {
		c := commandLine{t, []string{"--bootstrap", b.Address}}
		c.ok("", "topics create words -p 2")
		c.ok("a\nb\n", "produce words -p 1")
		c.ok("", "groups reset count --topic words --to-earliest --execute")
		c.fails("", "consume words --share-group count", "is a classic group")
		coordinator, join := b.Client(t, kgo.ClientID("counter")).SeedBrokers()[0], kmsg.NewPtrStreamsGroupHeartbeatRequest()
		join.Group, join.MemberID, join.ProcessID, join.RebalanceTimeoutMillis = "count", "first", new("process"), 60_000
		join.ActiveTasks, join.StandbyTasks, join.WarmupTasks = []kmsg.TaskIDs{}, []kmsg.TaskIDs{}, []kmsg.TaskIDs{}
		join.Topology = &kmsg.StreamsGroupHeartbeatRequestTopology{
			Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{{SubtopologyID: "0", SourceTopics: []string{"words"}}},
		}
		eventually(t, 30*time.Second, func() error {
			response, err := join.RequestWith(testContext(t), coordinator)
			must(t, err)
			if must(t, kerr.ErrorForCode(response.ErrorCode)); len(response.ActiveTasks) == 0 {
				return fmt.Errorf("no tasks in %+v", response)
			}
			return nil
		})
		c.shows("groups list", "count streams")
		c.decodesInternal("__consumer_offsets", "count",
			`"member":"first","type":"StreamsGroupMemberMetadata"} .*"processId":"process"`, `"type":"StreamsGroupTopology"} .*"sourceTopics":\["words"\]`,
			`"type":"StreamsGroupMetadata"} .*"epoch":[1-9]`, `"type":"StreamsGroupTargetAssignmentMember"} .*"partition":1,`,
			`"type":"StreamsGroupCurrentMemberAssignment"} {"assigned":.*"partition":1,`)
		c.shows("groups describe count", "count words 1 0 2 2 first")
		serves(t, "/metrics", `kaas_group_lag_offsets{group="count",topic="words"} 2`+"\n")
		serves(t, "/console/group?name=count", "counter", "words [0 1]", ">streams<")
	})
}

// decodesInternal requires that all records of an internal topic are decoded, and that each pattern
// matches the key and value of one of the group's.
func (c commandLine) decodesInternal(topic, group string, patterns ...string) {
	c.t.Helper()
	printed, said, err := c.try("", "consume "+topic+` --from-beginning --exit --print key,value --filter key.group=="`+group+`"`)
	if err != nil || said != "" {
		c.t.Errorf("%s: %v: %s", topic, err, said)
	}
	for _, pattern := range patterns {
		if !regexp.MustCompile("(?m)" + pattern).MatchString(strings.ReplaceAll(printed, "\t", " ")) {
			c.t.Errorf("%s lacks %s in:\n%s", topic, pattern, printed)
		}
	}
}
