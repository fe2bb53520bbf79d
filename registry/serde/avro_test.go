package serde

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/sr"

	"kaas/internal/testkit/testutil"
	"kaas/registry/format"
)

// converter is a schema without a registry. Its payloads have no id.
type converter struct {
	t     *testing.T
	text  string
	codec codec
	*Encoder
}

func converterOf(t *testing.T, format sr.SchemaType, text string, references ...format.Reference) converter {
	t.Helper()
	c, err := (&bundle{root: sr.Schema{Schema: text, Type: format}, references: references}).compile()
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	encoder, err := c.encoder("")
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return converter{t, text, c, encoder}
}

func (c converter) shows(payload, want string) Decoded {
	c.t.Helper()
	decoded, err := c.codec.decode([]byte(payload))
	if err != nil || string(decoded.JSON) != want {
		c.t.Errorf("%s shows %q as %s, %v; want %s", c.text, payload, decoded.JSON, err, want)
	}
	return decoded
}

func (c converter) stores(json, want string) {
	c.t.Helper()
	if got, err := c.appendPayload(nil, []byte(json)); err != nil || string(got) != want {
		c.t.Errorf("%s stores %s as %q, %v; want %q", c.text, json, got, err, want)
	}
}

func (c converter) refuses(json, reason string) {
	c.t.Helper()
	if got, err := c.appendPayload(nil, []byte(json)); err == nil || !strings.Contains(err.Error(), reason) {
		c.t.Errorf("%.300s stores %.300s as %q, %v; want the error %q", c.text, json, got, err, reason)
	}
}

func sized(data string) string { return long(int64(len(data))) + data }

func logical(underlying, name string) string {
	return fmt.Sprintf(`{"type":%q,"logicalType":%q}`, underlying, name)
}

func unionOf(branches ...string) string { return "[" + strings.Join(branches, ",") + "]" }

const (
	price        = `{"type":"bytes","logicalType":"decimal","precision":5,"scale":2}`
	durationType = `{"type":"fixed","name":"D","size":12,"logicalType":"duration"}`
	stringMap    = `{"type":"map","values":"string"}`
	five         = "\x00\x00\x00\x00\x00\x00\x14\x40"
)

var twins = unionOf(recordOf("x.A", `"int"`), recordOf("x.B", `"int"`))

// Each row is a type, its bytes, how they are shown, and other ways to type them.
func TestAvroValuesInBothDirections(t *testing.T) {
	t.Parallel()
	const connectDecimal = `{"type":"bytes","connect.name":"org.apache.kafka.connect.data.Decimal","connect.parameters":{"scale":"%d"}}`
	for _, row := range [][]string{
		{price, sized("09"), `123.45`, `"123.45"`, `1.23450e2`},
		{price, sized("\xfb"), `-0.05`},
		{price, sized("\x00\x80"), `1.28`},
		{price, sized("\x80"), `-1.28`},
		{price, sized("\x00"), `0.00`, `0`},
		{`{"type":"fixed","name":"F","size":3,"logicalType":"decimal","precision":6}`, "\xff\xff\xfe", `-2`},
		{`{"type":"bytes","logicalType":"decimal","precision":1,"scale":2}`, sized("09"), `"09"`},
		{fmt.Sprintf(connectDecimal, 2), sized("09"), `123.45`},
		{fmt.Sprintf(connectDecimal, -2), sized("09"), `1234500`},
		{`{"type":"record","name":"` + variableScaleName + `","fields":[{"name":"scale","type":"int"},{"name":"value","type":"bytes"}]}`,
			long(3) + sized("09"), `12.345`},
		{logical("bytes", "big-decimal"), sized(sized("\x0a") + long(1)), `1.0`},
		{logical("bytes", "big-decimal"), sized(sized("\x0a") + long(-2)), `10e2`},
		{logical("int", "date"), long(-1), `"1969-12-31"`, `-1`},
		{logical("long", "date"), long(1), `1`},
		{logical("int", "time-millis"), long(3_600_500), `"01:00:00.500"`, `"01:00:00.5"`},
		{logical("long", "time-micros"), long(1), `"00:00:00.000001"`},
		{logical("long", "timestamp-millis"), long(-1), `"1969-12-31T23:59:59.999Z"`, `"1970-01-01 00:59:59.999000+01:00"`},
		{logical("long", "timestamp-millis"), long(1<<63 - 1), `9223372036854775807`},
		{logical("long", "timestamp-nanos"), long(-1 << 63), `"1677-09-21T00:12:43.145224192Z"`},
		{logical("long", "local-timestamp-micros"), long(1e6), `"1970-01-01T00:00:01.000000"`, `"1970-01-01T00:00:01"`},
		{`{"type":"int","connect.name":"io.debezium.time.Date"}`, long(31), `"1970-02-01"`},
		{`{"type":"long","connect.name":"io.debezium.time.MicroTime"}`, long(-5), `-5`},
		{`{"type":"fixed","name":"U","size":16,"logicalType":"uuid"}`, "0123456789abcdef", `"30313233-3435-3637-3839-616263646566"`},
		{durationType, "\x01\x00\x00\x00\x02\x00\x00\x00\xff\xff\xff\xff", `{"months":1,"days":2,"milliseconds":4294967295}`},
		{`"long"`, long(1000), `1000`, `1e3`, `1000.0`},
		{`"double"`, "\x3d\x0a\xd7\xe3\x87\xd6\x32\x41", `1234567.89`},
		{`"float"`, "\x00\x00\xc0\x7f", `"NaN"`},
		{`"string"`, sized("😀"), `"😀"`, `"\ud83d\ude00"`},
		{`["null","string"]`, "\x02\x02a", `"a"`, `{"string":"a"}`},
		{`["int","long"]`, "\x02\x0a", `{"long":5}`},
		{`["int","long"]`, "\x02" + long(1<<31), `2147483648`},
		{`["double","long"]`, "\x02\x0a", `5`},
		{`["long","double"]`, "\x02" + five, `5.0`},
		{`["float","double"]`, "\x02\x9a\x99\x99\x99\x99\x99\xb9\x3f", `0.1`},
		{`["bytes","string"]`, "\x02" + sized("é"), `"é"`},
		{unionOf(price, `"string"`), "\x02" + sized("9.99"), `"9.99"`},
		{unionOf(stringMap, `"string"`), "\x00\x02" + sized("string") + "\x02a\x00", `{"map":{"string":"a"}}`},
		{unionOf(`"null"`, stringMap), "\x02\x02" + sized("map") + "\x02a\x00", `{"map":"a"}`},
		{unionOf(stringMap, recordOf("A", `"string"`)), "\x02\x02a", `{"f0":"a"}`},
		{unionOf(recordOf("A", `"int"`), recordOf("B", `"string"`)), "\x02\x02a", `{"f0":"a"}`},
		{unionOf(recordOf("A", `"int"`, `"int","default":0`), recordOf("B", `"int"`)), "\x02\x02", `{"f0":1}`},
		{twins, "\x02\x02", `{"x.B":{"f0":1}}`, `{"B":{"f0":1}}`},
		{recordOf("a-b.D", price+`,"default":"09"`, `["null","long"],"default":9007199254740993`),
			sized("09") + "\x02" + long(1<<53+1), `{"f0":123.45,"f1":9007199254740993}`, `{}`},
	} {
		c := converterOf(t, sr.TypeAvro, recordOf("R", row[0]))
		c.shows(row[1], `{"f0":`+row[2]+`}`)
		for _, typed := range row[2:] {
			c.stores(`{"f0":`+typed+`}`, row[1])
		}
	}
}

func TestAvroRefusesWhatItWouldChange(t *testing.T) {
	t.Parallel()
	millis := logical("long", "timestamp-millis")
	for _, row := range [][3]string{
		{price, `9.999`, "rounded"},
		{price, `1000`, "too large"},
		{price, `"09"`, "not a number"},
		{price, `1e999999999`, "digits"},
		{`"int"`, `2147483648`, "out of range"},
		{`"long"`, `1e19`, "out of range"},
		{`"long"`, `1.5`, "whole"},
		{`"long"`, `"1"`, "expected long"},
		{`"long"`, `1 2`, "after top-level"},
		{`"double"`, `null`, "expected double"},
		{`"double"`, `9007199254740993`, "would become 9007199254740992"},
		{`"float"`, `1e39`, "out of range"},
		{`"float"`, `1e-50`, "out of range"},
		{`"bytes"`, `"€"`, "not a byte"},
		{`"string"`, `"\ud83d"`, "half"},
		{`"string"`, "\"\xff\"", "UTF-8"},
		{`{"type":"fixed","name":"F","size":2}`, `"a"`, "has 1 bytes"},
		{`{"type":"enum","name":"E","symbols":["A"],"default":"A"}`, `"B"`, "not a symbol"},
		{logical("string", "uuid"), `"7"`, "not a UUID"},
		{logical("int", "date"), `"2026-02-30"`, "not a valid"},
		{logical("int", "date"), `"2026-02-01T10:00:00Z"`, "not a valid"},
		{logical("int", "time-millis"), `86400000`, "out of range"},
		{millis, `"2026-01-01T00:00:00"`, "not a valid"},
		{millis, `"2026-01-01T00:00:00.0000000001Z"`, "rounded"},
		{logical("long", "local-timestamp-millis"), `"2026-01-01T00:00:00+02:00"`, "not a valid"},
		{logical("long", "timestamp-nanos"), `"2300-01-01T00:00:00Z"`, "out of range"},
		{durationType, `{"months":-1,"days":0,"milliseconds":0}`, "months: -1"},
		{stringMap, `{"a":"1","\u0061":"2"}`, `"a" is given twice`},
		{recordOf("R", `"int"`), `{}`, `"f0" of R is missing`},
		{recordOf("R", arrayOf(unionOf(`"null"`, recordOf("S")))), `{"f0":[null,{"emial":1}]}`, `f0.1: S has no field "emial"`},
		{unionOf(recordOf("A"), recordOf("B", `"int"`)), `{"f0":1,"emial":1}`, `B has no field "emial"`},
		{twins, `{"f0":1}`, "fits both x.A and x.B"},
		{`["null","int"]`, `"a"`, "expected null or int"},
		{recordOf("R", `"R","default":{}`), `{}`, deep},
		{recordOf("A", `["null","A",`+recordOf("B", `["null","A","B"]`)+`]`),
			strings.Repeat(`{"f0":`, 90) + "7" + strings.Repeat("}", 90), "got 7"},
	} {
		converterOf(t, sr.TypeAvro, row[0]).refuses(row[1], row[2])
	}
}

func TestAvroTreeHasTheTypesOfTheSchema(t *testing.T) {
	t.Parallel()
	c := converterOf(t, sr.TypeAvro, recordOf("R", `"double"`, price, arrayOf(`["int","long"]`), twins, stringMap))
	got := c.shows(five+sized("09")+"\x02\x02\x0a\x00"+"\x02\x02"+"\x02\x02k\x02v\x00",
		`{"f0":5,"f1":123.45,"f2":[{"long":5}],"f3":{"x.B":{"f0":1}},"f4":{"k":"v"}}`).Tree()
	type object = map[string]any
	want := object{"f0": 5.0, "f1": 123.45, "f2": []any{int64(5)},
		"f3": object{"f0": int64(1), "x.B": object{"f0": int64(1)}}, "f4": object{"k": "v"}}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("the tree is %#v", got)
	}
}

func TestLargeAvroValueGetsNoNeedlessWrappers(t *testing.T) {
	t.Parallel()
	const count = 20_000
	c := converterOf(t, sr.TypeAvro, arrayOf(`["null","long","double","string"]`))
	decoded, err := c.codec.decode([]byte(long(count) + strings.Repeat("\x06\x02a", count) + "\x00"))
	testutil.Must(t, err)
	if wrappers := strings.Count(string(decoded.JSON), "{"); wrappers > 0 {
		t.Errorf("%d wrappers", wrappers)
	}
}
