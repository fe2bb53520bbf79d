package serde

import (
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"math"
	"math/big"
	"strings"
	"testing"

	"github.com/google/jsonschema-go/jsonschema"
	"github.com/twmb/franz-go/pkg/sr"
	"google.golang.org/protobuf/encoding/protowire"

	"kaas/internal/jsontree"
	"kaas/internal/testkit/testutil"
)

// protobufSample is a type, and a source of values with their encoding. It follows the wire format's
// specification, since the product already uses the one library that Go has.
type protobufSample struct {
	name, declaration string
	wireType          protowire.Type
	value             func() (encoded string, meaning any)
}

func uvarint(n uint64) string { return string(binary.AppendUvarint(nil, n)) }

func (s protobufSample) field(number int) (string, any) {
	encoded, meaning := s.value()
	if s.wireType == protowire.BytesType {
		encoded = uvarint(uint64(len(encoded))) + encoded
	}
	return uvarint(uint64(number)<<3|uint64(s.wireType)) + encoded, meaning
}

func (g *generator) protobufScalar() protobufSample {
	integer := func(name string, bits int, encode func(int64) (string, any)) protobufSample {
		return protobufSample{name, "", protowire.VarintType, func() (string, any) { return encode(g.integer(bits)) }}
	}
	signed := func(n int64) (string, any) { return uvarint(uint64(n)), n }
	return pick(g, integer("int32", 32, signed), integer("int64", 64, signed),
		integer("sint64", 64, func(n int64) (string, any) { return long(n), n }),
		integer("uint64", 64, func(n int64) (string, any) { return uvarint(uint64(n)), uint64(n) }),
		integer("bool", 1, func(n int64) (string, any) { return uvarint(uint64(-n)), n != 0 }),
		integer("E", 2, func(n int64) (string, any) { return uvarint(uint64(n + 2)), []any{"A", "B", 2, 3}[n+2] }),
		protobufSample{"float", "", protowire.Fixed32Type, func() (string, any) {
			data := g.float32Bytes()
			return data, math.Float32frombits(binary.LittleEndian.Uint32([]byte(data)))
		}},
		protobufSample{"double", "", protowire.Fixed64Type, func() (string, any) {
			f := g.float()
			if math.IsNaN(f) {
				f = math.NaN() // JSON has one NaN, and the library writes Go's
			}
			return string(binary.LittleEndian.AppendUint64(nil, math.Float64bits(f))), f
		}},
		protobufSample{"string", "", protowire.BytesType, func() (string, any) {
			text := g.text()
			return text, text
		}},
		protobufSample{"bytes", "", protowire.BytesType, func() (string, any) {
			data := g.bytes(g.IntN(5))
			return data, base64.StdEncoding.EncodeToString([]byte(data))
		}},
		protobufSample{confluentDecimal, "", protowire.BytesType, func() (string, any) {
			cents := pick[int64](g, 1, -1) * (1000 + g.Int64N(9000))
			return delimited(1, string([]byte{byte(cents >> 8), byte(cents)})) + "\x10\x04\x18\x02", big.NewRat(cents, 100)
		}})
}

func (g *generator) protobufMessage(depth int) protobufSample {
	const single, list, dictionary = "optional %s f%d = %[2]d;", "repeated %s f%d = %[2]d [packed = false];", "map<string, %s> f%d = %[2]d;"
	name, body := g.name(), ""
	types := make([]protobufSample, 1+g.IntN(4))
	shapes := make([]string, len(types))
	for i := range types {
		types[i] = g.protobufScalar()
		if depth > 0 && g.IntN(3) == 0 {
			types[i] = g.protobufMessage(depth - 1)
		}
		shapes[i] = pick(g, single, list, dictionary)
		body += types[i].declaration + fmt.Sprintf(shapes[i], types[i].name, i+1)
	}
	return protobufSample{name, "message " + name + "{" + body + "}", protowire.BytesType, func() (payload string, _ any) {
		fields := map[string]any{}
		for i, t := range types {
			encoded, meaning := t.field(i + 1)
			switch shapes[i] {
			case list:
				more, second := t.field(i + 1)
				encoded, meaning = encoded+more, []any{meaning, second}
			case dictionary:
				key := g.text()
				entry, value := t.field(2)
				encoded, meaning = delimited(protowire.Number(i+1), delimited(1, key)+entry), map[string]any{key: value}
			}
			payload += encoded
			fields[fmt.Sprint("f", i+1)] = meaning
		}
		return payload, fields
	}}
}

func TestGeneratedProtobufIsStoredAsPrinted(t *testing.T) {
	t.Parallel()
	g := &generator{Rand: testutil.Rand(t)}
	for i := 0; i < 150 && !t.Failed(); i++ {
		sample := g.protobufMessage(3)
		c := proto3Of(t, `import "confluent/type/decimal.proto"; enum E { A = 0; B = 1; }`+sample.declaration)
		for range 5 {
			payload, meaning := sample.value()
			decoded, err := c.codec.decode([]byte("\x00" + payload))
			testutil.Must(t, err)
			c.stores(string(decoded.JSON), "\x00"+payload)
			shown, err := jsontree.Parse(decoded.JSON)
			testutil.Must(t, err)
			if _, isObject := decoded.Tree().(map[string]any); !isObject || !meansBare(shown, meaning) {
				t.Fatalf("%s shows %v as %s", c.text, meaning, decoded.JSON)
			}
		}
	}
}

// expand picks a template and fills each _ with another, and at last with one of the leaves.
func (g *generator) expand(depth int, templates, leaves []string) string {
	if depth == 0 {
		return pick(g, leaves...)
	}
	text := pick(g, templates...)
	for strings.Contains(text, "_") {
		text = strings.Replace(text, "_", g.expand(depth-1, templates, leaves), 1)
	}
	return text
}

// The properties are named like keywords, which must not be taken for them.
func TestGeneratedJSONIsJudgedAsByAnotherValidator(t *testing.T) {
	t.Parallel()
	g := &generator{Rand: testutil.Rand(t)}
	schemas := strings.Fields(`_ {"items":_} {"not":_} {"oneOf":[_,_]} {"anyOf":[_,_]} {"if":_,"then":_}
		{"properties":{"title":_,"enum":_},"required":["title"]} {"properties":{"enum":_},"additionalProperties":_}`)
	rules := strings.Fields(`{"type":"integer"} {"type":["string","null"]} {"minimum":2} {"multipleOf":0.5} {"maxLength":1}
		{"pattern":"^a"} {"enum":[1,"1",{"title":1}]} {"uniqueItems":true} {"required":[]}`)
	values, scalars := strings.Fields(`_ [_,_] {"title":_} {"enum":_,"title":_}`), strings.Fields(`null true 1 1.0 2.25 3e2 "1" "ab" "\u00e9"`)
	for i := 0; i < 200 && !t.Failed(); i++ {
		c := converterOf(t, sr.TypeJSON, g.expand(g.IntN(4), schemas, rules))
		var other jsonschema.Schema
		testutil.Must(t, json.Unmarshal([]byte(c.text), &other))
		resolved, err := other.Resolve(nil)
		testutil.Must(t, err)
		for range 10 {
			text := g.expand(g.IntN(3), values, scalars)
			var value any
			testutil.Must(t, json.Unmarshal([]byte(text), &value))
			c.shows(text, text)
			if resolved.Validate(value) == nil {
				c.stores(text, text)
			} else {
				c.refuses(text, " (") // the keyword
			}
		}
	}
}
