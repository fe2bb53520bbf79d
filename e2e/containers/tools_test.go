//go:build containers

package containers

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"kaas/e2e/process"
	"kaas/internal/testkit/testutil"
)

// Each line of these scripts is a tool without the prefix kafka-, and its arguments. A line with !
// must fail. Every tool gets toolInput.
const (
	toolInput = "a:one\nb:two:2\n"

	commonUses = `
topics --create --if-not-exists --topic shop.orders --partitions 1 --replication-factor 1 --config retention.ms=86400000
! topics --create --topic shop.orders
topics --describe --topic shop.orders
configs --alter --entity-type users --entity-name ann --add-config SCRAM-SHA-256=[iterations=8192,password=se=cret]
console-producer --topic shop.orders --property parse.key=true --property key.separator=:
console-consumer --topic shop.orders --from-beginning --max-messages 2 --property print.key=true`

	otherUses = `
topics --create --if-not-exists --topic shop.orders
topics -create --topic=b --partitions=2 stray
topics --list --exclude-internal
topics --list --topic none
topics --list --topic b,shop.*
! topics --create --topic c --partitions 0
! topics --create --topic c --replication-factor 0
! topics --create --topic c --config no.such.key=1
! topics --create --topic c --no-such-option
! topics --create
! topics --list --delete --topic b
! topics --describe --topic none
topics --describe --topic none --if-exists
topics --describe --under-replicated-partitions
topics --alter --topic b --partitions 3
! topics --alter --topic b --partitions 3
! topics --alter --topic b --partitions 1
! topics --alter --topic b --partitions 4 --config retention.ms=1
topics --alter --topic none --partitions 3 --if-exists
configs --alter --entity-type topics --entity-name b --add-config cleanup.policy=[compact,delete],segment.ms=100000
topics --describe --topic b
configs --describe --topic b
configs --alter --topic b --delete-config cleanup.policy,segment.ms
configs --describe --entity-type topics --entity-name b
configs --describe --topic none
! configs --alter --topic none --add-config segment.ms=100000
! configs --alter --topic b --add-config segment.ms=soon
! configs --alter --topic b --add-config segment.ms
! configs --alter --topic b
configs --alter --entity-type brokers --entity-default --add-config log.roll.ms=900000
configs --describe --broker 1
! configs --describe --broker abc
configs --describe --entity-type users
configs --alter --user ann --add-config SCRAM-SHA-512=[password=secret]
configs --alter --user ann --delete-config SCRAM-SHA-256
! configs --alter --user ann --delete-config SCRAM-SHA-256
configs --describe --user ann
configs --describe --user nobody
! configs --alter --user ann --add-config SCRAM-SHA-512=[iterations=1,password=secret]
topics --delete --topic b
! topics --delete --topic b
topics --delete --topic b --if-exists
console-producer --topic new --compression-codec gzip --request-required-acks 1
! console-producer --topic new --reader-property parse.key=true
console-consumer --topic new --from-beginning --max-messages 1 --group g --isolation-level read_committed
console-consumer --topic new --max-messages 1 --group g --property print.key=true --property key.separator=-
console-consumer --include ne.* --from-beginning --max-messages 2 --property print.timestamp=true --property print.headers=true
console-consumer --topic new --partition 0 --offset 1 --max-messages 1 --property print.offset=true --property print.partition=true
console-consumer --topic empty --max-messages 1 --timeout-ms 3000
console-consumer --topic empty --timeout-ms 0
! console-consumer --topic new --offset 1
topics --list
cluster cluster-id`
)

// notCompared matches what differs between two runs, the default that a new Kafka cluster stores,
// and the notice about --property, which Kafka 3 did not print.
var notCompared = regexp.MustCompile(`TopicId: \S{22}|CreateTime:\d{13}|min\.insync\.replicas=1,?|.*--property is deprecated.*\n`)

// Kafka prints a topic's configs in the order of a hash table.
var configList = regexp.MustCompile(`[^ ]+=.*,.*`)

// A JVM cannot read the cgroups in the engine's namespaces.
const jvmOptions = "KAFKA_OPTS=-XX:-UseContainerSupport -XX:TieredStopAtLevel=1"

func runTool(t *testing.T, command []string, wantStatus int) string {
	t.Helper()
	var stderr strings.Builder
	cmd := exec.CommandContext(t.Context(), "timeout", append([]string{"3m"}, command...)...)
	cmd.Env = append(os.Environ(), jvmOptions)
	cmd.Stdin = strings.NewReader(toolInput)
	cmd.Stderr = &stderr
	output, err := cmd.Output()
	if cmd.ProcessState.ExitCode() != wantStatus {
		t.Errorf("%s ends with %v, want the status %d:\n%s%s", command, err, wantStatus, output, &stderr)
	}
	text := notCompared.ReplaceAllString(string(output), "")
	if !strings.HasPrefix(text, "Topic: ") {
		return text
	}
	return configList.ReplaceAllStringFunc(text, func(list string) string {
		return strings.Join(slices.Sorted(strings.SplitSeq(list, ",")), ",")
	})
}

// startKafka returns the address of Apache Kafka, which may not listen yet.
func startKafka(t *testing.T) string {
	t.Helper()
	address, err := process.FreeAddress()
	testutil.Must(t, err)
	dir := t.TempDir()
	file := filepath.Join(dir, "server.properties")
	settings := "listeners=PLAINTEXT://" + address + "\nlog.dirs=" + dir + "/data\n" +
		"group.initial.rebalance.delay.ms=0\noffsets.topic.num.partitions=1\n"
	testutil.Must(t, os.WriteFile(file, []byte(settings), 0o600))
	broker := exec.CommandContext(t.Context(), "../kafka/broker", file)
	broker.Env = append(os.Environ(), jvmOptions)
	var log strings.Builder
	broker.Stderr = &log
	testutil.Must(t, broker.Start())
	t.Cleanup(func() {
		if err := broker.Wait(); t.Failed() {
			t.Logf("Kafka ended with %v:\n%s", err, &log)
		}
	})
	return address
}

// Kafka's tools run against Kafka, and those of the image against kaas. Both wait for their broker.
func TestToolsAsKafka(t *testing.T) {
	t.Parallel()
	kafka := startKafka(t)
	c := start(t, "--env=CLUSTER_ID=e2eReferenceCluster000", "--env=KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS=0",
		"--env=KAFKA_LISTENERS=PLAINTEXT://:9092,SASL_PLAINTEXT://:9093",
		"--env=KAFKA_SASL_ENABLED_MECHANISMS=SCRAM-SHA-256,SCRAM-SHA-512", testImage)
	compare := func(t *testing.T, script string) {
		for line := range strings.SplitSeq(strings.TrimSpace(script), "\n") {
			status := 0
			line, fails := strings.CutPrefix(line, "! ")
			if fails {
				status = 1
			}
			command := " kafka-" + line + " --bootstrap-server "
			want := runTool(t, strings.Fields("../kafka/tool"+command+kafka), status)
			got := runTool(t, strings.Fields("docker exec -i "+string(c)+command+"localhost:9092"), status)
			if got != want {
				t.Errorf("kafka-%s prints\n%q, and Kafka's prints\n%q", line, got, want)
			}
		}
	}
	compare(t, commonUses)
	t.Run("other uses", func(t *testing.T) {
		testutil.Nightly(t, "each use starts a JVM")
		compare(t, otherUses)
	})
}
