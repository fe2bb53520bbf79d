package filestore

import (
	"encoding/json"
	"fmt"
	"runtime"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
	sigsyaml "sigs.k8s.io/yaml"

	"kaas/internal/limits"
	"kaas/internal/testkit/testutil"
	"kaas/meta"
)

func numbered(n int, format string) string {
	var text strings.Builder
	for i := range n {
		fmt.Fprintf(&text, format, i, i+1)
	}
	return text.String()
}

// Not parallel: it counts the allocations of the whole process.
func TestCostlyYAMLIsRefusedCheaply(t *testing.T) {
	testutil.SkipIfShort(t)
	head := manifestOf("a", "  partitions: 1\n")
	long := strings.Repeat("x", 500_000)
	for name, c := range map[string]struct{ text, want string }{
		"one text many times":   {head + "k: &t " + long + "\n" + numbered(500, "k%d-%d: *t\n"), "aliases of the file expand"},
		"aliases as keys":       {head + "k: &t " + long + "\nl:\n" + strings.Repeat("- *t : 1\n", 500), "aliases of the file expand"},
		"aliases of aliases":    {head + "k0: &a0 []\n" + numbered(20, "k%[2]d: &a%[2]d [*a%[1]d, *a%[1]d, *a%[1]d]\n"), "aliases of the file expand"},
		"merge keys":            {head + "k0: &a0 {a: 1}\n" + numbered(15, "k%[2]d: &a%[2]d {<<: [*a%[1]d, *a%[1]d, *a%[1]d]}\n"), "aliases of the file expand"},
		"a share in each":       {strings.Repeat("---\napiVersion: v1\nkind: X\nk: &t "+long[:10_000]+"\nl: ["+strings.Repeat("*t,", 100)+"]\n", 100), "aliases of the file expand"},
		"an anchor in itself":   {head + "k: &t [*t]\n", "levels deep"},
		"nested lists":          {head + "k: " + strings.Repeat("[", 5000) + strings.Repeat("]", 5000), "levels deep"},
		"nested without an end": {head + "k: " + strings.Repeat("[", 200_000), "max depth"},
		"many values":           {head + "k: [" + strings.Repeat("a,", 4_000_000) + "]", "a document may have"},
		"many values of a user": {documentOf(meta.KindUser, "k: {"+strings.Repeat("a,", 4_000_000)+"}"), "keys and values; split it"},
		"many comments":         {head + strings.Repeat("#\n\n", 1_000_000), "a document may have"},
		"many documents":        {strings.Repeat("---\n", 2_000_000), "documents; split it"},
		"a long tag prefix":     {"%YAML 1.1\n%TAG ! " + long + "\n---\n" + head + "k: [" + strings.Repeat("!a b,", 2000) + "]", "%TAG"},
	} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, err := parseFile(c.text)
		_, patchErr := patchDocument(c.text, []blockChange{{key: "status", replace: json.RawMessage(`{"a":1}`)}})
		runtime.ReadMemStats(&after)
		if err == nil || !strings.Contains(err.Error(), c.want) || len(err.Error()) > 500 {
			t.Errorf("%s: %.600v, want %q", name, err, c.want)
		}
		if patchErr == nil && len(splitDocuments(c.text)) == 1 {
			t.Errorf("%s: it was patched", name)
		}
		if allocated := after.TotalAlloc - before.TotalAlloc; allocated > 96<<20 {
			t.Errorf("%s: %d MiB allocated", name, allocated>>20)
		}
	}
}

// The estimate is all that bounds the parser's memory.
func FuzzEstimateValues(f *testing.F) {
	for _, seed := range []string{"a: {a,b,c,d,e,f,g}", "a: [a: b, a: b, a: b, a: b]", "a:\n- - - - - - b", "? ? ? ? ? ? a", "a: [[[[[[[]]]]]]]", `{"a:":1,"b:":{"c":[1]}}`, "a:\n-\u0085-\u0085-\u0085-\u0085-"} {
		f.Add(seed)
	}
	var count func(*yaml.Node) int
	count = func(node *yaml.Node) int {
		n := 1
		for _, child := range node.Content {
			n += count(child)
		}
		return n
	}
	f.Fuzz(func(t *testing.T, text string) {
		if root, err := new(yamlReader).parse(text); err == nil && root != nil && count(root) > 2*estimateValues(text)+1 {
			t.Errorf("%q has %d nodes, estimated %d", text, count(root), estimateValues(text))
		}
	})
}

func TestUserWith100000ACLsIsWithinTheLimits(t *testing.T) {
	t.Parallel()
	const entry = "- {resource: {type: topic, name: a-1, patternType: prefix}, host: h, operations: [Read]}\n"
	if values := 100_000 * estimateValues(entry); values > limits.YAMLFileValues {
		t.Errorf("%d values", values)
	}
}

// Scalars, keys and aliases mean what they mean to kubectl, which reads with this library.
func TestValuesAreReadAsKubectlReadsThem(t *testing.T) {
	t.Parallel()
	values := strings.Fields(`y N yes Off on true True TRUE tRUE "yes" 'no' ~ null Null "" 0 -1 +1 007 0600 0o17 08 0x1F 0b11 1_000 1e3 6.048e+08 1.0 .5 -0.0 1.5e300
		9223372036854775807 18446744073709551615 99999999999999999999 12:30 2026-01-31 2026-01-31T12:00:00Z "<&>" é = 1.2.3 [] {} [a,1,~] {1:2}`)
	values = append(values, "", "!!str 5", "!!str yes", "!!int '5'", "!!float 5", "!!bool yes", "!!binary aGk=", "!custom 5", "|\n  yes\n", ">-\n  5\n",
		"{1: a, yes: b, 0x10: c}", "{a: &x [1], b: *x}", "{a: &x {k: 1}, b: {<<: *x, l: 2}}", `{"<<": 1}`)
	for _, value := range values {
		text := "k: " + value + "\n"
		want, wantErr := sigsyaml.YAMLToJSONStrict([]byte(text))
		if got, err := manifestJSON(text); string(got) != string(want) || (err == nil) != (wantErr == nil) {
			t.Errorf("%q is %s (%v), for kubectl %s (%v)", value, got, err, want, wantErr)
		}
	}
}

func TestAnchorsSurviveAChange(t *testing.T) {
	t.Parallel()
	text := documentOf(meta.KindTopic, "x: &d {retention.ms: 1, segment.ms: 2}\nspec:\n  config:\n    <<: *d\n    segment.ms: 3")
	got, err := patchDocument(text, []blockChange{{key: "spec", merge: map[string]any{"config": map[string]any{"retention.ms": json.Number("4")}}}})
	if err != nil || got != text+"    retention.ms: 4\n" {
		t.Fatalf("%v\n%s", err, got)
	}
	object, _, err := parseManifest(got)
	if err != nil || fmt.Sprint(object.(*meta.KafkaTopic).Spec.Config) != "map[retention.ms:4 segment.ms:3]" {
		t.Errorf("%v %+v", err, object)
	}
}

func TestUnknownAliasIsNotQuoted(t *testing.T) {
	t.Parallel()
	_, err := ReadDocuments("apiVersion: v1\nkind: Secret\nmetadata: {name: a}\nstringData:\n  password: *hunter2\n")
	if err == nil || strings.Contains(err.Error(), "hunter2") || !strings.Contains(err.Error(), "quote") {
		t.Errorf("got %v", err)
	}
}
