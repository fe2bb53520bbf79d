package rest_test

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/bufbuild/protocompile"
	"github.com/bufbuild/protocompile/linker"
	"google.golang.org/protobuf/proto"

	"kaas/internal/testkit/testutil"
	"kaas/registry/state"
)

const proto2, proto3 = `syntax = "proto2"; `, `syntax = "proto3"; `

// descriptorOf returns what a generated class sends for a text.
func descriptorOf(t *testing.T, text string) string {
	t.Helper()
	texts := protocompile.SourceAccessorFromMap(map[string]string{"a.proto": text})
	compiler := protocompile.Compiler{Resolver: protocompile.WithStandardImports(&protocompile.SourceResolver{Accessor: texts})}
	files, err := compiler.Compile(t.Context(), "a.proto")
	testutil.Must(t, err)
	encoded, err := proto.Marshal(files[0].(linker.Result).FileDescriptorProto())
	testutil.Must(t, err)
	return base64.StdEncoding.EncodeToString(encoded)
}

// movedIn returns a registry whose subject s has the schemas of another registry, from id 41 on.
func movedIn(t *testing.T, members ...string) fixture {
	r := newRegistry(t)
	for i, m := range members {
		r.Log.Append(state.Record{
			Key:   fmt.Appendf(nil, `{"keytype":"SCHEMA","subject":"s","version":%d,"magic":1}`, i+1),
			Value: fmt.Appendf(nil, `{"id":%d,%s}`, 41+i, m),
		})
	}
	return r
}

// runWith runs a script in which each name stands for the members of a Protobuf schema.
func (r fixture) runWith(script string, namesAndTexts ...string) {
	r.t.Helper()
	for i := 1; i < len(namesAndTexts); i += 2 {
		namesAndTexts[i] = protobufMembers(namesAndTexts[i])
	}
	r.run(strings.NewReplacer(namesAndTexts...).Replace(script))
}

const (
	optionsHead = proto3 + `import "google/protobuf/descriptor.proto"; `
	unitOption  = ` extend google.protobuf.FieldOptions { string unit = 50001; }`
)

func TestProducersKeepTheirIDsAfterAMove(t *testing.T) {
	t.Parallel()
	const (
		oneofFirst = proto3 + "message M { oneof o { string a = 1; } string b = 2; }"
		oneofLast  = proto3 + "message M { string b = 2; oneof o { string a = 1; } }"
		mapFirst   = proto3 + "message M { map<bool, N> m = 1; message N {} }"
		mapLast    = proto3 + "message M { message N {} map<bool, N> m = 1; }"
		entry      = " message MEntry { option map_entry = true; bool key = 1; .M.N value = 2; } "
	)
	for name, c := range map[string]struct{ sent, stored, query string }{
		"a field after a oneof": {sent: oneofFirst, stored: oneofLast},
		"its descriptor":        {sent: descriptorOf(t, oneofFirst), stored: oneofLast},
		"a map after a message": {sent: mapLast, stored: mapFirst},
		"a map before one":      {sent: mapFirst + " // a comment", stored: mapFirst},
		"a declared entry": {
			sent: descriptorOf(t, mapLast), stored: proto3 + "message M { repeated .M.MEntry m = 1; message N {}" + entry + "}",
		},
		"a declared entry first": {
			sent: descriptorOf(t, mapFirst), stored: proto3 + "message M { repeated .M.MEntry m = 1;" + entry + "message N {} }",
		},
		"a normalized map": {sent: descriptorOf(t, mapLast), stored: mapFirst, query: "?normalize=true"},
		"a normalized enum": {
			sent:   proto3 + "enum E { option allow_alias = true; Z = 0; A = 0; LOW = -1; }",
			stored: proto3 + "enum E { option allow_alias = true; LOW = -1; A = 0; Z = 0; }", query: "?normalize=true",
		},
		"dropped options": {
			sent:   descriptorOf(t, optionsHead+`message M { M m = 1 [(unit) = "kg", lazy = true, deprecated = true]; }`+unitOption),
			stored: optionsHead + "message M { .M m = 1 [deprecated = true]; }" + unitOption,
		},
		"JSON names": {
			sent: descriptorOf(t, optionsHead+`message M { string a_b = 1 [(unit) = "kg"]; }`+unitOption),
			stored: optionsHead + `message M { string a_b = 1 [json_name = "aB"]; }` +
				strings.Replace(unitOption, ";", ` [json_name = "unit"];`, 1),
		},
		"imports": {
			sent: proto3 + `import public "google/protobuf/any.proto"; import weak "google/protobuf/api.proto";
				import "google/protobuf/empty.proto";`,
			stored: proto3 + `import "google/protobuf/empty.proto"; import public "google/protobuf/any.proto";`,
		},
		"groups": {
			sent:   proto2 + "message M { message N {} optional group G = 1 {} optional bool b = 2; }",
			stored: proto2 + "message M { optional bool b = 2; optional group G = 1 {} message N {} }",
		},
		"a default of bytes": {
			sent:   proto2 + `message M { optional bytes b = 1 [default = "abc"]; }`,
			stored: proto2 + "message M { optional bytes b = 1 [default = abc]; }",
		},
		"an undeclared option": {
			sent:   proto3 + `message M { bool b = 1 [(x) = { a: 'b' "c" n { v: -1 } n { v: 2 } }]; }`,
			stored: proto3 + `message M { bool b = 1 [(x) = { a: "bc", n: [{ v: -1 }, { v: 2 }] }]; }`,
		},
	} {
		t.Run(name, func(t *testing.T) {
			imported := newRegistry(t)
			imported.runWith(`
				PUT /mode {"mode":"IMPORT"} => {}
				POST /subjects/s/versions {"id":41,"version":1,STORED} => {"id":41}
				PUT /mode {"mode":"READWRITE"} => {}`, "STORED", c.stored)
			for _, r := range []fixture{imported, movedIn(t, protobufMembers(c.stored))} {
				r.runWith(`
					POST /subjects/s`+c.query+` {SENT} => {"id":41}
					POST /subjects/s/versions`+c.query+` {SENT} => {"id":41}`, "SENT", c.sent)
			}
		})
	}
	movedIn(t, `"schemaType":"JSON","schema":"{\"minimum\":1E-7}"`).run(`
		POST /subjects/s/versions {"schemaType":"JSON","schema":"{\"minimum\":1e-07}"} => {"id":41}`)
}

func TestRealChangesAreOtherSchemas(t *testing.T) {
	t.Parallel()
	with := func(option string) string {
		return optionsHead + "message M { string a = 1 " + option + "; }" + unitOption
	}
	const mapFirst = proto3 + "message M { map<bool, N> m = 1; message N {} }"
	for name, c := range map[string]struct{ sent, stored string }{
		"an option in a text":  {with(`[(unit) = "kg"]`), with("")},
		"an option's value":    {descriptorOf(t, with(`[(unit) = "g"]`)), with(`[(unit) = "kg"]`)},
		"a removed option":     {descriptorOf(t, with("")), with(`[(unit) = "kg"]`)},
		"a standard option":    {descriptorOf(t, with(`[(unit) = "g", deprecated = true]`)), with("")},
		"an undeclared option": {with("[(x) = { a: [1, 2] }]"), with("[(x) = { a: [2, 1] }]")},
		"a counted entry":      {descriptorOf(t, mapFirst), mapFirst},
		"an enum's default":    {proto2 + "enum E { B = 2; A = 1; }", proto2 + "enum E { A = 1; B = 2; }"},
		"the order of messages": {
			proto3 + "message M { map<bool, M> m = 1; message A {} message B {} }",
			proto3 + "message M { map<bool, M> m = 1; message B {} message A {} }",
		},
	} {
		t.Run(name, func(t *testing.T) {
			movedIn(t, protobufMembers(c.stored)).runWith(`
				POST /subjects/s {SENT} => !40403
				POST /subjects/s/versions {SENT} => {"id":42}`, "SENT", c.sent)
		})
	}
}

func TestEachOfTwoEqualVersionsKeepsItsProducer(t *testing.T) {
	t.Parallel()
	const first, second = "message M { oneof o { bool a = 1; } bool b = 2; }", "message M { bool b = 2; oneof o { bool a = 1; } }"
	movedIn(t, protobufMembers(proto3+first), protobufMembers(proto3+second)).runWith(`
		POST /subjects/s/versions {FIRST} => {"id":41}
		POST /subjects/s/versions {SECOND} => {"id":42}`,
		"FIRST", descriptorOf(t, proto3+first), "SECOND", descriptorOf(t, proto3+second))
}

func TestASinkFindsTheVersionByJavasPrint(t *testing.T) {
	t.Parallel()
	const printed = proto3 + "message M { map<bool, N> m = 1; message N {} }"
	newRegistry(t).runWith(`
		POST /subjects/s/versions {WRITTEN} => {"id":1}
		POST /subjects/s {PRINTED} => {"id":1}
		POST /subjects/s?normalize=true {PRINTED} => {"id":1}
		# The records of these name N by another position.
		POST /subjects/s {DESCRIPTOR} => !40403
		POST /subjects/s/versions {PRINTED} => {"id":2}
		POST /subjects/s {PRINTED} => {"id":2}
		POST /subjects/s {WRITTEN} => {"id":1}
		POST /subjects/normalized/versions?normalize=true {PRINTED} => {"id":3}
		POST /subjects/normalized {PRINTED} => {"id":3}
		POST /subjects/normalized/versions {PRINTED} => {"id":2}`,
		"WRITTEN", proto3+"message M { message N {} map<bool, N> m = 1; }", "PRINTED", printed,
		"DESCRIPTOR", descriptorOf(t, printed))
}

const (
	commentedFee = proto3 + "message Fee { int64 amount = 1; /* cents */ // never negative\n}"
	printedFee   = "syntax = \"proto3\";\n\nmessage Fee {\n  int64 amount = 1;\n}\n"
)

func TestNewTextsAreReadableForJava(t *testing.T) {
	t.Parallel()
	const nested = proto2 + "message M { optional group G = 1 { enum E { A = 0; } } }"
	r := newRegistry(t)
	r.runWith(`
		POST /subjects/s/versions {COMMENTED} => {"id":1,PRINTED}
		POST /subjects/s/versions {COMMENTED} => {"id":1}
		POST /subjects/s {COMMENTED} => {"id":1}
		POST /subjects/group/versions {NESTED} => !42201 other than a field in a group
		PUT /config/group {"validateNewSchemas":false} => {}
		POST /subjects/group/versions {NESTED} => {"id":2}`,
		"COMMENTED", commentedFee, "PRINTED", printedFee, "NESTED", nested)
	for i, text := range []string{`edition = "2023"; message M {}`, descriptorOf(t, nested)} {
		var answer struct{ Warnings []string }
		body := r.send("POST", fmt.Sprintf("/subjects/s%d/versions", i), "{"+protobufMembers(text)+"}").Body
		testutil.Must(t, json.Unmarshal(body.Bytes(), &answer))
		if !strings.Contains(fmt.Sprint(answer.Warnings), "Java's clients cannot read") {
			t.Errorf("%s gets %s", text, body)
		}
	}
}

func TestAStoredTextThatJavaCannotReadIsNotPassedOn(t *testing.T) {
	t.Parallel()
	for _, subject := range []string{"s", "other"} {
		newRegistry(t).runWith(`
			PUT /mode {"mode":"IMPORT"} => {}
			POST /subjects/s/versions {"id":41,"version":1,COMMENTED} => {"id":41,COMMENTED}
			PUT /mode {"mode":"READWRITE"} => {}
			POST /subjects/s {PRINTED} => {"id":41}
			POST /subjects/`+subject+`/versions {PRINTED} => {"id":42,PRINTED}
			POST /subjects/`+subject+` {PRINTED} => {"id":42}
			POST /subjects/s/versions {COMMENTED} => {"id":41}`, "COMMENTED", commentedFee, "PRINTED", printedFee)
	}
}
