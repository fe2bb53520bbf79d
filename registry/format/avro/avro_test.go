package avro

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"kaas/internal/testkit/testutil"
	"kaas/registry/format"
)

// cases is testdata/cases.json. TestChosenPairsAsJava in e2e/avro shows that Java agrees with it.
type cases struct {
	Pairs []struct {
		Name           string
		Reader, Writer json.RawMessage
		Rules, Altered []string
		// Path is that of the last finding.
		Path string
	}
	Printed []struct{ Schema, Text string }
	Refused []struct {
		Schema, Error    string
		ReadableIfStored bool
	}
}

func readCases(t testing.TB) (c cases) {
	t.Helper()
	data, err := os.ReadFile("testdata/cases.json")
	testutil.Must(t, err)
	testutil.Must(t, json.Unmarshal(data, &c))
	return c
}

func input(text string, references ...string) format.Input {
	in := format.Input{Text: text, New: true}
	for i, reference := range references {
		in.References = append(in.References, format.Reference{Name: fmt.Sprint("r", i), Text: reference})
	}
	return in
}

func mustParse(t testing.TB, text string, references ...string) format.Schema {
	t.Helper()
	s, err := Parse(input(text, references...))
	if err != nil {
		t.Fatalf("%.300s: %v", text, err)
	}
	return s
}

// record calls its fields f0, f1 and so on.
func record(name string, types ...string) string {
	fields := make([]string, len(types))
	for i, of := range types {
		fields[i] = fmt.Sprintf(`{"name":"f%d","type":%s}`, i, of)
	}
	return fmt.Sprintf(`{"type":"record","name":%q,"fields":[%s]}`, name, strings.Join(fields, ","))
}

func rulesOf(findings []format.Problem) (rules []string) {
	for _, finding := range findings {
		rules = append(rules, finding.Rule)
	}
	return rules
}

func TestChosenPairs(t *testing.T) {
	t.Parallel()
	for _, c := range readCases(t).Pairs {
		verdict, err := mustParse(t, string(c.Reader)).CanRead(mustParse(t, string(c.Writer)), format.CheckOptions{})
		testutil.Must(t, err)
		if !slices.Equal(rulesOf(verdict.Problems), c.Rules) || !slices.Equal(rulesOf(verdict.Altered), c.Altered) {
			t.Errorf("%s: %+v; want the problems %v and the alterations %v", c.Name, verdict, c.Rules, c.Altered)
		}
		if all := slices.Concat(verdict.Problems, verdict.Altered); len(all) > 0 && all[len(all)-1].Path != c.Path {
			t.Errorf("%s: %+v; want the path %q", c.Name, verdict, c.Path)
		}
	}
}

func TestProblemNamesTheFieldAndBothTypes(t *testing.T) {
	t.Parallel()
	reader, writer := mustParse(t, record("R", `"int"`)), mustParse(t, record("R", `"long"`))
	verdict, err := reader.CanRead(writer, format.CheckOptions{})
	want := []format.Problem{{Rule: "TYPE_MISMATCH", Path: "R.f0",
		Detail: `In the field "f0", the reader's int cannot read the writer's long.`}}
	if err != nil || !slices.Equal(verdict.Problems, want) {
		t.Errorf("%+v, %v", verdict, err)
	}
}

func TestTextIsAsJavaPrintsIt(t *testing.T) {
	t.Parallel()
	for _, c := range readCases(t).Printed {
		if got := mustParse(t, c.Schema).Text(); got != c.Text {
			t.Errorf("%s\n got %s\nwant %s", c.Schema, got, c.Text)
		}
	}
}

func TestOnlyNewSchemasAreCheckedStrictly(t *testing.T) {
	t.Parallel()
	for _, c := range readCases(t).Refused {
		if _, err := Parse(input(c.Schema)); err == nil || !strings.Contains(err.Error(), c.Error) {
			t.Errorf("%s: %v; want the error %q", c.Schema, err, c.Error)
		}
		if _, err := Parse(format.Input{Text: c.Schema}); (err == nil) != c.ReadableIfStored {
			t.Errorf("%s, if stored: %v", c.Schema, err)
		}
	}
}

// Java refuses these, or prints a text that means something else.
func TestTextKeepsTheMeaningWhereJavaDoesNot(t *testing.T) {
	t.Parallel()
	const (
		outer = `{"type":"fixed","name":"X","namespace":"","size":1}`
		inner = `{"type":"fixed","name":"X","size":2}`
	)
	for _, text := range []string{
		`{"type":"record","name":"R","namespace":"a","fields":[],"aliases":[".Old"]}`,
		`{"type":"record","name":"R","namespace":"a","fields":[{"name":"f","type":[` + outer + `,` + inner + `]},{"name":"g","type":".X"}]}`,
		`{"type":"int","large":123456789012345678901234567890,"larger":1e999}`,
		record("R", `["null","R"],"default":{"f0":null}`),
	} {
		if got := mustParse(t, text).Text(); got != text {
			t.Errorf("\n got %s\nwant %s", got, text)
		}
	}
}

func TestNormalizedAndLookupKey(t *testing.T) {
	t.Parallel()
	const (
		plain     = `{"type":"record","name":"R","fields":[{"name":"f","type":{"type":"map","values":"string"},"aliases":["a","b"]}],"x":{"a":1,"b":2},"y":1}`
		reordered = `{"type":"record","name":"R","y":1,"x":{"b":2,"a":1},"fields":[{"name":"f","type":{"type":"map","values":"string"},"aliases":["b","a"]}]}`
		hint      = `"avro.java.string":"String"`
	)
	generated := strings.Replace(plain, `"values":"string"`, `"values":{"type":"string",`+hint+`},`+hint, 1)
	if s := mustParse(t, reordered); s.Identity() == plain || s.Normalized() != plain || s.LookupKey() != plain {
		t.Errorf("reordered: %s\n%s\n%s", s.Identity(), s.Normalized(), s.LookupKey())
	}
	if s := mustParse(t, generated); s.Identity() != generated || s.Normalized() != generated || s.LookupKey() != plain {
		t.Errorf("generated: %s\n%s\n%s", s.Identity(), s.Normalized(), s.LookupKey())
	}
	for _, more := range []string{`"doc":"d"`, `"default":{}`, `"order":"ignore"`} {
		if mustParse(t, strings.Replace(plain, `"aliases"`, more+`,"aliases"`, 1)).LookupKey() == plain {
			t.Errorf("a lookup ignores %s", more)
		}
	}
}

// The wanted texts are those of AvroSchema.normalize in Confluent's client 7.5.3, except where noted.
func TestNormalizedAsByConfluent(t *testing.T) {
	t.Parallel()
	field := func(members string) string {
		return `{"type":"record","name":"R","fields":[{"name":"f",` + members + `}]}`
	}
	const inner = `"type":{"type":"record","name":"I","fields":[{"name":"z","type":"double"},{"name":"a","type":"int"}]}`
	for sent, want := range map[string]string{
		`"type":{"type":"enum","name":"E","doc":"","symbols":["A"]}`:                    `"type":{"type":"enum","name":"E","symbols":["A"]}`,
		`"type":{"type":"error","name":"E","doc":" ","fields":[]}`:                      `"type":{"type":"record","name":"E","doc":" ","fields":[]}`,
		`"type":"int","doc":"","default":1`:                                             `"type":"int","doc":"","default":1`,
		`"type":"double","default":10000000`:                                            `"type":"double","default":1.0E7`,
		`"type":"double","default":"NaN"`:                                               `"type":"double","default":"NaN"`,
		`"type":"float","default":3.14159265358979`:                                     `"type":"float","default":3.1415927`,
		`"type":["double","null"],"default":1`:                                          `"type":["double","null"],"default":1.0`,
		`"type":{"type":"map","values":"float"},"default":{"b":1,"a":0.1}`:              `"type":{"type":"map","values":"float"},"default":{"a":0.1,"b":1.0}`,
		inner + `,"default":{"z":1,"a":2}`:                                              inner + `,"default":{"a":2,"z":1.0}`,
		`"type":{"type":"int","z":1,"a":1,"logicalType":"date"}`:                        `"type":{"type":"int","logicalType":"date","a":1,"z":1}`,
		`"type":{"type":"int","logicalType":"own","a":1}`:                               `"type":{"type":"int","a":1,"logicalType":"own"}`,
		`"type":{"type":"bytes","scale":2,"a":1,"precision":9,"logicalType":"decimal"}`: `"type":{"type":"bytes","logicalType":"decimal","precision":9,"scale":2,"a":1}`,
		// Confluent drops this default, which readers may need.
		`"type":["null","string"],"default":"a"`: `"type":["null","string"],"default":"a"`,
	} {
		s := mustParse(t, field(sent))
		if s.Normalized() != field(want) || s.LookupKey() != mustParse(t, field(want)).LookupKey() {
			t.Errorf("%s is normalized to %s", sent, s.Normalized())
		}
	}
	optional := field(`"type":["null","string"]`)
	if key := mustParse(t, field(`"type":["null","string"],"default":"a"`)).LookupKey(); key != optional {
		t.Errorf("a lookup with the key %s misses what Confluent has stored", key)
	}
}

func TestReferences(t *testing.T) {
	t.Parallel()
	common := record("Common", `"int"`)
	references := []string{record("A", common), record("B", common, `"A"`)}
	for _, c := range []struct{ text, resolved string }{
		{`"A"`, references[0]},
		{`["A","B"]`, "[" + references[0] + "," + record("B", `"Common"`, `"A"`) + "]"},
		{record("R", `"Common"`), record("R", common)},
	} {
		s := mustParse(t, c.text, references...)
		resolved, err := s.Formatted("resolved")
		if err != nil || s.Text() != c.text || resolved != c.resolved {
			t.Errorf("%s is stored as %s, and resolved as %s, %v", c.text, s.Text(), resolved, err)
		}
		if other, err := s.Formatted("serialized"); err != nil || other != c.text {
			t.Errorf("an unknown format gives %s, %v", other, err)
		}
	}
	reader, writer := mustParse(t, `["A"]`, record("A", `"int"`)), mustParse(t, `["A"]`, record("A", `"long"`))
	verdict, err := reader.CanRead(writer, format.CheckOptions{})
	if err != nil || len(verdict.Problems) != 2 || verdict.Problems[1].Path != "A.f0" {
		t.Errorf("a changed reference: %+v, %v", verdict, err)
	}
	if _, err := Parse(input(`"int"`, `"Missing"`)); err == nil || !strings.Contains(err.Error(), `reference "r0"`) {
		t.Errorf("a broken reference: %v", err)
	}
	mustParse(t, `"my-server.A"`, record("my-server.A", `"int","default":null`)) // a reference is a stored schema
}
