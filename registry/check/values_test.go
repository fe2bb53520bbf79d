package check

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"kaas/internal/testkit/testutil"
	"kaas/registry/format"
)

// refusedRules returns the rules for which the last schema is refused. LENIENT must turn each of
// those findings into a warning.
func refusedRules(t *testing.T, level Level, kind format.Type, history ...format.Input) string {
	t.Helper()
	var earlier []Earlier
	for i, in := range history {
		parse := func() (format.Schema, error) { return Parse(kind, in) }
		earlier = append(earlier, Earlier{Version: int32(i + 1), Type: kind, Parse: parse})
	}
	last := len(earlier) - 1
	schema, err := earlier[last].Parse()
	testutil.Must(t, err)
	strict, err := Compatible(level, format.CheckOptions{}, kind, schema, earlier[:last])
	testutil.Must(t, err)
	lenient, err := Compatible(level, format.CheckOptions{Lenient: true}, kind, schema, earlier[:last])
	testutil.Must(t, err)
	if len(lenient.Problems) > 0 {
		return incompatible
	}
	var rules []string
	for _, problem := range strict.Problems {
		if !slices.Contains(lenient.Warnings, strings.TrimSuffix(problem, " "+lenientAdvice)) ||
			!strings.Contains(problem, "compatibilityPolicy=LENIENT") {
			t.Errorf("%q has the warnings %q with LENIENT", problem, lenient.Warnings)
		}
		rules = append(rules, strings.Fields(problem)[0])
	}
	return strings.Join(slices.Compact(rules), " ")
}

// incompatible is the result of a change that LENIENT refuses too.
const incompatible = "incompatible"

type change struct{ old, new, backward, forward string }

func (c change) check(t *testing.T, kind format.Type, input func(string) format.Input) {
	t.Helper()
	for level, want := range map[Level]string{Backward: c.backward, Forward: c.forward, None: ""} {
		if got := refusedRules(t, level, kind, input(c.old), input(c.new)); got != want {
			t.Errorf("%s from %v to %v: %q, want %q", level, input(c.old), input(c.new), got, want)
		}
	}
}

func TestAvroChangesThatAlterValues(t *testing.T) {
	t.Parallel()
	decimal := func(precision, scale int) string {
		return fmt.Sprintf(`{"type":"bytes","logicalType":"decimal","precision":%d,"scale":%d}`, precision, scale)
	}
	long := func(name string) string { return `{"type":"long","logicalType":"` + name + `"}` }
	connect := func(name string) string { return `{"type":"long","connect.name":"` + name + `"}` }
	const scale, unit, logical, lossy = "DECIMAL_SCALE_CHANGED", "TIME_UNIT_CHANGED", "LOGICAL_TYPE_CHANGED", "LOSSY_PROMOTION"
	places := []func(string) format.Input{
		func(of string) format.Input { return format.Input{Text: of} },
		func(of string) format.Input { return format.Input{Text: order(`["null",` + of + `]`)} },
		func(of string) format.Input {
			return format.Input{Text: `{"type":"array","items":{"type":"map","values":` + of + `}}`}
		},
		func(of string) format.Input {
			return format.Input{Text: `["null","Order"]`, References: []format.Reference{{Name: "Order", Text: order(of)}}}
		},
	}
	for _, c := range []change{
		{decimal(12, 2), decimal(12, 4), scale, scale},
		{decimal(12, 2), decimal(14, 2), "", "DECIMAL_PRECISION_NARROWED"},
		{decimal(12, 2), `"bytes"`, logical, logical},
		{decimal(12, 2), `"string"`, logical, logical},
		{decimal(12, 2), `{"type":"bytes","logicalType":"big-decimal"}`, logical, logical},
		{decimal(12, 2), `{"type":"bytes","connect.name":"org.apache.kafka.connect.data.Decimal","connect.parameters":{"scale":"2"}}`, "", ""},
		{long("timestamp-millis"), long("timestamp-nanos"), unit, unit},
		{`{"type":"int","logicalType":"date"}`, long("timestamp-millis"), unit, incompatible},
		{`{"type":"int","logicalType":"time-millis"}`, long("timestamp-millis"), logical, incompatible},
		{long("timestamp-micros"), long("local-timestamp-micros"), logical, logical},
		{connect("io.debezium.time.MicroTime"), connect("io.debezium.time.MicroTimestamp"), logical, logical},
		{connect("io.debezium.time.Timestamp"), long("timestamp-millis"), "", ""},
		{`"long"`, long("timestamp-millis"), "", ""},
		{`"string"`, `{"type":"string","logicalType":"uuid"}`, "", ""},
		{`"int"`, `"long"`, "", incompatible},
		{`"int"`, `"double"`, "", incompatible},
		{`"float"`, `"double"`, "", incompatible},
		{`"int"`, `"float"`, lossy, incompatible},
		{`"long"`, `"float"`, lossy, incompatible},
		{`"double"`, `"long"`, incompatible, lossy},
		{`"string"`, `"bytes"`, "", lossy},
	} {
		for _, place := range places {
			c.check(t, format.Avro, place)
		}
	}
	// A decoder takes the branch of the writer's own type, and otherwise the first that it can promote to.
	change{`"long"`, `["double","long"]`, "", incompatible}.check(t, format.Avro, places[0])
	change{`"int"`, `["float","long"]`, lossy, incompatible}.check(t, format.Avro, places[0])
}

func proto3(body string) format.Input {
	return format.Input{Text: `syntax = "proto3"; message M { ` + body + ` }`}
}

func TestProtobufChangesThatAlterValues(t *testing.T) {
	t.Parallel()
	const values, moved, reused = "FIELD_VALUES_MAY_CHANGE", "FIELD_NUMBER_CHANGED", "FIELD_NUMBER_REUSED"
	const valueMoved, valueReused = "ENUM_VALUE_NUMBER_CHANGED", "ENUM_VALUE_NUMBER_REUSED"
	const two = "enum E { A = 0; } enum F { B = 0; } "
	imported := func(body string) format.Input {
		return format.Input{Text: `syntax = "proto3"; import "m"; message Outer { map<string, M> all = 1; }`,
			References: []format.Reference{{Name: "m", Text: proto3(body).Text}}}
	}
	nested := func(body string) format.Input { return proto3("message N { " + body + " }") }
	for _, c := range []change{
		{"int32 a = 1;", "int64 a = 1;", "", values},
		{"uint32 a = 1;", "int64 a = 1;", "", values},
		{"sint32 a = 1;", "sint64 a = 1;", "", values},
		{"bool a = 1;", "uint32 a = 1;", "", values},
		{"int64 a = 1;", "uint64 a = 1;", values, values},
		{"fixed32 a = 1;", "sfixed32 a = 1;", values, values},
		{"int32 a = 1;", "sint32 a = 1;", incompatible, incompatible},
		{"string a = 1;", "bytes a = 1;", "", values},
		{"map<int32, bool> a = 1;", "map<int64, bool> a = 1;", "", values},
		{"oneof o { int32 a = 1; }", "oneof o { int64 a = 1; }", "", values},
		{"string a = 1;", "repeated string a = 1;", "", "FIELD_NO_LONGER_REPEATED"},

		{"string a = 1; string b = 2;", "string b = 2; string a = 1;", "", ""},
		{"string a = 1; string b = 2;", "string x = 1; string y = 2; string z = 3;", "", ""},
		{"string a = 1; string b = 2;", "reserved 1; string b = 2;", "", ""},
		{"string a = 1;", "reserved 1; int32 a = 2;", "", ""},
		{"string a = 1; string b = 2;", "string b = 1; string a = 2;", moved, moved},
		{"string a_id = 1; string b_id = 2;", "string bId = 1; string aId = 2;", moved, moved},
		{"string a_id = 1; string b_id = 2;", "string aId = 1; string bId = 2;", "", ""},
		{"oneof o { string a = 1; string b = 2; }", "oneof o { string b = 1; string a = 2; }", moved, moved},
		{"string a = 1; string b = 2;", "string b = 1; reserved 2;", moved, moved},
		{"string a = 1;", "string first = 1; string a = 2;", moved, moved},
		{"string a = 1;", "string a = 2;", moved, moved},
		{"reserved 7, 1 to 3;", "string a = 3;", reused, reused},
		{"reserved 7, 1 to 3;", "string a = 4;", "", ""},

		{"enum E { A = 0; B = 1; } E e = 1;", "enum E { A = 0; X = 1; C = 2; } E e = 1;", "", ""},
		{"enum E { A = 0; B = 1; } E e = 1;", "enum F { X = 0; Y = 1; } F e = 1;", "", ""},
		{"enum E { A = 0; B = 1; } E e = 1;", "enum E { option allow_alias = true; A = 0; C = 1; B = 1; } E e = 1;", "", ""},
		{"enum E { A = 0; B = 1; } E e = 1;", "enum E { B = 0; A = 1; } E e = 1;", valueMoved, valueMoved},
		{"enum E { A = 0; B = 1; } E e = 1;", "enum F { A = 0; X = 1; B = 2; } F e = 1;", valueMoved, valueMoved},
		{"enum E { A = 0; reserved 1; } E e = 1;", "enum E { A = 0; X = 1; } E e = 1;", valueReused, valueReused},
		{two + "E e = 1;", two + "F e = 1;", values, values},
		{two + "E e = 1;", two + "uint32 e = 1;", "", values},
		{"enum E { A = 0; B = -1; } E e = 1;", "uint64 e = 1;", values, values},
	} {
		for _, place := range []func(string) format.Input{proto3, nested, imported} {
			c.check(t, format.Protobuf, place)
		}
	}
	proto2 := func(text string) format.Input { return format.Input{Text: `syntax = "proto2"; ` + text} }
	m := func(body string) string { return "message M { " + body + " }" }
	const unset = "FIELD_DEFAULT_CHANGED"
	for _, c := range []change{
		{"enum E { A = 0; B = 1; }", "enum E { B = 0; A = 1; }", valueMoved, valueMoved},
		{"enum E { A = 0; }", "enum E { A = 0; B = 1; }", "", "CLOSED_ENUM_VALUE_MISSING"},
		{m("optional int32 a = 1;"), m("optional int32 a = 1 [default = 0];"), "", ""},
		{m("optional int32 a = 1;"), m("optional int32 a = 1 [default = 5];"), unset, unset},
		{m(`optional string a = 1 [default = "x"];`), m(`optional bytes a = 1 [default = "x"];`), "", values},
		{m("enum E { A = 0; B = 1; } optional E e = 1;"), m("enum E { B = 1; A = 0; } optional E e = 1;"), unset, unset},
	} {
		c.check(t, format.Protobuf, proto2)
	}
}

func TestTransitiveLevelsFindValuesAlteredInSteps(t *testing.T) {
	t.Parallel()
	avro := func(text string) format.Input { return format.Input{Text: text} }
	for _, c := range []struct {
		kind    format.Type
		history []format.Input
		want    string
	}{
		{format.Avro, []format.Input{avro(`{"type":"long","logicalType":"timestamp-millis"}`), avro(`"long"`),
			avro(`{"type":"long","logicalType":"timestamp-micros"}`)}, "TIME_UNIT_CHANGED"},
		{format.Protobuf, []format.Input{proto3("string payer = 1;"), proto3(""), proto3("string payee = 1;")}, "FIELD_NUMBER_REUSED"},
		{format.Protobuf, []format.Input{proto3("enum E { A = 0; B = 1; }"), proto3("enum E { A = 0; }"),
			proto3("enum E { A = 0; C = 1; }")}, "ENUM_VALUE_NUMBER_REUSED"},
		{format.Protobuf, []format.Input{proto3("string a = 1;"), proto3(""), proto3("string a = 1;")}, ""},
		{format.Protobuf, []format.Input{proto3("string a = 1;"), proto3("string b = 1;"), proto3("string c = 1;")}, ""},
	} {
		for level, want := range map[Level]string{BackwardTransitive: c.want, ForwardTransitive: c.want} {
			if got := refusedRules(t, level, c.kind, c.history...); got != want {
				t.Errorf("%s after %v: %q, want %q", level, c.history, got, want)
			}
		}
	}
}

func TestEveryLevelFindsValuesAlteredInSteps(t *testing.T) {
	t.Parallel()
	const (
		millis  = `{"name":"at","type":{"type":"long","logicalType":"timestamp-millis"}}`
		plain   = `{"name":"at","type":"long"}`
		micros  = `{"name":"at","type":{"type":"long","logicalType":"timestamp-micros"}}`
		scaled  = `{"name":"sum","default":null,"type":["null",{"type":"bytes","logicalType":"decimal","precision":9,"scale":%d}]}`
		added   = `,{"name":"x","type":"int","default":0}`
		needed  = `,{"name":"x","type":"int"}`
		counted = `{"name":"sum","type":"int","default":0}`
	)
	scale2, scale4 := fmt.Sprintf(scaled, 2), fmt.Sprintf(scaled, 4)
	for _, c := range []struct {
		kind    format.Type
		history []string
		want    string
	}{
		{format.Avro, []string{millis, plain, micros}, "TIME_UNIT_CHANGED"},
		{format.Avro, []string{millis, plain, plain + added, micros + needed}, "TIME_UNIT_CHANGED"},
		{format.Avro, []string{scale2, "", scale4}, "DECIMAL_SCALE_CHANGED"},
		{format.Avro, []string{scale2, "", scale2}, ""},
		{format.Avro, []string{scale2, "", counted}, ""},
		{format.Avro, []string{plain, plain + added, plain + needed}, ""},
		// The subject has the change already, as after an import.
		{format.Avro, []string{millis, micros, micros + added}, ""},
		{format.Avro, []string{millis + "," + scale2, micros, micros + "," + scale4}, "DECIMAL_SCALE_CHANGED"},
		{format.Protobuf, []string{"string payee = 1;", "", "string note = 1;"}, "FIELD_NUMBER_REUSED"},
		{format.Protobuf, []string{"string a = 1;", "", "string a = 2;"}, "FIELD_NUMBER_CHANGED"},
		{format.Protobuf, []string{"int32 a = 1;", "", "sint32 a = 1;"}, "FIELD_SCALAR_KIND_CHANGED"},
		{format.Protobuf, []string{"enum E { A = 0; B = 1; }", "enum E { A = 0; }", "enum E { A = 0; C = 1; }"}, "ENUM_VALUE_NUMBER_REUSED"},
		{format.Protobuf, []string{"string a = 1;", "", "string a = 1;"}, ""},
		{format.Protobuf, []string{"string a = 1;", "", "reserved 1; string a = 2;"}, ""},
		{format.Protobuf, []string{"string a = 1;", "string b = 1;", "string c = 1;"}, ""},
		{format.Protobuf, []string{"int32 a = 1;", "sint32 a = 1;", "sint32 a = 1; int32 b = 2;"}, ""},
	} {
		var earlier []Earlier
		for i, fields := range c.history {
			in := format.Input{Text: `{"type":"record","name":"R","fields":[` + fields + `]}`}
			if c.kind == format.Protobuf {
				in = proto3(fields)
			}
			parse := func() (format.Schema, error) { return Parse(c.kind, in) }
			earlier = append(earlier, Earlier{Version: int32(i + 1), Type: c.kind, Parse: parse})
		}
		last := len(earlier) - 1
		schema, err := earlier[last].Parse()
		testutil.Must(t, err)
		for _, level := range []Level{Backward, Forward, Full} {
			strict, err := Compatible(level, format.CheckOptions{}, c.kind, schema, earlier[:last])
			testutil.Must(t, err)
			got, _, _ := strings.Cut(strings.Join(strict.Problems, " "), " ")
			if got != c.want {
				t.Errorf("%s after %q: %q, want %q", level, c.history, strict.Problems, c.want)
			}
			lenient, err := Compatible(level, format.CheckOptions{Lenient: true}, c.kind, schema, earlier[:last])
			if err != nil || len(lenient.Problems) > 0 {
				t.Errorf("%s with LENIENT after %q: %q, %v", level, c.history, lenient.Problems, err)
			}
		}
	}
}
