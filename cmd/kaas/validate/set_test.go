package validate

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"kaas/internal/testkit/testutil"
)

// files maps paths to content. Content that begins with "->" is the target of a link.
type files map[string]string

func (f files) write(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	for name, content := range f {
		path := filepath.Join(dir, name)
		testutil.Must(t, os.MkdirAll(filepath.Dir(path), 0o700))
		if target, isLink := strings.CutPrefix(content, "->"); isLink {
			testutil.Must(t, os.Symlink(target, path))
		} else {
			testutil.Must(t, os.WriteFile(path, []byte(content), 0o600))
		}
	}
	return dir
}

func readSet(t *testing.T, dir string) *Set {
	t.Helper()
	s, err := ReadSet([]string{dir}, nil)
	testutil.Must(t, err)
	return s
}

// expect compares a report with the start of its only error or warning, such as "error: x", whose
// text may begin anywhere in the message. "" expects neither.
func expect(t *testing.T, about string, r *Report, want string) {
	t.Helper()
	severity, text, _ := strings.Cut(want, ": ")
	matches := want == ""
	for _, f := range r.Findings {
		matches = matches || f.Severity == severity && strings.Contains(f.Message, text)
	}
	if !matches || r.Errors+r.Warnings != min(len(want), 1) {
		t.Errorf("%s: want %q, got %+v", about, want, r.Findings)
	}
}

func topic(name, spec string) string { return manifest("KafkaTopic", name, "  "+spec) }

func TestDoubtAboutCompletenessIsAnError(t *testing.T) {
	t.Parallel()
	orders := topic("orders", "partitions: 3")
	for about, f := range map[string]files{
		"dangling link":     {"team": "->absent"},
		"dangling manifest": {"a.yaml": "->absent"},
		"linked directory":  {"team": "->.hidden", ".hidden/a.yaml": orders},
		"conflict":          {"a.yaml": "<<<<<<< HEAD\n" + orders + "=======\n>>>>>>> other\n"},
		"foreign conflict":  {"a.yaml": "a: 1\n<<<<<<< HEAD\n"},
		"group":             {"a.yaml": strings.Replace(orders, "kaas.io", "kafka.io", 1)},
		"kind":              {"a.yaml": strings.Replace(orders, "KafkaTopic", "Topic", 1)},
		"group and kind":    {"a.yaml": "apiVersion: kass.io/v1\nkind: KafkaSchemas\n"},
		"key":               {"a.yaml": strings.Replace(orders, "apiVersion", "apiversoin", 1)},
		"no type":           {"a.yaml": "metadata: {name: a}\nspec: {}\n"},
		"cut":               {"a.yaml": "apiVersion: ka"},
		"empty":             {"a.yaml": "\n"},
		"zeroed":            {"a.yaml": "\x00\x00\x00"},
		"LFS pointer":       {"a.yaml": "version https://git-lfs.github.com/spec/v1\noid sha256:4d7a\nsize 12\n"},
		"List":              {"a.yaml": "apiVersion: v1\nkind: List\nitems: []\n"},
		"sequence":          {"a.yaml": "- apiVersion: kaas.io/v1alpha1\n  kind: KafkaTopic\n"},
		"template":          {"a.yaml": topic("{{ .Values.name }}", "partitions: 1")},
		"broken Secret":     {"a.yaml": "apiVersion: v1\nkind: Secret\n data: a: b\n"},
		"JSON":              {"a.json": `{"apiVersion":"kaas.io/v1alpha1","kind":"KafkaTopic","metadata":{"name":"a"}}`},
		"two namespaces":    {"a.yaml": topic("a\n  namespace: x", "partitions: 1") + topic("a\n  namespace: z", "partitions: 1")},
	} {
		s := readSet(t, f.write(t))
		var out strings.Builder
		if s.Result().Errors == 0 || s.Render(&out, io.Discard) == nil || out.Len() > 0 {
			t.Errorf("%s: %+v", about, s.Result().Findings)
		}
	}
	if _, err := ReadSet([]string{filepath.Join(t.TempDir(), "absent")}, nil); err == nil {
		t.Error("a missing directory was read")
	}
	expect(t, "an empty directory", readSet(t, t.TempDir()).Result(), "")
}

func TestUnrelatedYAMLIsSkipped(t *testing.T) {
	t.Parallel()
	dir := files{
		"link":                      "->real",
		"real/orders.YAML":          topic("orders", "partitions: 3"),
		"real/server.PROPERTIES":    "num.partitions=4\n",
		"real/later.yaml":           "# none yet\n",
		"real/mkdocs.yml":           "site_name: x\nmarkdown_extensions:\n- emoji:\n    index: !!python/name:material.twemoji\n",
		"real/playbook.yml":         "---\n- hosts: all\n  tasks: []\n",
		"real/compose.yaml":         "services:\n  kaas: {image: kaas}\n",
		"real/patches.yaml":         "patches:\n- path: p\n  target:\n    kind: KafkaTopic\n",
		"real/Chart.yaml":           "apiVersion: v2\nname: shop\n",
		"real/templates/app.yaml":   "{{- if .Values.on }}\n---\napiVersion: apps/v1\nkind: Deployment\nspec:\n  {{- toYaml . }}\n{{- end }}\n",
		"real/templates/login.yaml": "apiVersion: v1\nkind: Secret\nmetadata:\n  name: {{ .Release.Name }}\n",
		"real/order.json":           `{"type":"object"}`,
	}.write(t)
	s := readSet(t, filepath.Join(dir, "link"))
	expect(t, "the set", s.Result(), "")
	if len(s.Manifests) != 1 || s.Manifests[0].Line != 2 || s.Config == nil || s.Config.NumPartitions != 4 {
		t.Errorf("got %+v", s)
	}
	report := Paths([]string{filepath.Join(dir, "real/server.PROPERTIES"), dir}, nil)
	expect(t, "validate", report, "")
}

func TestFindingsOfASet(t *testing.T) {
	t.Parallel()
	const provider = "config.providers=env\nconfig.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider\n"
	for _, test := range []struct{ file, content, want string }{
		{"server.properties", "num.partitions=1\nnum.partitions : 2\n", "error: num.partitions is also set in line 1"},
		{"server.properties", provider + "num.partitions=${env:ONLY_ON_THE_BROKER}\n", "warning: are not used"},
		{"a.yaml", topic("a", "partitions: 1\n  partitions: 2"), "error: given twice"},
		{"a.yaml", topic("a", "config: {retention.ms: 1, 'retention.ms': 2}"), "error: given twice"},
		{"a.yaml", topic("a", "config: {retention.ms: 1, retentionMs: 2}"), "error: given twice"},
		{"a.yaml", manifest("KafkaGroupConfig", "g", "  config: {consumer.session.timeout.ms: 90000}"), "warning: other limits"},
		{"a.yaml", avro("Order", usesAddress(3), addressField), ""},
	} {
		expect(t, test.content, readSet(t, files{test.file: test.content}.write(t)).Result(), test.want)
	}
}

func TestJoinedErrorsAreNoEscapedLines(t *testing.T) {
	t.Parallel()
	for _, f := range []files{
		{"server.properties": "create.topic.policy=nothing > 1 && neither\n"},
		{"server.properties": "delete.topic.policy.class.name=a.B\ncreate.topic.policy.class.name=a.C\n"},
		{"a.yaml": manifest("KafkaUser", "u", "  authentication: {type: x}\n  authorization: {type: simple, acls: [{operation: a}, {operation: b}]}")},
	} {
		var out strings.Builder
		report := readSet(t, f.write(t)).Result()
		testutil.Must(t, report.Write(&out, false))
		if report.Errors == 0 || strings.Contains(out.String(), `\n`) {
			t.Error(&out)
		}
	}
}

func TestCheckAgainst(t *testing.T) {
	t.Parallel()
	three, kept := topic("a", "partitions: 3"), topic("a", "config: {retention.ms: 604800000}")
	short := topic("a", "config: {retention.ms: 604}")
	const (
		few      = `create.topic.policy=partitions > 2 ? "Too many." : principal.startsWith("User:ci") ? "" : "Not you."`
		notShort = `alter.config.policy="retention.ms" in configs && int(configs["retention.ms"]) < 1000 ? "Too short for " + topic : ""`
		labelled = `delete.topic.policy=!("keep" in labels)`
	)
	for _, test := range []struct{ about, old, next, config, want string }{
		{"unchanged", three, three, few, ""},
		{"more partitions", three, topic("a", "partitions: 4"), few, ""},
		{"fewer", three, topic("a", "partitions: 2"), "", "error: cannot be removed"},
		{"fewer and renamed", three, topic("b", "topicName: a\n  partitions: 2"), "", "error: cannot be removed"},
		{"topicName", three, topic("a", "topicName: b"), "", "error: can't be renamed"},
		{"tiering", topic("a", "config: {remote.storage.enable: true}"), three, "", "error: disable remote storage"},
		{"reported once", three, topic("a", "partitions: 0"), "", "error: at least 1"},
		{"creation", "#", three, few, "error: Too many."},
		{"caller", "#", topic("a", "partitions: 1"), few, "warning: depends on who"},
		{"alteration", kept, short, notShort, "error: Too short for a"},
		{"no alteration", short, short, notShort, ""},
		{"group", "#", manifest("KafkaGroupConfig", "g", "  config: {share.auto.offset.reset: earliest}"),
			`alter.config.policy=resourceType + " " + name`, "error: group g"},
		{"deletion", three, "#", labelled, ""},
		{"denied deletion", topic("a\n  labels: {keep: it}", "partitions: 1"), "#", labelled, "error: delete.topic.policy"},
		{"deletion is off", three, "#", "delete.topic.enable=false", "error: delete.topic.enable"},
		{"repair of a file", three + " a: b: c", three, few, "warning: Too many."},
		{"repair of a config", topic("a", "config: {retention.ms: x}"), three, "", ""},
		{"incompatible", avro("A", "", idField), avro("A", "", idField, noteField), "", "error: " + missingRule},
		{"repair of a schema", avro("A", "", "{"), avro("A", "", idField), "", "warning: cannot be used"},
		{"subject of the registry", "#", avro("A", usesAddress(0), addressField), "", "warning: not registered"},
	} {
		next := files{"a.yaml": test.next}
		if test.config != "" {
			next["server.properties"] = test.config
		}
		s := readSet(t, next.write(t))
		testutil.Must(t, s.CheckAgainst(t.Context(), readSet(t, files{"a.yaml": test.old}.write(t))))
		expect(t, test.about, s.Result(), test.want)
	}
}

func TestRenderedManifestsAreTheSameSet(t *testing.T) {
	t.Parallel()
	content := topic("a", "partitions: 3\nstatus: {partitionCount: 3}") + avro("A", "", idField) +
		"---\napiVersion: v1\nkind: Secret\nmetadata: {name: s}\nstringData: {password: p}\n"
	s := readSet(t, files{"a.yaml": content}.write(t))
	var first, second strings.Builder
	testutil.Must(t, s.Render(&first, io.Discard))
	testutil.Must(t, readSet(t, files{"a.yaml": first.String()}.write(t)).Render(&second, io.Discard))
	if first.String() != second.String() || strings.Count(first.String(), "kind:") != 3 || strings.Contains(first.String(), "status") {
		t.Errorf("%s\n%s", &first, &second)
	}
	testutil.Must(t, readSet(t, t.TempDir()).CheckSchemas(t.Context(), nil, nil))
}

func TestWhatAnotherToolMustCompleteIsRefused(t *testing.T) {
	t.Parallel()
	user := manifest("KafkaUser", "u", "  authentication: {type: scram-sha-512, password: {name: s}}")
	withPassword := func(value string) files {
		return files{"a.yaml": user + "---\napiVersion: v1\nkind: Secret\nmetadata: {name: s}\nstringData:\n  password: " + value}
	}
	for want, f := range map[string]files{
		"kustomize build":  {"overlay/kustomization.yaml": "resources: []\n", "overlay/a.yaml": topic("a", "partitions: 1")},
		"SOPS":             {"a.yaml": topic("a", "partitions: 1") + "sops: {version: 3.9.0}\n"},
		"tag !ENV is":      {"a.yaml": topic("a", "partitions: !ENV COUNT")},
		"YAML tag !ENV":    withPassword("!ENV PASSWORD"),
		"placeholder ${":   withPassword("${APP_PASSWORD}"),
		"placeholder <pat": withPassword("<path:kv/app#password>"),
	} {
		expect(t, want, readSet(t, f.write(t)).Result(), "error: "+want)
	}
}

func TestSetOfSeveralPaths(t *testing.T) {
	t.Parallel()
	dir := files{"a/a.yaml": topic("a", "partitions: 1"), "b.yaml": topic("b", "partitions: 1")}.write(t)
	paths := []string{dir + "/a", dir + "/b.yaml", dir + "/a/a.yaml", "-"}
	s, err := ReadSet(paths, strings.NewReader(topic("c", "partitions: 1")))
	testutil.Must(t, err)
	if expect(t, "the set", s.Result(), ""); len(s.Manifests) != 3 {
		t.Errorf("got %+v", s.Manifests)
	}
}

func TestRenderPrintsEverything(t *testing.T) {
	t.Parallel()
	const other = "---\napiVersion: v1\nkind: ConfigMap\nmetadata: {name: app}\n"
	s := readSet(t, files{"a.yaml": topic("a\n  finalizers: [shop.example/keep]", "partitions: 1") + other}.write(t))
	var out strings.Builder
	testutil.Must(t, s.Render(&out, io.Discard))
	if !strings.Contains(out.String(), "shop.example/keep") || !strings.HasSuffix(out.String(), other) {
		t.Error(&out)
	}
}
