package gitops

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"kaas/cmd/kaas/validate"
	"kaas/internal/limits"
	"kaas/internal/testkit/testutil"
)

func manifest(kind, name, spec string) string {
	return fmt.Sprintf("---\napiVersion: kaas.io/v1alpha1\nkind: %s\nmetadata: {name: %s}\nspec: {%s}\n", kind, name, spec)
}

func topic(name, spec string) string { return manifest("KafkaTopic", name, spec) }

func secret(name, password string) string {
	return fmt.Sprintf("---\napiVersion: v1\nkind: Secret\nmetadata: {name: %s}\nstringData: {password: %s}\n", name, password)
}

func readDir(t *testing.T, manifests ...string) *validate.Set {
	t.Helper()
	dir := t.TempDir()
	testutil.Must(t, os.WriteFile(filepath.Join(dir, "all.yaml"), []byte("# manifests\n"+strings.Join(manifests, "")), 0o600))
	set, err := validate.ReadSet([]string{dir}, nil)
	testutil.Must(t, err)
	return set
}

func textOf(t *testing.T, p *Plan) string {
	t.Helper()
	var out strings.Builder
	testutil.Must(t, p.WriteText(&out))
	return out.String()
}

func expectText(t *testing.T, p *Plan, parts ...string) {
	t.Helper()
	if p == nil {
		t.Fatal("there is no plan")
	}
	text := textOf(t, p)
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("the plan lacks %q:\n%s", part, text)
		}
	}
}

func TestSpellingIsNoDifference(t *testing.T) {
	t.Parallel()
	const read = "{resource: {type: topic, name: a}, operations: [Read, Describe]}"
	for _, pair := range [][2]string{
		{topic("a", "config: {retention.ms: 604800000}"), topic("a", `replicas: 3, config: {retentionMs: "604800000"}`)},
		{topic("a", "config: {cleanup.policy: [compact, delete], min.cleanable.dirty.ratio: 0.50}"),
			topic("a", "config: {cleanup.policy: 'delete, compact', min.cleanable.dirty.ratio: '0.5'}")},
		{topic("a", "partitions: 3"), topic("b", "topicName: a")},
		{topic("a", ""), strings.ReplaceAll(topic("a", "")+"# note\n", "\n", "\r\n")},
		{manifest("KafkaUser", "u", "quotas: {producerByteRate: 1000}, authorization: {acls: ["+read+"]}"),
			manifest("KafkaUser", "u", "quotas: {producerMaxByteRatePerBroker: 1000}, authorization: {type: simple, acls: ["+
				"{resource: {type: topic, name: a}, operation: DESCRIBE, host: '*'},"+
				"{type: allow, resource: {type: topic, name: a, patternType: literal}, operations: [Read]}]}")},
		{manifest("KafkaSchema", "s", `schema: '{"type": "string"}'`), manifest("KafkaSchema", "s", `type: AVRO, schema: "{\r\n\"type\":\"string\"}\n"`)},
		{manifest("KafkaQuota", "q", "name: clients/a, config: {producer_byte_rate: 1000}"),
			manifest("KafkaQuota", "r", "name: clients/a, config: {producerByteRate: '1e3'}")},
		{secret("s", "abc"), "apiVersion: v1\nkind: Secret\nmetadata: {name: s}\ndata: {password: YWJj}\n"},
	} {
		p, err := DiffOffline(t.Context(), readDir(t, pair[1]), readDir(t, pair[0]), Options{})
		if err != nil || len(p.Changes) > 0 {
			t.Errorf("%s: %v\n%s", pair[1], err, textOf(t, p))
		}
	}
}

func TestOfflinePlan(t *testing.T) {
	t.Parallel()
	user := func(operations string) string {
		return manifest("KafkaUser", "u", "authorization: {acls: [{resource: {type: topic, name: a}, operations: ["+operations+"]}]}")
	}
	schema := func(name string) string { return manifest("KafkaSchema", "s", `schema: '{"type":"`+name+`"}'`) }
	owner := manifest("KafkaUser", "s", "authentication: {type: scram-sha-512}")
	old := readDir(t, topic("a", "partitions: 3"), topic("b", "config: {retention.ms: 604800000}"), topic("c", ""),
		user("Read"), schema("string"), secret("s", "hunter1"), owner)
	set := readDir(t, topic("a", "partitions: 2"), topic("b", "config: {retention.ms: 604}"), topic("d", ""),
		user("Read, Write"), schema("int"), secret("s", "hunter2"), owner,
		manifest("KafkaBrokerConfig", "x", "config: {ssl.key.password: hunter3}"),
		manifest("KafkaBrokerConfig", "one", "name: '1', config: {ssl.key.password:hunter4, object.storage.url: 'https://me:hunter5@127.0.0.1/x'}"),
		manifest("KafkaUser", "slip", "authentication: {type: scram-sha-512, password:hunter6}"))
	p, err := DiffOffline(t.Context(), set, old, Options{})
	if err == nil {
		t.Error("the plan is not blocked")
	}
	expectText(t, p, "-     config.retention.ms: 604800000\n+     config.retention.ms: 604\n", "- prune KafkaTopic c",
		"+ create KafkaTopic d", `+     acl: ALLOW WRITE on LITERAL TOPIC "a" from *`, `+     |   "type": "int"`,
		"data: (hidden)", "partitions cannot be removed", "! topic b:", "! topic c:", "subject s")
	encoded, err := json.Marshal(p)
	testutil.Must(t, err)
	if strings.Contains(textOf(t, p)+string(encoded), "hunter") {
		t.Errorf("a password is shown:\n%s", textOf(t, p))
	}
}

func TestDirectoryWithAnErrorPrunesNothing(t *testing.T) {
	t.Parallel()
	p, err := DiffOffline(t.Context(), readDir(t, topic("a", ""), topic("b", "{")), readDir(t, topic("a", ""), topic("b", "")), Options{})
	if err == nil || len(p.Changes) > 0 {
		t.Errorf("%v\n%s", err, textOf(t, p))
	}
}

func TestUnreadableOldFileMayHideALoss(t *testing.T) {
	t.Parallel()
	for _, allowed := range []bool{false, true} {
		_, err := DiffOffline(t.Context(), readDir(t, topic("a", "")), readDir(t, topic("b", "{")), Options{AllowDataLoss: allowed})
		if (err == nil) != allowed {
			t.Errorf("with --allow-data-loss=%t: %v", allowed, err)
		}
	}
}

func TestTextOfUsersStaysText(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel()
	const odd = "\n```\n# heading\r\x1b[2J\u202e"
	p := newPlan(Options{})
	p.Error, p.Notes = odd, []string{odd}
	for i := range 3000 {
		value := odd + strings.Repeat("é", i)
		p.Changes = append(p.Changes, &Change{
			Action: Update, Name: Name{"KafkaSchema", odd}, File: odd, Refused: odd,
			Fields: []FieldChange{{Field: odd, After: &value}, {Field: schemaField, After: &value}},
		})
	}
	var out strings.Builder
	testutil.Must(t, p.WriteMarkdown(&out))
	markdown := out.String()
	if len(markdown) > limits.ClientMarkdownBytes || strings.Count(markdown, "```") != 8 || strings.Contains(markdown, "\n# heading") {
		t.Errorf("%d bytes with %d fences", len(markdown), strings.Count(markdown, "```"))
	}
	if strings.ContainsAny(markdown+textOf(t, p), "\r\x1b\u202e") {
		t.Error("a control character is printed")
	}
}
