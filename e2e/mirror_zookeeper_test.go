//go:build e2e

package e2e

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"kaas/e2e/process"
	"kaas/internal/testkit/harness"
	"kaas/internal/testkit/testutil"
)

const oldKafkaPOM = `<project><modelVersion>4.0.0</modelVersion>
<groupId>kaas.e2e</groupId><artifactId>old-kafka</artifactId><version>1</version><packaging>pom</packaging>
<dependencies><dependency>
<groupId>org.apache.kafka</groupId><artifactId>kafka_2.13</artifactId><version>%s</version>
</dependency></dependencies></project>`

// zooKeeperKafka is one node of a Kafka before 4.0.
type zooKeeperKafka struct {
	*harness.Broker
	t               *testing.T
	jars, zooKeeper string
	node            *process.Process
}

func startZooKeeperKafka(t *testing.T, version, protocol string) *zooKeeperKafka {
	t.Helper()
	fetch := exec.Command(fromRoot(t, "e2e/kafka/fetch"))
	fetch.Env = append(os.Environ(), "KAAS_KAFKA_POM="+secretFile(t, fmt.Appendf(nil, oldKafkaPOM, version)))
	fetch.Stderr = t.Output()
	jars, err := fetch.Output()
	must(t, err)
	k := &zooKeeperKafka{
		Broker: harness.BrokerAt(t, freeAddress(t)),
		t:      t,
		jars:   strings.TrimSpace(string(jars)) + "/*", zooKeeper: freeAddress(t),
	}
	host, port, err := net.SplitHostPort(k.zooKeeper)
	must(t, err)
	k.java("org.apache.zookeeper.server.ZooKeeperServerMain", "dataDir="+t.TempDir(), "tickTime=500",
		"clientPortAddress="+host, "clientPort="+port, "admin.enableServer=false")
	k.startNode(protocol)
	return k
}

func (k *zooKeeperKafka) java(class string, settings ...string) *process.Process {
	p, err := process.Start("", "java", "-Xmx512M", "-XX:TieredStopAtLevel=1", "-cp", k.jars, class,
		secretFile(k.t, []byte(strings.Join(settings, "\n"))))
	must(k.t, err)
	k.t.Cleanup(func() { p.Kill() })
	return p
}

func (k *zooKeeperKafka) startNode(protocol string) {
	k.t.Helper()
	k.node = k.java("kafka.Kafka", "broker.id=1", "listeners=PLAINTEXT://"+k.Address, "log.dirs="+k.LogDir,
		"zookeeper.connect="+k.zooKeeper, "inter.broker.protocol.version="+protocol,
		"offsets.topic.replication.factor=1", "offsets.topic.num.partitions=1",
		"auto.create.topics.enable=false", "log.cleaner.backoff.ms=100")
	eventually(k.t, 2*readyTimeout, func() error { return harness.Ping(k.Address) })
}

func TestMirrorOfKafkaWithoutTopicIDs(t *testing.T) {
	testutil.Nightly(t, "fetches and runs two more versions of Kafka")
	for _, version := range []string{"2.8.2", "3.9.1"} {
		t.Run(version, func(t *testing.T) {
			ctx, source := testContext(t), startZooKeeperKafka(t, version, "2.7")
			write := func(topic string, count int) {
				t.Helper()
				must(t, sendBatch(ctx, sourceProducer(t, source.Broker, kgo.UnknownTopicRetries(-1)), numbered(topic, 2, count)...))
			}
			create := func(topic string, count int) {
				t.Helper()
				eventually(t, time.Minute, func() error { // a deletion takes a moment
					_, err := source.Admin(t).CreateTopic(ctx, 2, 1, nil, topic)
					return err
				})
				write(topic, count)
			}
			create("orders", 100)
			create("again", 100)
			create("empty", 0)
			writeCompacted(t, source.Broker)
			clientFile := secretFile(t, []byte("bootstrap.servers="+source.Address+"\n"))
			// The cleaner of kaas would set a delete horizon, which Kafka 2.8 does not have.
			mirror := startBroker(t, "mirror.source.config="+clientFile, "mirror.sync.interval.ms=500",
				"log.cleaner.backoff.ms=3600000")
			awaitNoProblem(t, mirror, "kaas", "mirror", "status", "orders", "again", "compacted")
			awaitCopyOf(t, source.Broker, mirror, "orders", "again")

			_, err := source.Admin(t).DeleteTopic(ctx, "again")
			must(t, err)
			create("again", 100)
			write("again", 50)
			awaitOneProblem(t, mirror, "again-0, again-1", "created again")
			if end := offsetRanges(t, mirror, "again")[topicPartition{"again", 0}].end; end != 100 {
				t.Errorf("the copy of the first topic ends at %d", end)
			}
			_, err = mirror.Admin(t).DeleteTopic(ctx, "again")
			must(t, err)
			awaitNoProblem(t, mirror, "kaas", "mirror", "status", "again")
			copyUnderQuota(t, source.Broker, mirror)

			source.node.Stop()
			source.startNode(version[:3])
			eventually(t, time.Minute, func() error {
				topics, err := source.Admin(t).ListTopics(ctx, "orders")
				if err == nil && (topics["orders"].ID == kadm.TopicID{} || topics["orders"].Partitions[0].Leader < 0) {
					return fmt.Errorf("the topic has no id or no leader: %+v", topics)
				}
				return err
			})
			write("orders", 10)
			awaitNoProblem(t, mirror, "kaas", "mirror", "status")
			runKaas(t, mirror, "kaas", "mirror", "promote", "--all", "--timeout", "1m")
			mustEqualSource(t, source.Broker, mirror, nil)
		})
	}
}

// copyUnderQuota writes more than Kafka's window of 10 seconds allows the mirror to read.
func copyUnderQuota(t *testing.T, source, mirror *harness.Broker) {
	t.Helper()
	ctx := testContext(t)
	results, err := source.Admin(t).AlterClientQuotas(ctx, []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: "client-id", Name: new("kaas-mirror")}},
		Ops:    []kadm.AlterClientQuotaOp{{Key: "consumer_byte_rate", Value: 100_000}},
	}})
	must(t, err)
	must(t, results[0].Err)
	producer := sourceProducer(t, source, kgo.ProducerBatchMaxBytes(50_000))
	for range 5 {
		must(t, sendBatch(ctx, producer, numbered("orders", 2, 1000)...))
	}
	first := topicPartition{"orders", 0}
	want, began := offsetRanges(t, source, "orders")[first], time.Now()
	eventually(t, 2*time.Minute, func() error {
		runKaas(t, mirror, "kaas", "mirror", "status")
		if got := offsetRanges(t, mirror, "orders")[first]; got != want {
			return fmt.Errorf("the copy has %v, want %v", got, want)
		}
		return nil
	})
	t.Logf("the throttled copy took %v", time.Since(began))
}
