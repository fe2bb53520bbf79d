package protocheck

import (
	"math"
	"math/rand/v2"
	"strings"
	"testing"

	"google.golang.org/genproto/googleapis/type/postaladdress"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/dynamicpb"

	"kaas/registry/format"
)

type shape struct {
	name, schema string
	value        func(*rand.Rand) string
	// generated makes a generated type with the same fields, if the module has one.
	generated func() proto.Message
}

func word(r *rand.Rand, number protowire.Number, letter string, least, most int) string {
	return delimited(number, strings.Repeat(letter, least+r.IntN(most-least+1)))
}

func items(count int, item func() string) string {
	var encoded strings.Builder
	for range count {
		encoded.WriteString(item())
	}
	return encoded.String()
}

const orderType = `message Order { int64 id = 1; string key = 2; string customer = 3; string email = 4; int32 count = 5;
	double amount = 6; bool paid = 7; E state = 8; int64 at = 9; string note = 10; string address = 11; string source = 12; }
	enum E { A = 0; B = 1; }`

// order has about 200 bytes.
func order(r *rand.Rand) string {
	note := ""
	if r.IntN(4) > 0 {
		note = word(r, 10, "n", 10, 30)
	}
	return integer(1, r.Uint64N(1e9)) + word(r, 2, "i", 36, 36) + word(r, 3, "c", 8, 24) + word(r, 4, "e", 16, 32) +
		integer(5, r.Uint64N(200)) + tag(6, protowire.Fixed64Type) + "12345678" + integer(7, 1) + integer(8, 1) +
		integer(9, 18e11+r.Uint64N(1e9)) + note + word(r, 11, "a", 35, 55) + word(r, 12, "s", 20, 35)
}

var shapes = []shape{
	{name: "key", schema: proto3 + "message K { int64 id = 1; string region = 2; }",
		value: func(r *rand.Rand) string { return integer(1, r.Uint64N(1e9)) + word(r, 2, "k", 2, 6) }},
	{name: "order", schema: proto3 + orderType, value: order},
	{name: "address", schema: proto3 + "message A { int32 revision = 1;" + strings.Replace(numbered(8, "string f%[1]d = %[1]d;"), "string f1 = 1;", "", 1) +
		"repeated string lines = 9; repeated string recipients = 10; string organization = 11; }",
		value: func(r *rand.Rand) string {
			return word(r, 2, "r", 2, 2) + word(r, 3, "l", 5, 5) + word(r, 4, "p", 5, 9) + word(r, 6, "a", 8, 20) + word(r, 7, "c", 8, 20) +
				word(r, 8, "s", 8, 20) + items(2, func() string { return word(r, 9, "l", 20, 40) }) + word(r, 10, "r", 20, 40) + word(r, 11, "o", 20, 40)
		},
		generated: func() proto.Message { return new(postaladdress.PostalAddress) }},
	{name: "nested", schema: proto2 + `message N { required string id = 1; repeated I items = 2; map<string, string> tags = 3; }
		message I { required string product = 1; required int32 count = 2; optional int64 price = 3; }`,
		value: func(r *rand.Rand) string {
			return word(r, 1, "i", 36, 36) +
				items(3+r.IntN(3), func() string { return delimited(2, word(r, 1, "p", 8, 20)+integer(2, 3)+integer(3, r.Uint64N(1e5))) }) +
				items(2, func() string { return delimited(3, word(r, 1, "k", 4, 10)+word(r, 2, "v", 10, 30)) })
		}},
	{name: "orders", schema: proto3 + "message L { repeated Order orders = 1; }" + orderType,
		value: func(r *rand.Rand) string { return items(100, func() string { return delimited(1, order(r)) }) }},
	{name: "numbers", schema: proto3 + "message L { repeated int64 n = 1; }",
		value: func(r *rand.Rand) string {
			return delimited(1, items(1000, func() string { return varint(r.Uint64N(1e7)) }))
		}},
	{name: "ascii", schema: proto3 + "message T { string text = 1; }",
		value: func(r *rand.Rand) string { return word(r, 1, "t", 4000, 5000) }},
}

func selectAndCheck(c format.Checker, payload []byte) error {
	recordType, value, err := c.Select(payload)
	if err == nil {
		_, err = recordType.Check(value, math.MaxInt)
	}
	return err
}

func BenchmarkProtobuf(b *testing.B) {
	for _, s := range shapes {
		// The records differ in their lengths and fields, so that the processor cannot learn one.
		random := rand.New(rand.NewPCG(1, 2))
		var payloads [256][]byte
		for i := range payloads {
			payloads[i] = []byte("\x00" + s.value(random))
		}
		run := func(name string, read func([]byte) error) {
			b.Run(s.name+"/"+name, func(b *testing.B) {
				b.ReportAllocs()
				size := 0
				for i := 0; b.Loop(); i++ {
					payload := payloads[uint8(i)]
					size += len(payload)
					if err := read(payload); err != nil {
						b.Fatal(err)
					}
				}
				b.ReportMetric(float64(size)/float64(b.N), "bytes")
			})
		}
		p := pairOf(b, s.schema)
		run("check", func(payload []byte) error { return selectAndCheck(p.checker, payload) })
		run("dynamicpb", func(payload []byte) error { return proto.Unmarshal(payload[1:], dynamicpb.NewMessage(p.descriptor)) })
		if s.generated != nil {
			run("generated", func(payload []byte) error { return proto.Unmarshal(payload[1:], s.generated()) })
		}
	}
}
