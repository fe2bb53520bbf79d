package jsoncheck

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"

	"kaas/internal/testkit/testutil"
	"kaas/registry/format"
)

const (
	draft4    = `"$schema":"http://json-schema.org/draft-04/schema#",`
	draft2019 = `"$schema":"https://json-schema.org/draft/2019-09/schema",`
	draft2020 = `"$schema":"https://json-schema.org/draft/2020-12/schema",`
)

func mustCompile(t testing.TB, text string, references ...format.Reference) *checker {
	t.Helper()
	c, err := Compile(text, references)
	if err != nil {
		t.Fatalf("%.300s: %v", text, err)
	}
	return c.(*checker)
}

func check(c format.RecordType, record string) error {
	_, err := c.Check([]byte(record), format.CheckSteps(len(record)))
	return err
}

func isMismatch(err error) bool {
	_, ok := errors.AsType[*format.Mismatch](err)
	return ok
}

// list joins copies of an item, in which @ is the copy's number and ^^ the next one.
func list(count int, item string) string {
	items := make([]string, count)
	for i := range items {
		items[i] = strings.ReplaceAll(strings.ReplaceAll(item, "@", fmt.Sprint(i)), "^^", fmt.Sprint(i+1))
	}
	return strings.Join(items, ",")
}

// Each row is a schema's keywords, a value that fits, one that does not, and the mismatch.
func TestMismatchNamesFieldAndKeyword(t *testing.T) {
	t.Parallel()
	const events = `"oneOf":[{"properties":{"n":{"type":"string"},"type":{"const":"a"}}},
		{"properties":{"n":{"minimum":5},"type":{"enum":["b","c"]}}}]`
	for _, row := range [][4]string{
		{`"properties":{"items":{"items":{"properties":{"price":{"type":"number"}}}}}`, `{"items":[{"price":1}]}`,
			`{"x":[[]],"items":[{},[1],{"a":{},"price":"secret"}]}`, `field items[2].price: got string, want number (type)`},
		{`"type":"integer"`, `1.20e1`, `1e-999999999`, `got number, want integer (type)`},
		{`"required":["a","b","c"]`, `{"c":1,"\u0062":1,"a":1}`, `{"b":1}`, `field a: it is missing, like "c" (required)`},
		{`"properties":{` + list(20, `"a@":{"type":"null"}`) + `}`, `{"a7":null,"b":1}`, `{"a7":1}`, `field a7: got number, want null (type)`},
		{`"additionalProperties":false`, `{}`, `{"a\nb":1}`, `field ["a\nb"]: it is not allowed (additionalProperties)`},
		{`"patternProperties":{"^x":false}`, `{"ax":1}`, `{"xa":1}`, `field xa: it is not allowed (patternProperties)`},
		{`"propertyNames":{"maxLength":1}`, `{"é":1}`, `{"ab":1}`,
			`field ab: as a name, the number of its characters is 2, want at most 1 (maxLength)`},
		{`"dependencies":{"a":["b"]}`, `{"b":1,"a":1}`, `{"a":1}`, `field b: it is missing, and "a" depends on it`},
		{`"minProperties":1`, `{"a":1}`, `{}`, `the number of its properties is 0, want at least 1 (minProperties)`},
		{`"enum":["<",1,{"a":1,"b":[2]}]`, `{"b":[2.0],"a":1}`, `"secret"`, `it must be one of "<",1,{"a":1,"b":[2]} (enum)`},
		{`"const":0`, `-0.0e7`, `false`, `it must be 0 (const)`},
		{`"maximum":9007199254740992`, `-1e999999999`, `9007199254740993`, `it must be at most 9007199254740992 (maximum)`},
		{draft4 + `"minimum":0.1,"exclusiveMinimum":true`, `0.10000000000000000001`, `1e-1`,
			`it must be more than 0.1 (exclusiveMinimum)`},
		{`"multipleOf":0.01`, `19.99`, `19.995`, `it must be a multiple of 0.01 (multipleOf)`},
		{`"multipleOf":1024`, `1e999999999`, `1e9`, `it must be a multiple of 1024 (multipleOf)`},
		{`"multipleOf":18446744073709551616`, `1e64`, `1e63`, `it must be a multiple of 18446744073709551616 (multipleOf)`},
		{`"maxLength":9223372036854776000,"pattern":"^a"`, `"ab"`, `"secret"`, `it does not match "^a" (pattern)`},
		{`"pattern":"^(?!secret)"`, `"a"`, `"secret"`, `it does not match "^(?!secret)" (pattern)`},
		{`"pattern":"^\\p{Alpha}++[*+\\p{Digit}]{2}+\\P{Upper}$"`, `"aB+1c"`, `"aB+1C"`,
			`it does not match "^\\p{Alpha}++[*+\\p{Digit}]{2}+\\P{Upper}$" (pattern)`},
		{`"pattern":"^\\S+\\s.$"`, `"山田\u3000太"`, `"a \r"`, `it does not match "^\\S+\\s.$" (pattern)`},
		{`"maxLength":2`, `"\ude00\ud83d"`, `"😀a\ud83d"`, `the number of its characters is 3, want at most 2 (maxLength)`},
		{`"enum":["\ud83d",{"\ud800":1,"\ud801":1}]`, `"\uD83D"`, `"\ufffd"`,
			`it must be one of "\uD83D",{"\uD800":1,"\uD801":1} (enum)`},
		{`"properties":{"\ud83d":true},"additionalProperties":false`, `{"\ud83d":1}`, `{"\ufffd":1}`,
			`field ["�"]: it is not allowed (additionalProperties)`},
		{`"not":{"pattern":"[\ud800-\udbff]"}`, `"😀\ufffd"`, `"\ud83d"`, `it fits a schema that it must not fit (not)`},
		{`"type":"string","format":"email"`, `"a"`, `1`, `got number, want string (type)`},
		{`"uniqueItems":true`, `[1,"1",[1],true,"true"]`, `[0,{"a":5,"b":1},{"b":1,"a":50e-1}]`, `items 1 and 2 are equal (uniqueItems)`},
		{`"uniqueItems":true,"items":{"$ref":"#"}`, `[[0,[` + list(70, "@") + `]],[0,[` + list(71, "@") + `]]]`,
			`[[0,[` + list(70, "@") + `]],[0,[` + list(70, "@.0") + `]]]`, `items 0 and 1 are equal (uniqueItems)`},
		{`"items":[true],"additionalItems":false`, `[1]`, `[1,2]`, `field [1]: it is not allowed (additionalItems)`},
		{`"contains":{"const":1}`, `[2,1]`, `[2]`, `the number of its matching items is 0, want at least 1 (contains)`},
		{`"not":{"const":1}`, `2`, `1`, `it fits a schema that it must not fit (not)`},
		{`"if":{"minimum":5},"then":false`, `4`, `5`, `the schema allows no value (false)`},
		{`"$ref":"#/definitions/a","const":1,"definitions":{"a":{"minimum":2}}`, `2`, `1`, `it must be at least 2 (minimum)`},
		{`"anyOf":[{"type":"null"},{"$ref":"#"}]`, `null`, `1`, `the schema refers to itself without end ($ref)`},
		{`"oneOf":[{"type":"null"},{"properties":{"a":{"type":"integer"}}}]`, `{"a":1}`, `{"a":"secret"}`,
			`field a: got string, want integer (type)`},
		{`"oneOf":[{"type":"null"},{"type":"string"}]`, `null`, `1`, `got number, want null or string (type)`},
		{`"oneOf":[{"minimum":1},{"maximum":1}]`, `2`, `1`, `it fits more than one branch (oneOf)`},
		{`"anyOf":[{"additionalProperties":false},{"required":["a"]}]`, `{}`, `{"b":1}`, `field a: it is missing (required)`},
		{draft2020 + `"oneOf":[{"enum":[1,1.0]},{"const":2}]`, `1`, `3`, `no branch allows this value (oneOf)`},
		{events, `{"n":5,"type":"c"}`, `{"n":1,"type":"b"}`, `field n: it must be at least 5 (minimum)`},
		{events, `{"n":5}`, `{"n":1,"type":"secret"}`, `field type: no branch allows this value (oneOf)`},
		{draft2020 + `"anyOf":[{"properties":{"a":true}},{"properties":{"b":true},"required":["c"]}],"unevaluatedProperties":false`,
			`{"a":1}`, `{"a":1,"b":1}`, `field b: it is not allowed (unevaluatedProperties)`},
		{draft2020 + `"prefixItems":[true],"contains":{"const":1},"unevaluatedItems":false`, `[0,` + list(70, "1") + `]`,
			`[` + list(70, "1") + `,0]`, `field [70]: it is not allowed (unevaluatedItems)`},
		{draft2020 + `"$ref":"list","$defs":{"own":{"$dynamicAnchor":"item","type":"null"},
			"list":{"$id":"list","items":{"$dynamicRef":"#item"},"$defs":{"any":{"$dynamicAnchor":"item"}}}}`,
			`[null]`, `[1]`, `field [0]: got number, want null (type)`},
		{draft2019 + `"$recursiveAnchor":true,"$ref":"tree","maxItems":1,
			"$defs":{"tree":{"$id":"tree","$recursiveAnchor":true,"items":{"$recursiveRef":"#"}}}`,
			`[[1]]`, `[[1,2]]`, `field [0]: the number of its items is 2, want at most 1 (maxItems)`},
	} {
		c := mustCompile(t, "{"+row[0]+"}")
		if err := check(c, row[1]); err != nil {
			t.Errorf("%s refuses %s: %v", row[0], row[1], err)
		}
		if err := check(c, row[2]); !isMismatch(err) || err.Error() != row[3] {
			t.Errorf("%s says of %s: %v\nwant %s", row[0], row[2], err, row[3])
		}
	}
}

func TestRecordIsExactlyOneValue(t *testing.T) {
	t.Parallel()
	c := mustCompile(t, `true`)
	for record, want := range map[string]string{
		" [1, \"\\ud83d\\ude00\"]\r\n":         "<nil>",
		``:                                     "it is not valid JSON at offset 0",
		`[1,]`:                                 "it is not valid JSON at offset 3",
		`"\x"`:                                 "it is not valid JSON at offset 4",
		`{} {}`:                                "other bytes follow its JSON at offset 3",
		"1\x00":                                "other bytes follow its JSON at offset 1",
		"\"\xff\"":                             "it is not UTF-8",
		`"\ud83d"`:                             "<nil>",
		`{"\ud83d":1,"\ud83e":1,"\ufffd":1}`:   "<nil>",
		`{"\ud83d":1,"\uD83D":1}`:              `field ["\xed\xa0\xbd"]: it is given twice`,
		"\"\xed\xa0\xbd\"":                     "it is not UTF-8",
		`[{"b":{"a":1,"\u0061":2}}]`:           "field [0].b.a: it is given twice",
		`{` + list(500, `"a@":1`) + `,"a7":1}`: "field a7: it is given twice",
	} {
		if err := check(c, record); fmt.Sprint(err) != want || err != nil && !isMismatch(err) {
			t.Errorf("%.60q: %v, want %s", record, err, want)
		}
	}
}

func TestMismatchIsBounded(t *testing.T) {
	t.Parallel()
	c := mustCompile(t, `{"type":"object","additionalProperties":{"$ref":"#"}}`)
	name := `{"` + strings.Repeat(`\u0001`, 1000) + `":`
	err := check(c, strings.Repeat(name, 100)+"1"+strings.Repeat("}", 100))
	if !isMismatch(err) || len(err.Error()) > 400 || strings.Contains(err.Error(), "\x01") {
		t.Errorf("got %q", err)
	}
}

func TestNameAndReferences(t *testing.T) {
	t.Parallel()
	c := mustCompile(t, `{"title":"Order","items":{"$ref":"id.json"}}`, format.Reference{Name: "id.json", Text: `{"title":"Id","minimum":1}`})
	recordType, rest, err := c.Select([]byte("[0]"))
	testutil.Must(t, err)
	if err := check(recordType, string(rest)); recordType.Name() != "Order" || !isMismatch(err) {
		t.Errorf("the name is %q, and the result %v", recordType.Name(), err)
	}
	if name := mustCompile(t, `{"Title":"a","title":1}`).Name(); name != "" {
		t.Errorf("the name is %q", name)
	}
}

func TestOnlyTrustedUseLiftsLimitsAndShowsValues(t *testing.T) {
	t.Parallel()
	const text = `{"minimum":1e500}`
	if _, err := Compile(text, nil); !errors.Is(err, format.ErrTooComplex) {
		t.Errorf("got %v", err)
	}
	c, err := CompileTrusted(text, nil)
	testutil.Must(t, err)
	if err := check(c, "7"); !strings.HasSuffix(fmt.Sprint(err), "(minimum); the value is 7") {
		t.Errorf("got %v", err)
	}
}

func TestConcurrentChecks(t *testing.T) {
	t.Parallel()
	c := mustCompile(t, `{"uniqueItems":true,"items":{"allOf":[{"pattern":"^(?!b)"},{"pattern":"\\d$"}]}}`)
	var group sync.WaitGroup
	for i := range 4 {
		group.Go(func() {
			for range 200 {
				good, bad := check(c, fmt.Sprintf(`["a%d","\n1"]`, i)), check(c, fmt.Sprintf(`["a1","b%d"]`, i))
				if good != nil || !isMismatch(bad) {
					t.Errorf("got %v and %v", good, bad)
				}
			}
		})
	}
	group.Wait()
}
