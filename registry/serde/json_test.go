package serde

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/sr"

	"kaas/internal/testkit/testutil"
	"kaas/registry/format"
)

// Each row is a schema's keywords, a value that fits, one that does not, and the reason.
func TestJSONSchemasAsRegistriesHoldThem(t *testing.T) {
	t.Parallel()
	draft := func(name string) string { return `"$schema":"http://json-schema.org/` + name + `",` }
	for _, row := range [][4]string{
		{draft("draft-04/schema#") + `"minimum":1,"exclusiveMinimum":true`, `2`, `1`, "exclusiveMinimum"},
		{`"minimum":1,"exclusiveMinimum":true`, `2`, `1`, "exclusiveMinimum"},
		{draft("draft-04/schema#") + `"type":"object","required":[]`, `{}`, `1`, "want object"},
		{draft("draft-06/schema") + `"const":1`, `1.0`, `2`, "must be 1"},
		{draft("schema#") + `"items":[{"type":"string"}]`, `["a",1]`, `[1]`, "want string"},
		{draft("draft/2019-09/schema") + `"dependentRequired":{"a":["b"]}`, `{}`, `{"a":1}`, "field b: it is missing"},
		{draft("draft/2020-12/schema#") + `"prefixItems":[{"type":"string"}]`, `["a"]`, `[1]`, "want string"},
		{`"$schema":"urn:own","type":"string","format":"date-time"`, `"2026-01-31 12:00"`, `1`, "want string"},
		{`"properties":{"title":{"type":"string","description":null,"examples":"a"}}`, `{"title":"a"}`, `{"title":1}`, "want string"},
		{`"required":["a","a"]`, `{"a":1}`, `{}`, "field a: it is missing"},
		{`"enum":[1,1,{"title":2}]`, `{"title":2}`, `{}`, "enum"},
		{`"multipleOf":0.01`, `19.99`, `19.995`, "multipleOf"},
		{`"maximum":9007199254740992`, `9007199254740992`, `9007199254740993`, "maximum"},
		{`"maximum":1`, `1`, `1e999999999`, "(maximum); the value is 1e999999999"},
		{`"uniqueItems":true`, `[1152921504606846976,1152921504606846977]`, `[5,5.0]`, "equal"},
		{`"pattern":"^(?!test)\\p{L}+$"`, `"é"`, `"test"`, "pattern"},
		{`"patternProperties":{"^(.)\\1\\u0061":false}`, `{"xya":1}`, `{"xxa":1}`, "xxa"},
		{`"not":{"pattern":"^(?=a)(a+)+$"}`, `"` + strings.Repeat("a", 80) + `b"`, `"a"`, "must not fit"},
		{`"not":{"pattern":"^(?:(.)\\1)*$"}`, `"b"`, `"` + strings.Repeat("a", 1<<18) + `"`, "too much to remember"},
		{`"maxLength":2`, `"a\ud83d"`, `"ab\ud83d"`, "maxLength"},
		{`"properties":{"a":{"type":"integer"}}`, `{"a":1}`, `{"a":"x","a":1}`, "twice"},
		{`"type":"array"`, `[1]`, `[1,x]`, "invalid character 'x'"},
		{`"$ref":"../id.json#"`, `null`, `1`, "want null"},
		{`"$ref":"./user/id.json"`, `"a"`, `1`, "want string"},
		{`"$ref":"user/id.json"`, `"a"`, `1`, "want string"},
		{`"$id":"own://schemas/a/b.json","items":{"$ref":"id.json"}`, `[1]`, `["a"]`, "want integer"},
		{`"$id":"urn:shop:order","items":{"$ref":"id.json"}`, `[1]`, `["a"]`, "want integer"},
		{`"$id":"urn:shop:order","type":"array","items":{"$ref":"urn:shop:order"}`, `[[]]`, `[1]`, "want array"},
	} {
		c := converterOf(t, sr.TypeJSON, "{"+row[0]+"}",
			format.Reference{Name: "id.json", Text: `{"type":"integer"}`}, format.Reference{Name: "user/id.json", Text: `{"type":"string"}`},
			format.Reference{Name: "../id.json", Text: `{"type":"null"}`})
		c.stores(row[1], row[1])
		c.refuses(row[2], row[3])
	}
}

func TestJSONSchemaReadsOnlyItsReferences(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "any.json")
	testutil.Must(t, os.WriteFile(path, []byte("{}"), 0o600))
	_, err := jsonCodec{&bundle{root: sr.Schema{Schema: `{"$ref":"file://` + path + `"}`}}}.encoder("")
	if !strings.Contains(fmt.Sprint(err), "not among the schema's references") {
		t.Errorf("got %v", err)
	}
}
