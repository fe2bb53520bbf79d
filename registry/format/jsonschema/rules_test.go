package jsonschema

import (
	"slices"
	"strings"
	"testing"

	"kaas/registry/format"
)

// expand lets a table write a schema without its outer braces, with ' for ", and with short names.
func expand(text string) string {
	if text != "true" && text != "false" {
		text = "{" + text + "}"
	}
	return strings.NewReplacer("'", `"`,
		"STR", `{"type":"string"}`, "INT", `{"type":"integer"}`, "NUM", `{"type":"number"}`, "NULL", `{"type":"null"}`,
		"OBJ", `"type":"object"`, "ARR", `"type":"array"`, "CLOSED", `"additionalProperties":false`,
		"D4", `"$schema":"http://json-schema.org/draft-04/schema#"`,
		"D6", `"$schema":"http://json-schema.org/draft-06/schema#"`,
		"D19", `"$schema":"https://json-schema.org/draft/2019-09/schema"`,
		"D20", `"$schema":"https://json-schema.org/draft/2020-12/schema"`).Replace(text)
}

func mustParse(t testing.TB, text string, references ...format.Reference) format.Schema {
	t.Helper()
	s, err := Parse(format.Input{Text: text, References: references, New: true})
	if err != nil {
		t.Fatalf("%.300s: %v", text, err)
	}
	return s
}

func mustJudge(t testing.TB, reader, writer format.Schema, o format.CheckOptions) format.Verdict {
	t.Helper()
	verdict, err := reader.CanRead(writer, o)
	if err != nil {
		t.Fatalf("reader %.300s, writer %.300s: %v", reader.Text(), writer.Text(), err)
	}
	return verdict
}

// summary lists the rules of the problems or, if there are none, those of the warnings after a ~.
func summary(v format.Verdict) string {
	findings, mark := v.Problems, ""
	if len(findings) == 0 {
		findings, mark = v.Warnings, "~"
	}
	var rules []string
	for _, f := range findings {
		rules = append(rules, mark+f.Rule)
	}
	return strings.Join(slices.Compact(rules), " ")
}

// change is two versions, the summary when the second reads the first, and that of the other direction.
type change [4]string

func checkChanges(t *testing.T, o format.CheckOptions, changes []change) {
	t.Helper()
	for _, c := range changes {
		first, second := mustParse(t, expand(c[0])), mustParse(t, expand(c[1]))
		backward, forward := summary(mustJudge(t, second, first, o)), summary(mustJudge(t, first, second, o))
		if backward != c[2] || forward != c[3] {
			t.Errorf("from %s\nto %s\ngot %q and %q, want %q and %q", c[0], c[1], backward, forward, c[2], c[3])
		}
	}
}

func TestRulesOfScalars(t *testing.T) {
	t.Parallel()
	const s, n = `'type':'string',`, `'type':'number',`
	checkChanges(t, format.CheckOptions{}, []change{
		{s + `'title':'a','default':'a'`, s + `'description':'b','$id':'urn:b','own':1`, "", ""},
		{`'type':'string'`, `'type':'boolean'`, "TYPE_CHANGED", "TYPE_CHANGED"},
		{`'type':'integer'`, `'type':'number'`, "", "TYPE_NARROWED"},
		{`'type':'string'`, ``, "", "TYPE_CHANGED"},
		{`'type':'string'`, `true`, "", "TYPE_CHANGED"},
		{`false`, `'type':'string'`, "", "TYPE_CHANGED"},
		{`'not':{}`, `false`, "", ""},
		{`true`, `'title':'anything'`, "", ""},
		{s + `'minLength':1`, `'minLength':1`, "", "~TYPE_ADDED"},
		{s + `'minLength':1`, s + `'maxLength':9`, "MAX_LENGTH_ADDED", "MIN_LENGTH_ADDED"},
		{s + `'minLength':2`, s + `'minLength':1`, "", "MIN_LENGTH_INCREASED"},
		{s + `'maxLength':1`, s + `'maxLength':2`, "", "MAX_LENGTH_DECREASED"},
		{s + `'pattern':'a'`, `'type':'string'`, "", "PATTERN_ADDED"},
		{s + `'pattern':'a'`, s + `'pattern':'b'`, "PATTERN_CHANGED", "PATTERN_CHANGED"},
		{s + `'format':'date'`, `'type':'string'`, "", "~FORMAT_CHANGED"},
		{s + `D20,'format':'date'`, s + `D20,'format':'own'`, "~FORMAT_CHANGED", "~FORMAT_CHANGED"},
		{n + `'minimum':1`, n + `'maximum':1`, "MAXIMUM_ADDED", "MINIMUM_ADDED"},
		{n + `'minimum':1.5`, n + `'minimum':-1`, "", "MINIMUM_INCREASED"},
		{n + `'maximum':9007199254740992`, n + `'maximum':9007199254740993`, "", "MAXIMUM_DECREASED"},
		{n + `'maximum':100`, n + `'maximum':1e2`, "", ""},
		{n + `'exclusiveMinimum':2`, n + `'exclusiveMinimum':1`, "", "EXCLUSIVE_MINIMUM_INCREASED"},
		{n + `'exclusiveMaximum':1`, n + `'exclusiveMaximum':2`, "", "EXCLUSIVE_MAXIMUM_DECREASED"},
		{n + `'exclusiveMaximum':1`, n + `'maximum':1`, "MAXIMUM_ADDED", "EXCLUSIVE_MAXIMUM_ADDED"},
		{n + `D4,'minimum':1,'exclusiveMinimum':true`, n + `D4,'minimum':1`, "", "~EXCLUSIVE_MINIMUM_ADDED"},
		{n + `'multipleOf':2`, `'type':'number'`, "", "MULTIPLE_OF_ADDED"},
		{n + `'multipleOf':0.3`, n + `'multipleOf':0.1`, "", "MULTIPLE_OF_EXPANDED"},
		{n + `'multipleOf':2`, n + `'multipleOf':3`, "MULTIPLE_OF_CHANGED", "MULTIPLE_OF_CHANGED"},
		{`'enum':['a']`, `'enum':['b','a']`, "", "ENUM_ARRAY_NARROWED"},
		{`'enum':['a',1]`, `'enum':['a','1']`, "ENUM_ARRAY_CHANGED", "ENUM_ARRAY_CHANGED"},
		{`'enum':[10,{'a':1,'b':[]}]`, `'enum':[{'b':[],'a':1.0},1e1]`, "", ""},
		{`'enum':[]`, `'enum':[1]`, "", "TYPE_CHANGED"},
		{`D6,'const':1`, `'const':2`, "ENUM_ARRAY_CHANGED", "ENUM_ARRAY_CHANGED"},
		{`'const':1`, `'enum':[1,2]`, "", "ENUM_ARRAY_NARROWED"},
		{s + `'enum':['a']`, `'type':'string'`, "", "PRODUCT_TYPE_EXTENDED"},
		{s + `'enum':['a']`, s + `'enum':['a','b']`, "", "COMBINED_TYPE_SUBSCHEMAS_CHANGED ENUM_ARRAY_NARROWED"},
	})
}

func TestRulesOfObjects(t *testing.T) {
	t.Parallel()
	const (
		a           = `OBJ,'properties':{'a':STR}`
		ab          = `OBJ,'properties':{'a':STR,'b':INT}`
		defaulted   = `OBJ,'properties':{'a':STR,'b':{'type':'integer','default':0}}`
		addedOpen   = "PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL"
		addedPart   = "PROPERTY_ADDED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL"
		removed     = "PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL"
		removedPart = "PROPERTY_REMOVED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL"
		byRef       = `OBJ,'definitions':{'i':INT},'properties':{'a/b c':{'$ref':'#/definitions/i','default':null}}`
	)
	checkChanges(t, format.CheckOptions{}, []change{
		{a, ab, addedOpen, ""},
		{a, defaulted, addedOpen, ""},
		{a, `OBJ,'properties':{'a':STR,'b':{},'c':true}`, "", ""},
		{a, `OBJ,'properties':{'a':false}`, "TYPE_CHANGED", ""},
		{a + `,CLOSED`, ab + `,CLOSED`, "", removed},
		{a + `,CLOSED`, ab, "", removed + " ADDITIONAL_PROPERTIES_REMOVED"},
		{a + `,CLOSED`, `OBJ,CLOSED,'properties':{'a':STR,'b':false}`, "", ""},
		{a + `,'additionalProperties':INT`, ab + `,'additionalProperties':INT`, "", ""},
		{a + `,'additionalProperties':NUM`, ab + `,'additionalProperties':NUM`, addedPart, ""},
		{a + `,'additionalProperties':STR`, ab + `,'additionalProperties':STR`, addedPart, removedPart},
		{a + `,CLOSED,'patternProperties':{'^b':INT}`, ab + `,CLOSED,'patternProperties':{'^b':INT}`, "", ""},
		{a + `,CLOSED,'patternProperties':{'^b':STR}`, ab + `,CLOSED,'patternProperties':{'^b':STR}`, addedPart, removedPart},
		{a + `,CLOSED,'patternProperties':{'^x':STR}`, ab + `,CLOSED,'patternProperties':{'^x':STR}`, "", removed},
		{a + `,'patternProperties':{'^x':STR}`, ab + `,'patternProperties':{'^x':STR}`, "~PROPERTY_NOT_COVERED_BY_PATTERN", ""},
		{a + `,CLOSED,'patternProperties':{'^(?!x)':STR}`, ab + `,CLOSED,'patternProperties':{'^(?!x)':STR}`, addedPart, removedPart},
		{`OBJ,CLOSED,'patternProperties':{'^\\s':INT}`, `OBJ,CLOSED,'properties':{'\u00a0':INT},'patternProperties':{'^\\s':INT}`, "", ""},
		{a + `,CLOSED,'patternProperties':{'(?x)b':STR}`, ab + `,CLOSED,'patternProperties':{'(?x)b':STR}`,
			"~PROPERTY_NOT_COVERED_BY_PATTERN", "~PROPERTY_NOT_COVERED_BY_PATTERN"},
		{`OBJ,'patternProperties':{'x':INT}`, `OBJ,'patternProperties':{'x':NUM}`, "", "~TYPE_NARROWED"},
		{`OBJ,'patternProperties':{'x':INT}`, `OBJ`, "", "~PATTERN_PROPERTY_ADDED"},
		{`OBJ,CLOSED`, `OBJ,CLOSED,'patternProperties':{'x':INT}`, "", "~PATTERN_PROPERTY_REMOVED"},
		{`OBJ,CLOSED`, `OBJ,'additionalProperties':STR`, "", "ADDITIONAL_PROPERTIES_REMOVED"},
		{`OBJ,'additionalProperties':STR`, `OBJ,'additionalProperties':true`, "", "ADDITIONAL_PROPERTIES_NARROWED"},
		{`OBJ,'additionalProperties':INT`, `OBJ,'additionalProperties':NUM`, "", "TYPE_NARROWED"},
		{`OBJ,'additionalProperties':{}`, `OBJ`, "", ""},
		{ab + `,'required':['a','b']`, ab + `,'required':['a']`, "", "REQUIRED_ATTRIBUTE_ADDED"},
		{defaulted + `,'required':['b']`, defaulted, "", "~REQUIRED_ATTRIBUTE_WITH_DEFAULT_ADDED"},
		{byRef + `,'required':['a/b c']`, byRef, "", "~REQUIRED_ATTRIBUTE_WITH_DEFAULT_ADDED"},
		{`OBJ,'required':['a']`, `OBJ`, "", "~REQUIRED_ATTRIBUTE_ADDED"},
		{a, ab + `,'required':['b']`, addedOpen + " REQUIRED_ATTRIBUTE_ADDED", ""},
		{a + `,CLOSED`, ab + `,CLOSED,'required':['b']`, "REQUIRED_PROPERTY_ADDED_TO_UNOPEN_CONTENT_MODEL", removed},
		{a + `,CLOSED`, defaulted + `,CLOSED,'required':['b']`, "~REQUIRED_PROPERTY_WITH_DEFAULT_ADDED_TO_UNOPEN_CONTENT_MODEL", removed},
		{`OBJ,'minProperties':1`, `OBJ,'maxProperties':1`, "MAX_PROPERTIES_ADDED", "MIN_PROPERTIES_ADDED"},
		{`OBJ,'minProperties':2,'maxProperties':3`, `OBJ,'minProperties':1,'maxProperties':4`,
			"", "MIN_PROPERTIES_INCREASED MAX_PROPERTIES_DECREASED"},
		{`OBJ,'dependencies':{'a':['b']}`, `OBJ`, "", "DEPENDENCY_ARRAY_ADDED"},
		{`OBJ,'dependencies':{'a':['b','c']}`, `D19,OBJ,'dependentRequired':{'a':['b']}`, "", "DEPENDENCY_ARRAY_EXTENDED"},
		{`OBJ,'dependencies':{'a':['b']}`, `OBJ,'dependencies':{'a':['c']}`, "DEPENDENCY_ARRAY_CHANGED", "DEPENDENCY_ARRAY_CHANGED"},
		{`OBJ,'dependencies':{'a':{'maxProperties':1}}`, `OBJ`, "", "DEPENDENCY_SCHEMA_ADDED"},
		{`OBJ,'dependencies':{'a':{'maxProperties':1}}`, `D20,OBJ,'dependentSchemas':{'a':{'maxProperties':2}}`,
			"", "MAX_PROPERTIES_DECREASED"},
		{`OBJ,'propertyNames':{'maxLength':1}`, `OBJ`, "", "~PROPERTY_NAMES_NARROWED"},
		{a + `,D20,'unevaluatedProperties':false`, a + `,D20,'unevaluatedProperties':false,'additionalProperties':true`,
			"~UNEVALUATED_NOT_CHECKED", "~UNEVALUATED_NOT_CHECKED"},
		{`'type':'array',D20,'unevaluatedItems':false`, `'type':'array',D20,'unevaluatedItems':false,'items':true`,
			"~UNEVALUATED_NOT_CHECKED", "~UNEVALUATED_NOT_CHECKED"},
		{a + `,D20,'unevaluatedProperties':false`, a + `,D20`, "", "~UNEVALUATED_NOT_CHECKED"},
		{a + `,D20,'unevaluatedProperties':false`, a + `,D20,'unevaluatedProperties':false,'title':'a'`, "", ""},
	})
	checkChanges(t, format.CheckOptions{Lenient: true}, []change{
		{a, ab, "~" + addedOpen, ""},
		{a + `,CLOSED`, ab + `,CLOSED`, "", "~" + removed},
		{a + `,CLOSED`, a, "", "~ADDITIONAL_PROPERTIES_REMOVED"},
		{a + `,'additionalProperties':STR`, ab + `,'additionalProperties':STR`, "~" + addedPart, "~" + removedPart},
		{`'allOf':[{` + a + `},{'minProperties':1}]`, `'allOf':[{` + ab + `},{'minProperties':1}]`, "~" + addedOpen, ""},
		{a, ab + `,'required':['b']`, "REQUIRED_ATTRIBUTE_ADDED", ""},
		{a, `OBJ,'properties':{'a':INT}`, "TYPE_CHANGED", "TYPE_CHANGED"},
	})
}

func TestRulesOfArrays(t *testing.T) {
	t.Parallel()
	const (
		one, two    = `ARR,'items':[STR]`, `ARR,'items':[STR,INT]`
		addedPart   = "ITEM_ADDED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL"
		removedPart = "ITEM_REMOVED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL"
	)
	checkChanges(t, format.CheckOptions{}, []change{
		{`ARR,'items':INT`, `ARR,'items':NUM`, "", "TYPE_NARROWED"},
		{`ARR,'items':INT`, `ARR`, "", "SCHEMA_ADDED"},
		{`ARR,'minItems':1`, `ARR,'maxItems':1`, "MAX_ITEMS_ADDED", "MIN_ITEMS_ADDED"},
		{`ARR,'minItems':2,'maxItems':3`, `ARR,'minItems':1,'maxItems':4`, "", "MIN_ITEMS_INCREASED MAX_ITEMS_DECREASED"},
		{`ARR,'uniqueItems':true`, `ARR,'uniqueItems':false`, "", "UNIQUE_ITEMS_ADDED"},
		{one, two, "ITEM_ADDED_TO_OPEN_CONTENT_MODEL", ""},
		{one, `ARR,'items':[STR,{}]`, "", ""},
		{two, `ARR,'items':[STR,NUM]`, "", "TYPE_NARROWED"},
		{one + `,'additionalItems':false`, two + `,'additionalItems':false`, "", "ITEM_REMOVED_FROM_CLOSED_CONTENT_MODEL"},
		{one + `,'additionalItems':INT`, two + `,'additionalItems':INT`, "", ""},
		{one + `,'additionalItems':STR`, two + `,'additionalItems':STR`, addedPart, removedPart},
		{one + `,'additionalItems':false`, one, "", "ADDITIONAL_ITEMS_REMOVED"},
		{one + `,'additionalItems':STR`, one, "", "ADDITIONAL_ITEMS_NARROWED"},
		{`ARR,'additionalItems':false`, `ARR`, "", "ADDITIONAL_ITEMS_REMOVED"},
		{`ARR,'additionalItems':INT`, `ARR,'additionalItems':NUM`, "", "TYPE_NARROWED"},
		{two + `,'additionalItems':false`, `D20,ARR,'prefixItems':[STR,INT],'items':false`, "", ""},
		{`D20,ARR,'prefixItems':[STR]`, `D20,ARR,'prefixItems':[STR,INT]`, "ITEM_ADDED_TO_OPEN_CONTENT_MODEL", ""},
		{`ARR,'contains':INT`, `ARR,'contains':NUM`, "", "~CONTAINS_NARROWED"},
		{`D19,ARR,'contains':INT,'minContains':3`, `D19,ARR,'contains':INT,'minContains':2`, "", "~CONTAINS_NARROWED"},
	})
}

func TestRulesOfCombinations(t *testing.T) {
	t.Parallel()
	const (
		changed = "COMBINED_TYPE_SUBSCHEMAS_CHANGED"
		short   = `{'maxLength':5}`
		cat     = `{OBJ,'required':['kind'],'properties':{'kind':{'type':'string','const':'cat'}}}`
		dog     = `{OBJ,'required':['kind'],'properties':{'kind':{'type':'string','const':'dog'}}}`
		colour  = `'type':'string','enum':['red']`
	)
	checkChanges(t, format.CheckOptions{}, []change{
		{`'type':'string'`, `'type':['null','string']`, "", "TYPE_CHANGED"},
		{`'type':'string'`, `'type':['string']`, "", ""},
		{`'type':'string'`, `'oneOf':[NULL,STR]`, "", "TYPE_CHANGED"},
		{`'type':'string'`, `'anyOf':[NULL,INT]`, "TYPE_CHANGED", "TYPE_CHANGED"},
		{`'type':['string','null']`, `'anyOf':[NULL,INT,STR]`, "", "SUM_TYPE_NARROWED"},
		{`'type':['string','null'],'maxLength':1`, `'type':['null','string']`, "", changed + " MAX_LENGTH_ADDED"},
		{`'oneOf':[STR,INT]`, `'oneOf':[INT,STR]`, "", ""},
		{`'oneOf':[STR,INT]`, `'oneOf':[NULL,NUM,STR]`, "", "SUM_TYPE_NARROWED " + changed + " TYPE_NARROWED"},
		{`'oneOf':[STR,INT]`, `'anyOf':[STR,INT]`, "", "COMBINED_TYPE_CHANGED"},
		{`'allOf':[STR,` + short + `]`, `'anyOf':[STR,` + short + `]`, "", "COMBINED_TYPE_CHANGED"},
		{`'allOf':[STR,` + short + `]`, `'oneOf':[STR,` + short + `]`, "COMBINED_TYPE_CHANGED", "COMBINED_TYPE_CHANGED"},
		{`'allOf':[STR,` + short + `,{'minLength':1}]`, `'allOf':[` + short + `,STR]`, "", "PRODUCT_TYPE_EXTENDED"},
		{`'allOf':[STR,` + short + `]`, `'oneOf':[STR]`, "", "PRODUCT_TYPE_EXTENDED"},
		{`'allOf':[STR]`, `'oneOf':[STR,INT]`, "", "TYPE_CHANGED"},
		// The first branch of the writer must give way to the second.
		{`'anyOf':[{'enum':[1]},{'enum':[2]}]`, `'anyOf':[{'enum':[1,2]},{'enum':[1,3]}]`,
			"", changed + " ENUM_ARRAY_NARROWED ENUM_ARRAY_CHANGED"},
		{colour, `'oneOf':[NULL,{` + colour + `}]`, "", "COMBINED_TYPE_CHANGED"},
		{`'allOf':[{` + colour + `}]`, `'type':['string','null']`, "", "COMBINED_TYPE_CHANGED"},
		{`'allOf':[{` + colour + `}]`, `'oneOf':[NULL,{'enum':['red','blue']}]`, "", "COMBINED_TYPE_CHANGED"},
		{`'anyOf':[{` + colour + `}]`, `'oneOf':[NULL,INT]`, "COMBINED_TYPE_CHANGED", "COMBINED_TYPE_CHANGED"},
		{`'allOf':[STR,` + short + `]`, `'allOf':[{'oneOf':[NULL,STR]}]`, "", "COMBINED_TYPE_CHANGED"},
		{`'oneOf':[{'type':['string','null']}]`, `'anyOf':[{},INT]`, "", changed},
		{`OBJ,'oneOf':[` + cat + `,` + dog + `]`, `'oneOf':[` + cat + `,` + dog + `]`, "", "COMBINED_TYPE_CHANGED"},
		{`'oneOf':[NULL,` + cat + `]`, `'oneOf':[NULL,` + cat + `,` + dog + `]`, "", "SUM_TYPE_NARROWED"},
		{`'oneOf':[NULL,` + cat + `]`, `'oneOf':[NULL,` + cat + `,{OBJ}]`, "~ONE_OF_BRANCHES_OVERLAP", "SUM_TYPE_NARROWED"},
		{`'type':'integer'`, `'oneOf':[INT,NUM]`, "~ONE_OF_BRANCHES_OVERLAP", "TYPE_CHANGED"},
		{`'not':NUM`, `'not':INT`, "", "NOT_TYPE_EXTENDED"},
		{`'if':STR,'then':{'maxLength':1}`, `'if':STR,'then':` + short, "", "~MAX_LENGTH_DECREASED"},
		{`'if':STR,'then':false`, `'if':INT,'then':false`, "~CONDITION_CHANGED", "~CONDITION_CHANGED"},
		{`OBJ,'if':{'required':['a']},'then':false`, `OBJ`, "", "PRODUCT_TYPE_EXTENDED"},
	})
}

func TestRulesOfReferencesAndRecursion(t *testing.T) {
	t.Parallel()
	list := func(item string) string { return `OBJ,'properties':{'next':{'$ref':'#'},'value':` + item + `}` }
	// b is first compared inside a, while a is assumed to be clean. The anyOf tolerates that a is not.
	twice := func(item string) string {
		return `OBJ,'properties':{'x':{'anyOf':[{'$ref':'#/$defs/a'},{OBJ}]},'y':{'$ref':'#/$defs/b'}},'$defs':{` +
			`'a':{OBJ,'properties':{'b':{'$ref':'#/$defs/b'},'v':` + item + `}},'b':{ARR,'items':{'$ref':'#/$defs/a'}}}`
	}
	checkChanges(t, format.CheckOptions{}, []change{
		{`'type':'integer'`, `'$ref':'#/$defs/n','$defs':{'n':NUM}`, "", "TYPE_NARROWED"},
		{`'type':'string'`, `'type':'string','definitions':{'unused':INT}`, "", ""},
		{`'type':'string'`, `'$ref':'#/$defs/s','maxLength':1,'$defs':{'s':STR}`, "", ""},
		{`'type':'string'`, `D20,'$ref':'#s','maxLength':1,'$defs':{'s':{'$anchor':'s','type':'string'}}`, "PRODUCT_TYPE_EXTENDED", ""},
		{list("INT"), list("NUM"), "", "TYPE_NARROWED"},
		{list("INT"), `OBJ,'properties':{'value':INT,'next':{` + list("INT") + `}}`, "", ""},
		{twice("INT"), strings.Replace(twice("NUM"), `{'anyOf':[{'$ref':'#/$defs/a'},{OBJ}]}`, `{'$ref':'#/$defs/a'}`, 1),
			"TYPE_CHANGED", "TYPE_NARROWED"},
		{list("INT"), `'oneOf':[{` + list("INT") + `},{OBJ}]`, "~ONE_OF_BRANCHES_OVERLAP", "TYPE_CHANGED"},
		{`'$ref':'#'`, `'$ref':'#','title':'a'`, "", ""},
		{`'$ref':'#'`, `'type':'string'`, "~REFERENCE_CYCLE", "PRODUCT_TYPE_EXTENDED"},
		{`'type':'string'`, `'anyOf':[{'$ref':'#'},NULL]`, "~REFERENCE_CYCLE", "TYPE_CHANGED"},
		{`D19,ARR,'items':{'$recursiveRef':'#'},'maxItems':1`, `D20,'$dynamicAnchor':'n',ARR,'items':{'$dynamicRef':'#n'}`,
			"~DYNAMIC_REFERENCE_NOT_CHECKED", "MAX_ITEMS_ADDED"},
	})
}

func TestAProblemNamesItsField(t *testing.T) {
	t.Parallel()
	order := func(zip string) format.Schema {
		address := format.Reference{Name: "address.json", Text: expand(`OBJ,'properties':{'zip/code':` + zip + `}`)}
		return mustParse(t, expand(`OBJ,'properties':{'to':{ARR,'items':{'oneOf':[NULL,{'$ref':'address.json'}]}}}`), address)
	}
	got := mustJudge(t, order("INT"), order("STR"), format.CheckOptions{}).Problems
	want := format.Problem{
		Rule:   "TYPE_CHANGED",
		Path:   "#/properties/to/items/oneOf/1/properties/zip~1code",
		Detail: "The reader has an integer, and the writer has a string.",
	}
	if len(got) != 2 || got[0].Path != "#/properties/to/items" || got[1] != want {
		t.Errorf("got %+v", got)
	}
}
