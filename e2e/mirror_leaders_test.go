//go:build e2e

package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"kaas/e2e/process"
	"kaas/internal/testkit/harness"
	"kaas/internal/testkit/testutil"
)

// kafkaCluster is three Kafka nodes, each a broker and a controller. A node's id is its index.
type kafkaCluster struct {
	addresses []string
	nodes     []*process.Process
	killed    atomic.Bool // a node is down
	// Broker is node 0, for clients. It stays up.
	*harness.Broker
}

func startKafkaCluster(t *testing.T) *kafkaCluster {
	t.Helper()
	const size = 3
	c := &kafkaCluster{}
	var controllers, voters []string
	for node := range size {
		c.addresses = append(c.addresses, freeAddress(t))
		controllers = append(controllers, freeAddress(t))
		voters = append(voters, fmt.Sprintf("%d@%s", node, controllers[node]))
	}
	for node := range size {
		directory := t.TempDir()
		settings := []string{
			fmt.Sprint("node.id=", node), "controller.quorum.voters=" + strings.Join(voters, ","),
			"listeners=PLAINTEXT://" + c.addresses[node] + ",CONTROLLER://" + controllers[node],
			"log.dirs=" + filepath.Join(directory, "data"),
			"offsets.topic.num.partitions=3", "group.initial.rebalance.delay.ms=0", "auto.leader.rebalance.enable=false",
			"broker.heartbeat.interval.ms=500", "broker.session.timeout.ms=6000",
			"transaction.state.log.num.partitions=3",
		}
		properties := filepath.Join(directory, "server.properties")
		must(t, os.WriteFile(properties, []byte(strings.Join(settings, "\n")+"\n"), 0o644))
		p, err := process.Start("", "env", "KAFKA_OPTS=-XX:TieredStopAtLevel=1", fromRoot(t, "e2e/kafka/broker"), properties)
		must(t, err)
		t.Cleanup(func() {
			p.Kill()
			if t.Failed() {
				t.Logf("last words of Kafka's node %d:\n%s", node, lastLines(p.Said.String()))
			}
		})
		c.nodes = append(c.nodes, p)
	}
	c.Broker = harness.BrokerAt(t, c.addresses[0])
	for _, address := range c.addresses {
		eventually(t, 2*readyTimeout, func() error { return harness.Ping(address) })
	}
	return c
}

// awaitPartitions waits until check accepts each partition of orders and ledger, and returns them.
func (c *kafkaCluster) awaitPartitions(t *testing.T, check func(kadm.PartitionDetail) bool) kadm.TopicDetails {
	t.Helper()
	ctx, admin := testContext(t), kadm.NewClient(c.Client(t, kgo.MetadataMinAge(10*time.Millisecond)))
	defer admin.Close()
	var topics kadm.TopicDetails
	eventually(t, time.Minute, func() (err error) {
		topics, err = admin.ListTopics(ctx, "orders", "ledger")
		if err = errors.Join(err, topics.Error()); err != nil {
			return err
		}
		topics.EachPartition(func(p kadm.PartitionDetail) {
			if !check(p) {
				err = fmt.Errorf("the source has %+v", p)
			}
		})
		return err
	})
	return topics
}

func hasTwoReplicasInSync(p kadm.PartitionDetail) bool {
	return len(p.Replicas) == 2 && len(p.ISR) == 2 && p.Leader >= 0
}

// moveOffLeaders reassigns each partition to the two nodes that do not lead it.
func (c *kafkaCluster) moveOffLeaders(t *testing.T) {
	t.Helper()
	before := c.awaitPartitions(t, hasTwoReplicasInSync)
	var request kadm.AlterPartitionAssignmentsReq
	before.EachPartition(func(p kadm.PartitionDetail) {
		request.Assign(p.Topic, p.Partition, []int32{(p.Leader + 1) % 3, (p.Leader + 2) % 3})
	})
	moved, err := c.Admin(t).AlterPartitionAssignments(testContext(t), request)
	must(t, errors.Join(err, moved.Error()))
	c.awaitPartitions(t, func(p kadm.PartitionDetail) bool {
		oldLeader := before[p.Topic].Partitions[p.Partition].Leader
		return hasTwoReplicasInSync(p) && !slices.Contains(p.Replicas, oldLeader)
	})
}

// killLeader kills a node that leads a partition, and waits for the new leaders.
func (c *kafkaCluster) killLeader(t *testing.T) {
	t.Helper()
	for _, p := range c.awaitPartitions(t, hasTwoReplicasInSync)["orders"].Partitions.Sorted() {
		if victim := p.Leader; victim != 0 {
			c.killed.Store(true)
			c.nodes[victim].Kill()
			c.awaitPartitions(t, func(p kadm.PartitionDetail) bool { return p.Leader >= 0 && p.Leader != victim })
			return
		}
	}
	t.Fatal("node 0 leads all partitions")
}

// restartingTransactions is transactionalLoad with a new producer after each error that a killed node
// may have caused. franz-go gives up while Kafka still names that node as the coordinator.
func (c *kafkaCluster) restartingTransactions(t *testing.T) func(context.Context, int) error {
	step := transactionalLoad(t, c.Broker, "bookkeeper")
	return func(ctx context.Context, round int) error {
		err := step(ctx, round)
		if err == nil || !c.killed.Load() {
			return err
		}
		t.Logf("the transactional producer starts again after: %v", err)
		step = transactionalLoad(t, c.Broker, "bookkeeper")
		return nil
	}
}

// TestMirrorFollowsMovingLeaders mirrors three Kafka brokers under a load with transactions, while
// partitions are reassigned and a leader is killed. The groups' offsets carry leader epochs of the
// source.
func TestMirrorFollowsMovingLeaders(t *testing.T) {
	testutil.Nightly(t, "starts three Kafka brokers")
	t.Parallel()
	if targetIsKafka() || clusterMode() {
		t.Skip("the copy is a standalone kaas")
	}
	needJava(t)
	ctx, source := testContext(t), startKafkaCluster(t)
	eventually(t, time.Minute, func() error {
		metadata, err := source.Admin(t).BrokerMetadata(ctx)
		if err == nil && len(metadata.Brokers) < len(source.nodes) {
			return fmt.Errorf("the source has only the brokers %v", metadata.Brokers.NodeIDs())
		}
		return err
	})
	_, err := source.Admin(t).CreateTopic(ctx, orderPartitions, 2, nil, "orders")
	must(t, err)
	_, err = source.Admin(t).CreateTopic(ctx, 2, 2, nil, "ledger")
	must(t, err)
	stopLoad := startLoad(t,
		source.restartingTransactions(t),
		plainLoad(t, source.Broker, "orders", orderPartitions, kgo.NoCompression()),
		plainLoad(t, source.Broker, "orders", orderPartitions, kgo.ZstdCompression()))
	clientFile := secretFile(t, []byte("bootstrap.servers="+strings.Join(source.addresses, ",")+"\n"))
	mirror := startBroker(t, "mirror.source.config="+clientFile, "mirror.sync.interval.ms=500")
	// keepUp returns when the copy has what the load has written to each current leader.
	keepUp := func() {
		t.Helper()
		awaitGrowth(t, source.Broker, "orders", 100)
		awaitGrowth(t, source.Broker, "ledger", 12) // three transactions, so one is aborted
		awaitCopyOf(t, source.Broker, mirror, "orders", "ledger")
	}
	keepUp()
	source.moveOffLeaders(t)
	keepUp()

	writeOrders(t, source.Broker)
	groups := []*movingGroup{
		{name: "classic", client: "franz-go", protocol: "classic"},
		{name: "consumer", client: "java", protocol: "consumer"},
	}
	startReading(t, source.Broker, groups, lastAtSource)()

	// kaas misses this move, and must find its last epoch at a leader that did not write it.
	mirror.Kill()
	source.moveOffLeaders(t)
	mirror.Start()
	keepUp()

	// The members at the copy read on while the source's leader epochs rise.
	awaitOffsets(t, mirror, groups)
	awaitLastRecords := startReading(t, mirror, groups, lastAtCopy)
	awaitMembers(t, mirror, groups)
	source.killLeader(t)
	keepUp()
	stopLoad()

	runKaas(t, mirror, "kaas", "mirror", "promote", "--all", "--timeout", "1m")
	mustEqualSource(t, source.Broker, mirror, nil)
	must(t, sendBatch(ctx, sourceProducer(t, mirror), inEachOrderPartition(lastAtCopy)...))
	awaitLastRecords()
	mustHaveReadEachOnce(t, mirror, groups)
}
