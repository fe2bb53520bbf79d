package protobuf

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"kaas/internal/testkit/testutil"
	"kaas/registry/format"
)

func judge(t testing.TB, reader, writer format.Schema) format.Verdict {
	t.Helper()
	verdict, err := reader.CanRead(writer, format.CheckOptions{})
	testutil.Must(t, err)
	return verdict
}

// summary lists the rules with their paths. A change that alters values is in parentheses.
func summary(verdict format.Verdict) string {
	var all []string
	for _, p := range verdict.Problems {
		all = append(all, p.Rule+" "+p.Path)
	}
	for _, p := range verdict.Altered {
		all = append(all, "("+p.Rule+" "+p.Path+")")
	}
	return strings.Join(all, ", ")
}

func TestRules(t *testing.T) {
	t.Parallel()
	m := func(syntax string) func(string) string {
		return func(body string) string {
			return syntax + "message M { " + body + " } message A {} message B {} enum E { X = 0; } enum F { Y = 0; }"
		}
	}
	m2, m3, me := m(proto2), m(proto3), m(edition)
	const kind, scalar, label = "FIELD_KIND_CHANGED M.a", "FIELD_SCALAR_KIND_CHANGED M.a", "FIELD_NUMERIC_LABEL_CHANGED M.a"
	const values, list = "(FIELD_VALUES_MAY_CHANGE M.a)", "(FIELD_NO_LONGER_REPEATED M.a)"
	// backward is the result when the new schema reads, and forward when the old one does.
	for _, c := range []struct{ old, new, backward, forward string }{
		{m3("int32 a = 1;"), m3("int32 a = 1; string b = 2;"), "", ""},
		{m3("int32 a = 1;"), m3("int32 renamed = 1;"), "", ""},
		{m3("int32 a = 1;"), m3("string a = 2; reserved 1;"), "", ""},
		{m2("optional int32 a = 1;"), m3("int32 a = 1;"), "", ""},
		{proto3 + "package a; message M { M m = 1; }", proto3 + "package b; message M { M m = 1; }",
			"PACKAGE_CHANGED package", "PACKAGE_CHANGED package"},
		{proto3 + "message M {}", proto3 + "message M {} message N {}", "", "MESSAGE_REMOVED N"},
		{proto3 + "message M {}", proto3 + "message N {}", "MESSAGE_REMOVED M", "MESSAGE_REMOVED N"},
		{proto3 + "message M {} message N {}", proto3 + "message N {} message M {}", "", ""},
		{m3("message N {}"), m3(""), "MESSAGE_REMOVED M.N", ""},
		{m3("message N { bool a = 1; }"), m3("message N { float a = 1; }"),
			"FIELD_SCALAR_KIND_CHANGED M.N.a", "FIELD_SCALAR_KIND_CHANGED M.N.a"},
		{m3("enum G { P = 0; Q = 1; } G a = 1;"), m3("enum G { R = 0; S = 2; } G a = 1;"), "", ""},
		{m3("enum G { P = 0; }") + "service S { rpc R(A) returns (B); }", m3(""), "", ""},

		{m3("E a = 1;"), m3("int32 a = 1;"), "", ""},
		{m2("optional E a = 1;"), m2("optional int32 a = 1;"), "", values},
		{m3("E a = 1;"), m3("F a = 1;"), values, values},
		{m3("E a = 1;"), m3("string a = 1;"), scalar, scalar},
		{m3("E a = 1;"), m3("A a = 1;"), kind, kind},
		{m3("A a = 1;"), m3("bytes a = 1;"), kind, kind},
		{m3("A a = 1;"), m3("B a = 1;"), "FIELD_NAMED_TYPE_CHANGED M.a", "FIELD_NAMED_TYPE_CHANGED M.a"},
		{m2("optional group A = 1 {}"), m2(""), "", ""},
		{m2("optional group A = 1 {}"), m2("optional A a = 1;"), kind, kind},
		{me("A a = 1;"), me("A a = 1 [features.message_encoding = DELIMITED];"), kind, kind},
		{m2("optional int32 a = 1;"), m2("extensions 1; extend M { optional int32 a = 1; }"), "", ""},
		{m2("optional int32 a = 1;"), m2("extensions 1; extend M { optional float a = 1; }"), scalar, scalar},

		{m3("map<string, A> a = 1;"), m3(""), "", ""},
		{m3("map<string, A> a = 1;"), m3("map<string, A> b = 1;"), "", ""},
		{m3("map<int32, A> a = 1;"), m3("map<int64, A> a = 1;"), "", "(FIELD_VALUES_MAY_CHANGE M.a.key)"},
		{m3("map<string, A> a = 1;"), m3("map<bool, A> a = 1;"), scalar + ".key", scalar + ".key"},
		{m3("map<string, A> a = 1;"), m3("map<string, bool> a = 1;"), kind + ".value", kind + ".value"},
		{m3("map<string, A> a = 1;"), m3("repeated A a = 1;"), kind, kind},

		{m3("int32 a = 1;"), m3("optional int32 a = 1;"), "", ""},
		{m3("int32 a = 1;"), m3("repeated int32 a = 1;"), "", label},
		{m3("optional int32 a = 1;"), m3("repeated int32 a = 1;"), label, label},
		{m2("required int32 a = 1;"), m3("int32 a = 1;"), "", "REQUIRED_FIELD_ADDED M.a"},
		{m2("optional E a = 1;"), m2("repeated E a = 1;"), label, label},
		{m3("repeated int32 a = 1;"), m3("repeated int32 a = 1 [packed = false];"), "", ""},
		{m3("string a = 1;"), m3("repeated string a = 1;"), "", list},
		{m3("A a = 1;"), m3("repeated A a = 1;"), "", list},
		{m2(""), m2("required bool a = 1;"), "REQUIRED_FIELD_ADDED M.a", "REQUIRED_FIELD_REMOVED M.a"},
		{me(""), me("bool a = 1 [features.field_presence = LEGACY_REQUIRED];"),
			"REQUIRED_FIELD_ADDED M.a", "REQUIRED_FIELD_REMOVED M.a"},
		{m2("optional string a = 1;"), m2("required string a = 1;"), "REQUIRED_FIELD_ADDED M.a", ""},
		{m2("optional bool a = 1;"), m2("required bool a = 1;"), "REQUIRED_FIELD_ADDED M.a, " + label, label},

		{m3("oneof o { A a = 1; }"), m3("oneof o { A a = 1; B b = 2; }"), "", "ONEOF_FIELD_REMOVED M.b"},
		{m3("oneof o { A a = 1; }"), m3("oneof p { A a = 1; B b = 2; }"), "", "ONEOF_FIELD_REMOVED M.b"},
		{m3("oneof o { A a = 1; B b = 2; }"), m3("oneof p { A a = 1; B b = 2; }"), "", ""},
		{m3("oneof o { A a = 1; B b = 2; }"), m3(""), "", ""},
		{m3("oneof o { A a = 1; }"), m3("oneof p { bool a = 1; }"), kind, kind},
		{m3("A a = 1;"), m3("oneof o { A a = 1; B b = 2; }"), "", ""},
		{m3("optional A a = 1; optional B b = 2;"), m3("optional A a = 1;"), "", ""},
		{m3("A a = 1; optional B b = 2;"), m3("oneof o { A a = 1; B b = 2; }"), "MULTIPLE_FIELDS_MOVED_TO_ONEOF M.b", ""},
		{m3("A a = 1; oneof o { B b = 2; }"), m3("oneof o { A a = 1; B b = 2; }"),
			"FIELD_MOVED_TO_EXISTING_ONEOF M.a", "ONEOF_FIELD_REMOVED M.a"},
		{m3("oneof o { A a = 1; } oneof p { B b = 2; }"), m3("oneof o { A a = 1; B b = 2; }"),
			"FIELD_MOVED_TO_EXISTING_ONEOF M.b", "ONEOF_FIELD_REMOVED M.b"},
	} {
		older, newer := mustParse(t, c.old), mustParse(t, c.new)
		asWriter, err := older.CanRead(newer, format.CheckOptions{WriterIsNew: true})
		testutil.Must(t, err)
		backward, forward := summary(judge(t, newer, older)), summary(asWriter)
		if backward != c.backward || forward != c.forward {
			t.Errorf("from %s\nto %s\ngot %q and %q, want %q and %q", c.old, c.new, backward, forward, c.backward, c.forward)
		}
	}
}

var scalarGroups = [][]string{
	{"int32", "int64", "uint32", "uint64", "bool"}, {"sint32", "sint64"}, {"string", "bytes"},
	{"fixed32", "sfixed32"}, {"fixed64", "sfixed64"}, {"float"}, {"double"},
}

func TestScalarsMatchWithinTheirGroup(t *testing.T) {
	t.Parallel()
	schemas := map[string]format.Schema{}
	for _, name := range slices.Concat(scalarGroups...) {
		schemas[name] = mustParse(t, proto3+"message M { "+name+" a = 1; }")
	}
	for _, group := range scalarGroups {
		for _, reader := range group {
			for writer := range schemas {
				verdict := judge(t, schemas[reader], schemas[writer])
				if (len(verdict.Problems) == 0) != slices.Contains(group, writer) {
					t.Errorf("reading %s as %s: %v", writer, reader, verdict)
				}
			}
		}
	}
}

func TestTypesAreFollowedIntoReferences(t *testing.T) {
	t.Parallel()
	with := func(units, unused string) format.Schema {
		money := fmt.Sprintf("%s package lib; message Money { %s units = 3; Money next = 4; } %s", proto3, units, unused)
		return mustParse(t, proto3+`package shop; import "line.proto"; message Order { map<string, Line> lines = 1; }`,
			format.Reference{Name: "money.proto", Text: money},
			format.Reference{Name: "line.proto", Text: proto3 + `package shop; import "money.proto"; message Line { lib.Money m = 1; }`})
	}
	old := with("int64", "message Unused {}")
	equal(t, "the verdict", summary(judge(t, with("int64", ""), old)), "")
	equal(t, "the verdict", fmt.Sprint(judge(t, with("double", ""), old).Problems), "[{FIELD_SCALAR_KIND_CHANGED lib.Money.units "+
		"The field units (number 3) has the type double in the reader, and int64 in the writer.}]")
}

func TestAnImportedMessageMayChangeItsPackage(t *testing.T) {
	t.Parallel()
	with := func(in, name, north string) format.Schema {
		imported := fmt.Sprintf("%s package %s; message %s { %s north = 1; message In {} }", proto3, in, name, north)
		return mustParse(t, fmt.Sprintf(`%s package shop; import "geo.proto";
			message Trip { .%[2]s.%[3]s start = 1; map<bool, .%[2]s.%[3]s.In> stops = 2; }`, proto3, in, name),
			format.Reference{Name: "geo.proto", Text: imported})
	}
	old := with("geo", "Spot", "double")
	for _, in := range []string{"shared.geo", "shop", "shop.geo"} {
		moved := with(in, "Spot", "double")
		equal(t, "the verdicts", summary(judge(t, moved, old))+summary(judge(t, old, moved)), "")
	}
	equal(t, "the verdict", summary(judge(t, with("map2", "Spot", "float"), old)), "FIELD_SCALAR_KIND_CHANGED map2.Spot.north")
	equal(t, "the verdict", summary(judge(t, with("geo", "Place", "double"), old)),
		"FIELD_NAMED_TYPE_CHANGED shop.Trip.start, FIELD_NAMED_TYPE_CHANGED shop.Trip.stops.value")
}

func TestComparingEnumsIsBounded(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel()
	large := mustParse(t, "enum E {"+numbered(3000, "V%[1]d = %[1]d;")+"} message M {"+
		numbered(1000, "optional E f%[1]d = %[1]d;")+"}")
	small := mustParse(t, "message M {"+numbered(1000, "enum E%[1]d { V%[1]d = %[1]d; } optional E%[1]d f%[1]d = %[1]d;")+"}")
	_, err := large.CanRead(small, format.CheckOptions{})
	if !errors.Is(err, format.ErrTooComplex) || !strings.Contains(err.Error(), "enums") {
		t.Errorf("got %v", err)
	}
}
