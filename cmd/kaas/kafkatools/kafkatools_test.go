//go:build linux

package kafkatools

import (
	"fmt"
	"strings"
	"syscall"
	"testing"

	"kaas/internal/testkit/testutil"
	"kaas/kaastest"
)

// run returns both outputs of a command line.
func run(t *testing.T, line, address string) (string, error) {
	var out strings.Builder
	words := strings.Fields(line + " --bootstrap-server " + address)
	err := Run(t.Context(), words[0], words[1:], Streams{In: strings.NewReader("one\n"), Out: &out, Err: &out})
	return out.String(), err
}

// closedAddress refuses connections. Its port is bound, so no other process can listen there.
func closedAddress(t *testing.T) string {
	socket, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	testutil.Must(t, err)
	t.Cleanup(func() { testutil.Must(t, syscall.Close(socket)) })
	testutil.Must(t, syscall.Bind(socket, &syscall.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}}))
	bound, err := syscall.Getsockname(socket)
	testutil.Must(t, err)
	return fmt.Sprintf("127.0.0.1:%d", bound.(*syscall.SockaddrInet4).Port)
}

func TestBadArgumentsAreNamedBeforeConnecting(t *testing.T) {
	t.Parallel()
	const alterUser = "kafka-configs --alter --user ann --add-config "
	cases := map[string]string{
		"kafka-topics --delete":                                "--topic is missing",
		"kafka-topics --delete --topic":                        "--topic needs a value",
		"kafka-topics --delete --topic=":                       "--topic needs a value",
		"kafka-topics --delete=false --topic a":                "--delete takes no value",
		"kafka-topics --de --topic a":                          "--de is not supported",
		"kafka-topics --create --topic a --topic b":            "--topic may be given once",
		"kafka-topics --create --topic a --partitions many":    "--partitions takes a whole number",
		"kafka-configs --describe --entity-type ips":           "--entity-type ips",
		alterUser + "SCRAM-SHA-256=[password=secret":           "--add-config takes",
		alterUser + "SCRAM-SHA-256=[secret]":                   "SCRAM-SHA-256 takes",
		alterUser + "SCRAM-SHA-256=password=a,rest=b":          "setting 2 is not",
		alterUser + "producer_byte_rate=1":                     "kaas quotas",
		"kafka-console-producer --topic a --property x=secret": "the property x",
		"kafka-console-consumer --topic a --formatter x":       "--formatter is not supported",
		"kafka-acls --add --topic a":                           "--allow-principal",
		"cub kafka-ready one 20":                               "a number of brokers",
		"cub kafka-ready 1 0":                                  "seconds from 1",

		"kafka-console-producer --topic a --property parse.key=true --property key.separator=": "not empty",
	}
	for name := range tools {
		cases[name+" --unknown=secret"] = "the option --unknown is not supported"
	}
	address := closedAddress(t)
	for line, want := range cases {
		output, err := run(t, line, address)
		if !isUsageError(err) || !strings.Contains(err.Error(), want) || strings.Contains(output+err.Error(), "secret") {
			t.Errorf("%s: got %v, want %s", line, err, want)
		}
	}
}

// These uses are not among those that e2e/containers compares with Kafka's tools in every run.
func TestToolsOnABroker(t *testing.T) {
	t.Parallel()
	broker := kaastest.Start(t, kaastest.WithConfig("super.users", "User:ANONYMOUS"),
		kaastest.WithConfig("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"))
	for _, step := range [][2]string{
		{"kafka-topics --create --topic a --replication-factor 3", "--replication-factor 3 makes no copies"},
		{"kafka-topics --create --topic ab", "Created topic ab."},
		{"kafka-topics --alter --topic ab --partition 2", ""},
		{"kafka-configs --alter --topic ab --add-config cleanup.policy=[compact,delete]", "for topic ab."},
		{"kafka-topics --delete --topic a", ""},
		{"kafka-topics --describe", "PartitionCount: 2 ReplicationFactor: 1 Configs: cleanup.policy=compact,delete"},
		{"kafka-configs --describe --topic a", "doesn't exist"},
		{"kafka-console-consumer --topic new --timeout-ms 300", "Processed a total of 0 messages"},
		{"kafka-console-consumer --topic new --timeout-ms 0", "Processed a total of 0 messages"},
		{"kafka-console-producer --topic new --property parse.key=yes", "parse.key is neither true nor false"},
		{"kafka-console-consumer --topic new --from-beginning --max-messages 1 --group billing", "one Processed"},
		{"kafka-consumer-groups --list", "billing"},
		{"kafka-metadata-quorum describe --status", "LeaderId: 1"},
		{"kafka-acls --add --allow-principal User:ann --consumer --topic a --group g", "ALLOW READ GROUP g LITERAL *"},
		{"kafka-acls --add --allow-principal User:ann --producer --topic a", "ALLOW WRITE TOPIC a LITERAL *"},
		{"kafka-acls --add --deny-principal User:bob --operation DescribeConfigs --topic a --resource-pattern-type prefixed", ""},
		{"kafka-acls --list --principal User:bob", "HOST User:bob DENY DESCRIBE_CONFIGS TOPIC a PREFIXED *"},
		{"cub kafka-ready 1 60", ""},
	} {
		output, err := run(t, step[0], broker.Address())
		if err != nil || !strings.Contains(strings.Join(strings.Fields(output), " "), step[1]) {
			t.Errorf("%s ends with %v, and should print %q:\n%s", step[0], err, step[1], output)
		}
	}
	for _, c := range []struct{ line, address, want string }{
		{"cub kafka-ready 2 1", broker.Address(), "expected 2 brokers, but the cluster has 1"},
		{"cub kafka-ready 1 1", closedAddress(t), "connection refused"},
	} {
		testutil.Eventually(t, func() error {
			_, err := run(t, c.line, c.address)
			text := fmt.Sprint(err)
			if strings.Contains(text, "no answer") {
				return err // a stall has used up the second
			}
			if !strings.Contains(text, c.want) {
				t.Errorf("%s ends with %v, want %q", c.line, err, c.want)
			}
			return nil
		})
	}
}

func TestErrorsNameTheOptionsOfTheTool(t *testing.T) {
	t.Parallel()
	broker := kaastest.Start(t)
	const alterUser = "kafka-configs --alter --user ann --add-config "
	for line, want := range map[string]string{
		"kafka-console-consumer --include [":                        "--include: ",
		"kafka-console-consumer --include none":                     "matches --include none",
		"kafka-console-consumer --topic a --isolation-level some":   "properties: isolation.level",
		"kafka-console-producer --topic a --producer-property acks": "--command-property takes",
		alterUser + "SCRAM-SHA-256=[iterations=1,password=secret]":  ": iterations must be",
	} {
		if _, err := run(t, line, broker.Address()); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %s", line, err, want)
		}
	}
}

func TestNoToolWaitsForAnInvalidPort(t *testing.T) {
	t.Parallel()
	output, err := run(t, "kafka-topics --list", "127.0.0.1:99999")
	const want = "127.0.0.1:99999 has an invalid port; write a number up to 65535"
	if err == nil || !strings.HasSuffix(err.Error(), want) || strings.Contains(output, "waiting") {
		t.Errorf("got %v after %q", err, output)
	}
}
