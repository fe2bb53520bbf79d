package main

import (
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sys/unix"

	"kaas/codec"
	"kaas/codec/batch"
	"kaas/internal/limits"
	"kaas/internal/testkit/testutil"
)

const (
	// memoryCapBytes is the RLIMIT_DATA of a loaded broker: beyond it the process ends.
	memoryCapBytes = 1 << 30
	// peakBoundKiB is the resident memory that it may reach.
	peakBoundKiB = 384 << 10
	// keptFixtures keep their members, of 230 KB in each. With 180, new groups would be refused.
	keptFixtures = 100

	shareMemberID = "AAAAAAAAAAAAAAAAAAAAQg"
)

// loadedBroker is a broker process under a memory cap, with state that makes large answers.
type loadedBroker struct {
	t       *testing.T
	dir     string
	process *process
	address string
	conn    net.Conn // of a client that behaves
	commits int64    // the last offset that it committed
	state   fixture
}

// fixture names what exists on the broker. Requests may destroy it; refresh makes another.
type fixture struct {
	number                    int
	topic, transactionalID    string
	topicID                   [16]byte
	classicGroup, classicID   string
	consumerGroup, consumerID string
	generation, consumerEpoch int32
	shareGroup, streamsGroup  string
	shareEpoch                int32
	producerID                int64
	producerEpoch             int16
}

func startLoadedBroker(t *testing.T) *loadedBroker {
	b := &loadedBroker{t: t, dir: t.TempDir()}
	resources := filepath.Join(b.dir, "resources")
	if err := os.Mkdir(resources, 0o755); err != nil {
		t.Fatal(err)
	}
	user := "apiVersion: kaas.io/v1alpha1\nkind: KafkaUser\nmetadata: {name: alice}\nspec: {}\n"
	if err := os.WriteFile(filepath.Join(resources, "alice.yaml"), []byte(user), 0o600); err != nil {
		t.Fatal(err)
	}
	// With a subscription the telemetry requests are advertised.
	subscription := "apiVersion: kaas.io/v1alpha1\nkind: KafkaClientMetrics\nmetadata: {name: nobody}\n" +
		"spec: {config: {match: client_id=nobody}}\n"
	if err := os.WriteFile(filepath.Join(resources, "nobody.yaml"), []byte(subscription), 0o600); err != nil {
		t.Fatal(err)
	}
	b.start()
	createTopic(t, b.conn, "bystander", 1)
	b.refresh()
	return b
}

// start runs the broker with one shard for each coordinator, so that all clients share it.
func (b *loadedBroker) start() {
	var arguments []string
	for _, setting := range []string{standardAuthorizer, "super.users=User:ANONYMOUS", "log.dirs=" + b.dir, "auto.create.topics.enable=false",
		"offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1", "share.coordinator.state.topic.num.partitions=1", "group.initial.rebalance.delay.ms=0",
		"group.streams.initial.rebalance.delay.ms=0"} {
		arguments = append(arguments, "--override", setting)
	}
	command := exec.Command(os.Args[0], onFreePorts(arguments...)...)
	// The shares follow this limit, as they do that of a container.
	command.Env = append(os.Environ(), fmt.Sprint("GOMEMLIMIT=", memoryCapBytes/100*limits.HeapPercent))
	b.process = startCommand(b.t, command)
	b.address = kafkaAddress(b.process.awaitReady())
	if !testutil.RaceEnabled { // the race detector maps several times the heap
		if err := unix.Prlimit(b.process.cmd.Process.Pid, unix.RLIMIT_DATA, &unix.Rlimit{Cur: memoryCapBytes, Max: memoryCapBytes}, nil); err != nil {
			b.t.Fatal(err)
		}
	}
	b.conn = dial(b.t, b.address)
	findCoordinator(b.t, b.conn, "bystander")
	b.retry(&kmsg.FindCoordinatorRequest{Version: 3, CoordinatorType: 1, CoordinatorKey: "bystander"})
	b.retry(&kmsg.ListTransactionsRequest{})
}

func frameOf(request kmsg.Request, clientID string) []byte {
	return kmsg.NewRequestFormatter(kmsg.FormatterClientID(clientID)).AppendRequest(nil, request, 1)
}

// readAnswer returns the body of the answer to a request.
func readAnswer(c net.Conn, request kmsg.Request, wait time.Duration) ([]byte, error) {
	if err := c.SetReadDeadline(time.Now().Add(wait)); err != nil {
		return nil, err
	}
	var length [4]byte
	if _, err := io.ReadFull(c, length[:]); err != nil {
		return nil, err
	}
	frame := make([]byte, binary.BigEndian.Uint32(length[:]))
	if _, err := io.ReadFull(c, frame); err != nil {
		return nil, err
	}
	if codec.ResponseHeaderFlexible(request.Key(), request.GetVersion()) {
		return frame[5:], nil
	}
	return frame[4:], nil
}

// call sends a request of the client that behaves, which must be answered.
func (b *loadedBroker) call(request kmsg.Request) kmsg.Response {
	b.t.Helper()
	response := request.ResponseKind()
	_, err := b.conn.Write(frameOf(request, "test"))
	if err == nil {
		var body []byte
		if body, err = readAnswer(b.conn, request, patience); err == nil {
			err = response.ReadFrom(body)
		}
	}
	if err != nil {
		b.t.Fatalf("%T is not answered: %v", request, err)
	}
	return response
}

// retry calls until the answer has no error.
func (b *loadedBroker) retry(request kmsg.Request) (response kmsg.Response) {
	b.t.Helper()
	testutil.Await(b.t, fmt.Sprintf("%T succeeds", request), func() bool {
		response = b.call(request)
		err := kerr.ErrorForCode(firstError(response))
		if err != nil && !kerr.IsRetriable(err) {
			b.t.Fatalf("%T: %v", request, err)
		}
		return err == nil
	})
	return response
}

// firstError is the first error code of a response that is not 0.
func firstError(response kmsg.Response) (code int16) {
	for _, s := range sitesOf(reflect.ValueOf(response).Elem(), "") {
		if strings.HasSuffix(s.path, ".ErrorCode") && s.value.Int() != 0 {
			return int16(s.value.Int())
		}
	}
	return 0
}

func produceOf(topic string, records []byte) *kmsg.ProduceRequest {
	return &kmsg.ProduceRequest{Version: 9, Acks: 1, TimeoutMillis: 10_000,
		Topics: []kmsg.ProduceRequestTopic{{Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: records}}}}}
}

func commitOf(group, topic string, offset int64, metadata string) *kmsg.OffsetCommitRequest {
	return &kmsg.OffsetCommitRequest{Version: 8, Group: group, Generation: -1,
		Topics: []kmsg.OffsetCommitRequestTopic{{Topic: topic, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: offset, Metadata: &metadata}}}}}
}

// refresh makes a topic with producers, a large group of each protocol with offsets, an open
// transaction and ACLs.
func (b *loadedBroker) refresh() {
	if b.state.number > keptFixtures {
		b.leaveGroups()
	}
	n := b.state.number + 1
	name := func(kind string) string { return fmt.Sprint(kind, "-", n) }
	b.state = fixture{number: n, topic: name("topic"), transactionalID: name("txn"), classicGroup: name("classic"), consumerGroup: name("consumer"), consumerID: "member",
		shareGroup: name("share"), streamsGroup: name("streams")}
	f := &b.state
	f.topicID = b.retry(&kmsg.CreateTopicsRequest{Version: 7, TimeoutMillis: 30_000,
		Topics: []kmsg.CreateTopicsRequestTopic{{Topic: f.topic, NumPartitions: 1, ReplicationFactor: 1}}}).(*kmsg.CreateTopicsResponse).Topics[0].TopicID
	for id := range int64(20) {
		builder := batch.Builder{HasProducer: true, ProducerID: 1_000_000 + id}
		builder.Append(time.Now().UnixMilli(), nil, []byte("value"))
		records, err := builder.Build(nil)
		if err != nil {
			b.t.Fatal(err)
		}
		b.retry(produceOf(f.topic, records))
	}
	b.makeGroups()
	b.makeShareAndStreamsGroups()
	producer := b.retry(&kmsg.InitProducerIDRequest{Version: 4, TransactionalID: &f.transactionalID, TransactionTimeoutMillis: 600_000,
		ProducerID: -1, ProducerEpoch: -1}).(*kmsg.InitProducerIDResponse)
	f.producerID, f.producerEpoch = producer.ProducerID, producer.ProducerEpoch
	b.retry(&kmsg.AddPartitionsToTxnRequest{Version: 3, TransactionalID: f.transactionalID, ProducerID: f.producerID, ProducerEpoch: f.producerEpoch,
		Topics: []kmsg.AddPartitionsToTxnRequestTopic{{Topic: f.topic, Partitions: []int32{0}}}})
	acls := &kmsg.CreateACLsRequest{Version: 2}
	for i := range 50 {
		acls.Creations = append(acls.Creations, kmsg.CreateACLsRequestCreation{ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: fmt.Sprint("granted-", i),
			ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral, Principal: "User:alice", Host: "*", Operation: kmsg.ACLOperationRead, PermissionType: kmsg.ACLPermissionTypeAllow})
	}
	b.retry(acls)
}

// leaveGroups ignores error codes, because an extreme request may have removed a member already.
func (b *loadedBroker) leaveGroups() {
	f := &b.state
	b.call(&kmsg.LeaveGroupRequest{Version: 2, Group: f.classicGroup, MemberID: f.classicID})
	b.call(&kmsg.ConsumerGroupHeartbeatRequest{
		Version: 1, Group: f.consumerGroup, MemberID: f.consumerID, MemberEpoch: -1,
	})
	b.call(&kmsg.ShareGroupHeartbeatRequest{
		Version: 1, GroupID: f.shareGroup, MemberID: shareMemberID, MemberEpoch: -1,
	})
	b.call(&kmsg.StreamsGroupHeartbeatRequest{
		Group: f.streamsGroup, MemberID: f.consumerID, MemberEpoch: -1,
	})
}

func (b *loadedBroker) makeGroups() {
	f := &b.state
	for _, group := range []string{f.classicGroup, f.consumerGroup} {
		b.retry(commitOf(group, f.topic, 1, strings.Repeat("m", 4_000)))
	}
	joined := b.retry(&kmsg.JoinGroupRequest{Version: 3, Group: f.classicGroup, SessionTimeoutMillis: 600_000, RebalanceTimeoutMillis: 600_000, ProtocolType: "consumer",
		Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: f.subscription(100_000)}}}).(*kmsg.JoinGroupResponse)
	f.classicID, f.generation = joined.MemberID, joined.Generation
	b.retry(&kmsg.SyncGroupRequest{Version: 3, Group: f.classicGroup, MemberID: f.classicID, Generation: f.generation})
	f.consumerEpoch = b.retry(&kmsg.ConsumerGroupHeartbeatRequest{Version: 1, Group: f.consumerGroup, MemberID: f.consumerID, RebalanceTimeoutMillis: 600_000,
		RackID: kmsg.StringPtr(strings.Repeat("r", 30_000)), SubscribedTopicNames: []string{f.topic},
		Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{}}).(*kmsg.ConsumerGroupHeartbeatResponse).MemberEpoch
}

func (b *loadedBroker) makeShareAndStreamsGroups() {
	f, rack := &b.state, kmsg.StringPtr(strings.Repeat("r", 30_000))
	for _, group := range []string{f.shareGroup, "empty-" + f.shareGroup} {
		b.retry(&kmsg.AlterShareGroupOffsetsRequest{GroupID: group,
			Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{{Topic: f.topic, Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{}}}}})
	}
	f.shareEpoch = b.retry(&kmsg.ShareGroupHeartbeatRequest{Version: 1, GroupID: f.shareGroup, MemberID: shareMemberID, RackID: rack,
		SubscribedTopicNames: []string{f.topic}}).(*kmsg.ShareGroupHeartbeatResponse).MemberEpoch
	none := []kmsg.TaskIDs{}
	b.retry(&kmsg.StreamsGroupHeartbeatRequest{Group: f.streamsGroup, MemberID: f.consumerID, RebalanceTimeoutMillis: 600_000, RackID: rack,
		ProcessID: &f.consumerID, ActiveTasks: none, StandbyTasks: none, WarmupTasks: none, Topology: &kmsg.StreamsGroupHeartbeatRequestTopology{
			Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{{SubtopologyID: "0", SourceTopics: []string{f.topic},
				CopartitionGroups: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopologyCopartitionGroup{{SourceTopics: []int16{0}}}}}},
	})
}

// prepare adds what a request needs of earlier ones: an open share session on its connection, or a subscription.
func (b *loadedBroker) prepare(c net.Conn, request kmsg.Request) {
	b.t.Helper()
	bystander := b.conn
	b.conn = c
	defer func() { b.conn = bystander }()
	switch r := request.(type) {
	case *kmsg.ShareFetchRequest, *kmsg.ShareAcknowledgeRequest:
		b.retry(&kmsg.ShareFetchRequest{Version: 2, GroupID: &b.state.shareGroup, MemberID: new(shareMemberID), MaxWaitMillis: 50, MinBytes: 1, MaxBytes: 1 << 20, MaxRecords: 1, BatchSize: 1,
			Topics: []kmsg.ShareFetchRequestTopic{{TopicID: b.state.topicID, Partitions: []kmsg.ShareFetchRequestTopicPartition{{}}}}})
	case *kmsg.PushTelemetryRequest:
		subscribed := b.retry(&kmsg.GetTelemetrySubscriptionsRequest{}).(*kmsg.GetTelemetrySubscriptionsResponse)
		r.ClientInstanceID = subscribed.ClientInstanceID
		r.SubscriptionID ^= subscribed.SubscriptionID // a distorted id stays wrong
	}
}

func (f *fixture) subscription(userDataBytes int) []byte {
	return (&kmsg.ConsumerMemberMetadata{Topics: []string{f.topic}, UserData: make([]byte, userDataBytes)}).AppendTo(nil)
}

// checkAnswers asks both coordinators, and checks the committed offset and the broker's peak memory.
func (b *loadedBroker) checkAnswers() {
	b.t.Helper()
	b.retry(&kmsg.ListTransactionsRequest{ProducerIDFilters: []int64{-5}})
	fetched := b.retry(&kmsg.OffsetFetchRequest{Version: 7, Group: "bystander",
		Topics: []kmsg.OffsetFetchRequestTopic{{Topic: "bystander", Partitions: []int32{0}}}}).(*kmsg.OffsetFetchResponse)
	if offset := fetched.Topics[0].Partitions[0].Offset; b.commits > 0 && offset != b.commits {
		b.t.Fatalf("the bystander's offset is %d, it committed %d", offset, b.commits)
	}
	if peak := b.peakKiB(); peak > peakBoundKiB && !testutil.RaceEnabled {
		b.t.Fatalf("the broker took %d MiB", peak>>10)
	}
}

func (b *loadedBroker) peakKiB() int { return statusKiB(b.t, b.process.cmd.Process.Pid, "VmHWM") }

// checkWrites produces and commits.
func (b *loadedBroker) checkWrites() {
	b.t.Helper()
	b.retry(produceOf("bystander", testutil.SampleBatch()))
	b.commits++
	b.retry(commitOf("bystander", "bystander", b.commits, ""))
	b.checkAnswers()
}

// faultInLog needs the colon, because a random topic id can contain BUG.
var faultInLog = regexp.MustCompile(`BUG:|\bpanic|log is skipped|log failed`)

// checkLog fails for a recovered panic and for a record that a coordinator could not read back.
func (b *loadedBroker) checkLog() {
	b.t.Helper()
	for line := range strings.Lines(b.process.text()) {
		if faultInLog.MatchString(line) {
			b.t.Fatalf("in the log: %.2000s", line)
		}
	}
}

// statusKiB is one number of /proc/PID/status.
func statusKiB(t *testing.T, pid int, name string) int {
	t.Helper()
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(status)) {
		if value, ok := strings.CutPrefix(line, name+":"); ok {
			kib, err := strconv.Atoi(strings.TrimSuffix(strings.TrimSpace(value), " kB"))
			if err != nil {
				t.Fatal(err)
			}
			return kib
		}
	}
	t.Skipf("this kernel does not say %s", name)
	return 0
}
