package validate

import (
	"os"
	"strings"
	"testing"
)

func manifest(kind, name, spec string) string {
	return "---\napiVersion: kaas.io/v1alpha1\nkind: " + kind + "\nmetadata:\n  name: " + name + "\nspec:\n" + spec + "\n"
}

func TestFindingsHaveFileAndLine(t *testing.T) {
	t.Chdir(t.TempDir())
	good := manifest("KafkaTopic", "orders", "  partitions: 3")
	for name, text := range map[string]string{
		"a.yaml":            good + manifest("KafkaUser", "alice", "  authentication: {type: scram-sha-512}") + "---\napiVersion: apps/v1\nkind: Deployment\n",
		"b.yaml":            good + manifest("KafkaTopic", "bad", "  config:\n    retention.ms: soon") + manifest("KafkaTopic", "alias", "  topicName: orders"),
		"c.yml":             manifest("KafkaTopic", "typo", "  partitons: 3") + "---\nkind: x\n a: b: c\n",
		"d.yaml":            manifest("KafkaUser", "bob", "  authorization:\n    type: simple\n    acls:\n    - resource: {type: topic, name: t}\n      operations: [Reed]"),
		"e.yaml":            manifest("KafkaBrokerConfig", "seven", "  brokerId: 7\n  config:\n    log.retention.ms: x"),
		".hidden.yaml":      "[",
		"server.properties": "# comment\nnum.partitions=many\n",
	} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	report := Paths([]string{".", "a.yaml", "absent.yaml"}, nil)
	var out strings.Builder
	if err := report.Write(&out, false); err != nil {
		t.Fatal(err)
	}
	wanted := []string{
		"absent.yaml: error", "b.yaml:2: error: KafkaTopic orders is also defined at a.yaml:2", "b.yaml:15: error: KafkaTopic bad", "error: KafkaTopic alias",
		"c.yml:7: error: KafkaTopic typo", "c.yml:10: error", "d.yaml:9: error: KafkaUser bob", "e.yaml:9: error", "server.properties:2: error", "errors: 9, warnings: 0",
	}
	for _, want := range wanted {
		if !strings.Contains(out.String(), want) {
			t.Errorf("no %q", want)
		}
	}
	if t.Failed() || report.Err(false) == nil {
		t.Errorf("the result is %v:\n%s", report.Err(false), &out)
	}
}

func TestVerdicts(t *testing.T) {
	t.Parallel()
	topic := manifest("KafkaTopic", "orders", "  partitions: 3")
	denied := func(host string) string {
		return manifest("KafkaUser", "u", "  authorization: {type: simple, acls: "+
			"[{resource: {type: cluster}, operation: All, type: deny, host: '"+host+"'}]}")
	}
	const missingSecret = "  authentication: {type: scram-sha-512, password: {name: s}}\n"
	for text, want := range map[string][2]bool{ // passes, passes with --strict
		denied("2001:db8::/32"):                {true, true},
		denied("app.example"):                  {true, false},
		denied("192.0.2.0/33"):                 {false, false},
		denied("192.0.2.0/33") + missingSecret: {false, false},

		topic: {true, true},
		manifest("KafkaTopic", "t\n  namespace: a", "  partitions: 1") + manifest("KafkaTopic", "t\n  namespace: b", "  partitions: 1"): {true, true},
		manifest("KafkaUser", "u", "  authentication: {type: scram-sha-512, password: {valueFrom: {secretKeyRef: {name: s, key: k}}}}"): {true, false},
		manifest("KafkaTopic", "t", "  config: {remoteStorageEnable: true, localRetentionMs: 1}"):                                       {true, true},
		manifest("KafkaTopic", "t", "  config: {remoteStorageEnable: true, cleanupPolicy: compact}"):                                    {false, false},
		topic + topic: {false, false},
		"":            {false, false},
	} {
		report := Paths([]string{"-"}, strings.NewReader(text))
		if got := [2]bool{report.Err(false) == nil, report.Err(true) == nil}; got != want {
			t.Errorf("got %v, want %v for %+v:\n%s", got, want, report.Findings, text)
		}
	}
}

func TestSettingsThatStopTheStartAreErrors(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, setting := range []string{
		"delete.topic.policy.class.name=com.example.Policy", "delete.topic.policy.class.nme=com.example.Policy",
		"controller.quorum.voters=1@a:9093,2@b:9093",
	} {
		if err := os.WriteFile("server.properties", []byte("num.partitions=1\n"+setting), 0o600); err != nil {
			t.Fatal(err)
		}
		report := Paths([]string{"."}, nil)
		if f := report.Findings; len(f) != 1 || f[0].Severity != severityError || f[0].Line != 2 {
			t.Errorf("%s: %+v", setting, f)
		}
	}
}
