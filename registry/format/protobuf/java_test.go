package protobuf

import "testing"

// Square's Wire 5.4 fails on each of these, or reads another number or string.
var repairable = []string{
	proto3 + "message M { bool a = 1; /* a */ bool b = 2; }",
	proto3 + "message M { map<bool, M> a = 1; /* a */ // b\n }",
	proto3 + "message M { oneof o { bool a = 1;\t/* a\n b */ } }",
	proto3 + "message M {\r\n reserved 1; /* a */\r\n }",
	proto3 + "enum E { A = 0; /* a *//* b */\n }",
	proto3 + "message M {}\f",
	proto3 + "message M {} //",
	proto3 + "message M { bool a = 010; }",
	proto3 + "enum E { A = 0; B = -0x1; }",
	proto3 + "enum E { A = 0; B = - 1; }",
	proto3 + "message M { reserved 1 to 0x10; }",
	proto3 + "package a . b;",
	proto3 + "package p; message M { p\n  .M m = 1; }",
	proto3 + "message M { repeated.M m = 1; }",
	proto3 + "message map {} message M { map m = 1; }",
	proto2 + "message M { optional double d = 1 [default = 1e+30]; }",
	proto3 + "message M { bool a = 1 [(x) = { a < b: -1 [p.e]: 1e+3 s: 'a + b' > }]; }",
	proto3 + `message M { bool a = 1 [(confluent.field_meta) = { params [{ key: "a" }] }]; }`,
	proto3 + `message M { bool a = 1 [(confluent.field_meta).doc = "\u00e9"]; }`,
	proto3 + `message M { bool a = 1 [(confluent.field_meta).doc = "\303\251"]; }`,
}

// It also fails on these, however they are written.
var unreadable = []string{
	edition + "message M {}",
	proto2 + "message M { optional group G = 1 [deprecated = true] {} }",
	proto2 + "message M { optional group G = 1 { optional group H = 2 {} } }",
	proto3 + "option (a).b.(c) = 1;",
	proto3 + "option (a) = { [type.googleapis.com/M] {} };",
}

// It reads these.
var readable = []string{
	proto3 + "/* a */ message M { /* b */ bool a /* c */ = 0x10; /* d */ \n /* e */ /* f */ bool b = 2; // g /* h */ i\r\n }",
	proto3 + "option java_package = 'a+b' \"\\\\u\"; /* a */ option (a).(b).c = -1.5e-3; enum E { A = 0; B = -1; } // end",
	proto2 + `package p; message M { optional .p.M m = 1; optional bytes b = 2 [default = "\377"]; reserved 0x5 to 9;
		optional group G = 3 { map<bool,.p.M> m = 1; } }`,
}

func TestTextsThatJavaCannotReadAreRespelled(t *testing.T) {
	t.Parallel()
	for _, text := range repairable {
		s := mustParse(t, text)
		if s.Variants().Respelled == "" {
			t.Errorf("%q stays as it is", text)
			continue
		}
		again := mustParse(t, s.Variants().Respelled)
		equal(t, "the flaw of "+again.Text(), again.Variants().Unreadable+again.Variants().Respelled, "")
		equal(t, "the content of "+again.Text(), again.Variants().Content, s.Variants().Content)
	}
	for _, text := range unreadable {
		s := mustParse(t, text)
		if respelled := s.Variants().Respelled; respelled != "" {
			s = mustParse(t, respelled)
		}
		if s.Variants().Unreadable == "" {
			t.Errorf("%q counts as readable", text)
		}
	}
	for _, text := range readable {
		variants := mustParse(t, text).Variants()
		equal(t, "the flaw of "+text, variants.Unreadable+variants.Respelled, "")
	}
}
