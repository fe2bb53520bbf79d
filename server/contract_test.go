package server

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/cluster/trash"
	"kaas/internal/testkit/testutil"
	"kaas/meta"
)

// subject is a broker in one mode. Cluster mode has one broker, and no API server.
type subject struct {
	*configured
	// start starts the broker on the same data as before.
	start func(overrides ...string) *configured
	// removeResource takes a topic's resource away without a DeleteTopics request.
	removeResource func(topic string)
}

// TestModeContract holds both modes to the same behaviour. It covers the implementations of trash.Store
// and trash.Inbox, and of the modes of broker, broker/coordinators and admin.
func TestModeContract(t *testing.T) {
	t.Parallel()
	modes := map[string]func(*testing.T, *subject){
		"standalone": func(t *testing.T, s *subject) {
			t.Parallel()
			dir := t.TempDir()
			s.start = func(overrides ...string) *configured { return startIn(t, dir, overrides...) }
			s.removeResource = func(topic string) { s.removeFile(s.manifest(topic)) }
		},
		"cluster": func(t *testing.T, s *subject) {
			f := newFakeCluster(t)
			s.start, s.removeResource = f.startBroker, f.delete
		},
	}
	for _, clause := range []struct {
		name      string
		check     func(*testing.T, *subject)
		overrides []string
	}{
		{"enter", whatEntersTheTrash, []string{"topic.trash.retention.ms=-1"}},
		{"requests", trashRequests, nil},
		{"replace", replacedTopicKeepsItsSettings, eagerRetention},
		{"expiry", trashExpires, []string{"topic.trash.retention.ms=-1"}},
		{"markers", transactionEndsInTheTrash, nil},
		{"leaders", oneBrokerLeadsAndCoordinates, nil},
		{"moves", nothingMovesOnOneBroker, nil},
	} {
		for mode, prepare := range modes {
			t.Run(clause.name+"/"+mode, func(t *testing.T) {
				s := &subject{}
				prepare(t, s)
				s.configured = s.start(clause.overrides...)
				clause.check(t, s)
			})
		}
	}
}

// discard moves a topic to the trash, and waits until clients do not see it any more.
func (s *subject) discard(topic string) {
	s.t.Helper()
	id := s.images.Load().Topic(topic).ID
	s.removeResource(topic)
	s.awaitTrash(id)
	testutil.Await(s.t, "the topic is not served", func() bool { return s.images.Load().Topic(topic) == nil })
}

// awaitRows waits until `kaas trash list` has one line for each pattern, and the metric agrees.
func (s *subject) awaitRows(patterns ...string) {
	s.t.Helper()
	want := regexp.MustCompile("^TOPIC .*\n" + strings.Join(append(patterns, "$"), "\n"))
	testutil.Eventually(s.t, func() error {
		var metrics strings.Builder
		s.registry.Write(&metrics)
		counted := strings.Contains(metrics.String(), fmt.Sprintf("\nkaas_trash_topics %d\n", len(patterns)))
		if list, err := s.listTrash(); err != nil || !want.MatchString(list) || !counted {
			return fmt.Errorf("the trash lists %q, %v; want %q; the metric agrees: %v", list, err, want, counted)
		}
		return nil
	})
}

func (s *subject) mustRefuse(action trash.Action, wanted, reason string) {
	s.t.Helper()
	if err := s.askTrash(action, wanted); err == nil || !strings.Contains(err.Error(), reason) {
		s.t.Fatalf("%s of %s: %v, want %q", action, wanted, err, reason)
	}
}

func whatEntersTheTrash(t *testing.T, s *subject) {
	s.fill("deleted", 1, keptForEver)
	older, newer := s.fill("older", 3, keptForEver), s.fill("newer", 0, keptForEver)
	s.commit("older", 2)
	_, err := kadm.NewClient(s.client).DeleteTopic(t.Context(), "deleted")
	testutil.Must(t, err)
	testutil.Await(t, "the deleted records are gone", func() bool { return s.directoriesOf("deleted") == 0 })
	s.discard("older")
	s.discard("newer")
	rows := []string{`older +` + older.String() + ` +1 +[1-9]\d* +1 +\S+ +never +-`, `newer +` + newer.String() + ` +1 +0 +0 +\S+ +never +-`}
	s.awaitRows(rows...)
	testutil.Await(t, "the committed offset is gone", func() bool { return s.committed("older") == -1 })
	if s.autoCreates("older") || s.directoriesOf("older") != 1 {
		t.Errorf("a client has taken the name of a topic in the trash, or its %d directories are wrong", s.directoriesOf("older"))
	}
	s.end()

	s.configured = s.start("topic.trash.retention.ms=-1")
	s.awaitRows(rows...)
	testutil.Must(t, s.askTrash(trash.Restore, "older"))
	s.awaitTopic("older", older, 3)
	s.mustHaveCommitted("older", 2)
	s.awaitRows(rows[1])
}

func trashRequests(t *testing.T, s *subject) {
	first := s.fill("orders", 3, keptForEver)
	s.commit("orders", 2)
	s.discard("orders")
	second := s.fill("orders", 1, map[string]*string{"retention.ms": kadm.StringPtr("9000000000")})
	s.commit("orders", 1)
	s.mustRefuse(trash.Restore, "orders", "--replace")
	s.mustRefuse(trash.Restore, "../orders", "not in the trash")
	s.mustRefuse(trash.Purge, second.String(), "not in the trash")
	testutil.Must(t, s.askTrash(trash.Replace, "orders"))
	s.awaitTopic("orders", first, 3)
	s.mustHaveCommitted("orders", 2)
	if retentionMs := s.store.Get("orders", 0).Config().RetentionMs; retentionMs != -1 {
		t.Errorf("the restored topic has retention.ms %d", retentionMs)
	}
	s.awaitRows(`orders +` + second.String() + ` .*Z +\S+Z +-`)

	s.discard("orders")
	s.mustRefuse(trash.Restore, "orders", "give the id")
	testutil.Must(t, s.askTrash(trash.Restore, second.String()))
	s.awaitTopic("orders", second, 1)
	s.awaitRows(`orders +` + first.String() + ` .*`)
	testutil.Must(t, s.askTrash(trash.Purge, "orders"))
	testutil.Await(t, "the purged records are gone", func() bool { return s.directoriesOf("orders") == 1 })
	s.awaitRows()
	s.awaitTopic("orders", second, 1)
	s.mustHaveCommitted("orders", 1)
}

// twoOfOneName puts a topic with three partitions and a short retention in the trash, and gives its name
// to one that keeps its old records.
func (s *subject) twoOfOneName() (brief, kept meta.UUID) {
	created, err := kadm.NewClient(s.client).CreateTopic(s.t.Context(), 3, 1, map[string]*string{"retention.ms": new("3000")}, "orders")
	testutil.Must(s.t, err)
	brief = meta.UUID(created.ID)
	s.awaitTopic("orders", brief, 0)
	s.discard("orders")
	kept = s.fill("orders", 5, keptForEver)
	s.commit("orders", 2)
	return brief, kept
}

// undoReplacement waits until brief has displaced kept, and brings kept back.
func (s *subject) undoReplacement(brief, kept meta.UUID) {
	s.awaitTopic("orders", brief, 0)
	s.awaitRows(`orders +` + kept.String() + ` +1 +[1-9]\d* +1 .*`)
	testutil.Must(s.t, s.askTrash(trash.Replace, "orders"))
	s.awaitTopic("orders", kept, 5)
	s.awaitRows(`orders +` + brief.String() + ` +3 .*`)
	s.mustHaveCommitted("orders", 2)
	object, err := s.resources.Get(s.t.Context(), meta.KindTopic, "orders")
	testutil.Must(s.t, err)
	topic, partitions := object.(*meta.KafkaTopic), int32(1)
	if s.images.Load().Clustered {
		partitions = 3 // the CRD forbids fewer
	}
	if fmt.Sprint(topic.Spec.Config["retention.ms"]) != "-1" || topic.Status.Config["retention.ms"] != "-1" || *topic.Spec.Partitions != partitions {
		s.t.Errorf("it is back with %d partitions, spec.config %v and status.config %v", *topic.Spec.Partitions, topic.Spec.Config, topic.Status.Config)
	}
}

func replacedTopicKeepsItsSettings(t *testing.T, s *subject) {
	brief, kept := s.twoOfOneName()
	testutil.Must(t, s.askTrash(trash.Replace, "orders"))
	s.undoReplacement(brief, kept)
}

func trashExpires(t *testing.T, s *subject) {
	kept := s.fill("kept", 1, keptForEver)
	s.fill("orders", 1, keptForEver)
	s.discard("orders")
	s.awaitRows(`orders .* never +-`)
	s.end()

	s.configured = s.start("topic.trash.retention.ms=0")
	s.awaitRows()
	testutil.Await(t, "the expired records are gone", func() bool { return s.directoriesOf("orders") == 0 })
	s.mustRefuse(trash.Restore, "orders", "not in the trash")
	s.awaitTopic("kept", kept, 1)
}

// The verification of the first batch and the marker both have to find their way.
func transactionEndsInTheTrash(t *testing.T, s *subject) {
	id := s.fill("orders", 0, keptForEver)
	producer, err := kgo.NewClient(kgo.SeedBrokers(s.Addr("PLAINTEXT").String()), kgo.TransactionalID("writer"))
	testutil.Must(t, err)
	defer producer.Close()
	testutil.Must(t, producer.BeginTransaction())
	testutil.Must(t, producer.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Value: []byte("x")}).FirstErr())
	s.discard("orders")
	testutil.Must(t, producer.EndTransaction(t.Context(), kgo.TryCommit))
	testutil.Await(t, "the partition is closed", func() bool { return s.store.Get("orders", 0) == nil })
	testutil.Must(t, s.askTrash(trash.Restore, "orders"))
	s.awaitTopic("orders", id, 2) // the record and its marker
	if stable := s.store.Get("orders", 0).LastStableOffset(); stable != 2 {
		t.Errorf("last stable offset %d", stable)
	}
}

func oneBrokerLeadsAndCoordinates(t *testing.T, s *subject) {
	s.fill("orders", 1, keptForEver)
	node := s.config.NodeID
	metadata := ask[*kmsg.MetadataResponse](s.configured, &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new("orders")}}})
	if len(metadata.Brokers) != 1 || metadata.Brokers[0].NodeID != node || metadata.ControllerID != node || metadata.Topics[0].Partitions[0].Leader != node {
		t.Errorf("Metadata: %+v", metadata)
	}
	for keyType := range int8(2) { // groups and transactions
		testutil.Eventually(t, func() error {
			found := ask[*kmsg.FindCoordinatorResponse](s.configured, &kmsg.FindCoordinatorRequest{CoordinatorType: keyType, CoordinatorKeys: []string{"key"}})
			if c := found.Coordinators[0]; c.ErrorCode != 0 || c.NodeID != node {
				return fmt.Errorf("FindCoordinator: %+v", c)
			}
			return nil
		})
	}
	topics := []kmsg.DescribeQuorumRequestTopic{{Topic: "__cluster_metadata", Partitions: make([]kmsg.DescribeQuorumRequestTopicPartition, 1)}}
	quorum := ask[*kmsg.DescribeQuorumResponse](s.configured, &kmsg.DescribeQuorumRequest{Topics: topics}).Topics[0].Partitions[0]
	if quorum.ErrorCode != 0 || quorum.LeaderID != node || len(quorum.CurrentVoters) != 1 {
		t.Errorf("DescribeQuorum: %+v", quorum)
	}
}

func nothingMovesOnOneBroker(t *testing.T, s *subject) {
	c, node, dir := s.configured, s.config.NodeID, s.config.LogDirs[0]
	expect := func(what string, code int16, want error) {
		t.Helper()
		if got := kerr.ErrorForCode(code); !errors.Is(got, want) {
			t.Errorf("%s: %v, want %v", what, got, want)
		}
	}
	created := ask[*kmsg.CreateTopicsResponse](c, &kmsg.CreateTopicsRequest{TimeoutMillis: 15_000, Topics: []kmsg.CreateTopicsRequestTopic{{
		Topic: "orders", NumPartitions: -1, ReplicationFactor: -1, ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{node}}},
	}}})
	expect("CreateTopics with an assignment", created.Topics[0].ErrorCode, nil)

	reassign := func(replicas ...int32) int16 {
		topics := []kmsg.AlterPartitionAssignmentsRequestTopic{{Topic: "orders", Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Replicas: replicas}}}}
		return ask[*kmsg.AlterPartitionAssignmentsResponse](c, &kmsg.AlterPartitionAssignmentsRequest{TimeoutMillis: 15_000, Topics: topics}).Topics[0].Partitions[0].ErrorCode
	}
	expect("reassignment to the leader", reassign(node), nil)
	expect("reassignment to an unknown broker", reassign(node+1), kerr.InvalidReplicaAssignment)
	expect("cancellation", reassign(), kerr.NoReassignmentInProgress)
	if listed := ask[*kmsg.ListPartitionReassignmentsResponse](c, kmsg.NewPtrListPartitionReassignmentsRequest()); listed.ErrorCode != 0 || len(listed.Topics) != 0 {
		t.Errorf("ListPartitionReassignments: %+v", listed)
	}

	topics := []kmsg.ElectLeadersRequestTopic{{Topic: "orders", Partitions: []int32{0, 1}}}
	elected := ask[*kmsg.ElectLeadersResponse](c, &kmsg.ElectLeadersRequest{TimeoutMillis: 15_000, Topics: topics}).Topics[0].Partitions
	expect("election", elected[0].ErrorCode, kerr.ElectionNotNeeded)
	expect("election of an unknown partition", elected[1].ErrorCode, kerr.UnknownTopicOrPartition)

	if dirs := ask[*kmsg.DescribeLogDirsResponse](c, kmsg.NewPtrDescribeLogDirsRequest()).Dirs; len(dirs) != 1 || dirs[0].Dir != dir {
		t.Errorf("DescribeLogDirs: %+v, want %s", dirs, dir)
	}
	dirs := []kmsg.AlterReplicaLogDirsRequestDir{{Dir: dir, Topics: []kmsg.AlterReplicaLogDirsRequestDirTopic{{Topic: "orders", Partitions: []int32{0, 1}}}}}
	moved := ask[*kmsg.AlterReplicaLogDirsResponse](c, &kmsg.AlterReplicaLogDirsRequest{Dirs: dirs}).Topics[0].Partitions
	expect("move to its own directory", moved[0].ErrorCode, nil)
	expect("move of an unknown partition", moved[1].ErrorCode, kerr.UnknownTopicOrPartition)
}
