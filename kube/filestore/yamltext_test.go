package filestore

import (
	"encoding/json"
	"testing"

	"kaas/kube/filestore/yamltext"
)

// Whatever the document, a patched one means what it must, and all lines of
// other blocks are still there.
func FuzzPatchDocument(f *testing.F) {
	for _, seed := range []string{
		handWritten, manifestOf("a", "  partitions: 1\n"), "{apiVersion: kaas.io/v1alpha1, kind: KafkaTopic, metadata: {name: a}}",
		"---\napiVersion: kaas.io/v1alpha1\nkind: KafkaTopic\nmetadata: &m\n  name: a\nspec:\n  x: *m\nstatus:\n  a: 1\n# end\n...\n",
		"  apiVersion: kaas.io/v1alpha1\n  kind: KafkaTopic\n  metadata: {name: a}\n  status: 'x'\n  spec:\n    config: {a: [1, 2]}\n",
		"apiVersion: kaas.io/v1alpha1\r\nkind: KafkaTopic\r\nmetadata:\r\n  name: a\r\nspec: null\r\n",
		"{\"apiVersion\":\"kaas.io/v1alpha1\",\"kind\":\"KafkaTopic\",\"metadata\":{\"name\":\"a\"},\"status\":\"}\\\"{\", \"spec\":{}}",
		"? apiVersion\n: kaas.io/v1alpha1\n? kind\n: KafkaTopic\nmetadata:\n  name: a\nspec:\n  config:\n    x: |\n      status:\n      - a\n    y: >-\n     folded\n",
	} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		object, _, err := parseManifest(text)
		if err != nil || object == nil {
			return
		}
		before, err := manifestTree(text)
		if err != nil {
			return
		}
		status := json.RawMessage(`{"topicId":"x","conditions":[{"type":"Ready","message":"a: b # c"}]}`)
		document, err := yamltext.Patch(text, []yamltext.Change{
			{Key: "spec", Merge: map[string]any{"config": map[string]any{"retention.ms": json.Number("7"), "no": "yes"}}},
			{Key: "status", Replace: status},
		})
		if err != nil {
			return // too odd, and said so
		}
		patched := document.Text
		after, err := manifestTree(patched)
		if err != nil {
			t.Fatalf("%q became what can't be read: %v\n%s", text, err, patched)
		}
		spec := yamltext.TreeAt(after, "spec", "config")
		if yamltext.TreeAt(after, "status")["topicId"] != "x" || spec["retention.ms"] != json.Number("7") || spec["no"] != "yes" {
			t.Fatalf("%q became\n%s", text, patched)
		}
		for key := range before {
			if _, ok := after[key]; !ok {
				t.Fatalf("%q lost %s:\n%s", text, key, patched)
			}
		}
	})
}

func manifestTree(text string) (map[string]any, error) {
	document, err := new(yamltext.Reader).Read(text)
	return document.Tree, err
}
