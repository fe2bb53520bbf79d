package serde

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/sr"

	"kaas/internal/testkit/testutil"
)

const importAny = `import "google/protobuf/any.proto"; `

func proto3Of(t *testing.T, text string) converter {
	t.Helper()
	return converterOf(t, sr.TypeProtobuf, `syntax = "proto3"; `+text)
}

// Each row is a schema, the contents of its field v, and their JSON.
func TestProtobufAsRegistriesHoldIt(t *testing.T) {
	t.Parallel()
	const envelope = importAny + "message M { google.protobuf.Any v = 1; }"
	const entry = "{ option map_entry = true; string key = 1; int32 value = 2; }"
	unknown := delimited(1, "x/Paid") + delimited(2, "\x08\x05")
	for _, row := range [][3]string{
		{`import "google/type/money.proto"; message M { google.type.Money v = 1; }`, "\x10\x07", `{"currency_code":"","units":"7","nanos":0}`},
		{`import "google/type/interval.proto"; message M { google.type.Interval v = 1; }`, delimited(1, ""), `{"start_time":"1970-01-01T00:00:00Z"}`},
		{`import "confluent/type/decimal.proto"; message M { confluent.type.Decimal v = 1; }`, delimited(1, "09") + "\x10\x05\x18\x02", `123.45`},
		{`message M { string v = 1 [(confluent.field_meta) = {params: [{key: "a", value: "b"}]}]; }`, "a", `"a"`},
		{`import "buf/validate/validate.proto"; option php_generic_services = false;
			message M { option (a).b = 1; string v = 1 [(buf.validate.field).required = true, json_name = "w"]; }`, "a", `"a"`},
		{"package p; message M { repeated VEntry v = 1; message VEntry " + entry + "}", "\x0a\x01k\x10\x01", `{"k":1}`},
		{"message M { repeated Pair v = 1; } message Pair " + entry, "\x0a\x01k\x10\x01", `[{"key":"k","value":1}]`},
		{envelope, "", `{}`},
		{envelope, unknown, `{"@type":"x/Paid","valueBase64":"CAU="}`},
		{envelope, delimited(1, "x/M") + delimited(2, delimited(1, unknown)), `{"@type":"x/M","v":{"@type":"x/Paid","valueBase64":"CAU="}}`},
		{envelope, delimited(1, "x/google.protobuf.Duration") + delimited(2, "\x08\x05"), `{"@type":"x/google.protobuf.Duration","value":"5s"}`},
	} {
		c, payload, json := proto3Of(t, row[0]), "\x00"+delimited(1, row[1]), `{"v":`+row[2]+`}`
		testutil.Must(t, c.shows(payload, json).Hidden())
		c.stores(json, payload)
	}
}

func TestCommonImportsHaveTheirTypes(t *testing.T) {
	t.Parallel()
	var imports, fields string
	for i, pair := range strings.Fields(`calendar_period:CalendarPeriod color:Color date:Date datetime:DateTime dayofweek:DayOfWeek
		decimal:Decimal expr:Expr fraction:Fraction interval:Interval latlng:LatLng localized_text:LocalizedText money:Money
		month:Month phone_number:PhoneNumber postal_address:PostalAddress quaternion:Quaternion timeofday:TimeOfDay`) {
		file, name, _ := strings.Cut(pair, ":")
		imports += `import "google/type/` + file + `.proto";`
		fields += fmt.Sprintf("optional google.type.%s %s = %d;", name, file, i+1)
	}
	proto3Of(t, imports+"message M {"+fields+"}").shows("\x00\x68\x01", `{"month":"JANUARY"}`)

	_, err := compileProtobuf(&bundle{root: sr.Schema{Schema: `syntax = "proto3"; import "a.proto"; message M { A a = 1; }`}})
	if !strings.Contains(fmt.Sprint(err), `"a.proto" is not among its references`) {
		t.Errorf("a missing import gives %v", err)
	}
}

func TestMessageIndexesOfEachSerializer(t *testing.T) {
	t.Parallel()
	const nested = "message A { string a = 1; } message B { int32 b = 1; } } message N { message B {} }"
	c := proto3Of(t, "message M { map<string, string> tags = 1; "+nested)
	c.shows("\x04\x00\x00\x0a\x01x", `{"a":"x"}`) // Java
	c.shows("\x04\x00\x02\x08\x07", `{"b":7}`)
	c.shows("\x04\x00\x02\x0a\x01x", `{"a":"x"}`) // from a descriptor
	c.shows("\x04\x00\x04\x08\x07", `{"b":7}`)
	c.shows("\x01\x01", `{}`) // without zigzag
	if _, err := c.codec.encoder("B"); !strings.Contains(fmt.Sprint(err), "M.B or N.B") {
		t.Errorf("an ambiguous name gives %v", err)
	}
	speltOut := proto3Of(t, `message M { repeated TagsEntry tags = 1;
		message TagsEntry { option map_entry = true; string key = 1; string value = 2; }`+nested)
	for index, c := range map[string]converter{"\x04\x00\x00": c, "\x04\x00\x02": speltOut} {
		var err error
		c.Encoder, err = c.codec.encoder("A")
		testutil.Must(t, err)
		c.stores(`{}`, index)
		c.shows(index, `{"a":""}`)
	}
}

func TestProtobufRefusesWhatItWouldChange(t *testing.T) {
	t.Parallel()
	c := converterOf(t, sr.TypeProtobuf, `syntax = "proto2"; import "google/protobuf/struct.proto";`+importAny+`enum E { A = 0; }
		message M { optional int32 a_b = 1; repeated float f = 2; optional E e = 3; optional google.protobuf.Struct s = 4;
			optional google.protobuf.Any any = 5; oneof o { bool x = 6; bool y = 7; } }`)
	for json, reason := range map[string]string{
		`{"emial":1}`:                          "emial",
		`{"a_b":1,"aB":2}`:                     "duplicate",
		`{"a_b":2147483648}`:                   "2147483648",
		`{"aB":"1,000"}`:                       "not a number",
		`{"f":[16777217]}`:                     "would become",
		`{"f":["1e-50"]}`:                      "out of range",
		`{"f":["1,5"]}`:                        "not a number",
		`{"e":7}`:                              "not a value of E",
		`{"s":{"id":[9007199254740993]}}`:      "would become",
		`{"any":{"@type":"x/Misspelt","e":0}}`: "unknown field",
		`{"x":true,"y":true}`:                  "oneof",
	} {
		c.refuses(json, reason)
	}
}

func TestProtobufNamesAndTimesAreStoredAsTyped(t *testing.T) {
	t.Parallel()
	c := proto3Of(t, `import "google/protobuf/timestamp.proto"; message M {
		int32 a = 1 [json_name = "b"]; int32 b = 2 [json_name = "c"]; google.protobuf.Timestamp at = 3; }`)
	c.stores(`{"a":1,"b":2}`, "\x00\x08\x01\x10\x02")
	c.stores(`{"b":2}`, "\x00\x10\x02")
	c.refuses(`{"at":"2026-01-01T00:00:00,1234567891Z"}`, "has a comma")
}

func TestProtobufTreeHasTheTypesOfTheSchema(t *testing.T) {
	t.Parallel()
	c := proto3Of(t, importAny+"message M { google.protobuf.Any v = 1; } message P { int64 id = 1; float f = 2; double d = 3; }")
	got := c.shows("\x00"+delimited(1, delimited(1, "x/P")+delimited(2, "\x08\x2a\x15\x85\xeb\x9f\x41\x19"+five)),
		`{"v":{"@type":"x/P","id":"42","f":19.99,"d":5}}`).Tree()
	if want := map[string]any{"@type": "x/P", "id": int64(42), "f": 19.99, "d": 5.0}; !reflect.DeepEqual(got, map[string]any{"v": want}) {
		t.Errorf("the tree is %#v", got)
	}
}
