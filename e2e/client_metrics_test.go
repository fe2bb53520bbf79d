//go:build e2e

package e2e

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"fmt"
	"iter"
	"math"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/e2e/process"
	"kaas/internal/testkit/harness"
	"kaas/internal/testkit/testutil"
)

// Three real clients push their metrics for a subscription that Kafka's tool has made.
func TestClientMetrics(t *testing.T) {
	t.Parallel()
	promtool, address := needPromtool(t), freeAddress(t)
	b := startOne(t, t.TempDir(), false, []string{"--override", "http.address=" + address}, "offsets.topic.num.partitions=1")
	b.CreateTopic(t, "java", 1, nil)
	b.CreateTopic(t, "others", 1, nil)
	tool := func(arguments ...string) string {
		return kafkaTool(t, nil, "kafka-client-metrics", append([]string{"--bootstrap-server", b.Address}, arguments...)...)
	}
	tool("--alter", "--name", "apps", "--metrics", "org.apache.kafka.,own.", "--interval", "200", "--match", "client_id=app-.*,client_source_port=[1-9][0-9]+")
	mustContain(t, tool("--list"), "apps")
	mustContain(t, tool("--describe", "--name", "apps"), "interval.ms=200")

	keepRunning(t, javaCommand(t, javaClassPath(t), "-Xmx128M", "ClientMetrics", b.Address, "java"))
	keepRunning(t, exec.Command(installedClients(t)+"/venv/bin/python", fromRoot(t, "e2e/clients/confluent_metrics.py"), b.Address, "others"))
	own := kgo.UserMetricsFn(func() iter.Seq[kgo.Metric] {
		return slices.Values([]kgo.Metric{
			{Name: "own.\"} 1\n# TYPE kaas_ready counter\xff\x00", Type: kgo.MetricTypeGauge, ValueInt: 1, Attrs: map[string]any{"le": "\\", "camelCase": "\r"}},
			{Name: "own.huge_count", Type: kgo.MetricTypeGauge, ValueFloat: math.Inf(1)},
			{Name: "own.sum", Type: kgo.MetricTypeSum, ValueInt: 42},
		})
	})
	for _, id := range []string{"app-franz\"\\", "unsubscribed"} {
		must(t, b.Client(t, kgo.ClientID(id), own).ProduceSync(testContext(t), &kgo.Record{Topic: "others"}).FirstErr())
	}

	var metrics string
	for _, want := range []string{
		`kaas_client_metric_total\{name="own.sum",client_id="app-franz\\"\\\\",.*\} 42`,
		`kaas_client_metric_value\{name="own.huge_count",.*\} \+Inf`,
		`kaas_client_metric_total\{name="org.apache.kafka.producer.connection.creation.total",client_id="app-confluent",.*\} \d+`,
		`kaas_client_metric_value\{name="org.apache.kafka.producer.node.request.latency.max",client_id="app-confluent",.*node_id="1",.*`,
		`kaas_client_metric_total\{name="org.apache.kafka.producer.topic.record.send.total",client_id="app-java-producer",.*topic="java",.*\} 3`,
		`kaas_client_metric_value\{name="org.apache.kafka.consumer.fetch.manager.records.lag",.*topic="java",partition="0",.*\} 0`,
		`kaas_client_info\{client_id="app-java-consumer",.*software_name="apache-kafka-java",.*group_id="readers",.*\} 1`,
	} {
		line := regexp.MustCompile("(?m)^" + want + "$")
		eventually(t, time.Minute, func() error {
			if metrics = scrapeMetrics(t, address); !line.MatchString(metrics) {
				return fmt.Errorf("no line %s in\n%s", want, strings.Join(regexp.MustCompile(`(?m)^kaas_client_.*`).FindAllString(metrics, -1), "\n"))
			}
			return nil
		})
	}
	promtoolAccepts(t, promtool, metrics)
	for _, unwanted := range []string{`client_id="unsubscribed"`, `error="INVALID_RECORD"`} {
		if strings.Contains(metrics, unwanted) {
			t.Errorf("/metrics has %s", unwanted)
		}
	}

	tool("--delete", "--name", "apps")
	eventually(t, time.Minute, func() error {
		if metrics := scrapeMetrics(t, address); !strings.Contains(metrics, "\nkaas_client_series 0\n") {
			return fmt.Errorf("values are left of %q", regexp.MustCompile(`(?m)^kaas_client_info.*`).FindAllString(metrics, -1))
		}
		return nil
	})
}

// keepRunning starts a program that is killed with the test.
func keepRunning(t *testing.T, command *exec.Cmd) {
	t.Helper()
	said := &process.Tail{}
	command.Stderr, command.SysProcAttr = said, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	must(t, command.Start())
	t.Cleanup(func() {
		_ = command.Process.Kill() // it may have ended already
		_ = command.Wait()         // killed: the exit status says nothing
		if t.Failed() {
			t.Logf("%s said:\n%s", command.Path, said)
		}
	})
}

// TestFeaturesAndTelemetryAsKafka compares with a Kafka that has a telemetry plug-in, and so
// advertises all that a client can ask for.
func TestFeaturesAndTelemetryAsKafka(t *testing.T) {
	t.Parallel()
	classes, _, _ := strings.Cut(javaClassPath(t), ":")
	directory := t.TempDir()
	must(t, os.Symlink(classes, filepath.Join(directory, "plugins")))
	settings := []string{"telemetry.max.bytes=1000", "metric.reporters=ClientMetrics$Discard"}
	if clusterMode() {
		testutil.Nightly(t, "repeats a comparison of standalone mode")
	}
	brokers := [2]*harness.Broker{startBrokerWithoutDisk(t, settings...), startOne(t, directory, true, nil, settings...)}
	p := &pair{}
	var described [2]string
	for side, b := range brokers {
		conn, err := net.Dial("tcp", b.Address)
		must(t, err)
		t.Cleanup(func() { _ = conn.Close() })
		p.conns[side] = conn
		described[side] = regexp.MustCompile(`Epoch: \d+`).ReplaceAllString(kafkaTool(t, nil, "kafka-features", "--bootstrap-server", b.Address, "describe"), "")
	}
	mustContain(t, described[0], "share.version", "streams.version")
	mustAgree(t, "kafka-features describe", described)
	advertiseTelemetry(t, brokers[0])
	featureAnswers(t, p)
	telemetryAnswers(t, p, brokers)
}

// keysNotServed are the keys that Kafka advertises and kaas does not.
var keysNotServed = []kmsg.Key{
	kmsg.CreateDelegationToken, kmsg.RenewDelegationToken, kmsg.ExpireDelegationToken, kmsg.DescribeDelegationToken,
	// For KRaft's controllers.
	kmsg.UpdateFeatures, kmsg.UnregisterBroker, kmsg.AddRaftVoter, kmsg.RemoveRaftVoter, kmsg.UnregisterController,
	// Between brokers.
	kmsg.InitializeShareGroupState, kmsg.ReadShareGroupState, kmsg.WriteShareGroupState, kmsg.DeleteShareGroupState, kmsg.ReadShareGroupStateSummary,
}

func featureAnswers(t *testing.T, p *pair) {
	for version := range int16(6) {
		answers := p.same(t, fmt.Sprint("ApiVersions v", version), func(int) kmsg.Request {
			return &kmsg.ApiVersionsRequest{Version: version, ClientSoftwareName: "e2e", ClientSoftwareVersion: "1", NodeID: -1}
		}, func(r kmsg.Response) kmsg.Response {
			a := r.(*kmsg.ApiVersionsResponse)
			a.ApiKeys, a.FinalizedFeaturesEpoch = nil, min(a.FinalizedFeaturesEpoch, 1)
			slices.SortFunc(a.SupportedFeatures, func(x, y kmsg.ApiVersionsResponseSupportedFeature) int { return strings.Compare(x.Name, y.Name) })
			slices.SortFunc(a.FinalizedFeatures, func(x, y kmsg.ApiVersionsResponseFinalizedFeature) int { return strings.Compare(x.Name, y.Name) })
			return a
		})
		served := map[int16]kmsg.ApiVersionsResponseApiKey{}
		for _, key := range answers[0].(*kmsg.ApiVersionsResponse).ApiKeys {
			served[key.ApiKey] = key
		}
		for _, kafka := range answers[1].(*kmsg.ApiVersionsResponse).ApiKeys {
			kaas, ok := served[kafka.ApiKey]
			if ok == slices.Contains(keysNotServed, kmsg.Key(kafka.ApiKey)) || ok && (kaas.MinVersion > kafka.MinVersion || kaas.MaxVersion != kafka.MaxVersion) {
				t.Errorf("v%d, %s: kaas has %v (%t), Kafka %v", version, kmsg.NameForKey(kafka.ApiKey), kaas, ok, kafka)
			}
		}
	}
}

// telemetryAnswers uses intervals of minutes, so that no answer depends on the machine's speed.
func telemetryAnswers(t *testing.T, p *pair, brokers [2]*harness.Broker) {
	var subscriptionIDs [2]int32
	instance := [16]byte{1}
	get := func(what string) {
		t.Helper()
		answers := p.same(t, what, func(int) kmsg.Request { return &kmsg.GetTelemetrySubscriptionsRequest{ClientInstanceID: instance} }, func(r kmsg.Response) kmsg.Response {
			a := r.(*kmsg.GetTelemetrySubscriptionsResponse)
			a.SubscriptionID = 0
			slices.Sort(a.RequestedMetrics)
			return a
		})
		for side, answer := range answers {
			if a := answer.(*kmsg.GetTelemetrySubscriptionsResponse); a.ErrorCode == 0 {
				subscriptionIDs[side] = a.SubscriptionID
			}
		}
	}
	push := func(what string, request kmsg.PushTelemetryRequest) {
		t.Helper()
		p.same(t, what, func(side int) kmsg.Request {
			own := request
			own.ClientInstanceID, own.SubscriptionID = instance, subscriptionIDs[side]+request.SubscriptionID
			return &own
		}, func(r kmsg.Response) kmsg.Response { return r })
	}
	subscribe := func(name, metrics, interval, match string) {
		for side, b := range brokers {
			kafkaTool(t, nil, "kafka-client-metrics", "--bootstrap-server", b.Address, "--alter", "--name", name, "--metrics", metrics, "--interval", interval, "--match", match)
			eventually(t, time.Minute, func() error { // Kafka applies it after it has answered
				a := exchange(t, p.conns[side], &kmsg.GetTelemetrySubscriptionsRequest{}).(*kmsg.GetTelemetrySubscriptionsResponse)
				if fmt.Sprint(a.PushIntervalMillis) != interval {
					return fmt.Errorf("%s: %+v", sides[side], a)
				}
				return nil
			})
		}
	}
	get("no subscription")
	get("too early")
	subscribe("a", "b.,a.", "290000", "client_id=diff.*,client_software_name=e2e,client_source_address=127.0.0.1")
	push("an outdated subscription", kmsg.PushTelemetryRequest{})
	get("after an outdated push")
	subscribe("b", "c.,a.", "280000", "client_software_version=1")
	get("two subscriptions")

	zipped := func(data []byte) kmsg.PushTelemetryRequest {
		var out bytes.Buffer
		w := gzip.NewWriter(&out)
		_, err := w.Write(data)
		must(t, cmp.Or(err, w.Close()))
		return kmsg.PushTelemetryRequest{CompressionType: 1, Metrics: out.Bytes()}
	}
	full := bytes.Repeat([]byte{0x0a, 0}, 500) // empty ResourceMetrics
	over := append(slices.Clone(full), 0x0a, 0)
	for what, request := range map[string]kmsg.PushTelemetryRequest{
		"empty": {}, "full": {Metrics: full}, "too large": {Metrics: over}, "compressed": zipped(full), "too large when decompressed": zipped(over),
		"not gzip": {CompressionType: 1, Metrics: full}, "unknown codec": {CompressionType: 9}, "another id": {SubscriptionID: 1}, "terminating": {Terminating: true},
	} {
		instance[1]++
		get(what + ": the subscription")
		push(what, request)
		get(what + ": a second subscription")
		push(what+": a second push", kmsg.PushTelemetryRequest{})
		push(what+": the last push", kmsg.PushTelemetryRequest{Terminating: true})
		push(what+": after the last push", kmsg.PushTelemetryRequest{})
	}
	for _, instance = range [][16]byte{{}, {15: 1}, {2}} {
		push(fmt.Sprintf("the unknown instance %x", instance), kmsg.PushTelemetryRequest{})
	}
	subscribe("c", "*", "270000", "client_id=.*")
	get("all metrics")
}
