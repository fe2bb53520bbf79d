//go:build linux

package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"kaas/internal/testkit/testutil"
	"kaas/kaastest"
)

func withAuthorizer() kaastest.Option {
	key, value, _ := strings.Cut(standardAuthorizer, "=")
	return kaastest.WithConfig(key, value)
}

func savedAs(t *testing.T, name, content string) string {
	path := filepath.Join(t.TempDir(), name)
	testutil.Must(t, os.WriteFile(path, []byte(content), 0o600))
	return path
}

// wantOutput checks the words of a command's output, notices and error. A text after ! must be absent.
func wantOutput(t *testing.T, line string, wanted ...string) {
	t.Helper()
	stdout, stderr, err := runClient(t, line)
	if err != nil {
		stderr += "error: " + err.Error()
	}
	words := strings.Join(strings.Fields(stdout+stderr), " ")
	for _, want := range wanted {
		if text, absent := strings.CutPrefix(want, "!"); strings.Contains(words, text) == absent {
			t.Errorf("kaas %s: want %q in\n%s%s", line, want, stdout, stderr)
		}
	}
}

func TestManifestsOfTopicsUsersAndConfigs(t *testing.T) {
	t.Parallel()
	at := " -b " + kaastest.Start(t, withAuthorizer(),
		kaastest.WithConfig("super.users", "User:ANONYMOUS"), kaastest.WithConfig("admin.compatibility", "kafka")).Address()
	for _, line := range []string{
		"topics create no 1e3 null Orders_EU -p 2 -c retention.ms=86400000",
		"groups reset billing --topic no --to-earliest --execute",
		"users set alice --password-file " + savedAs(t, "password", "hunter2-hunter2"),
		"acls create --principal alice --principal CN=bob\x1b --operation read --topic no",
		"acls create --principal * --operation describe --topic null",
		"quotas set --user alice producer_byte_rate=10485760",
		"quotas set --user alice --client-id loader consumer_byte_rate=2048",
		"configs set --default-broker log.retention.ms=7200000",
		"configs set --group Workers share.auto.offset.reset=earliest",
		"configs set --client-metrics all interval.ms=60000",
	} {
		mustRunClient(t, line+at)
	}
	all := ""
	for _, list := range []string{"topics list", "users list", "quotas list", "configs describe"} {
		text := mustRunClient(t, list+" -o yaml"+at)
		if again := mustRunClient(t, list+" -o yaml"+at); again != text {
			t.Errorf("kaas %s printed\n%s\nand then\n%s", list, text, again)
		}
		all += text
	}
	mustRunClient(t, "validate --strict "+savedAs(t, "all.yaml", all))
	for text, count := range map[string]int{
		"kind: KafkaTopic": 4, "kind: KafkaUser": 3, "kind: KafkaQuota": 1, "kind: KafkaBrokerConfig": 1, "kind: KafkaGroupConfig": 1,
		"kind: KafkaClientMetrics": 1, "status:": 0, "storedKey": 0, "annotations": 0, "Timestamp": 0, "\x1b": 0,
	} {
		if got := strings.Count(all, text); got != count {
			t.Errorf("%q occurs %d times, want %d, in\n%s", text, got, count, all)
		}
	}

	wholeAlice := []string{"type: scram-sha-512", `name: "no"`, "producerMaxByteRatePerBroker: 10485760", "!bob", "!error"}
	for line, wanted := range map[string][]string{
		"topics describe 1e3 1e3 -o yaml":            {`name: "1e3"`, "partitions: 2", "!Orders_EU", "!error"},
		"configs describe --topic Orders_EU -o yaml": {"topicName: Orders_EU"},
		"configs describe --group Workers -o yaml":   {"name: Workers", "!KafkaBrokerConfig"},
		"configs describe --group absent -o yaml":    {"no manifest", "!error"},
		"users describe alice -o yaml":               wholeAlice,
		"acls list --principal alice -o yaml":        wholeAlice,
		"quotas list --user alice -o yaml":           append(wholeAlice, "users/alice/clients/loader"),
		"quotas list -o yaml":                        {"the quotas of 1 user are in KafkaUsers"},

		"users describe alice": {"alice SCRAM-SHA-512", "User:alice ALLOW READ TOPIC no", "User:* ALLOW DESCRIBE", "!bob",
			"user=alice producer_byte_rate 10485760", "user=alice,client-id=loader"},
		"users describe alice -o json": {`"mechanisms": [ "SCRAM-SHA-512" ]`, `"resourceName": "no"`, `"producer_byte_rate": 10485760`},
		"users describe absent":        {"error: user absent has no login"},

		"users describe absent -o yaml":              {"error: user absent has no login"},
		"topics describe no absent -o yaml":          {"error: topic absent", "!kind:"},
		"topics describe __consumer_offsets -o yaml": {"error: topic __consumer_offsets is internal"},
		"topics list --internal -o yaml":             {"error: --internal"},
		"configs describe --all -o yaml":             {"error: --all"},
		"configs describe log.retention.ms -o yaml":  {"error: a manifest with only some keys"},
		"topics list -o xml":                         {"use text, json or yaml"},
		"topics delete no -o yaml":                   {"error:", "print manifests"},
		"groups list -o yaml":                        {"error:", "print manifests"},
	} {
		wantOutput(t, line+at, wanted...)
	}
}

func TestNoManifestOfWhatTheCallerSeesInPart(t *testing.T) {
	t.Parallel()
	address := kaastest.Start(t, kaastest.WithUser("root", "root-password"), kaastest.WithUser("eve", "eve-password"),
		kaastest.WithTopic("orders", 1, "retention.ms=-1"),
		withAuthorizer(), kaastest.WithConfig("super.users", "User:root")).Address()
	as := func(user string) string {
		return " -b " + address + " --command-config " + savedAs(t, "client.properties", "security.protocol=SASL_PLAINTEXT\n"+
			"sasl.mechanism=PLAIN\nsasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required "+
			`username="`+user+`" password="`+user+`-password";`)
	}
	// Describe shows the logins, the ACLs and the topic, but neither quotas nor settings.
	mustRunClient(t, "acls create --principal eve --operation describe --cluster --topic orders"+as("root"))
	for _, list := range []string{"users list", "acls list", "topics list", "configs describe"} {
		wantOutput(t, list+" -o yaml"+as("eve"), "AUTHORIZATION_FAILED", "!kind:")
	}
	wantOutput(t, "users describe eve -o json"+as("eve"), `"operation": "DESCRIBE"`, `"quotas": null`, "AUTHORIZATION_FAILED")
}

func TestManifestsOfSchemas(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel()
	b := kaastest.Start(t, kaastest.WithSchemaRegistry())
	at := " -b " + b.Address()
	for _, line := range []string{
		"register orders-value " + savedAs(t, "a.avsc", `{"type":"record","name":"A","fields":[{"name":"id","type":"long"}]}`),
		"register Clicks " + savedAs(t, "a.schema.json", `{"type":"object","properties":{"n":{"maximum":1e3}}}`),
		"register shared/money " + savedAs(t, "a.proto", "syntax = \"proto3\";\nmessage Money { int32 cents = 1; }\n"),
		"register shared/money " + savedAs(t, "a.proto", "syntax = \"proto3\";\nmessage Money { int32 cents = 1; int32 unit = 2; }\n"),
		"register bills --reference money.proto=shared/money " +
			savedAs(t, "b.proto", "syntax = \"proto3\";\nimport \"money.proto\";\nmessage Bill { Money total = 1; }\n"),
		"compatibility orders-value --set full",
	} {
		mustRunClient(t, "schemas "+line+at)
	}
	wantOutput(t, "schemas list -o yaml"+at, `type: AVRO schema: | { "type": "record",`, "compatibility: FULL", "!BACKWARD",
		"subject: shared/money", "!version:", "the earlier versions of 1 subject are left out")
	wantOutput(t, "schemas show shared/money --version 1 -o yaml -X schema.registry.url="+b.SchemaRegistryURL(), "cents", "!unit")
	wantOutput(t, "schemas show --id 1 -o yaml"+at, "error: --id")
	wantOutput(t, "topics list -o yaml"+at, "!kind:", "!error")

	// The manifests are the registry's own versions, and a new registry accepts them.
	dir := filepath.Dir(savedAs(t, "schemas.yaml", mustRunClient(t, "schemas list -o yaml"+at)))
	mustRunClient(t, "schemas check --strict "+dir+at)
	mustRunClient(t, "schemas check --strict --allow-empty "+dir+" --against "+t.TempDir())
	for subject, kind := range map[string]string{"orders-value": "avro", "Clicks": "json"} {
		_, text, _ := strings.Cut(mustRunClient(t, "schemas show -o yaml "+subject+at), "schema: |\n")
		text, _, _ = strings.Cut(text, "  compatibility:")
		wantOutput(t, "schemas register "+subject+" "+savedAs(t, "text", text)+" --type "+kind+at, "as version 1")
	}
}

func TestCompatibilityLevels(t *testing.T) {
	t.Parallel()
	at := " -b " + kaastest.Start(t, kaastest.WithSchemaRegistry()).Address()
	for _, step := range [][2]string{
		{"", "<global> BACKWARD false"},
		{"a/b", "a/b BACKWARD true kaas: subject a/b has no schema"},
		{"--set forward", "<global> FORWARD false"},
		{"a/b -o json", `"compatibility": "FORWARD", "inherited": true`},
		{"a/b --set FORWARD", "a/b FORWARD false"},
		{":.team:c", ":.team:c BACKWARD true"},
		{"a/b --unset", "a/b FORWARD true"},
		{"a/b --unset", "a/b FORWARD true"},
		{"--unset", "<global> BACKWARD false"},
		{"a/b --set sideways", "error: --set"},
		{"a/b --set=", "error: --set"},
		{"a/b FULL", "give a level with --set"},
	} {
		wantOutput(t, "schemas compatibility "+step[0]+at, step[1])
	}
}
