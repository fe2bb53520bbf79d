package strimzi

import (
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"unicode/utf16"

	"kaas/auth"
	"kaas/auth/quota"
	"kaas/kube/filestore"
	"kaas/meta"
)

func manifest(kind, name, cluster, rest string) string {
	return "---\napiVersion: kafka.strimzi.io/v1beta2\nkind: " + kind + "\nmetadata: {name: " + name + ", labels: {strimzi.io/cluster: " + cluster + "}}\n" + rest + "\n"
}

func topic(spec string) string { return manifest("KafkaTopic", "orders", "a", "spec: "+spec) }
func user(spec string) string  { return manifest("KafkaUser", "alice", "a", "spec: "+spec) }
func kafka(spec string) string { return manifest("Kafka", "a", "a", "spec: {kafka: "+spec+"}") }

func convert(input string, options Options) (Result, string, error) {
	result, err := Convert([]string{"-"}, strings.NewReader(input), options)
	var lines strings.Builder
	for _, f := range result.Findings {
		lines.WriteString(f.String() + "\n")
	}
	return result, lines.String(), err
}

func readFile(t *testing.T, name string) string {
	t.Helper()
	content, err := os.ReadFile(filepath.Join("testdata", name))
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}

// objectsOf reads manifests as a standalone broker does, and fails if it would ignore a field.
func objectsOf(t *testing.T, manifests string) map[string]meta.Object {
	t.Helper()
	documents, err := filestore.ReadDocuments(manifests)
	if err != nil {
		t.Fatal(err)
	}
	objects := map[string]meta.Object{}
	for _, d := range documents {
		object, leftOut, err := d.Decode()
		if err != nil || leftOut != nil {
			t.Fatalf("%s: %v %v", d.Position, leftOut, err)
		}
		objects[object.Meta().Name] = object
	}
	return objects
}

func TestExport(t *testing.T) {
	t.Parallel()
	result, findings, err := convert(readFile(t, "export.yaml"), Options{ClusterLabel: true, Namespace: "kaas"})
	if err != nil {
		t.Fatal(err, findings)
	}
	objects := objectsOf(t, result.Manifests)
	want := meta.ObjectMeta{Name: "audit", Namespace: "kaas", Labels: map[string]string{"kaas.io/cluster": "main"}, Annotations: map[string]string{
		"argocd.argoproj.io/sync-options": "Prune=false", "strimzi.io/managed": "false",
	}}
	if got := *objects["audit"].Meta(); len(objects) != 3 || !reflect.DeepEqual(got, want) {
		t.Errorf("%d objects, metadata %+v", len(objects), got)
	}
	name, key, _ := passwordOf(objects["reports"].(*meta.KafkaUser))
	if password, _ := objects[name].(*meta.Secret).Value(key); password != "example" {
		t.Errorf("password %q", password)
	}
	for _, text := range []string{"status", "ownerReferences", "finalizers", "ca.key", "__consumer_offsets", "kafka.strimzi.io"} {
		if strings.Contains(result.Manifests, text) {
			t.Errorf("the output has %s", text)
		}
	}
	for _, text := range []string{"item 1: KafkaTopic audit: metadata.annotations: strimzi.io/managed", "__consumer_offsets is internal", "Secret main-cluster-ca: left out"} {
		if !strings.Contains(findings, text) {
			t.Errorf("no %q in\n%s", text, findings)
		}
	}
}

func TestRulesAndRetentionSurvive(t *testing.T) {
	t.Parallel()
	result, findings, err := convert(readFile(t, "shop.yaml"), Options{})
	if err != nil {
		t.Fatal(err, findings)
	}
	objects := objectsOf(t, result.Manifests)
	billing, err := auth.ParseUser(objects["billing"].(*meta.KafkaUser))
	if err != nil {
		t.Fatal(err)
	}
	denial := auth.ACL{
		Resource:   auth.Resource{Type: auth.ResourceCluster, Name: auth.ClusterName, Pattern: auth.PatternLiteral},
		Permission: auth.PermissionDeny, Host: "10.0.0.7", Operations: []auth.Operation{auth.OperationAlter},
	}
	if len(billing.ACLs) != 2 || !reflect.DeepEqual(billing.ACLs[1], denial) || billing.Quotas[quota.ProducerByteRate] != 1<<20 {
		t.Errorf("user %+v", billing)
	}
	got, err := objects["orders"].(*meta.KafkaTopic).ConfigOverrides()
	if want := map[string]string{"retention.ms": "9223372036854775807", "cleanup.policy": "compact,delete", "min.insync.replicas": "2", "errors.deadletterqueue.group.enable": "true"}; err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("topic config %v, %v", got, err)
	}
	got, err = objects["all-brokers"].(*meta.KafkaBrokerConfig).ConfigValues()
	if want := map[string]string{"log.retention.ms": "2592000000", "max.connection.creation.rate": "50", "message.max.bytes": "2097152"}; err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("broker config %v, %v", got, err)
	}
	if !strings.HasPrefix(result.Manifests, "---\napiVersion: kaas.io/v1alpha1\nkind: KafkaBrokerConfig") || strings.Contains(result.Manifests, "/cluster") {
		t.Errorf("the defaults do not come first, or a cluster label is left:\n%s", result.Manifests)
	}
}

func TestFindings(t *testing.T) {
	t.Parallel()
	const kept = "{config: {retention.ms: 1}}"
	other := manifest("KafkaTopic", "other", "b", "spec: "+kept)
	for _, c := range []struct {
		input   string
		options Options
		level   Level
		finding string
		output  string // a part of it; "" if the conversion fails
	}{
		{topic("{confg: {retention.ms: -1}}"), Options{}, Error, `document 1: KafkaTopic orders: unknown field "spec.confg"`, ""},
		{topic("{config: {retension.ms: -1}}"), Options{}, Error, "did you mean retention.ms?", ""},
		{topic("{config: {retention.ms: 7d}}"), Options{}, Error, "retention.ms", ""},
		{topic("{config: {retention.ms: 0600000}}"), Options{}, Error, "ambiguous number", ""},
		{topic("{partitions: 0}"), Options{}, Error, "spec.partitions", ""},
		{topic("{topicName: a b}"), Options{}, Error, "spec.topicName", ""},
		{topic("{}\nstatus: {topicName: old}"), Options{}, Error, "created it as old", ""},
		{topic(kept) + topic("\n\t{}"), Options{}, Error, "stdin: document 2: YAML: line 11", ""},
		{topic(kept) + topic(kept), Options{}, Error, "stdin: document 1 has the same name", ""},
		{topic("{topicName: a.b}") + manifest("KafkaTopic", "x", "a", "spec: {topicName: a_b}"), Options{}, Error, "conflicts", ""},
		{topic(kept) + other, Options{}, Error, "a and b would become one", ""},
		{topic(kept) + manifest("KafkaTopik", "x", "a", ""), Options{}, Error, "unknown apiVersion", ""},
		{manifest("KafkaTopic", "x", `""`, ""), Options{ClusterLabel: true}, Error, "strimzi.io/cluster is missing", ""},
		{"apiVersion: v1\nkind: List\nitems: [3]", Options{}, Error, "document 1, item 1", ""},
		{"apiVersion: v1\nkind: List\nitems: []\nmetadata: {continue: abc}", Options{}, Error, "one page", ""},
		{user("{authorization: {acls: [{type: dney, resource: {type: topic, name: x}, operations: [Read]}]}}"), Options{}, Error, "acls[0]", ""},
		{user("{acls: [{type: deny}]}"), Options{}, Error, `unknown field "spec.acls"`, ""},
		{kafka("{confg: {}}"), Options{}, Error, "did you mean spec.kafka.config?", ""},
		{kafka("{config: {log.retention.hours: week}}"), Options{}, Error, "whole number", ""},
		{kafka("{config: {log.retention.days: 30}}"), Options{}, Error, "log.retention.days", ""},
		{topic("{config: {retention.ms: 1, remote.storage.enable: true}}"), Options{Strict: true}, Warning, "remote.storage.enable", ""},
		{topic("{config: {retention.ms: 1, remote.storage.enable: true}}"), Options{}, Warning, "objectStorage.tiering", "remote.storage.enable: true"},
		{topic("{config: {retention.ms: 1, local.retention.ms: 2, remote.storage.enable: true}}"), Options{}, Error, "must not be more than", ""},
		{topic("{}"), Options{}, Warning, "without retention.ms (1)", "name: orders"},
		{topic(kept + "\nstatus: {conditions: [{type: Ready, status: 'False', message: \"no\\e[2J\"}]}"), Options{}, Warning, `(no\x1b[2J)`, "name: orders"},
		{strings.Replace(topic("{}"), "{name:", "{creationTimestamp: 2026/01/05, name:", 1), Options{}, Warning, "without retention.ms", "name: orders"},
		{user("{authentication: {type: scram-sha-512}}"), Options{}, Warning, "add it to keep the password", "authentication:\n    type: scram"},
		{user("{authentication: {type: scram-sha-512}}") + "---\n{apiVersion: v1, kind: Secret, metadata: {name: alice, ownerReferences: []}, stringData: {password: x}}",
			Options{}, Warning, "--cascade=orphan", "password:\n      key: password\n      name: alice"},
		{user("{authentication: {type: tls}}"), Options{}, Warning, "the one for CN=alice works until it expires", "type: tls"},
		{user("{authentication: {type: tls-external}}"), Options{}, Note, "logs in with a certificate for CN=alice", "type: tls-external"},
		{topic(kept) + manifest("KafkaConnect", "x", "a", ""), Options{}, Warning, "KafkaConnect x: left out", "name: orders"},
		{kafka("{config: {log.retention.hours: -1, delete.topic.enable: false}}"), Options{}, Warning, "set delete.topic.enable=false", `log.retention.ms: "-1"`},
		{kafka("{config: {log.retention.hours: 1, log.retention.minutes: 2}}"), Options{}, Note, "takes precedence", `log.retention.ms: "120000"`},
		{topic(kept) + other, Options{Cluster: "b"}, Note, "belongs to the cluster a", "name: other"},
		{topic("{replicas: 3, config: {retention.ms: 1}}") + other, Options{ClusterLabel: true, Strict: true}, Note, "spec.replicas", "kaas.io/cluster: b"},
		{topic("{config: {message.timestamp.difference.max.ms: 5}}"), Options{}, Note, "replaced by", "message.timestamp.before.max.ms: 5"},
		{topic(kept) + manifest("KafkaTopic", "x", "a", "spec: {topicName: __strimzi_store_topic}"), Options{}, Note, "internal to Strimzi", "name: orders"},
	} {
		result, findings, err := convert(c.input, c.options)
		found := false
		for line := range strings.Lines(findings) {
			found = found || strings.HasPrefix(line, string(c.level)) && strings.Contains(line, c.finding)
		}
		fails := c.output == ""
		if !found || fails != (err != nil) || fails != (result.Manifests == "") || !strings.Contains(result.Manifests, c.output) {
			t.Errorf("%s\nwant %s %q and output %q; got error %v\n%s%s", c.input, c.level, c.finding, c.output, err, findings, result.Manifests)
		}
	}
}

func TestEmptyInputFails(t *testing.T) {
	t.Parallel()
	for _, input := range []string{"", "# nothing\n", "apiVersion: v1\nkind: List\nitems: []\n"} {
		if _, _, err := convert(input, Options{}); err == nil {
			t.Errorf("%q is accepted", input)
		}
	}
}

func TestDirectoryTree(t *testing.T) {
	t.Parallel()
	powerShell := []byte{0xff, 0xfe}
	for _, unit := range utf16.Encode([]rune(strings.ReplaceAll(topic("{}"), "\n", "\r\n"))) {
		powerShell = append(powerShell, byte(unit), byte(unit>>8))
	}
	dir := t.TempDir()
	for name, content := range map[string]string{
		"topics/orders.YML": string(powerShell), "README.md": "# x: [", ".git/config.yaml": "[",
		"alice.json": "{\n\t\"apiVersion\": \"kafka.strimzi.io/v1\", \"kind\": \"KafkaUser\",\n\t\"metadata\": {\"name\": \"alice\"}\n}",
	} {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if result, err := Convert([]string{dir}, nil, Options{}); err != nil || result.Resources != 2 {
		t.Errorf("%+v, %v", result, err)
	}
}
