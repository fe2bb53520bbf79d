package yamltext

import (
	"encoding/json"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
	sigsyaml "sigs.k8s.io/yaml"

	"kaas/internal/limits"
	"kaas/internal/testkit/testutil"
)

func manifestJSON(text string) (json.RawMessage, error) {
	document, err := new(Reader).Read(text)
	if err != nil {
		return nil, err
	}
	return json.Marshal(document.Tree)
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
		if root, err := new(Reader).parse(text); err == nil && root != nil && count(root) > 2*EstimateValues(text)+1 {
			t.Errorf("%q has %d nodes, estimated %d", text, count(root), EstimateValues(text))
		}
	})
}

func TestUserWith100000ACLsIsWithinTheLimits(t *testing.T) {
	t.Parallel()
	const entry = "- {resource: {type: topic, name: a-1, patternType: prefix}, host: h, operations: [Read]}\n"
	if values := 100_000 * EstimateValues(entry); values > limits.YAMLFileValues {
		t.Errorf("%d values", values)
	}
}

// Scalars, keys and aliases mean what they mean to kubectl, which reads with this library.
func TestValuesAreReadAsKubectlReadsThem(t *testing.T) {
	t.Parallel()
	values := strings.Fields(`y N yes Off on true True TRUE tRUE "yes" 'no' ~ null Null "" 0 -1 +1 007 0600 0o17 08 0x1F 0b11 1_000 1e3 6.048e+08 1.0 .5 -0.0 1.5e300
		9223372036854775807 18446744073709551615 99999999999999999999 12:30 2026-01-31 2026-01-31T12:00:00Z "<&>" é = 1.2.3 [] {} [a,1,~] {1:2}`)
	values = append(values, "", "!!str 5", "!!str yes", "!!int '5'", "!!float 5", "!!bool yes", "!!binary aGk=", "|\n  yes\n", ">-\n  5\n",
		"{1: a, yes: b, 0x10: c}", "{a: &x [1], b: *x}", "{a: &x {k: 1}, b: {<<: *x, l: 2}}", `{"<<": 1}`)
	for _, value := range values {
		text := "k: " + value + "\n"
		want, wantErr := sigsyaml.YAMLToJSONStrict([]byte(text))
		if got, err := manifestJSON(text); string(got) != string(want) || (err == nil) != (wantErr == nil) {
			t.Errorf("%q is %s (%v), for kubectl %s (%v)", value, got, err, want, wantErr)
		}
	}
}

// The test cases of RFC 7386, appendix A, as far as both sides are objects at the root,
// which resources are; and the difference of two trees is the patch between them.
func TestMergePatchAsTheRFCSays(t *testing.T) {
	t.Parallel()
	tree := func(text string) map[string]any {
		var value map[string]any
		if err := DecodeJSON([]byte(text), &value); err != nil {
			t.Fatal(text, err)
		}
		return value
	}
	for _, c := range [][3]string{
		{`{"a":"b"}`, `{"a":"c"}`, `{"a":"c"}`},
		{`{"a":"b"}`, `{"b":"c"}`, `{"a":"b","b":"c"}`},
		{`{"a":"b"}`, `{"a":null}`, `{}`},
		{`{"a":"b","b":"c"}`, `{"a":null}`, `{"b":"c"}`},
		{`{"a":["b"]}`, `{"a":"c"}`, `{"a":"c"}`},
		{`{"a":"c"}`, `{"a":["b"]}`, `{"a":["b"]}`},
		{`{"a":{"b":"c"}}`, `{"a":{"b":"d","c":null}}`, `{"a":{"b":"d"}}`},
		{`{"a":[{"b":"c"}]}`, `{"a":[1]}`, `{"a":[1]}`},
		{`{"e":null}`, `{"a":1}`, `{"e":null,"a":1}`},
		{`{}`, `{"a":{"bb":{"ccc":null}}}`, `{"a":{"bb":{}}}`},
	} {
		got := MergePatch(tree(c[0]), tree(c[1]))
		if !reflect.DeepEqual(got, any(tree(c[2]))) {
			text, _ := json.Marshal(got)
			t.Errorf("%s patched by %s is %s, want %s", c[0], c[1], text, c[2])
		}
		if c[0] == `{"e":null}` {
			continue // a null that is kept can't be said by a patch
		}
		patch := DiffPatch(tree(c[0]), tree(c[2]))
		if again := MergePatch(tree(c[0]), patch); !reflect.DeepEqual(again, any(tree(c[2]))) {
			t.Errorf("the difference of %s and %s is %v, which leads to %v", c[0], c[2], patch, again)
		}
	}
}

// Golden cases: testdata/patch/*.txt holds a document, a line "--- status" or
// "--- spec" with the change as JSON, and the expected text.
func TestPatchDocument(t *testing.T) {
	t.Parallel()
	files, err := filepath.Glob("testdata/patch/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatal("no test data", err)
	}
	for _, file := range files {
		t.Run(filepath.Base(file), func(t *testing.T) {
			t.Parallel()
			content, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			parts := strings.Split(string(content), "=====\n")
			if len(parts) != 3 {
				t.Fatalf("%d parts, want document, change and result", len(parts))
			}
			key, raw, _ := strings.Cut(strings.TrimSpace(parts[1]), " ")
			change := Change{Key: key}
			if key == "status" {
				change.Replace = json.RawMessage(raw)
			} else if err := DecodeJSON([]byte(raw), &change.Merge); err != nil {
				t.Fatal(err)
			}
			patched, err := Patch(parts[0], []Change{change})
			if err != nil {
				t.Fatal(err)
			}
			if got := patched.Text; got != parts[2] {
				if os.Getenv("KAAS_GENERATE") != "" {
					parts[2] = got
					testutil.Must(t, os.WriteFile(file, []byte(strings.Join(parts, "=====\n")), 0o644))
				}
				t.Errorf("got:\n%s\nwant:\n%s", got, parts[2])
			}
		})
	}
}

func TestSplitDocumentsJoinsAgain(t *testing.T) {
	t.Parallel()
	for _, text := range []string{"", "a: 1", "---\na: 1\n---\nb: 2", "# x\n---\n---\n\n--- # y\nz: 1\r\n---\r\n", "---x: 1\n----\n"} {
		if got := strings.Join(SplitDocuments(text), ""); got != text {
			t.Errorf("%q became %q", text, got)
		}
	}
}
