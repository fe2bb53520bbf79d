package yamltext

import (
	"encoding/json"
	"reflect"
	"strings"
	"testing"

	sigsyaml "sigs.k8s.io/yaml"

	"kaas/internal/testkit/testutil"
)

func TestReadableTextHasBlocks(t *testing.T) {
	t.Parallel()
	got, err := ReadableFromJSON([]byte(`{"schema":"message A {\n\tint32 a = 1;\n}\n","name":"no"}`))
	if want := "schema: |\n  message A {\n  \tint32 a = 1;\n  }\nname: \"no\"\n"; err != nil || got != want {
		t.Errorf("got %q, %v", got, err)
	}
}

func TestReadableTextReadsTheSame(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel()
	pieces := []string{
		"no", "1e3", "null", "~", "0x1f", "a", "ü", "😀", " ", "\t", "\n", "\n", "\n", "\r", "---", "...", "#", ": ", "- ",
		"<<", `"`, `\`, "%YAML 1.1", "\x00", "\x1b[2J", "\x7f", "\u0085", "\u00a0", "\u2028", "\u202e", "\ufeff", "\U000e0001",
	}
	random := testutil.Rand(t)
	for range 3000 {
		text := ""
		for range random.IntN(6) {
			text += pieces[random.IntN(len(pieces))]
		}
		want := map[string]any{"spec": map[string]any{text: text, "list": []any{text, map[string]any{"a": text}}}, "z": text}
		raw, err := json.Marshal(want)
		testutil.Must(t, err)
		written, err := ReadableFromJSON(raw)
		if err != nil || strings.ContainsFunc(written, isInvisible) || len(SplitDocuments(written)) != 1 {
			t.Fatalf("%q is written as %q: %v", text, written, err)
		}
		read, err := new(Reader).Read(written)
		if err != nil || !reflect.DeepEqual(read.Tree, want) {
			t.Fatalf("%q is written as %q and read as %q: %v", text, written, read.Tree, err)
		}
		var byKubectl map[string]any
		if err := sigsyaml.Unmarshal([]byte(written), &byKubectl); err != nil || byKubectl["z"] != text {
			t.Fatalf("kubectl reads %q as %q: %v", written, byKubectl, err)
		}
	}
}
