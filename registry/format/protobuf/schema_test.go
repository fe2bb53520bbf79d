package protobuf

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/bufbuild/protocompile"
	"github.com/bufbuild/protocompile/linker"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"

	"kaas/internal/testkit/testutil"
	"kaas/registry/format"
	"kaas/registry/format/protobuf/protofile"
)

const proto2, proto3, edition = `syntax = "proto2"; `, `syntax = "proto3"; `, `edition = "2023"; `

func mustParse(t testing.TB, text string, references ...format.Reference) format.Schema {
	t.Helper()
	s, err := Parse(format.Input{Text: text, References: references, New: true})
	if err != nil {
		t.Fatalf("%v in\n%s", err, text)
	}
	return s
}

// asStored returns what the registry makes of a new schema.
func asStored(t testing.TB, s format.Schema, references ...format.Reference) format.Schema {
	t.Helper()
	return mustParse(t, s.AsSenderCounts(format.Sender{}), references...)
}

func formatted(t testing.TB, s format.Schema, name string) string {
	t.Helper()
	text, err := s.Formatted(name)
	testutil.Must(t, err)
	return text
}

func descriptorOf(t testing.TB, s format.Schema) *descriptorpb.FileDescriptorProto {
	t.Helper()
	encoded, err := base64.StdEncoding.DecodeString(formatted(t, s, "serialized"))
	testutil.Must(t, err)
	file := new(descriptorpb.FileDescriptorProto)
	testutil.Must(t, proto.Unmarshal(encoded, file))
	return file
}

// load reads a schema without references as a client does.
func load(t testing.TB, s format.Schema) protoreflect.FileDescriptor {
	t.Helper()
	file, err := protodesc.NewFile(descriptorOf(t, s), protoregistry.GlobalFiles)
	testutil.Must(t, err)
	return file
}

func inBase64(t testing.TB, file *descriptorpb.FileDescriptorProto) string {
	t.Helper()
	encoded, err := proto.Marshal(file)
	testutil.Must(t, err)
	return base64.StdEncoding.EncodeToString(encoded)
}

// generated returns what generated code holds. The compiler interprets the options by itself here.
func generated(t testing.TB, text string, references ...format.Reference) *descriptorpb.FileDescriptorProto {
	t.Helper()
	texts := map[string]string{"shop/order.proto": text}
	for _, r := range references {
		texts[r.Name] = r.Text
	}
	compiler := protocompile.Compiler{
		Resolver: protocompile.WithStandardImports(
			&protocompile.SourceResolver{Accessor: protocompile.SourceAccessorFromMap(texts)}),
		SourceInfoMode: protocompile.SourceInfoStandard,
	}
	files, err := compiler.Compile(t.Context(), "shop/order.proto")
	testutil.Must(t, err)
	return files[0].(linker.Result).FileDescriptorProto()
}

func equal(t testing.TB, what, got, want string) {
	t.Helper()
	if got != want {
		t.Fatalf("%s is\n%s\nwant\n%s", what, got, want)
	}
}

// checkRoundTrips parses each form of a schema again.
func checkRoundTrips(t testing.TB, s format.Schema, references ...format.Reference) {
	t.Helper()
	equal(t, "the identity of the text", mustParse(t, s.Text(), references...).Identity(), s.Identity())
	equal(t, "the identity of the printed text", mustParse(t, s.Identity(), references...).Identity(), s.Identity())
	normalized := mustParse(t, s.Normalized(), references...)
	equal(t, "the identity of the normalized text", strings.TrimSuffix(normalized.Identity(), uncountedMark), s.Normalized())
	equal(t, "its lookup key", normalized.LookupKey(), s.LookupKey())
}

const customOptions = proto2 + `package opt; import "google/protobuf/descriptor.proto";
	import "google/protobuf/any.proto";
	enum Level { LOW = 0; HIGH = 1; }
	message Rule {
		optional string text = 1; repeated sint32 numbers = 2 [packed = true]; map<string, Rule> named = 3;
		optional Level level = 4; optional bytes raw = 5; repeated double bounds = 6; optional float ratio = 7;
		optional group Part = 8 { optional uint64 size = 1; } optional google.protobuf.Any any = 9;
		extensions 100 to max;
	}
	extend Rule { optional bool extra = 100; }
	extend google.protobuf.FileOptions { optional Rule file = 5000; }
	extend google.protobuf.MessageOptions { repeated string labels = 5000; }
	extend google.protobuf.FieldOptions { optional Rule rule = 5000; optional double limit = 5001; }
	extend google.protobuf.OneofOptions { optional bool needed = 5000; }
	extend google.protobuf.EnumOptions { optional Level level = 5000; }
	extend google.protobuf.EnumValueOptions { optional string shown = 5000; }
	extend google.protobuf.ServiceOptions { optional int64 port = 5000; }
	extend google.protobuf.MethodOptions { optional string route = 5000; }
	extend google.protobuf.ExtensionRangeOptions { optional string team = 5000; }`

var optionsReference = format.Reference{Name: "opt.proto", Text: customOptions}

// samples are valid for protoc, with optionsReference.
var samples = []string{
	proto3,
	customOptions,
	proto3 + `package shop.v1; import "google/protobuf/timestamp.proto"; import public "opt.proto";
	import "google/protobuf/descriptor.proto";
	option java_package = "com.shop"; option (opt.file).text = "é\"\\\n\001"; option (opt.file).level = HIGH;
	message Order {
		option (opt.labels) = "b"; option (opt.labels) = "a"; option deprecated = true;
		reserved 100 to 110, 50, 1000 to max; reserved "old", "ancient";
		message First {}
		map<string, Line> line_items = 9 [(opt.limit) = -inf];
		message Line { optional int32 count = 1; State state = 2 [json_name = "STATE"]; }
		map<sfixed64, State> _states = 2;
		message Last { message opt { extend google.protobuf.FieldOptions { bool limit = 6000; } }
			string s = 1 [(.opt.limit) = -0.0, (opt.limit) = true]; }
		oneof payment { option (opt.needed) = true; string card = 7; bytes token = 3; }
		optional google.protobuf.Timestamp at = 4;
		repeated int64 ids = 1 [packed = false, jstype = JS_STRING, (opt.rule) = {
			text: "a" "b" numbers: [-1, 2] named { key: "z" value {} } named { key: "a" value { level: LOW } }
			raw: "\xff\0" bounds: [nan, - 1.5, 1e300] ratio: 0.1 Part { size: 18446744073709551615 } [opt.extra]: true
			any { [type.googleapis.com/opt.Rule] { text: "in" } }
		}];
		enum State { option (opt.level) = LOW; option allow_alias = true; NEW = 0; SENT = 5 [(opt.shown) = "Sent"];
			LOST = -1; SHIPPED = 5; reserved 9 to max, 7; reserved "GONE"; }
	}
	service Orders { option (opt.port) = -80; rpc Get(Order) returns (stream Order.Line);
		rpc Put(stream Order) returns (Order) { option (opt.route) = "/"; option idempotency_level = IDEMPOTENT; } }`,
	`import weak "opt.proto"; import "google/protobuf/descriptor.proto";
	extend M { optional group Top = 30 { optional int32 n = 1; } optional int32 after = 21; }
	message M {
		extend M { repeated group Inner = 20 {} }
		required string s = 2 [default = "a\"\xff\t"]; optional bytes b = 1 [default = "\0\\\"é"];
		message A {}
		oneof o { group G = 3 { required E e = 1 [default = Y]; } group H = 11 {} }
		message B {}
		optional float f = 4 [default = -inf]; optional double d = 5 [default = -0.0];
		optional double e = 6 [default = 1e100]; optional bool t = 7 [default = true];
		optional sint64 n = 8 [default = -9223372036854775808]; map<bool, M> m = 9;
		extensions 1000 to max, 20 to 30 [(opt.team) = "x"];
	}
	enum E { X = 3; Y = 1; }
	extend google.protobuf.FieldOptions { optional M own = 6000; }
	message N { optional int32 n = 1 [(own) = { s: "x" [after]: 1 }]; }`,
	edition + `package e; import "google/protobuf/java_features.proto";
	option features.field_presence = IMPLICIT; option features.(pb.java).legacy_closed_enum = true;
	message M { reserved old; M m = 1 [features.message_encoding = DELIMITED];
		int32 r = 2 [features.field_presence = LEGACY_REQUIRED];
		map<string, string> tags = 3 [features.utf8_validation = NONE];
		repeated int32 n = 4 [features = { repeated_field_encoding: EXPANDED }]; }
	enum E { option features.enum_type = CLOSED; A = 1; }`,
	edition + `import "google/protobuf/java_features.proto"; option java_package = "p";
	option features = { [pb.java] { legacy_closed_enum: true } };`,
}

// referencesOf leaves the reference out for the sample that is the reference.
func referencesOf(sample string) []format.Reference {
	if sample == customOptions {
		return nil
	}
	return []format.Reference{optionsReference}
}

// positions lists the messages by their index in a record.
func positions(messages []*descriptorpb.DescriptorProto) string {
	var names []string
	for _, m := range messages {
		if m.GetOptions().GetMapEntry() {
			names = append(names, "(entry)")
		} else {
			names = append(names, fmt.Sprint(m.GetName(), positions(m.NestedType)))
		}
	}
	return fmt.Sprint(names)
}

func TestTextAndDescriptorAreOneSchema(t *testing.T) {
	t.Parallel()
	binaryReference := format.Reference{Name: "opt.proto", Text: inBase64(t, generated(t, customOptions))}
	for i, text := range samples {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			references := referencesOf(text)
			s := mustParse(t, text, references...)
			equal(t, "the text", s.Text(), text)
			checkRoundTrips(t, s, references...)
			want := generated(t, text, references...)
			for _, binary := range []string{inBase64(t, want), formatted(t, s, "serialized")} {
				other := asStored(t, mustParse(t, binary, references...), references...)
				stored := asStored(t, s, references...)
				equal(t, "the descriptor's identity", other.Identity(), stored.Identity())
				equal(t, "the descriptor's text", other.Text(), stored.Identity())
			}
			if references != nil {
				equal(t, "the identity with a binary reference", mustParse(t, text, binaryReference).Identity(), s.Identity())
			}
			normalized := descriptorOf(t, mustParse(t, s.Normalized(), references...))
			equal(t, "the order of messages", positions(normalized.MessageType), positions(want.MessageType))

			// Another compiler makes the same of the printed text as of the original.
			got := generated(t, s.Identity(), references...)
			got.SourceCodeInfo, want.SourceCodeInfo = nil, nil
			deterministic := proto.MarshalOptions{Deterministic: true}
			a, errA := deterministic.Marshal(got)
			b, errB := deterministic.Marshal(want)
			if errA != nil || errB != nil || string(a) != string(b) {
				t.Errorf("the printed text gives\n%v\nwant\n%v", got, want)
			}
		})
	}
}

// A schema's GUID is computed from this form.
func TestPrintedFormIsFixed(t *testing.T) {
	t.Parallel()
	s := mustParse(t, proto3+`option java_package = "s"; package shop; import "google/type/date.proto";
		import "confluent/meta.proto"; option go_package = "s";
		enum E { NONE = 0; C = 2; B = 1; }
		message Z { map<string, E> b = 3; oneof o { google.type.Date d = 4; bool c = 1; }
			optional string a = 2 [(confluent.field_meta).tags = "PII", deprecated = true]; }
		message A {}`)
	equal(t, "the normalized text", s.Normalized(), `syntax = "proto3";
package shop;

import "confluent/meta.proto";
import "google/type/date.proto";

option go_package = "s";
option java_package = "s";

message Z {
  oneof o {
    bool c = 1;
    .google.type.Date d = 4;
  }
  optional string a = 2 [deprecated = true, (confluent.field_meta) = { tags: ["PII"] }];
  map<string, .shop.E> b = 3;
}

message A {
}

enum E {
  NONE = 0;
  B = 1;
  C = 2;
}
`)
}

func TestEqualSchemasAreFound(t *testing.T) {
	t.Parallel()
	const clean = proto3 + "package p;\nmessage M {\n  N n = 1;\n  map<string, N> by_name = 2;\n}\nmessage N {}\n"
	want := mustParse(t, clean)
	bare := generated(t, clean)
	bare.SourceCodeInfo = nil
	for _, field := range bare.MessageType[0].Field {
		field.JsonName = nil
	}
	relative := proto.CloneOf(bare)
	relative.MessageType[0].Field[0].TypeName = new("N")
	relative.MessageType[0].Field[0].Type = nil
	relative.MessageType[0].Field[1].TypeName = new("ByNameEntry")
	for name, text := range map[string]string{
		"a byte-order mark": "\ufeff" + clean,
		"CRLF":              strings.ReplaceAll(clean, "\n", "\r\n"),
		"comments":          "// é {\r\n" + strings.ReplaceAll(clean, ";", `; /* " */`) + "// end",
		"qualified names":   strings.NewReplacer("N n", ".p.N n", "N>", "p.N>").Replace(clean),
		"a usual JSON name": strings.Replace(clean, "= 2", `= 2 [json_name = "byName"]`, 1),
		"a map as Java spells it": proto3 + `package p; message M { .p.N n = 1; repeated .p.M.ByNameEntry by_name = 2;
			message ByNameEntry { option map_entry = true; string key = 1; .p.N value = 2; } } message N {}`,
		"a descriptor":           inBase64(t, bare),
		"with relative names":    inBase64(t, relative),
		"in a file with CRLF":    inBase64(t, bare) + "\r\n",
		"without base64 padding": strings.TrimRight(inBase64(t, bare), "="),
	} {
		s := mustParse(t, text)
		equal(t, "the identity with "+name, s.Identity(), want.Identity())
		if !load(t, s).Messages().Get(0).Fields().Get(1).IsMap() {
			t.Errorf("%s loses its map: %s", name, s.Text())
		}
	}
}

func TestDifferentSchemasStayApart(t *testing.T) {
	t.Parallel()
	seen := map[string]string{}
	for _, text := range []string{
		"message M { int32 a = 1; }", "message M { int32 b = 1; }", "message M { optional int32 a = 1; }",
		`message M { int32 a = 1 [json_name = "b"]; }`, "message M { int32 a = 1 [deprecated = true]; }",
		"message M { int32 a = 1 [(x) = 1]; }", "message M { int32 a = 1 [(x) = 2]; }",
		"message M { int32 a = 1 [(x) = {a: 1}]; }", "message M { int32 a = 1 [deprecated = 7]; }",
		`message M { int32 a = 1 [(confluent.field_meta) = {doc: "a"}]; }`,
		`message M { int32 a = 1 [(confluent.field_meta) = {doc: "a", newer: 1}]; }`,
		"message A {} message B {}", "message B {} message A {}",
		"message M { map<bool, M> m = 1; message N {} }", "message M { message N {} map<bool, M> m = 1; }",
	} {
		s := mustParse(t, proto3+text)
		checkRoundTrips(t, s)
		load(t, s)
		key := s.LookupKey() + s.Variants().Positions
		if other, ok := seen[key]; ok {
			t.Errorf("%s is taken for %s", text, other)
		}
		seen[key] = text
	}
	a := mustParse(t, proto3+"message M { int32 a = 1; int32 b = 2; }")
	b := mustParse(t, proto3+"message M { int32 b = 2; int32 a = 1; }")
	if a.Identity() == b.Identity() || a.LookupKey() != b.LookupKey() {
		t.Error("the order of fields must count for the identity, and not for a lookup")
	}
}

func TestCommonImportsMayBeReferences(t *testing.T) {
	t.Parallel()
	const text = proto3 + `import "google/protobuf/type.proto"; import "google/protobuf/any.proto";
		import "confluent/meta.proto"; import "confluent/types/decimal.proto"; import "confluent/type/variant.proto";
		message M { google.protobuf.Any a = 1 [(confluent.field_meta).tags = "PII"]; google.protobuf.Type t = 2;
			confluent.type.Decimal d = 3; confluent.type.Variant v = 4; }`
	meta, err := metaFile()
	testutil.Must(t, err)
	descriptor := meta.Imports().Get(0).FileDescriptor
	anyFile, err := protoregistry.GlobalFiles.FindFileByPath("google/protobuf/any.proto")
	testutil.Must(t, err)
	var references []format.Reference
	for _, file := range []protoreflect.FileDescriptor{descriptor, anyFile, meta} {
		s := mustParse(t, inBase64(t, protodesc.ToFileDescriptorProto(file)), references...)
		checkRoundTrips(t, s, references...)
		references = append(references, format.Reference{Name: file.Path(), Text: s.Text()})
	}
	equal(t, "the identity", mustParse(t, text, references...).Identity(), mustParse(t, text).Identity())
}

func TestEveryLinkedFileIsPrintedAsItIs(t *testing.T) {
	t.Parallel()
	var files []protoreflect.FileDescriptor
	for file := range protoregistry.GlobalFiles.RangeFiles {
		if protofile.IsGoogleImport(file.Path()) {
			files = append(files, file)
		}
	}
	if len(files) < 30 {
		t.Fatalf("only %d files are linked", len(files))
	}
	for _, file := range files {
		want := protodesc.ToFileDescriptorProto(file)
		got := descriptorOf(t, mustParse(t, inBase64(t, want)))
		got.Name = want.Name
		if !proto.Equal(got, want) {
			t.Errorf("%s becomes\n%v\nwant\n%v", file.Path(), got, want)
		}
	}
}

// Clients encrypt the fields that have a tag, so the tag must reach them.
func TestTagsNeedNoImport(t *testing.T) {
	t.Parallel()
	s := mustParse(t, proto3+`message M { string s = 1 [(confluent.field_meta).tags = "PII"]; }`)
	options := descriptorOf(t, s).MessageType[0].Field[0].Options
	equal(t, "the option", string(options.ProtoReflect().GetUnknown()), "\x82\x44\x05\x1a\x03PII")
	equal(t, "the descriptor's identity", mustParse(t, formatted(t, s, "serialized")).Identity(), s.Identity())
}

func TestFormats(t *testing.T) {
	t.Parallel()
	s := mustParse(t, proto2+`import "opt.proto"; message M { extensions 5; extend M { optional bool x = 5; }
		optional bool b = 1 [(opt.limit) = 1, (confluent.field_meta).doc = "d", (unknown) = 2]; }`, optionsReference)
	equal(t, "an unknown format", formatted(t, s, "resolved"), s.Text())
	equal(t, "the text without extensions", formatted(t, s, "ignore_extensions"), `syntax = "proto2";

import "opt.proto";

message M {
  optional bool b = 1 [(confluent.field_meta) = { doc: "d" }];
}
`)
}

func TestStoredSchemasNeedNotBeValid(t *testing.T) {
	t.Parallel()
	for text, reason := range map[string]string{
		"enum A { NONE = 0; } enum B { NONE = 0; } message M { A a = 1; B b = 2; }": "already defined",
		"enum E { A = 1; }":                           "zero",
		"message M { int32 a_b = 1; int32 aB = 2; }":  "JSON name",
		"message M { reserved 1; int32 a = 1; }":      "reserved",
		"message M { int32 a = 1; string b = 1; }":    "same tag",
		"message M { required int32 a = 1; }":         "required",
		"message M { int32 a = 1 [default = true]; }": "default",
		`import "gone.proto"; message M {}`:           "not among its references",
	} {
		_, err := Parse(format.Input{Text: proto3 + text, New: true})
		if !strings.Contains(fmt.Sprint(err), reason) {
			t.Errorf("as a new schema, %s gives %v", text, err)
		}
		s, err := Parse(format.Input{Text: proto3 + text})
		testutil.Must(t, err)
		again, err := Parse(format.Input{Text: s.Identity()})
		testutil.Must(t, err)
		equal(t, "the identity", again.Identity(), s.Identity())
		mustParse(t, proto3+`import "old.proto";`, format.Reference{Name: "old.proto", Text: s.Text()})
	}
}

func TestInvalidSchemasGetTheReason(t *testing.T) {
	t.Parallel()
	changed := func(change func(*descriptorpb.FieldDescriptorProto)) string {
		file := generated(t, proto2+"message M { optional bytes a = 1; }")
		change(file.MessageType[0].Field[0])
		return inBase64(t, file)
	}
	type field = descriptorpb.FieldDescriptorProto
	cases := map[string]string{
		"invalid":                               "neither",
		"notproto":                              "neither",
		"not a schema":                          "syntax error",
		`{"type": "record"}`:                    "syntax error",
		proto3 + "\nmessage M { int32 a }":      ":2:",
		proto3 + "message M { N n = 1; }":       "unknown type N",
		proto3 + "message M { bool b = 0; }":    "greater than zero",
		proto3 + "message M {} message M {}":    "already defined",
		`syntax = "proto4";`:                    "proto3",
		`edition = "2099";`:                     "2023",
		proto3 + `import "` + "(schema)" + `";`: "cycle",
	}
	cases[changed(func(f *field) { f.Name = new("a = 1; optional bool b") })] = "invalid name"
	cases[changed(func(f *field) { f.DefaultValue = new(`", json_name = "b`) })] = "invalid default"
	cases[changed(func(f *field) { f.OneofIndex = new(int32(3)) })] = "oneof"
	cases[changed(func(f *field) { f.Type = nil })] = "no type"
	for text, reason := range cases {
		if _, err := Parse(format.Input{Text: text, New: true}); !strings.Contains(fmt.Sprint(err), reason) {
			t.Errorf("%s gives %v, want %q", text, err, reason)
		}
	}
}

func TestImportsAreNeverFetched(t *testing.T) {
	t.Parallel()
	const imported = proto3 + "message Secret {}"
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		t.Error("an import was fetched")
		fmt.Fprint(w, imported)
	}))
	defer server.Close()
	path := filepath.Join(t.TempDir(), "secret.proto")
	testutil.Must(t, os.WriteFile(path, []byte(imported), 0o600))
	for _, name := range []string{path, "file://" + path, server.URL + "/secret.proto"} {
		_, err := Parse(format.Input{Text: fmt.Sprintf("%s import %q; message M { Secret s = 1; }", proto3, name)})
		if !strings.Contains(fmt.Sprint(err), "is not among its references") {
			t.Errorf("the import of %s gives %v", name, err)
		}
	}
}

func TestImportForOptionsMayBeMissing(t *testing.T) {
	t.Parallel()
	s := mustParse(t, proto3+`import "buf/validate/validate.proto"; import public "google/protobuf/empty.proto";
		message M { string s = 1 [(buf.validate.field).string = { min_len: 1 }]; }`)
	checkRoundTrips(t, s)
	if imports := load(t, s).Imports(); imports.Len() != 1 || !imports.Get(0).IsPublic {
		t.Errorf("a client gets the imports %v", imports)
	}
}
