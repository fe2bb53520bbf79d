//go:build kubernetes

package brokers

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/internal/testkit/harness"
	"kaas/internal/testkit/testutil"
	"kaas/obs"
)

const partitions = 12

func TestOneBrokerRestartsWithoutTheAPIServer(t *testing.T) {
	testutil.Nightly(t, "a variant of TestAPIServerKilledUnderLoad")
	c := newCluster(t, 0)
	c.createTopic(partitions)
	before := c.settled()
	load := c.startLoad(partitions)
	verify := load.follow()
	c.BrokerProxy.Cut()
	for _, end := range []func(int32){c.Stop, c.Kill} {
		end(0)
		c.Start(0)
		if after := c.picture(0); !slices.Equal(after.leaders, before.leaders) {
			t.Errorf("the first Metadata after the start has %v, want %v", after.leaders, before.leaders)
		}
		load.progress()
	}
	verify()
}

func TestScaleUpAndDown(t *testing.T) {
	c := newCluster(t, 0)
	c.createTopic(partitions)
	// With these settings a client that has to ask for metadata waits for seconds.
	load := c.startLoad(partitions, kgo.MetadataMinAge(5*time.Second))
	verify := load.follow()
	before := c.settled()
	for _, step := range []struct {
		name string
		do   func()
	}{
		{"from 1 to 3", func() { c.Start(1, 2) }},
		{"stop of the controller", func() { c.Stop(0) }},
		{"from 2 to 3", func() { c.Start(0) }},
		{"stop of broker 2", func() { c.Stop(2) }},
	} {
		step.do()
		after := c.settled()
		c.epochsRose(before, after)
		before = after
		t.Logf("%s: the longest produce took %v; the target is 250 ms", step.name, load.progress())
	}
	verify()
}

func TestKilledBrokersAreTakenOver(t *testing.T) {
	c := newCluster(t, 0, 1, 2)
	c.createTopic(partitions)
	before := c.settled()
	load := c.startLoad(partitions)
	verify := load.follow()
	for _, isController := range testutil.Size([]bool{false}, []bool{false, true}) {
		nodes := slices.Sorted(maps.Keys(c.Running))
		victim := nodes[slices.IndexFunc(nodes, func(node int32) bool { return node == before.controller == isController })]
		c.Kill(victim)
		after := c.settled()
		c.epochsRose(before, after)
		t.Logf("kill (controller: %v): the longest produce took %v", isController, load.progress())
		c.Start(victim)
		before = c.settled()
		c.epochsRose(after, before)
		load.progress()
	}
	verify()
	eventually(t, "the KafkaCluster has Events", func() bool {
		events := c.Kubectl("describe", "kafkacluster", "kaas")
		return regexp.MustCompile(`Warning +Failover .* has declared broker \d dead`).MatchString(events) &&
			regexp.MustCompile(`Normal +Takeover .* has taken over \d+ partitions? from dead broker \d`).MatchString(events) &&
			regexp.MustCompile(`Normal +Move .* has moved \d+ partitions? to broker \d`).MatchString(events) &&
			strings.Contains(events, "Last Confirmed Time:")
	})
	metrics := c.Node(before.controller).Get("/metrics")
	for _, f := range obs.Families {
		inCluster := strings.HasPrefix(f.Name, "kaas_controller_") || strings.HasPrefix(f.Help, "Cluster mode:")
		if inCluster && !strings.Contains(metrics, "\n"+f.Name) {
			t.Errorf("/metrics has no %s", f.Name)
		}
	}
}

func TestSuspendedBrokerStartsAgain(t *testing.T) {
	c := newCluster(t, 0, 1)
	c.createTopic(partitions)
	before := c.settled()
	load := c.startLoad(partitions)
	verify := load.follow()
	resume := c.Suspend(1)
	without := c.settled()
	c.epochsRose(before, without)
	resume()
	eventually(t, "the process has replaced itself", func() bool { return strings.Count(c.Running[1].LatestLog(), `"msg":"ready"`) == 2 })
	c.epochsRose(without, c.settled())
	load.progress()
	verify()
}

func TestThreeBrokersRestartWithoutTheAPIServer(t *testing.T) {
	testutil.Nightly(t, "restarts a whole cluster")
	c := newCluster(t, 0, 1, 2)
	c.createTopic(partitions)
	c.settled()
	load := c.startLoad(partitions)
	verify := load.follow()
	c.BrokerProxy.Cut()
	for node := range testutil.Size[int32](1, 3) {
		c.Kill(node)
		c.Start(node)
		load.progress()
	}
	c.settled()
	verify()
}

func TestRefusalNamesTheLeader(t *testing.T) {
	c := newCluster(t, 0, 1)
	c.createTopic(partitions)
	leaders := c.settled().leaders
	partition := slices.IndexFunc(leaders, func(l leader) bool { return l.node == 1 })
	response, err := c.ask(0, &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: kmsg.StringPtr(topic)}}})
	must(t, err)
	wanted := kmsg.NewFetchRequestTopicPartition()
	wanted.Partition, wanted.PartitionMaxBytes = int32(partition), 1000
	fetch := kmsg.NewPtrFetchRequest()
	fetch.MaxWaitMillis, fetch.MinBytes = 60_000, 1
	fetch.Topics = []kmsg.FetchRequestTopic{{Topic: topic, TopicID: response.(*kmsg.MetadataResponse).Topics[0].TopicID, Partitions: []kmsg.FetchRequestTopicPartition{wanted}}}

	// The fetch is parked at broker 1 when that stops, or arrives a moment later.
	answered := make(chan kmsg.Response, 1)
	client := c.client(kgo.SeedBrokers(c.Node(1).Address))
	must(t, client.Ping(t.Context()))
	go func() {
		response, err := client.SeedBrokers()[0].Request(t.Context(), fetch)
		if err != nil {
			t.Error(err)
		}
		answered <- response
	}()
	c.Stop(1)
	refusal, ok := (<-answered).(*kmsg.FetchResponse)
	if !ok || t.Failed() {
		t.FailNow()
	}
	got := refusal.Topics[0].Partitions[0]
	if got.ErrorCode != kerr.NotLeaderForPartition.Code || got.CurrentLeader.LeaderID != 0 || got.CurrentLeader.LeaderEpoch != leaders[partition].epoch+1 {
		t.Errorf("error %d and leader %+v, want NOT_LEADER_OR_FOLLOWER and broker 0 in epoch %d", got.ErrorCode, got.CurrentLeader, leaders[partition].epoch+1)
	}
	if !slices.ContainsFunc(refusal.Brokers, func(b kmsg.FetchResponseBroker) bool {
		return b.NodeID == 0 && strings.HasPrefix(c.Node(0).Address, b.Host+":")
	}) {
		t.Errorf("the endpoints %+v lack broker 0", refusal.Brokers)
	}
}

func TestManyPartitions(t *testing.T) {
	testutil.Nightly(t, "a test of scale")
	c := newCluster(t, 0, 1, 2)
	c.createTopic(1000)
	before := c.settled()
	for _, step := range []struct {
		name string
		do   func()
	}{{"kill", func() { c.Kill(2) }}, {"stop", func() { c.Stop(1) }}} {
		began := time.Now()
		step.do()
		after := c.settled()
		t.Logf("%s: all partitions have a leader after %v", step.name, time.Since(began))
		c.epochsRose(before, after)
		before = after
	}
	if said := c.Running[0].LatestLog(); strings.Contains(said, `"level":"ERROR"`) {
		t.Error("the last broker has logged an error")
	}
}

func TestLostVolumeIsWaitedFor(t *testing.T) {
	c := newCluster(t, 0)
	c.createTopic(partitions)
	load := c.startLoad(partitions)
	verify := load.follow()
	c.Stop(0)
	data, away := filepath.Join(c.Brokers.Dir, "data"), filepath.Join(c.Brokers.Dir, "away")
	must(t, os.Rename(data, away))
	t.Setenv("KAAS_RESTARTED", "1")
	c.Launch(0)
	eventually(t, "/readyz names the volume", func() bool { return strings.Contains(c.Node(0).Get("/readyz"), "volumes: "+data) })
	must(t, syscall.Rename(away, data)) // over the empty directory, if the broker has made one
	c.Node(0).AwaitReady()
	load.progress()
	verify()
}

func TestSecondProcessOfANodeIsRefused(t *testing.T) {
	c := newCluster(t, 0)
	second := harness.NewBroker(t, c.Node(0).Options)
	second.Launch()
	c.exits(second, "node.id")
	c.createTopic(1)
	c.settled()
}

func TestPortZeroIsAdvertisedAsBound(t *testing.T) {
	c := newCluster(t, 0)
	c.Launch(1, "--override", "listeners=PLAINTEXT://127.0.0.1:0")
	eventually(t, "broker 1 has logged its address", func() bool {
		found := regexp.MustCompile(`PLAINTEXT://(127[0-9.:]+)`).FindStringSubmatch(c.Running[1].LatestLog())
		if found != nil {
			c.Node(1).Address = found[1]
		}
		return found != nil
	})
	c.createTopic(partitions)
	c.settled()
}

func TestBackToStandalone(t *testing.T) {
	c := newCluster(t, 0, 1)
	c.createTopic(partitions)
	c.settled()
	load := c.startLoad(partitions)
	load.follow()()
	c.Stop(0)
	c.Stop(1)
	withoutFlags := harness.NewBroker(t, harness.Options{Dir: c.Brokers.Dir})
	withoutFlags.Launch()
	c.exits(withoutFlags, "--standalone")

	resources := filepath.Join(c.Brokers.Dir, "data", "resources")
	must(t, os.MkdirAll(resources, 0o755))
	manifest := fmt.Sprintf("{apiVersion: kaas.io/v1alpha1, kind: KafkaTopic, metadata: {name: %s}, spec: {partitions: %d}}", topic, partitions)
	must(t, os.WriteFile(filepath.Join(resources, "orders.yaml"), []byte(manifest), 0o644))
	c.Launch(1, "--standalone")
	c.Node(1).AwaitReady()
	load.follow()()
}
