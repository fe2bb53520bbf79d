//go:build kubernetes

package brokers

import (
	"context"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/e2e/process"
	"kaas/internal/testkit/harness"
	"kaas/internal/testkit/kubeenv"
)

var (
	shared     kubeenv.Shared
	must       = process.Must
	eventually = process.Eventually
)

func TestMain(m *testing.M) {
	defer shared.Stop()
	m.Run()
}

const topic = "orders"

// fixture is a cluster of up to three brokers, 0 to 2, with the checks and loads of this package.
// The brokers reach the API server through one proxy, and have no advertised address.
type fixture struct {
	*harness.Cluster
	t *testing.T
	// clientOptions apply to the clients that are made from now on.
	clientOptions []kgo.Opt
}

// newCluster starts the brokers together on an empty volume, and waits until they agree.
func newCluster(t *testing.T, nodes ...int32) *fixture {
	t.Helper()
	env, err := shared.Get()
	must(t, err)
	c := &fixture{t: t}
	c.Cluster = harness.NewAdminCluster(t, env, harness.ClusterOptions{
		PodNames: true,
		Brokers: harness.Options{
			HTTP:     true,
			Settings: []string{"offsets.topic.num.partitions=3", "transaction.state.log.num.partitions=3"},
			Probe:    (*harness.Broker).Ready,
		},
	})
	c.BrokerProxy = c.NewProxy(c.Accounts.Broker)
	for id := range int32(3) {
		c.Node(id) // other goroutines may then look it up
	}
	c.StartOperator()
	c.Start(nodes...)
	return c
}

// exits requires that a broker ends with a message that has this text.
func (c *fixture) exits(b *harness.Broker, text string) {
	c.t.Helper()
	b.AwaitExit()
	if !strings.Contains(b.LatestLog(), text) {
		c.t.Errorf("the broker did not say %q", text)
	}
}

func (c *fixture) client(options ...kgo.Opt) *kgo.Client {
	c.t.Helper()
	defaults := []kgo.Opt{kgo.MetadataMinAge(100 * time.Millisecond)}
	return c.Client(c.t, slices.Concat(defaults, c.clientOptions, options)...)
}

// ask sends a request to one broker, without retries.
func (c *fixture) ask(node int32, request kmsg.Request) (kmsg.Response, error) {
	client, err := kgo.NewClient(kgo.SeedBrokers(c.Node(node).Address))
	must(c.t, err)
	defer client.Close()
	ctx, cancel := context.WithTimeout(c.t.Context(), 10*time.Second)
	defer cancel()
	return client.SeedBrokers()[0].Request(ctx, request)
}

func (c *fixture) createTopic(partitions int32) {
	c.t.Helper()
	admin := kadm.NewClient(c.client())
	admin.SetTimeoutMillis(60_000)
	_, err := admin.CreateTopic(c.t.Context(), partitions, 1, nil, topic)
	must(c.t, err)
}

type leader struct{ node, epoch int32 }

// picture is what one broker says about the cluster.
type picture struct {
	// text has the answers to Metadata, DescribeCluster and FindCoordinator.
	text        string
	brokers     []int32
	controller  int32
	coordinator int32
	leaders     []leader // of the topic
}

func (c *fixture) picture(node int32) (p picture) {
	c.t.Helper()
	response, err := c.ask(node, kmsg.NewPtrMetadataRequest())
	must(c.t, err)
	metadata := response.(*kmsg.MetadataResponse)
	p.controller = metadata.ControllerID
	for _, b := range metadata.Brokers {
		p.brokers = append(p.brokers, b.NodeID)
		if address := net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port))); address != c.Node(b.NodeID).Address {
			c.t.Fatalf("broker %d says that broker %d is at %s, want %s", node, b.NodeID, address, c.Node(b.NodeID).Address)
		}
	}
	p.text = fmt.Sprintln("brokers", p.brokers, "controller", p.controller)
	for _, t := range metadata.Topics {
		var leaders []leader
		for _, partition := range t.Partitions {
			leaders = append(leaders, leader{partition.Leader, partition.LeaderEpoch})
			if partition.Leader < 0 && partition.ErrorCode != kerr.LeaderNotAvailable.Code ||
				partition.Leader >= 0 && !(slices.Equal(partition.Replicas, []int32{partition.Leader}) && slices.Equal(partition.ISR, partition.Replicas)) {
				c.t.Fatalf("broker %d describes a partition of %s as %+v", node, *t.Topic, partition)
			}
		}
		if p.text += fmt.Sprintln(*t.Topic, leaders); *t.Topic == topic {
			p.leaders = leaders
		}
	}
	response, err = c.ask(node, kmsg.NewPtrDescribeClusterRequest())
	must(c.t, err)
	described := response.(*kmsg.DescribeClusterResponse)
	p.text += fmt.Sprintln(described.ClusterID, described.ControllerID, len(described.Brokers))
	find := kmsg.NewPtrFindCoordinatorRequest()
	find.CoordinatorKeys = []string{"readers"}
	response, err = c.ask(node, find)
	must(c.t, err)
	found := response.(*kmsg.FindCoordinatorResponse).Coordinators[0]
	p.coordinator = found.NodeID
	p.text += fmt.Sprintln("coordinator", found.NodeID, found.Host, found.Port, found.ErrorCode)
	return p
}

// awaitBalance waits until each running broker leads the same number of partitions of every topic.
func (c *fixture) awaitBalance() {
	c.t.Helper()
	eventually(c.t, "the partitions are balanced", func() bool {
		response, err := c.ask(0, kmsg.NewPtrMetadataRequest())
		must(c.t, err)
		for _, t := range response.(*kmsg.MetadataResponse).Topics {
			led := map[int32]int{}
			for _, partition := range t.Partitions {
				led[partition.Leader]++
			}
			for node := range c.Running {
				if led[node]*len(c.Running) != len(t.Partitions) {
					return false
				}
			}
		}
		return true
	})
}

// settled waits until the running brokers, and only they, lead all partitions and each leads some. It then
// requires that all of them say the same within a second of the last change.
func (c *fixture) settled() picture {
	c.t.Helper()
	nodes := slices.Sorted(maps.Keys(c.Running))
	var first picture
	var since time.Time
	eventually(c.t, fmt.Sprint("the brokers ", nodes, " share the partitions"), func() bool {
		before, asked := first.text, time.Now()
		if first = c.picture(nodes[0]); first.text != before {
			since = time.Now()
		}
		leading := map[int32]bool{}
		for _, l := range first.leaders {
			leading[l.node] = true
		}
		if !slices.Equal(first.brokers, nodes) || !slices.Equal(slices.Sorted(maps.Keys(leading)), nodes) || first.coordinator < 0 {
			return false
		}
		for _, node := range nodes[1:] {
			if other := c.picture(node); other.text != first.text {
				if asked.Sub(since) > time.Second && c.picture(nodes[0]).text == first.text {
					c.t.Fatalf("after a second broker %d says\n%sand broker %d says\n%s", nodes[0], first.text, node, other.text)
				}
				return false
			}
		}
		return true
	})
	return first
}

// epochsRose requires a higher epoch wherever the leader has changed, and a lower one nowhere.
func (c *fixture) epochsRose(before, after picture) {
	c.t.Helper()
	for i, was := range before.leaders {
		if is := after.leaders[i]; is.epoch < was.epoch || is.node != was.node && is.epoch == was.epoch {
			c.t.Errorf("partition %d went from %+v to %+v", i, was, is)
		}
	}
}

// load writes the numbers from 0 on to each partition, one at a time.
type load struct {
	cluster *fixture
	stop    context.CancelFunc
	running sync.WaitGroup

	mu      sync.Mutex
	written []int
	longest time.Duration
}

func (c *fixture) startLoad(partitions int, options ...kgo.Opt) *load {
	ctx, stop := context.WithCancel(c.t.Context())
	l := &load{cluster: c, stop: stop, written: make([]int, partitions)}
	client := c.client(append(options, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0))...)
	for partition := range partitions {
		l.running.Go(func() {
			for n := 0; ctx.Err() == nil; n++ {
				began := time.Now()
				record := &kgo.Record{Topic: topic, Partition: int32(partition), Value: []byte(strconv.Itoa(n))}
				if err := client.ProduceSync(c.t.Context(), record).FirstErr(); err != nil {
					if c.t.Context().Err() == nil {
						c.t.Errorf("produce to partition %d: %v", partition, err)
					}
					return
				}
				l.mu.Lock()
				l.written[partition], l.longest = n+1, max(l.longest, time.Since(began))
				l.mu.Unlock()
				select {
				case <-ctx.Done():
				case <-time.After(5 * time.Millisecond):
				}
			}
		})
	}
	l.progress()
	return l
}

// progress waits for new records in every partition, and returns the longest produce since its last call.
func (l *load) progress() (longest time.Duration) {
	l.cluster.t.Helper()
	l.mu.Lock()
	before := slices.Clone(l.written)
	l.mu.Unlock()
	eventually(l.cluster.t, "every partition takes records", func() bool {
		l.mu.Lock()
		defer l.mu.Unlock()
		for i := range before {
			if l.written[i] < before[i]+2 {
				return false
			}
		}
		longest, l.longest = l.longest, 0
		return true
	})
	return longest
}

// follow consumes from the start. The result ends the load, and requires each record once and in order.
func (l *load) follow() (verify func()) {
	t := l.cluster.t
	client := l.cluster.client(kgo.ConsumeTopics(topic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	read := make([]int, len(l.written))
	ctx, cancel := context.WithCancel(t.Context())
	var reader sync.WaitGroup
	reader.Go(func() {
		for ctx.Err() == nil {
			client.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
				l.mu.Lock()
				defer l.mu.Unlock()
				if n := read[r.Partition]; ctx.Err() == nil && (string(r.Value) != strconv.Itoa(n) || r.Offset != int64(n)) {
					t.Errorf("partition %d has %s at offset %d, want %d at %d", r.Partition, r.Value, r.Offset, n, n)
					cancel()
				}
				read[r.Partition]++
			})
		}
	})
	t.Cleanup(func() { cancel(); reader.Wait() })
	return func() {
		t.Helper()
		l.stop()
		l.running.Wait()
		eventually(t, "every record is read", func() bool {
			l.mu.Lock()
			defer l.mu.Unlock()
			return ctx.Err() != nil || slices.Equal(read, l.written)
		})
		cancel() // the test may go on with another volume
		reader.Wait()
	}
}
