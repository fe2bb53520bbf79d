//go:build e2e

package e2e

import (
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/internal/testkit/harness"
	"kaas/internal/testkit/testutil"
)

func setGroupConfig(t *testing.T, conn net.Conn, group, key, value string) {
	t.Helper()
	r := exchange(t, conn, &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: group, Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: key, Value: &value}},
	}}}).(*kmsg.IncrementalAlterConfigsResponse)
	must(t, kerr.ErrorForCode(r.Resources[0].ErrorCode))
}

func streamsConn(t *testing.T, b *harness.Broker) net.Conn {
	t.Helper()
	conn, err := net.Dial("tcp", b.Address)
	must(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	return conn
}

// TestStreamsMigrationAndStandbys moves a word count from a classic group to a streams group of two
// instances with standby tasks, asks both for counts, and kills one. A count that is lost or repeated,
// as it would be without the classic group's offsets, fails the test. At night it also migrates back.
func TestStreamsMigrationAndStandbys(t *testing.T) {
	testutil.Nightly(t, "starts many JVMs")
	t.Parallel()
	needJava(t)
	b := startBroker(t, wordCountSettings...)
	b.CreateTopic(t, "lines", 2, nil)
	b.CreateTopic(t, "counts", 2, nil)
	setGroupConfig(t, streamsConn(t, b), "word-count", "streams.num.standby.replicas", "1")
	state, random, written := t.TempDir(), rand.New(rand.NewPCG(1, 0)), map[string]int{}
	counts, producer := newCounts(t, b), b.Client(t)
	start := func(instance string, settings ...string) *javaProgram {
		return startJava(t, "-Xmx256M", "WordCount", append([]string{b.Address, "word-count", filepath.Join(state, instance), "lines", "counts", "num.stream.threads=1"}, settings...)...)
	}
	countMore := func() {
		t.Helper()
		writeLines(t, producer, random, 100, written)
		counts.waitForAll(t, written)
	}
	awaitGroup := func(want string) {
		t.Helper()
		eventually(t, time.Minute, func() error {
			if got := listedAs(t, b, "word-count"); got != want {
				return fmt.Errorf("the group is %s, want %s", got, want)
			}
			return nil
		})
	}

	classic := start("a")
	countMore()
	classic.kill()
	awaitGroup("classic Empty")

	endpoints := []string{freeAddress(t), freeAddress(t)}
	first := start("a", "group.protocol=streams", "application.server="+endpoints[0])
	second := start("b", "group.protocol=streams", "application.server="+endpoints[1])
	countMore()
	awaitQueries(t, endpoints, written)
	awaitGroup("streams Stable")
	first.kill()
	countMore()
	awaitQueries(t, endpoints[1:], written)

	if testutil.Size(false, true) {
		second.kill()
		awaitGroup("streams Empty")
		must(t, os.RemoveAll(state))
		start("a")
		countMore()
	}
	counts.nothingMore(t)
}

// listedAs returns a group's type and state.
func listedAs(t *testing.T, b *harness.Broker, group string) string {
	t.Helper()
	conn, err := net.Dial("tcp", b.Address)
	must(t, err)
	defer conn.Close()
	for _, g := range exchange(t, conn, &kmsg.ListGroupsRequest{Version: 5}).(*kmsg.ListGroupsResponse).Groups {
		if g.Group == group {
			return strings.ToLower(g.GroupType) + " " + g.GroupState
		}
	}
	return "missing"
}

// awaitQueries waits until all instances have each word's count, as active or standby, and agree on who
// is which. Each instance must be the active one for some word.
func awaitQueries(t *testing.T, endpoints []string, written map[string]int) {
	t.Helper()
	var ports []string
	for _, endpoint := range endpoints {
		_, port, err := net.SplitHostPort(endpoint)
		must(t, err)
		ports = append(ports, port)
	}
	client := &http.Client{Timeout: time.Minute, Transport: &http.Transport{DisableKeepAlives: true}}
	eventually(t, 100*time.Second, func() error {
		actives := map[string]bool{}
		for word, count := range written {
			var active string
			for _, endpoint := range endpoints {
				response, err := client.Get("http://" + endpoint + "/" + word)
				if err != nil {
					return err
				}
				answer, err := io.ReadAll(response.Body)
				must(t, response.Body.Close())
				must(t, err)
				if active == "" {
					active, _, _ = strings.Cut(string(answer), " ")
				}
				standbys := slices.DeleteFunc(slices.Clone(ports), func(port string) bool { return port == active })
				if want := fmt.Sprintf("%s %v %d", active, standbys, count); string(answer) != want {
					return fmt.Errorf("%s says %q of %s, want %q", endpoint, answer, word, want)
				}
			}
			actives[active] = true
		}
		if len(actives) != len(endpoints) {
			return fmt.Errorf("only %v have active tasks", actives)
		}
		return nil
	})
}

// countingJoin joins with the topology of a count by a new key.
func countingJoin(group, member, source string) *kmsg.StreamsGroupHeartbeatRequest {
	none, repartition := []kmsg.TaskIDs{}, group+"-words-repartition"
	return &kmsg.StreamsGroupHeartbeatRequest{
		Group: group, MemberID: member, RebalanceTimeoutMillis: 60_000, ProcessID: ptr("process-" + member), ActiveTasks: none, StandbyTasks: none, WarmupTasks: none,
		Topology: &kmsg.StreamsGroupHeartbeatRequestTopology{Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{
			{SubtopologyID: "0", SourceTopics: []string{source}, RepartitionSinkTopics: []string{repartition}},
			{SubtopologyID: "1", RepartitionSourceTopics: []kmsg.TopicInfo{{Topic: repartition}}, StateChangelogTopics: []kmsg.TopicInfo{{Topic: group + "-counts-changelog"}}},
		}},
	}
}

// awaitJoin repeats a join until check accepts its response.
func awaitJoin(t *testing.T, conn net.Conn, join *kmsg.StreamsGroupHeartbeatRequest, check func(*kmsg.StreamsGroupHeartbeatResponse) bool) (r *kmsg.StreamsGroupHeartbeatResponse) {
	t.Helper()
	eventually(t, time.Minute, func() error {
		if r = exchange(t, conn, join).(*kmsg.StreamsGroupHeartbeatResponse); !check(r) {
			return fmt.Errorf("the response is %+v", r)
		}
		return nil
	})
	return r
}

func hasTasks(r *kmsg.StreamsGroupHeartbeatResponse) bool { return len(r.ActiveTasks) > 0 }

// TestStreamsTopicsNeedTheClientsRights grants a user one right after the other.
func TestStreamsTopicsNeedTheClientsRights(t *testing.T) {
	t.Parallel()
	login := freeAddress(t)
	b := startBroker(t, "listeners=PLAINTEXT://{address},SASL_PLAINTEXT://"+login, "sasl.enabled.mechanisms=SCRAM-SHA-512", "super.users=User:ANONYMOUS",
		"listener.name.sasl_plaintext.scram-sha-512.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;",
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "admin.compatibility=kafka", "audit.log.enable=true", "auto.create.topics.enable=false",
		"group.streams.min.heartbeat.interval.ms=50", "group.streams.heartbeat.interval.ms=50", "group.streams.initial.rebalance.delay.ms=0")
	b.CreateTopic(t, guardedName, 1, nil)
	prepareGuarded(t, b)
	conn, join := loginWithoutRights(t, login), countingJoin("app", "m", guardedName)
	grant := func(acls *kadm.ACLBuilder, operation kadm.ACLOperation) {
		created, err := b.Admin(t).CreateACLs(testContext(t), acls.ResourcePatternType(kadm.ACLPatternPrefixed).Operations(operation).Allow("User:nobody").AllowHosts("*"))
		must(t, err)
		must(t, created[0].Err)
	}
	grant(kadm.NewACLs().Groups("app"), kadm.OpRead)
	grant(kadm.NewACLs().Topics(guardedName), kadm.OpDescribe)
	awaitJoin(t, conn, join, func(r *kmsg.StreamsGroupHeartbeatResponse) bool {
		return r.ErrorCode == kerr.TopicAuthorizationFailed.Code
	})
	grant(kadm.NewACLs().Topics("app-words"), kadm.OpCreate)
	grant(kadm.NewACLs().Topics("app-"), kadm.OpDescribe)
	awaitJoin(t, conn, join, func(r *kmsg.StreamsGroupHeartbeatResponse) bool {
		return strings.Contains(fmt.Sprint(r.Status), "Unauthorized to CREATE on topics app-counts-changelog.")
	})
	topics, err := b.Admin(t).ListTopics(testContext(t))
	must(t, err)
	if names := topics.Names(); !slices.Equal(names, []string{guardedName}) {
		t.Errorf("the topics are %v", names)
	}
	grant(kadm.NewACLs().Topics("app-"), kadm.OpCreate)
	awaitJoin(t, conn, join, hasTasks)
	if targetIsKafka() {
		return
	}
	eventually(t, 30*time.Second, func() error {
		for line := range strings.Lines(b.Log()) {
			if strings.Contains(line, `"event":"change","principal":"User:nobody"`) && strings.Contains(line, `"request":"CreateTopics"`) &&
				strings.Contains(line, "app-counts-changelog") && strings.Contains(line, `"result":"NONE"`) {
				return nil
			}
		}
		return fmt.Errorf("the audit log lacks the creation")
	})
}
