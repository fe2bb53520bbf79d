package protobuf

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"

	"kaas/internal/testkit/testutil"
	"kaas/registry/format"
	"kaas/registry/format/protobuf/protofile"
)

func TestLaxNamesAreKeptInEveryForm(t *testing.T) {
	t.Parallel()
	for text, name := range map[string]string{
		proto3 + "package shop-db.public; message Row { .shop-db.public.Row next = 1; }": "shop-db",
		proto3 + "package sales.2025_items; message Row { map<string, Row> rows = 1; }":  "2025_items",
		proto3 + "package 2025; message Row { 2025.Row next = 1; }":                      "2025",
		proto3 + "package db.1e5.-x; message Row { Row next = 1; }":                      "1e5",
		proto3 + "message 2025_items { repeated 2025_items all = 1; }":                   "2025_items",
		proto3 + "message M { optional int32 first-name = 1; map<int32, M> 2-m = 2; }":   "2-m",
		proto3 + "message M { oneof a-b { int32 2025 = 1; } }":                           "2025",
		proto3 + "enum E-1 { NOT-SET = 0; 1ST = -1; reserved -9 to -5, 0x10; }":          "1ST",
		proto3 + "message M {} service a-b { rpc c-d(M) returns (stream M); }":           "a-b",
		edition + "package a-b; message M { int32 a = 1; reserved 2 to max; }":           "a-b",
		proto2 + `package a-b; // c-d "
			message M { /* e-f */ optional double g = 1 [default = -1.5e-3]; optional float h = 2 [default = -inf];
			optional string i = 3 [default = "j-k\"-", (confluent.field_meta) = { doc: "l-m", params: [{ key: "n" }] }];
			optional group G-2 = 4 { optional int32 o = 1; } extensions 10 to 20; }
			extend a-b.M { optional int32 p-q = 10; }`: "a-b",
	} {
		_, err := Parse(format.Input{Text: text, New: true})
		if _, isName := errors.AsType[*format.NameError](err); !isName {
			t.Errorf("as a new schema, %s gives %v", text, err)
		}
		parse := func(text string) format.Schema {
			s, err := Parse(format.Input{Text: text, New: true, AnyNames: true})
			if err != nil {
				t.Fatalf("%v in\n%s", err, text)
			}
			return s
		}
		s := parse(text)
		if !strings.Contains(s.Identity(), name) {
			t.Errorf("%s is missing in\n%s", name, s.Identity())
		}
		equal(t, "the text", s.Text(), text)
		equal(t, "the identity of the printed text", parse(s.Identity()).Identity(), s.Identity())
		equal(t, "the identity of the descriptor", parse(formatted(t, s, "serialized")).Identity(), s.Identity())
		equal(t, "the key of the normalized text", parse(s.Normalized()).LookupKey(), s.LookupKey())

		compiled, err := protofile.Compile(format.Input{Text: text})
		testutil.Must(t, err)
		if _, err := compiled.Runtime(); err != nil {
			t.Errorf("the runtime refuses %s: %v", text, err)
		}
	}
}

func TestANewSchemaMayUseTheLaxNamesOfItsImports(t *testing.T) {
	t.Parallel()
	in := format.Input{
		Text: proto3 + `import "row.proto"; message M { shop-db.Row row = 1; }`, New: true,
		References: []format.Reference{{Name: "row.proto", Text: proto3 + "package shop-db; message Row {}"}},
	}
	alone, err := Parse(in)
	testutil.Must(t, err)
	in.Imports, err = ParseImports(in.References)
	testutil.Must(t, err)
	shared, err := Parse(in)
	testutil.Must(t, err)
	equal(t, "the identity with shared imports", shared.Identity(), alone.Identity())
}

func TestLaxNamesHideNoOtherFault(t *testing.T) {
	t.Parallel()
	for text, reason := range map[string]string{
		"package a-b;\nmessage M { int32 a }":         ":2:",
		"package a-b; message M { a-c.M m = 1; }":     "a-c.M",
		"message a-b {} message a-b {}":               `"a-b" already defined`,
		"package a b;":                                "syntax error",
		"package a$b;":                                "invalid character",
		`package a-b; option x = "open`:               "EOF",
		"package a-b; /* open":                        "never terminates",
		"package a-b;" + strings.Repeat("- ", 200000): "too many",
	} {
		if _, err := Parse(format.Input{Text: proto3 + text}); !strings.Contains(fmt.Sprint(err), reason) {
			t.Errorf("%.100s gives %v, want %q", text, err, reason)
		}
	}
	// The runtime's checks are all that an import gets.
	compiled, err := protofile.Compile(format.Input{Text: proto3 + "package a-b; message M { int32 a = 1; bool b = 1; }"})
	testutil.Must(t, err)
	if _, err := compiled.Runtime(); err == nil {
		t.Error("the runtime takes two fields with one number")
	}
}

// A schema with a lax name gets its descriptors in another way than all others.
func TestALaxNameChangesNoOtherDescriptor(t *testing.T) {
	t.Parallel()
	describe := func(text string, references []format.Reference) string {
		compiled, err := protofile.Compile(format.Input{Text: text, References: references})
		testutil.Must(t, err)
		files, err := compiled.Runtime()
		testutil.Must(t, err)
		file, err := files.FindFileByPath(protofile.RootName)
		testutil.Must(t, err)
		var out strings.Builder
		var add func(protoreflect.MessageDescriptors)
		add = func(messages protoreflect.MessageDescriptors) {
			for i := range messages.Len() {
				fields := messages.Get(i).Fields()
				for j := range fields.Len() {
					f := fields.Get(j)
					fmt.Fprintln(&out, prototext.Format(protodesc.ToFieldDescriptorProto(f)), f.Kind(), f.TextName(),
						f.HasPresence(), f.IsPacked(), f.IsMap(), f.Enum() != nil && f.Enum().IsClosed())
				}
				add(messages.Get(i).Messages())
			}
		}
		add(file.Messages())
		return out.String()
	}
	for _, text := range samples {
		references := referencesOf(text)
		equal(t, "the fields", describe(text+"\nmessage a-b {}", references), describe(text, references))
	}
}

func TestRecordsAreCheckedUnderTheirLaxNames(t *testing.T) {
	t.Parallel()
	s, err := Parse(format.Input{Text: proto3 + "package shop-db; message 2_rows { string first-name = 1; }"})
	testutil.Must(t, err)
	checker, err := s.(*schema).Checker()
	testutil.Must(t, err)
	recordType, value, err := checker.Select([]byte("\x00\x0a\x01\xff"))
	testutil.Must(t, err)
	equal(t, "the name", recordType.Name(), "shop-db.2_rows")
	if _, err := recordType.Check(value, 100); !strings.Contains(fmt.Sprint(err), "first-name") {
		t.Errorf("a string that is not UTF-8 gives %v", err)
	}
}
