package jsonschema

import (
	"encoding/json"
	"maps"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"

	library "github.com/santhosh-tekuri/jsonschema/v6"

	"kaas/internal/testkit/testutil"
	"kaas/registry/format"
	"kaas/registry/format/jsondialect"
)

// chooser is the source of a generator's decisions: a seed, or the bytes of a fuzzer.
type chooser interface{ IntN(n int) int }

// generator makes schemas and values from a few names and numbers, so that they often meet.
type generator struct{ chooser }

type keywords = map[string]any

func pick[T any](g generator, choices ...T) T { return choices[g.IntN(len(choices))] }

func (g generator) name() string { return pick(g, "a", "b", "ab", "c") }

func (g generator) scalar() any {
	return pick[any](g, nil, true, false, json.Number("0"), json.Number("1"), json.Number("2"), json.Number("3"),
		json.Number("1.5"), json.Number("6"), json.Number("-1"), "", "a", "b", "ab", "cab")
}

// topics groups the keywords that are likely to stand together.
var topics = map[string]string{
	"string":  "minLength maxLength pattern enum",
	"number":  "minimum maximum exclusiveMinimum exclusiveMaximum multipleOf const",
	"integer": "minimum maximum multipleOf enum",
	"array":   "items items prefixItems minItems maxItems uniqueItems contains minContains maxContains unevaluatedItems",
	"object": "properties properties properties required additionalProperties additionalProperties patternProperties " +
		"minProperties maxProperties propertyNames dependentRequired dependentSchemas unevaluatedProperties",
	"": "enum const allOf anyOf anyOf oneOf oneOf not if then else type",
}

// schema makes a subschema. It may refer to the root if it is inside a property or an item.
func (g generator) schema(depth int, inside bool) any {
	switch choice := g.IntN(16); {
	case choice == 0:
		return g.IntN(2) == 0
	case choice == 1 && inside:
		return keywords{"$ref": pick(g, "#", "#/$defs/shared")}
	case depth <= 0:
		return keywords{"type": pick(g, "string", "number", "integer", "null", "boolean", "object")}
	}
	s := keywords{}
	topic := pick(g, "string", "number", "integer", "array", "object", "object", "", "")
	if topic != "" && g.IntN(8) > 0 {
		s["type"] = topic
	}
	for range 1 + g.IntN(3) {
		g.set(s, pick(g, strings.Fields(topics[topic])...), depth, inside)
	}
	return s
}

func (g generator) set(s keywords, keyword string, depth int, inside bool) {
	list := func(item func() any) (items []any) {
		for range 1 + g.IntN(3) {
			items = append(items, item())
		}
		return items
	}
	byName := func(name func() string, item func() any) keywords {
		members := keywords{}
		for _, value := range list(item) {
			members[name()] = value
		}
		return members
	}
	inner := func() any { return g.schema(depth-1, true) }
	beside := func() any { return g.schema(depth-1, inside) }
	names := func() any { return pick(g, []string{g.name()}, []string{"a", "b"}, []string{"b", "ab", "c"}) }
	pattern := func() string { return pick(g, "^a", "b$", "c") }
	switch keyword {
	case "type":
		s[keyword] = list(func() any { return pick(g, "string", "number", "integer", "null", "array", "object") })
	case "pattern":
		s[keyword] = pattern()
	case "enum":
		s[keyword] = list(g.scalar)
	case "const", "default":
		s[keyword] = g.scalar()
	case "multipleOf":
		s[keyword] = pick(g, 0.5, 1, 2, 3, 6)
	case "uniqueItems":
		s[keyword] = g.IntN(2) == 0
	case "required":
		s[keyword] = names()
	case "dependentRequired":
		s[keyword] = byName(g.name, names)
	case "dependentSchemas":
		s[keyword] = byName(g.name, beside)
	case "properties":
		s[keyword] = byName(g.name, inner)
	case "patternProperties":
		s[keyword] = byName(pattern, inner)
	case "additionalProperties", "unevaluatedProperties":
		s[keyword] = pick[any](g, false, false, inner())
	case "items", "contains", "propertyNames", "unevaluatedItems":
		s[keyword] = inner()
	case "prefixItems":
		s[keyword] = list(inner)
	case "allOf", "anyOf", "oneOf":
		s[keyword] = list(beside)
	case "not", "if", "then", "else":
		s[keyword] = beside()
	default:
		s[keyword] = g.IntN(4)
	}
}

// mutate returns a schema with one change, and leaves the given one alone.
func (g generator) mutate(schema any, depth int, inside bool) any {
	s, _ := schema.(keywords)
	if len(s) == 0 || s["$ref"] != nil {
		return g.schema(depth, inside)
	}
	s = maps.Clone(s)
	keyword := pick(g, slices.Sorted(maps.Keys(s))...)
	typeName, _ := s["type"].(string)
	switch g.IntN(10) {
	case 0:
		delete(s, keyword)
	case 1:
		g.set(s, pick(g, strings.Fields(topics[typeName]+" default")...), depth, inside)
	case 2:
		return keywords{pick(g, "oneOf", "anyOf", "allOf"): []any{s, g.schema(depth-1, inside)}}
	default:
		g.mutateKeyword(s, keyword, depth, inside)
	}
	return s
}

func (g generator) mutateKeyword(s keywords, keyword string, depth int, inside bool) {
	inside = inside || !slices.Contains(strings.Fields("allOf anyOf oneOf not if then else dependentSchemas"), keyword)
	switch keyword {
	case "properties", "patternProperties", "dependentSchemas":
		members := maps.Clone(s[keyword].(keywords))
		name := pick(g, append(slices.Sorted(maps.Keys(members)), g.name())...)
		members[name] = g.mutate(members[name], depth-1, inside)
		s[keyword] = members
	case "allOf", "anyOf", "oneOf", "prefixItems":
		items := append(slices.Clone(s[keyword].([]any)), nil)
		index := g.IntN(len(items))
		items[index] = g.mutate(items[index], depth-1, inside)
		s[keyword] = slices.DeleteFunc(items, func(item any) bool { return item == nil })
	case "items", "contains", "additionalProperties", "not", "if", "then", "else":
		s[keyword] = g.mutate(s[keyword], depth-1, inside)
	default:
		g.set(s, keyword, depth, inside)
	}
}

// versions returns the texts of a schema and of a later version.
func (g generator) versions(t testing.TB) (first, second string) {
	const depth = 3
	text := func(schema, shared any) string {
		data, err := json.Marshal(keywords{
			"$schema": library.Draft2020.String(), "allOf": []any{schema}, "$defs": keywords{"shared": shared},
		})
		testutil.Must(t, err)
		return string(data)
	}
	schema, shared := g.schema(depth, false), g.schema(depth-1, false)
	first = text(schema, shared)
	for range 1 + g.IntN(2) {
		schema = g.mutate(schema, depth, false)
	}
	if g.IntN(3) == 0 {
		shared = g.mutate(shared, depth-1, false)
	}
	return first, text(schema, shared)
}

// value follows a schema loosely. The library decides whether the result fits it.
func (g generator) value(s *library.Schema, depth int) any {
	if s == nil {
		s = &library.Schema{}
	}
	branches := slices.DeleteFunc(slices.Concat(s.AllOf, s.AnyOf, s.OneOf, []*library.Schema{s.Ref, s.Then, s.Else}),
		func(branch *library.Schema) bool { return branch == nil })
	typeName := pick(g, "object", "array", "", "")
	if s.Types != nil {
		typeName = pick(g, s.Types.ToStrings()...)
	}
	switch {
	case s.Const != nil:
		return *s.Const
	case s.Enum != nil:
		return pick(g, s.Enum.Values...)
	case len(branches) > 0 && g.IntN(8) > 0:
		return g.value(pick(g, branches...), depth)
	case typeName == "string":
		return pick(g, "", "a", "b", "ab", "cab")
	case typeName == "null":
		return nil
	case typeName == "number", typeName == "integer":
		return pick[json.Number](g, "-1", "0", "1", "1.5", "2", "3", "6")
	case typeName == "array" && depth > 0:
		items := []any{}
		for i := range g.IntN(4) {
			item := s.Items2020
			if i < len(s.PrefixItems) {
				item = s.PrefixItems[i]
			}
			items = append(items, g.value(item, depth-1))
		}
		return items
	case typeName == "object" && depth > 0:
		members := keywords{}
		for _, name := range slices.Concat([]string{g.name(), g.name(), g.name()}[:g.IntN(4)], s.Required) {
			members[name] = g.value(s.Properties[name], depth-1)
		}
		return members
	}
	return g.scalar()
}

// validator compiles a schema as "kaas produce" does.
func validator(t testing.TB, text string) *library.Schema {
	compiled, err := jsondialect.Compile(jsondialect.Source{
		Text:     text,
		Patterns: func(pattern string) (library.Regexp, error) { return regexp.Compile(pattern) },
	})
	testutil.Must(t, err)
	return compiled.Root
}

// tally counts verdicts, and how many of them were put to the test.
type tally struct {
	clean, warned, refused int
	// read is the number of the writer's values that a reader with a clean verdict was given.
	read int
	// confirmed is the number of refusals for which a value was found that the reader refuses.
	confirmed int
}

// exchange writes values with each version and reads them with the other.
func (c *tally) exchange(t testing.TB, schemas generator, values generator, o format.CheckOptions) {
	first, second := schemas.versions(t)
	texts := []string{first, second}
	parsed := []format.Schema{mustParse(t, first), mustParse(t, second)}
	validators := []*library.Schema{validator(t, first), validator(t, second)}
	for r, w := range []int{1, 0} {
		verdict := mustJudge(t, parsed[r], parsed[w], o)
		if len(verdict.Problems) == 0 && len(verdict.Warnings) > 0 {
			c.warned++
			continue
		}
		written := 0
		var failure error
		var value any
		for i := 0; i < 40 && failure == nil; i++ {
			value = values.value(validators[w], 3)
			if validators[w].Validate(value) == nil {
				written++
				failure = validators[r].Validate(value)
			}
		}
		switch {
		case len(verdict.Problems) > 0 && failure != nil:
			c.refused++
			c.confirmed++
		case len(verdict.Problems) > 0:
			c.refused++
		case failure != nil:
			t.Fatalf("no finding, but a value is refused\nreader %s\nwriter %s\nvalue %s\n%v",
				texts[r], texts[w], canonicalValue(value), failure)
		default:
			c.clean++
			c.read += written
		}
	}
}

func TestAReaderWithoutFindingsAcceptsTheWritersValues(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel()
	g := generator{testutil.Rand(t)}
	var c tally
	for i := range testutil.Size(1500, 100_000) {
		c.exchange(t, g, g, format.CheckOptions{Lenient: i%4 == 0})
	}
	t.Logf("%+v", c)
	all := c.clean + c.warned + c.refused
	if c.clean < all/4 || c.refused < all/4 || c.warned > all/5 || c.read < 10*c.clean || c.confirmed < c.refused/2 {
		t.Errorf("the pairs test too little: %+v", c)
	}
}

// fuzzChooser spends one byte on each decision.
type fuzzChooser struct{ data []byte }

func (f *fuzzChooser) IntN(n int) int {
	if len(f.data) == 0 {
		return 0
	}
	choice := int(f.data[0]) % n
	f.data = f.data[1:]
	return choice
}

func FuzzVerdictsHold(f *testing.F) {
	f.Add([]byte("an object with two properties, and a change to one of them"))
	f.Add([]byte{5, 6, 2, 5, 1, 7, 4, 1, 0, 2, 9, 3, 3, 8, 7, 6, 5, 4, 3, 2, 1, 9, 9})
	f.Fuzz(func(t *testing.T, decisions []byte) {
		values := generator{rand.New(rand.NewPCG(uint64(len(decisions)), 0))}
		new(tally).exchange(t, generator{&fuzzChooser{decisions}}, values, format.CheckOptions{})
	})
}
