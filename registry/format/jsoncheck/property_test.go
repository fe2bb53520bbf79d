package jsoncheck

import (
	"bytes"
	"encoding/json/jsontext"
	"errors"
	"math/rand/v2"
	"regexp"
	"strconv"
	"strings"
	"testing"

	library "github.com/santhosh-tekuri/jsonschema/v6"

	"kaas/internal/testkit/testutil"
	"kaas/registry/format"
	"kaas/registry/format/jsondialect"
)

func librarySchema(t testing.TB, text string) *library.Schema {
	t.Helper()
	compiled, err := jsondialect.Compile(jsondialect.Source{Text: text})
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return compiled.Root
}

// expand picks a template and fills each _ with another, and at last with one of the leaves.
func expand(random *rand.Rand, depth int, templates, leaves []string) string {
	if depth == 0 {
		return leaves[random.IntN(len(leaves))]
	}
	text := templates[random.IntN(len(templates))]
	for strings.Contains(text, "_") {
		text = strings.Replace(text, "_", expand(random, random.IntN(depth), templates, leaves), 1)
	}
	return text
}

var (
	schemaTemplates = strings.Fields(`{"items":_} {"not":_} {"oneOf":[_,_]} {"anyOf":[_,_,_]} {"allOf":[_,_]}
		{"if":_,"then":_,"else":_} {"if":_,"else":_} {"contains":_} {"contains":_,"minContains":0,"maxContains":1}
		{"properties":{"a":_,"b":_},"required":["b"]} {"properties":{"a":_},"additionalProperties":_} {"properties":{"b":_}}
		{"patternProperties":{"^a":_,"b$":_},"additionalProperties":_} {"propertyNames":{"maxLength":1},"allOf":[_]}
		{"dependencies":{"a":_,"b":["ab"]}} {"dependentSchemas":{"b":_},"dependentRequired":{"a":["b"]}}
		{"anyOf":[_,_],"unevaluatedProperties":_} {"oneOf":[_,_],"unevaluatedItems":_}
		{"if":_,"then":_,"unevaluatedProperties":false,"unevaluatedItems":false} {"allOf":[_,_],"unevaluatedProperties":false}
		{"oneOf":[{"properties":{"a":{"const":1},"b":_}},{"allOf":[{"properties":{"a":{"enum":["ab",1.0,null]}}},_]},_]}
		{"anyOf":[{"const":1},{"enum":[true,[1]]},_]} {"properties":{"a":{"$ref":"#"}},"allOf":[_]}`)
	schemaLeaves = strings.Fields(`true false {} {"type":"integer"} {"type":"number"} {"type":["string","null"]}
		{"type":"object"} {"type":"array"} {"minimum":1} {"exclusiveMinimum":-0.5} {"maximum":2.25} {"exclusiveMaximum":300}
		{"maximum":9007199254740992} {"multipleOf":0.75} {"multipleOf":20} {"multipleOf":0.1000000000000000000025}
		{"maxLength":1} {"minLength":2} {"pattern":"^a"} {"format":"date"} {"enum":[1,"1",true,null,{"a":1,"b":1}]}
		{"const":"ab"} {"const":[1]} {"const":0} {"minItems":2} {"maxItems":1} {"uniqueItems":true} {"minProperties":2}
		{"maxProperties":1} {"required":["a"]} {"properties":{"a":true}} {"$ref":"#"} {"$ref":"#/$defs/d"}
		{"$ref":"#/$defs/d","type":"object"} {"items":{"$dynamicRef":"#n"}} {"items":{"$recursiveRef":"#"}}`)
	valueTemplates = strings.Fields(`[_] [_,_] [_,_,_] {"a":_} {"b":_} {"b":_,"a":_} {"a":_,"b":_} {"\u0061":_,"ab":_,"c":_}`)
	valueLeaves    = strings.Fields(`null true false 0 -0.0 1 1 1.0 10e-1 0.99999999999999999999 2.25 2.25000000000000000001
		3e2 300 -0.5 -0.05 -15E+1 9007199254740993 0.200000000000000000005 "1" "ab" "a\u0062" "" "true" "\u00e9" "😀" [] {}`)
)

func generateSchema(random *rand.Rand) string {
	head, tuple := "", `{"items":[_,_],"additionalItems":_}`
	switch random.IntN(4) {
	case 0:
		head = draft2019
	case 1, 2:
		head, tuple = draft2020, `{"prefixItems":[_],"allOf":[_]}`
	}
	templates := append([]string{tuple}, schemaTemplates...)
	return `{` + head + `"$dynamicAnchor":"n","allOf":[` + expand(random, 1+random.IntN(4), templates, schemaLeaves) +
		`],"$defs":{"d":` + expand(random, random.IntN(3), templates, schemaLeaves) + `}}`
}

func TestVerdictsAreTheLibrarys(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel()
	random := testutil.Rand(t)
	verdicts := map[bool]int{}
	for i := 0; i < 1500 && !t.Failed(); i++ {
		text := generateSchema(random)
		c, schema := mustCompile(t, text), librarySchema(t, text)
		for range 30 {
			record := expand(random, random.IntN(4), valueTemplates, valueLeaves)
			value, err := library.UnmarshalJSON(strings.NewReader(record))
			testutil.Must(t, err)
			want := schema.Validate(value)
			if got := check(c, record); (got == nil) != (want == nil) || got != nil && !isMismatch(got) {
				t.Errorf("%s with %s: %v, want %v", text, record, got, want)
			}
			if got := checkWithMemo(c, record); got != (want == nil) {
				t.Errorf("%s with %s and remembered verdicts: %t, want %v", text, record, got, want)
			}
			verdicts[want == nil]++
		}
	}
	if min(verdicts[true], verdicts[false]) < 5000 {
		t.Errorf("the verdicts are one-sided: %v", verdicts)
	}
}

// checkWithMemo remembers verdicts from the first step, which small records never do.
func checkWithMemo(c *checker, record string) bool {
	r := startRun(c.targets, format.CheckSteps(len(record)))
	defer r.finish(len(record))
	fits := r.read([]byte(record))
	r.memoBelow = r.steps + 1
	return fits && r.check(c.root) && r.err == nil
}

// FuzzCheck compares what is one value with jsontext, and what fits with the library.
func FuzzCheck(f *testing.F) {
	random := rand.New(rand.NewPCG(1, 2))
	texts := []string{orderSchema, `true`}
	for range 62 {
		texts = append(texts, generateSchema(random))
	}
	var checkers []*checker
	var schemas []*library.Schema
	for i, text := range texts {
		checkers = append(checkers, mustCompile(f, text))
		schemas = append(schemas, librarySchema(f, text))
		f.Add([]byte{byte(i)}, []byte(expand(random, 3, valueTemplates, valueLeaves)))
	}
	f.Add([]byte{0}, []byte(order))
	// The library has no budget, and expands exponents.
	slow := regexp.MustCompile(`[eE][-+]?\d{4}`)
	f.Fuzz(func(t *testing.T, choice, record []byte) {
		i := int(append(bytes.Clone(choice), 0)[0]) % len(texts)
		got := check(checkers[i], string(record))
		if errors.Is(got, format.ErrOutOfSteps) || errors.Is(got, format.ErrTooDeep) {
			return
		}
		if !jsontext.Value(record).IsValid() {
			if !isMismatch(got) {
				t.Fatalf("%q: %v", record, got)
			}
			return
		}
		if slow.Match(record) || bytes.Count(record, []byte("["))+bytes.Count(record, []byte("{")) > 12 {
			return
		}
		value, err := library.UnmarshalJSON(bytes.NewReader(record))
		testutil.Must(t, err)
		if want := schemas[i].Validate(value); (got == nil) != (want == nil) {
			t.Fatalf("%s with %s: %v, want %v", texts[i], record, got, want)
		}
	})
}

// FuzzCompile checks that no schema makes a check panic, or pass with more steps than it has.
func FuzzCompile(f *testing.F) {
	random := rand.New(rand.NewPCG(3, 4))
	for range 20 {
		f.Add(generateSchema(random), expand(random, 3, valueTemplates, valueLeaves))
	}
	f.Add(orderSchema, order)
	f.Add(`{"pattern":`+strconv.Quote(`^(?!a)(b)\1`)+`}`, `"bb"`)
	f.Fuzz(func(t *testing.T, text, record string) {
		c, err := Compile(text, nil)
		if err != nil {
			return
		}
		steps := format.CheckSteps(len(record))
		if used, err := c.(*checker).Check([]byte(record), steps); err == nil && used > steps {
			t.Fatalf("%d of %d steps", used, steps)
		}
	})
}
