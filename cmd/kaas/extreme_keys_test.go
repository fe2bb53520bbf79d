package main

import (
	"fmt"
	"math"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/codec/batch"
	"kaas/internal/clock"
	"kaas/internal/testkit/testutil"
	"kaas/meta/config"
)

// extremeSettings are key=value for the broker, its topic and its group.
type extremeSettings map[string][]string

// furthest returns the accepted number that is nearest to goal, given one that is accepted.
func furthest(known, goal int64, accepts func(string) bool) string {
	if accepts(fmt.Sprint(goal)) {
		return fmt.Sprint(goal)
	}
	for range 64 {
		middle := known>>1 + goal>>1 + known&goal&1
		if accepts(fmt.Sprint(middle)) {
			known = middle
		} else {
			goal = middle
		}
	}
	return fmt.Sprint(known)
}

// extremesOf returns the least and the largest value that a numeric key takes.
func extremesOf(kind string, k *config.Key) (least, largest string) {
	accepts := func(value string) bool {
		err := k.Validate(value)
		switch values := map[string]string{k.Name: value}; {
		case err != nil:
		case kind == "broker":
			_, _, err = config.LoadBroker(nil, nil, []string{k.Name + "=" + value})
		case kind == "topic":
			_, err = config.ParseTopic(nil, values)
		default:
			err = config.GroupKeys.Check(config.DefaultBroker(), values)
		}
		return err == nil
	}
	if k.Type == config.Double && accepts("Infinity") {
		return "4.9e-324", "Infinity"
	}
	known, err := strconv.ParseInt(k.Default, 10, 64)
	if err != nil {
		known = 1
	}
	return furthest(known, math.MinInt64, accepts), furthest(known, math.MaxInt64, accepts)
}

func eachNumericKey(visit func(kind string, k *config.Key)) {
	for kind, keys := range testutil.Sorted(map[string][]*config.Key{
		"broker": config.BrokerKeys(), "topic": config.TopicKeys(), "group": config.GroupKeys.Keys(),
	}) {
		for _, k := range keys {
			switch k.Type {
			case config.Short, config.Int, config.Long, config.Double:
				visit(kind, k)
			}
		}
	}
}

// A broker survives each numeric key at both of its ends. At the upper end, which people write for
// "never" or "no limit", it also serves, and then rests.
func TestKeysAtTheirExtremes(t *testing.T) {
	t.Parallel()
	refusesWork := regexp.MustCompile(`\.num\.partitions$|^(remote\.copy\.lag|local\.retention)\.`)
	sampled := testutil.Sample(t, 60)
	eachNumericKey(func(kind string, k *config.Key) {
		if !sampled() {
			return
		}
		t.Run(kind+"/"+k.Name, func(t *testing.T) {
			t.Parallel()
			least, largest := extremesOf(kind, k)
			runWithExtremes(t, extremeSettings{kind: {k.Name + "=" + least}}, false)
			runWithExtremes(t, extremeSettings{kind: {k.Name + "=" + largest}}, !refusesWork.MatchString(k.Name))
		})
	})
}

// The values overflow in a sum with the present, and only as nanoseconds.
func TestAllIntervalsAtNever(t *testing.T) {
	t.Parallel()
	for _, never := range []string{"9223372036854775807", "10000000000000"} {
		settings := extremeSettings{"topic": {"flush.messages=" + never}}
		eachNumericKey(func(kind string, k *config.Key) {
			if strings.HasSuffix(k.Name, ".ms") && k.Validate(never) == nil {
				settings[kind] = append(settings[kind], k.Name+"="+never)
			}
		})
		runWithExtremes(t, settings, true)
	}
}

func runWithExtremes(t *testing.T, settings extremeSettings, mustServe bool) {
	t.Log(settings)
	var arguments []string
	for _, setting := range append([]string{"log.dirs=" + testutil.MemoryDir(t), "offsets.topic.num.partitions=1",
		"transaction.state.log.num.partitions=1", "share.coordinator.state.topic.num.partitions=1"}, settings["broker"]...) {
		arguments = append(arguments, "--override", setting)
	}
	b := &loadedBroker{t: t, process: startProcess(t, onFreePorts(arguments...)...)}
	b.conn = dial(t, kafkaAddress(b.process.awaitReady()))
	for _, request := range requestsUnder(t, settings) {
		if mustServe {
			b.retry(request)
		} else if !b.attempt(request) {
			break
		}
	}
	if mustServe {
		testutil.Await(t, "an idle broker", b.process.rests)
		b.checkLog()
	}
	testutil.Must(t, b.conn.Close())
	b.process.signal(syscall.SIGTERM)
	if code := b.process.awaitExit(); code != 0 { // in a test binary, each panic ends the process
		t.Errorf("exit code %d", code)
	}
}

// attempt sends a request that the settings may forbid, and reports whether it was answered.
func (b *loadedBroker) attempt(request kmsg.Request) bool {
	for range 20 {
		if _, err := b.conn.Write(frameOf(request, "test")); err != nil {
			return false
		}
		body, err := readAnswer(b.conn, request, 2*time.Second)
		if err != nil {
			return false
		}
		response := request.ResponseKind()
		testutil.Must(b.t, response.ReadFrom(body))
		if !kerr.IsRetriable(kerr.ErrorForCode(firstError(response))) {
			break
		}
		clock.Sleep(b.t.Context(), 10*time.Millisecond)
	}
	return true
}

// requestsUnder use a compacted topic and each coordinator.
func requestsUnder(t *testing.T, settings extremeSettings) []kmsg.Request {
	topic := kmsg.CreateTopicsRequestTopic{Topic: "t", NumPartitions: 1, ReplicationFactor: 1}
	for _, setting := range append(settings["topic"], "cleanup.policy=compact,delete") {
		name, value, _ := strings.Cut(setting, "=")
		topic.Configs = append(topic.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: name, Value: &value})
	}
	requests := []kmsg.Request{
		&kmsg.CreateTopicsRequest{Version: 7, TimeoutMillis: 30_000, Topics: []kmsg.CreateTopicsRequestTopic{topic}},
	}
	for _, setting := range settings["group"] {
		name, value, _ := strings.Cut(setting, "=")
		group, _, _ := strings.Cut(name, ".") // each group is named after its type
		requests = append(requests, &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: group,
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: name, Value: &value}},
		}}})
	}
	var builder batch.Builder
	builder.Append(time.Now().UnixMilli(), []byte("key"), []byte("value"))
	records, err := builder.Build(nil)
	testutil.Must(t, err)
	topics, none := []string{"t"}, []kmsg.TaskIDs{}
	return append(requests,
		produceOf("t", records),
		produceOf("t", records),
		&kmsg.FetchRequest{Version: 7, ReplicaID: -1, MaxBytes: math.MaxInt32, Topics: []kmsg.FetchRequestTopic{{
			Topic: "t", Partitions: []kmsg.FetchRequestTopicPartition{{PartitionMaxBytes: math.MaxInt32}},
		}}},
		&kmsg.FindCoordinatorRequest{Version: 3, CoordinatorKey: "classic"},
		commitOf("classic", "t", 1, ""),
		&kmsg.ConsumerGroupHeartbeatRequest{Version: 1, Group: "consumer", MemberID: "m", SubscribedTopicNames: topics,
			RebalanceTimeoutMillis: math.MaxInt32, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{}},
		&kmsg.ShareGroupHeartbeatRequest{Version: 1, GroupID: "share", MemberID: shareMemberID, SubscribedTopicNames: topics},
		&kmsg.StreamsGroupHeartbeatRequest{Group: "streams", MemberID: "m", ProcessID: new("p"),
			RebalanceTimeoutMillis: math.MaxInt32, ActiveTasks: none, StandbyTasks: none, WarmupTasks: none,
			Topology: &kmsg.StreamsGroupHeartbeatRequestTopology{
				Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{{SubtopologyID: "0", SourceTopics: topics}},
			}},
		&kmsg.FindCoordinatorRequest{Version: 3, CoordinatorType: 1, CoordinatorKey: "id"},
		&kmsg.InitProducerIDRequest{Version: 1, TransactionalID: new("id"), TransactionTimeoutMillis: 1},
	)
}

// rests reports whether no thread was runnable in nine of ten looks. Unlike CPU time, that does not
// depend on the machine's load.
func (p *process) rests() bool {
	const looks = 30
	busy := 0
	for range looks {
		clock.Sleep(p.t.Context(), 3*time.Millisecond)
		threads, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", p.cmd.Process.Pid))
		testutil.Must(p.t, err)
		for _, thread := range threads {
			if stat, err := os.ReadFile(thread); err == nil && strings.Contains(string(stat), ") R ") {
				busy++
				break
			}
		}
	}
	return busy <= looks/10
}
