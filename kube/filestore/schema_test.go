//go:build linux

package filestore

import (
	"path/filepath"
	"strings"
	"testing"

	"kaas/internal/testkit/testutil"
	"kaas/meta"
)

const schemaHead = "apiVersion: kaas.io/v1alpha1\nkind: KafkaSchema\nmetadata: {name: a}\n"

// A schema is often the last thing in its file, and may have lines that look like YAML.
func TestStatusKeepsTheTextOfASchema(t *testing.T) {
	t.Parallel()
	const proto = "spec:\n  type:   PROTOBUF # why\n\n  schema: |\n    // status: none\n    ---\n\n    # no comment\n    message A {}"
	for name, text := range map[string]string{
		"block":            schemaHead + proto + "\n",
		"no final newline": schemaHead + proto,
		"hash at the end":  schemaHead + proto + "\n    # still the schema\n",
		"comment after":    schemaHead + proto + "\n\n# the end\n",
		"folded":           schemaHead + strings.Replace(proto, "|", ">-", 1) + "\n",
		"Windows":          "\ufeff" + strings.ReplaceAll(schemaHead+proto+"\n", "\n", "\r\n"),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			path := filepath.Join(t.TempDir(), "a.yaml")
			write(t, path, text)
			s := openStore(t, filepath.Dir(path))
			object, err := s.Get(t.Context(), meta.KindSchema, "a")
			testutil.Must(t, err)
			want := object.(*meta.KafkaSchema).Spec.Schema
			for version := range int32(2) {
				object.(*meta.KafkaSchema).Status.Version = version + 1
				object, err = s.UpdateStatus(t.Context(), object)
				testutil.Must(t, err)
			}
			now := read(t, path)
			documents, err := Inspect(now)
			testutil.Must(t, err)
			got := documents[0].Object.(*meta.KafkaSchema)
			if got.Spec.Schema != want || got.Status.Version != 2 {
				t.Errorf("the schema was %q, and the file now has %+v", want, got)
			}
			rest := now
			if name == "no final newline" {
				text = strings.Replace(text, "|", "|-", 1)
			}
			for line := range strings.Lines(text) {
				var found bool
				if _, rest, found = strings.Cut(rest, line); !found {
					t.Fatalf("the line %q is gone:\n%s", line, now)
				}
			}
		})
	}
}

func TestMisspeltFieldsOfASchemaAreUnresolved(t *testing.T) {
	t.Parallel()
	for text, unresolved := range map[string]bool{
		"spec: {schema: x, subjet: b}":                                      true,
		"spec: {schema: x, refrences: []}":                                  true,
		"spec: {schema: x, references: [{name: a, subject: b, verson: 1}]}": true,
		"spec: {schema: x, version: 1}":                                     true,
		"spec: {schema: x}\ncompatibility: FULL":                            true,
		"spec: {schema: x, owner: payments}":                                false,
		"spec: {schema: x, Subject: b}":                                     false,
	} {
		object, _, err := parseManifest(schemaHead + text)
		testutil.Must(t, err)
		if got := object.(*meta.KafkaSchema).Spec.Unresolved; (len(got) > 0) != unresolved {
			t.Errorf("%s: unresolved are %q", text, got)
		}
	}
}
