package filestore

import (
	"fmt"
	"strings"
	"testing"

	"kaas/kube/filestore/yamltext"
	"kaas/meta"
)

func documentOf(kind meta.Kind, rest string) string {
	if !strings.HasPrefix(rest, "metadata:") {
		rest = "metadata: {name: a}\n" + rest
	}
	return fmt.Sprintf("apiVersion: %s\nkind: %s\n%s\n", apiVersionOf(kind), kind, rest)
}

func TestUnknownFieldsAreNamed(t *testing.T) {
	t.Parallel()
	const topic, user = meta.KindTopic, meta.KindUser
	for _, c := range []struct {
		kind       meta.Kind
		rest, note string
		unresolved bool
	}{
		{topic, "spec: {partitons: 1}", `unknown field "spec.partitons" (did you mean "partitions"?)`, false},
		{topic, "spec: {description: retention is long, owner: {team: a}}", `unknown field "spec.description", unknown field "spec.owner"`, false},
		{topic, "metadata: {name: a, lables: {a: b}}", `unknown field "metadata.lables" (did you mean "labels"?)`, false},
		{topic, "metadata: {name: a, finalizers: [x], ownerReferences: [], managedFields: [{x: y}]}", "", false},
		{topic, "x-defaults: &d {retention.ms: 5}\nspec: {config: *d}", `unknown field "x-defaults"`, false},
		{topic, "Spec: {Config: {retention.ms: -1, segment.ms: null, min.cleanable.dirty.ratio: 1.000}}", "", false},
		{topic, "spec: {confg: {retention.ms: -1}}", `unknown field "spec.confg" (did you mean "config"?)`, true},
		{topic, "spec: {config: {}, Config: {retention.ms: -1}}", `unknown field "spec.Config" (did you mean "config"?)`, true},
		{topic, "sepc: {partitions: 1}", `unknown field "sepc" (did you mean "spec"?)`, true},
		{topic, "config: {segment.ms: 1}", `unknown field "config" (did you mean "spec.config"?)`, true},
		{topic, "metadata: {name: a, spec: {config: {retention.ms: -1}}}", `unknown field "metadata.spec"`, true},
		{topic, "spec: {retention.ms: -1}", `unknown field "spec.retention.ms" (did you mean "spec.config.retention.ms"?)`, true},
		{topic, "spec: {settings: [retention.ms=-1]}", `unknown field "spec.settings"`, true},
		{topic, "spec: {config: {retention.ms:-1}}", `unknown field "spec.config.retention.ms:-1"`, true},
		{topic, "spec: {config: {retention.ms: 604,800}}", `unknown field "spec.config.800"`, true},
		{topic, "spec: {config: {retention.ms: 0600000}}", `ambiguous number in "spec.config.retention.ms" (YAML reads 0600000 as 196608`, true},
		{topic, "spec: {config: {retention.ms: 600.000}}", "YAML reads 600.000 as 600;", true},
		{topic, `metadata: {name: a, annotations: {strimzi.io/managed: "false"}}`, "annotation strimzi.io/managed", true},
		{user, `metadata: {name: a, annotations: {strimzi.io/pause-reconciliation: "true"}}`, "annotation strimzi.io/pause-reconciliation", true},
		{user, "spec: {authorization: {acls: [{}, {hots: x, resource: {nmae: y}}]}}",
			`unknown field "spec.authorization.acls[1].hots" (did you mean "host"?), unknown field "spec.authorization.acls[1].resource.nmae" (did you mean "name"?)`, false},
		{user, "spec: {authentication: {password: {valueFrom: {secretKeyRef: {kye: k}}}}}", `"spec.authentication.password.valueFrom.secretKeyRef.kye" (did you mean "key"?)`, false},
		{user, "spec: {authentication: {type: tls, renewalDays: 5}}", `unsupported field "spec.authentication.renewalDays"`, false},
		{user, "spec: {template: {secret: {}}}", `unsupported field "spec.template"`, false},
		{user, "spec: {authorizaton: {}}", `(did you mean "authorization"?)`, true},
		{user, "spec: {quota: {producerByteRate: 1}}", `(did you mean "quotas"?)`, true},
		{user, "spec: {acls: []}", `(did you mean "spec.authorization.acls"?)`, true},
		{meta.KindBrokerConfig, "spec: {brokrId: 1}", `(did you mean "brokerId"?)`, true},
		{meta.KindGroupConfig, "spec: {confg: {}}", `(did you mean "config"?)`, true},
		{meta.KindClientMetrics, "spec: {nme: x}", `(did you mean "name"?)`, false},
		{meta.KindSecret, "stringDat: {a: b}", `unknown field "stringDat" (did you mean "stringData"?)`, false},
	} {
		object, note, err := parseManifest(documentOf(c.kind, c.rest))
		if err != nil || !strings.Contains(note, c.note) || (note == "") != (c.note == "") {
			t.Errorf("%s: note %q, want %q; %v", c.rest, note, c.note, err)
			continue
		}
		// The mark must survive a file that the store writes anew.
		text, err := EncodeDocument(object)
		if err != nil {
			t.Fatal(err)
		}
		again, _, err := parseManifest(text)
		if err != nil || !sameSpec(again, object) || strings.Contains(text, unresolvedField+":") != c.unresolved {
			t.Errorf("%s: want unresolved %v; %v\n%s", c.rest, c.unresolved, err, text)
		}
	}
}

func TestManyUnknownFieldsMakeAShortNote(t *testing.T) {
	t.Parallel()
	var spec strings.Builder
	for i := range 1000 {
		fmt.Fprintf(&spec, "  a%d%s: 1\n", i, strings.Repeat("x", 500))
	}
	object, note, err := parseManifest(manifestOf("a", spec.String()+"  confg: {}\n"))
	if err != nil || len(note) > 2000 || !strings.HasSuffix(note, "991 more") {
		t.Fatal(err, note)
	}
	if unresolved := object.(*meta.KafkaTopic).Spec.Unresolved; len(unresolved) != 1 {
		t.Errorf("the last field was not examined: %q", unresolved)
	}
}

func TestPatchKeepsTheLetterCaseOfFields(t *testing.T) {
	t.Parallel()
	text := documentOf(meta.KindTopic, "Spec:\n  Config:\n    retention.ms: 1\n    segment.ms: 2")
	got, err := yamltext.Patch(text, []yamltext.Change{{Key: "spec", Merge: map[string]any{"config": map[string]any{"retention.ms": nil}}}})
	if want := strings.Replace(text, "    retention.ms: 1\n", "", 1); err != nil || got.Text != want {
		t.Errorf("%v\n%s", err, got.Text)
	}
}
