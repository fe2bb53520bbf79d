//go:build kubernetes

package coordinators

import (
	"context"
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/e2e/process"
	"kaas/internal/testkit/harness"
	"kaas/internal/testkit/kubeenv"
)

const (
	brokers    = 3
	partitions = 3 // of every topic, the internal ones too
)

var (
	must, eventually = process.Must, process.Eventually
	internalTopics   = []string{"__consumer_offsets", "__transaction_state"}
	shared           kubeenv.Shared
)

func TestMain(m *testing.M) {
	code := m.Run()
	shared.Stop()
	os.Exit(code)
}

// fixture is a cluster of three brokers, 0 to 2, with the means to place and move its coordinators.
type fixture struct {
	*harness.Cluster
	t     *testing.T
	admin *kadm.Client
}

func startCluster(t *testing.T) *fixture {
	env, err := shared.Get()
	must(t, err)
	c := &fixture{t: t}
	c.Cluster = harness.NewAdminCluster(t, env, harness.ClusterOptions{
		Brokers: harness.Options{Settings: []string{
			fmt.Sprint("offsets.topic.num.partitions=", partitions),
			fmt.Sprint("transaction.state.log.num.partitions=", partitions),
			"group.initial.rebalance.delay.ms=0",
			"group.consumer.min.heartbeat.interval.ms=200", "group.consumer.heartbeat.interval.ms=200",
		}},
	})
	c.StartOperator()
	for node := range int32(brokers) {
		c.Launch(node)
	}
	c.admin = kadm.NewClient(c.client())
	eventually(t, "all brokers and the internal topics", func() bool {
		m := c.metadata(0, internalTopics...)
		return m != nil && len(m.Brokers) == brokers && led(m, func(_, leader int32) bool { return leader >= 0 })
	})
	return c
}

func (c *fixture) client(options ...kgo.Opt) *kgo.Client {
	return c.Node(0).Client(c.t, c.options(options...)...)
}

func (c *fixture) options(more ...kgo.Opt) []kgo.Opt {
	var seeds []string
	for node := range int32(brokers) {
		seeds = append(seeds, c.Node(node).Address)
	}
	return append([]kgo.Opt{
		kgo.SeedBrokers(seeds...), kgo.MetadataMinAge(100 * time.Millisecond), kgo.FetchMaxWait(200 * time.Millisecond),
		kgo.RetryBackoffFn(func(int) time.Duration { return 50 * time.Millisecond }), kgo.RequestRetries(1000),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0),
	}, more...)
}

// metadata is what one broker says, or nil.
func (c *fixture) metadata(node int32, topics ...string) *kmsg.MetadataResponse {
	client, err := kgo.NewClient(kgo.SeedBrokers(c.Node(node).Address))
	must(c.t, err)
	defer client.Close()
	request := kmsg.NewPtrMetadataRequest()
	request.AllowAutoTopicCreation = false
	for _, topic := range topics {
		request.Topics = append(request.Topics, kmsg.MetadataRequestTopic{Topic: &topic})
	}
	ctx, cancel := context.WithTimeout(c.t.Context(), time.Second)
	defer cancel()
	response, err := request.RequestWith(ctx, client.SeedBrokers()[0])
	if err != nil {
		return nil
	}
	return response
}

func led(m *kmsg.MetadataResponse, wanted func(partition, leader int32) bool) bool {
	return m != nil && !slices.ContainsFunc(m.Topics, func(t kmsg.MetadataResponseTopic) bool {
		return len(t.Partitions) != partitions || slices.ContainsFunc(t.Partitions, func(p kmsg.MetadataResponseTopicPartition) bool {
			return !wanted(p.Partition, p.Leader)
		})
	})
}

func (c *fixture) createTopics(topics ...string) {
	created, err := c.admin.CreateTopics(c.t.Context(), partitions, -1, nil, topics...)
	must(c.t, err)
	must(c.t, created.Error())
}

// spread puts partition p of the topics on node (p+shift) mod 3.
func (c *fixture) spread(shift int32, topics ...string) {
	var request kadm.AlterPartitionAssignmentsReq
	for _, topic := range topics {
		for p := range int32(partitions) {
			request.Assign(topic, p, []int32{(p + shift) % brokers})
		}
	}
	eventually(c.t, "the reassignment is accepted", func() bool { // a broker may still be starting
		response, err := c.admin.AlterPartitionAssignments(c.t.Context(), request)
		return err == nil && response.Error() == nil
	})
	for node := range int32(brokers) {
		eventually(c.t, "the reassignment ends", func() bool {
			return led(c.metadata(node, topics...), func(p, leader int32) bool { return leader == (p+shift)%brokers })
		})
	}
}

// kill ends a broker and waits until others lead its shards.
func (c *fixture) kill(node int32) {
	c.Kill(node)
	eventually(c.t, "the takeover", func() bool {
		return led(c.metadata((node+1)%brokers, internalTopics...), func(_, leader int32) bool { return leader >= 0 && leader != node })
	})
}
