package filestore

import (
	"encoding/json"
	"fmt"
	"runtime"
	"strings"
	"testing"

	"kaas/internal/testkit/testutil"
	"kaas/kube/filestore/yamltext"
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
		_, patchErr := yamltext.Patch(c.text, []yamltext.Change{{Key: "status", Replace: json.RawMessage(`{"a":1}`)}})
		runtime.ReadMemStats(&after)
		if err == nil || !strings.Contains(err.Error(), c.want) || len(err.Error()) > 500 {
			t.Errorf("%s: %.600v, want %q", name, err, c.want)
		}
		if patchErr == nil && len(yamltext.SplitDocuments(c.text)) == 1 {
			t.Errorf("%s: it was patched", name)
		}
		if allocated := after.TotalAlloc - before.TotalAlloc; allocated > 96<<20 {
			t.Errorf("%s: %d MiB allocated", name, allocated>>20)
		}
	}
}

func TestAnchorsSurviveAChange(t *testing.T) {
	t.Parallel()
	text := documentOf(meta.KindTopic, "x: &d {retention.ms: 1, segment.ms: 2}\nspec:\n  config:\n    <<: *d\n    segment.ms: 3")
	patched, err := yamltext.Patch(text, []yamltext.Change{{Key: "spec", Merge: map[string]any{"config": map[string]any{"retention.ms": json.Number("4")}}}})
	got := patched.Text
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
