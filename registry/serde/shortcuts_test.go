package serde

import (
	"bytes"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/sr"

	"kaas/internal/jsontree"
	"kaas/internal/testkit/testutil"
)

const shortcutFields = `
	import "google/protobuf/timestamp.proto"; import "google/protobuf/struct.proto";
	import "google/protobuf/wrappers.proto"; import "confluent/type/decimal.proto";
	message M {
		oneof late { string a = 30; M b = 1; } oneof early { int32 c = 3; bool d = 2; }
		? int32 e = 29; ? sint32 f = 5; ? uint32 g = 6; ? fixed32 h = 7; ? sfixed32 i = 8; ? int64 j = 9;
		? sint64 k = 10; ? uint64 l = 11; ? fixed64 m = 12; ? sfixed64 n = 13; ? float o = 14; ? double p = 15;
		? bytes q = 16; ? string long_name = 17; ? E r = 18; optional bool s = 19; ? N t = 20;
		repeated sint64 u = 21; repeated string v = 22; repeated M w = 23; repeated E x = 24;
		map<string, M> y = 25; map<string, double> z = 26; map<int32, bool> aa = 27;
		? google.protobuf.Timestamp ab = 31; ? google.protobuf.Value ac = 32; ? google.protobuf.NullValue ad = 33;
		? google.protobuf.Int64Value ae = 34; ? confluent.type.Decimal af = 35;
	}
	enum E { A = 0; B = 1; C = -1; }`

func TestProtobufShortcutsAgreeWithTheLibrary(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel()
	g := &generator{Rand: testutil.Rand(t)}
	names := strings.Fields(`a b c d e f g h i j k l m n o p q long_name longName r s t u v w x y z aa ab ac ad ae af no`)
	scalars := strings.Fields(`null true false 0 -0 1 -1 7 1.0 2.5 1e3 1e-7 1e21 16777217 2147483648 4294967296
		-2147483649 9223372036854775808 "" "0" "-7" "+7" "07" "1.5" "NaN" "A" "B" "C" "YQ==" "YQ" "-_-_" "YQ\n=="
		"\u007f" "\u0001\n\"é" "2026-01-31T12:00:00.5Z" [] {} "` + strings.Repeat("long", 40) + `"`)
	var object, value func(depth int) string
	object = func(depth int) string {
		var members []string
		for _, i := range g.Perm(len(names))[:1+g.IntN(2)] {
			members = append(members, `"`+names[i]+`":`+value(depth-1))
		}
		return "{" + strings.Join(members, ",") + "}"
	}
	value = func(depth int) string {
		switch choice := g.IntN(8); {
		case depth > 0 && choice == 0:
			return object(depth)
		case depth > 0 && choice == 1:
			return "[" + value(depth-1) + "," + value(depth-1) + "]"
		}
		return pick(g, scalars...)
	}
	for _, text := range []string{
		`syntax = "proto3";` + strings.ReplaceAll(shortcutFields, "?", "") + `message N { int32 e = 1; }`,
		`syntax = "proto2";` + strings.ReplaceAll(shortcutFields, "?", "optional") + `message N { required int32 e = 1; }`,
	} {
		c := converterOf(t, sr.TypeProtobuf, text)
		codec := c.codec.(*protobufCodec)
		m := codec.file.Messages().Get(0)
		var previous []byte
		for i := 0; i < 20_000 && !t.Failed(); i++ {
			input := object(3)
			v, err := jsontree.Parse([]byte(input))
			testutil.Must(t, err)
			payload, err := codec.marshal(nil, m, v)
			if err != nil {
				c.refuses(input, err.Error())
				continue
			}
			c.stores(input, "\x00"+string(payload))
			damaged := append(bytes.Clone(payload), 0)
			damaged[g.IntN(len(damaged))] = byte(g.Uint32())
			for _, data := range [][]byte{payload, append(previous, payload...), damaged[:len(payload)]} {
				got, ok := codec.printUsual(m, data)
				if !ok {
					continue
				}
				message, err := codec.unmarshal(codec.typesAt([]int64{0}), data)
				testutil.Must(t, err)
				want, err := codec.toJSON(message, codec.budgetFor(data))
				if err != nil || !bytes.Equal(got, want) || codec.findUnknown(message) != nil {
					t.Errorf("%x is printed as %s, want %s, %v", data, got, want, err)
				}
			}
			previous = payload
		}
	}
}

func TestUsualRecordsTakeFewAllocations(t *testing.T) {
	const input = `{"id":7,"amount":1.5,"note":"x","tags":["a","b"]}`
	for format, text := range map[sr.SchemaType]string{
		sr.TypeAvro: `{"type":"record","name":"R","fields":[{"name":"id","type":"long"},{"name":"amount","type":"double"},
			{"name":"note","type":["null","string"]},{"name":"tags","type":{"type":"array","items":"string"}},
			{"name":"more","type":"int","default":0}]}`,
		sr.TypeProtobuf: `syntax = "proto3";
			message R { int64 id = 1; double amount = 2; optional string note = 3; repeated string tags = 4; }`,
		sr.TypeJSON: `{"required":["id"],"properties":{"id":{"type":"integer","minimum":0},
			"note":{"oneOf":[{"type":"null"},{"type":"string"}]},"tags":{"items":{"type":"string"}}}}`,
	} {
		c := converterOf(t, format, text)
		var payload []byte
		line := []byte(input)
		encoding := testing.AllocsPerRun(10, func() { payload, _ = c.appendPayload(payload[:0], line) })
		decoding := testing.AllocsPerRun(10, func() {
			_, err := c.codec.decode(payload)
			testutil.Must(t, err)
		})
		if encoding > 3 || decoding > 10 {
			t.Errorf("%v: %.0f allocations to encode, and %.0f to decode", format, encoding, decoding)
		}
	}
}
