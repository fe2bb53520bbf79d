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

// cluster is an operator and its brokers, which are indexed by node id.
type cluster struct {
	t         *testing.T
	flags     []string
	volume    string
	addresses []string
	brokers   [brokers]*process.Process
	admin     *kadm.Client
}

func startCluster(t *testing.T) *cluster {
	env, err := shared.Get()
	must(t, err)
	namespace, err := env.Namespace(t.Context())
	must(t, err)
	c := &cluster{t: t, flags: []string{"--kubeconfig", env.Kubeconfig, "--namespace", namespace}, volume: t.TempDir()}
	c.run("operator")
	for node := range brokers {
		address, err := process.FreeAddress()
		must(t, err)
		c.addresses = append(c.addresses, address)
		c.start(node)
	}
	c.admin = kadm.NewClient(c.client())
	eventually(t, "all brokers and the internal topics", func() bool {
		m := c.metadata(0, internalTopics...)
		return m != nil && len(m.Brokers) == brokers && led(m, func(_, leader int32) bool { return leader >= 0 })
	})
	return c
}

func (c *cluster) run(command string, settings ...string) *process.Process {
	arguments := append([]string{command}, c.flags...)
	for _, setting := range append(settings, "http.address=") {
		arguments = append(arguments, "--override", setting)
	}
	p, err := process.Start("", os.Getenv("KAAS_BIN"), arguments...)
	must(c.t, err)
	c.t.Cleanup(func() {
		p.Kill()
		if c.t.Failed() {
			c.t.Logf("output of %s %v:\n%s", command, settings, p.Said)
		}
	})
	return p
}

func (c *cluster) start(node int) {
	c.brokers[node] = c.run("broker", fmt.Sprint("node.id=", node), "listeners=PLAINTEXT://"+c.addresses[node], "log.dirs="+c.volume,
		fmt.Sprint("offsets.topic.num.partitions=", partitions), fmt.Sprint("transaction.state.log.num.partitions=", partitions),
		"group.initial.rebalance.delay.ms=0", "group.consumer.min.heartbeat.interval.ms=200", "group.consumer.heartbeat.interval.ms=200")
}

func (c *cluster) client(options ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(c.options(options...)...)
	must(c.t, err)
	c.t.Cleanup(client.Close)
	return client
}

func (c *cluster) options(more ...kgo.Opt) []kgo.Opt {
	return append([]kgo.Opt{
		kgo.SeedBrokers(c.addresses...), kgo.MetadataMinAge(100 * time.Millisecond), kgo.FetchMaxWait(200 * time.Millisecond),
		kgo.RetryBackoffFn(func(int) time.Duration { return 50 * time.Millisecond }), kgo.RequestRetries(1000),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0),
	}, more...)
}

// metadata is what one broker says, or nil.
func (c *cluster) metadata(node int, topics ...string) *kmsg.MetadataResponse {
	client, err := kgo.NewClient(kgo.SeedBrokers(c.addresses[node]))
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

func (c *cluster) createTopics(topics ...string) {
	created, err := c.admin.CreateTopics(c.t.Context(), partitions, -1, nil, topics...)
	must(c.t, err)
	must(c.t, created.Error())
}

// spread puts partition p of the topics on node (p+shift) mod 3.
func (c *cluster) spread(shift int32, topics ...string) {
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
	for node := range brokers {
		eventually(c.t, "the reassignment ends", func() bool {
			return led(c.metadata(node, topics...), func(p, leader int32) bool { return leader == (p+shift)%brokers })
		})
	}
}

// kill ends a broker and waits until others lead its shards.
func (c *cluster) kill(node int) {
	c.brokers[node].Kill()
	eventually(c.t, "the takeover", func() bool {
		return led(c.metadata((node+1)%brokers, internalTopics...), func(_, leader int32) bool { return leader >= 0 && leader != int32(node) })
	})
}
