package serde

import (
	"encoding/binary"
	"fmt"
	"math"
	"math/big"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/twmb/avro"
	"github.com/twmb/franz-go/pkg/sr"

	"kaas/internal/jsontree"
	"kaas/internal/testkit/testutil"
)

// generator draws from few names and values, so that the branches of unions often look alike.
type generator struct {
	*rand.Rand
	names int
}

func pick[T any](g *generator, from ...T) T { return from[g.IntN(len(from))] }

func (g *generator) name() string {
	g.names++
	return fmt.Sprint("T", g.names)
}

func (g *generator) integer(bits int) int64 {
	return pick(g, math.MinInt64, math.MaxInt64, int64(g.Uint64()), int64(g.Uint64())>>g.IntN(64), 0) >> (64 - bits)
}

func (g *generator) float() float64 {
	return pick(g, 0, math.Copysign(0, -1), 5, 0.1, math.Inf(-1), math.Float64frombits(0x7ff8<<48),
		float64(g.integer(64)), math.Ldexp(g.NormFloat64(), g.IntN(320)-160))
}

func (g *generator) text() string {
	return pick(g, "", "A", "B", "f0", "map", "string", "int", "NaN", "9.99", "1970-01-01", "é\"\\\n\x00", "😀")
}

func (g *generator) bytes(count int) string {
	data := make([]byte, count)
	for i := range data {
		data[i] = pick(g, 'A', '7', byte(g.Uint32()))
	}
	return string(data)
}

func (g *generator) float32Bytes() string {
	return string(binary.LittleEndian.AppendUint32(nil, math.Float32bits(float32(g.float()))))
}

func (g *generator) float64Bytes() string {
	return string(binary.LittleEndian.AppendUint64(nil, math.Float64bits(g.float())))
}

// avroSample is a type, and a source of its encoded values that shares no code with the writer.
type avroSample struct {
	label, text string
	value       func() string
}

func (g *generator) avroScalar() avroSample {
	name := g.name()
	plain := func(kind string, value func() string) avroSample { return avroSample{kind, strconv.Quote(kind), value} }
	meaning := func(kind, as string, value func() string) avroSample {
		return avroSample{kind, logical(kind, as), value}
	}
	fixed := func(size int, more string) avroSample {
		return avroSample{name, fmt.Sprintf(`{"type":"fixed","name":%q,"size":%d%s}`, name, size, more), func() string { return g.bytes(size) }}
	}
	integer := func(bits int) func() string { return func() string { return long(g.integer(bits)) } }
	unscaled := func() string { return sized(pick(g, "\x01", "\x7f", "\x80", "\xfe") + g.bytes(g.IntN(14))) }
	decimal := fmt.Sprintf(`,"logicalType":"decimal","precision":38,"scale":%d`, g.IntN(12))
	fixedDecimal := fixed(16, decimal)
	fixedDecimal.value = func() string { return pick(g, "\x00\x00", "\xff\xff") + g.bytes(14) }
	return pick(g,
		plain("null", func() string { return "" }),
		plain("boolean", func() string { return pick(g, "\x00", "\x01") }),
		plain("int", integer(32)), plain("long", integer(64)), plain("float", g.float32Bytes), plain("double", g.float64Bytes),
		plain("string", func() string { return sized(g.text()) }),
		plain("bytes", func() string { return sized(g.bytes(g.IntN(3))) }),
		avroSample{name, `{"type":"enum","name":"` + name + `","symbols":["A","B"]}`, func() string { return long(g.Int64N(2)) }},
		fixed(1, ""), fixed(16, `,"logicalType":"uuid"`), fixed(12, `,"logicalType":"duration"`), fixedDecimal,
		avroSample{"bytes", `{"type":"bytes"` + decimal + `}`, unscaled},
		meaning("bytes", "big-decimal", func() string { return sized(unscaled() + long(g.integer(5))) }),
		meaning("int", "date", integer(20)),
		meaning("int", "time-millis", func() string { return long(g.Int64N(864e5)) }),
		meaning("long", "time-micros", func() string { return long(g.Int64N(864e8)) }),
		meaning("long", pick(g, "", "local-")+"timestamp-"+pick(g, "millis", "micros", "nanos"), integer(46)))
}

func (g *generator) avroType(depth int) avroSample {
	if depth == 0 {
		return g.avroScalar()
	}
	return pick(g, g.avroRecord, g.avroRecord, g.avroUnion, g.avroUnion, g.avroBlocks, g.avroType, g.avroType)(depth - 1)
}

func (g *generator) avroRecord(depth int) avroSample {
	var fields []avroSample
	var texts []string
	for range g.IntN(3) {
		field := pick(g, g.avroType(depth), g.avroType(depth), avroSample{"int", `"int","default":0`, func() string { return "\x02" }})
		fields = append(fields, field)
		texts = append(texts, field.text)
	}
	name := g.name()
	return avroSample{name, recordOf(name, texts...), func() (payload string) {
		for _, field := range fields {
			payload += field.value()
		}
		return payload
	}}
}

func (g *generator) avroUnion(depth int) avroSample {
	var branches []avroSample
	var texts []string
	for count := 1 + g.IntN(5); len(branches) < count; {
		branch := g.avroType(g.IntN(depth + 1))
		if branch.label != "union" && !slices.ContainsFunc(branches, func(b avroSample) bool { return b.label == branch.label }) {
			branches = append(branches, branch)
			texts = append(texts, branch.text)
		}
	}
	return avroSample{"union", unionOf(texts...), func() string {
		i := g.IntN(len(branches))
		return long(int64(i)) + branches[i].value()
	}}
}

func (g *generator) avroBlocks(depth int) avroSample {
	item := g.avroType(depth)
	sample := pick(g, avroSample{label: "array", text: arrayOf(item.text)}, avroSample{label: "map", text: `{"type":"map","values":` + item.text + `}`})
	sample.value = func() string {
		keys := slices.Compact([]string{g.text(), g.text()}[:g.IntN(3)])
		if len(keys) == 0 {
			return "\x00"
		}
		payload := long(int64(len(keys)))
		for _, key := range keys {
			if sample.label == "map" {
				payload += sized(key)
			}
			payload += item.value()
		}
		return payload + "\x00"
	}
	return sample
}

// means reports whether shown, with or without a wrapper, is the value that the library has decoded.
func means(shown *jsontree.Value, value any) bool {
	if shown == nil {
		return false
	}
	return meansBare(shown, value) || shown.Kind == jsontree.Object && len(shown.Items) == 1 && meansBare(shown.Items[0], value)
}

func meansBare(shown *jsontree.Value, value any) bool {
	switch v := value.(type) {
	case nil:
		return shown.Kind == jsontree.Null
	case map[string]any:
		for name, member := range v {
			if !means(shown.Member(name), member) {
				return false
			}
		}
		return shown.Kind == jsontree.Object && len(shown.Items) == len(v)
	case []any:
		return shown.Kind == jsontree.Array && slices.EqualFunc(shown.Items, v, means)
	case []byte:
		return slices.EqualFunc([]rune(shown.Text), v, func(c rune, b byte) bool { return c == rune(b) })
	case float32:
		f, err := strconv.ParseFloat(shown.Text, 32)
		return err == nil && fmt.Sprint(float32(f)) == fmt.Sprint(v)
	case float64:
		f, err := strconv.ParseFloat(shown.Text, 64)
		return err == nil && fmt.Sprint(f) == fmt.Sprint(v)
	case *big.Rat:
		n, ok := new(big.Rat).SetString(shown.Text)
		return ok && n.Cmp(v) == 0
	case [16]byte:
		return shown.Text == uuid.UUID(v).String()
	case avro.Duration:
		return meansBare(shown, map[string]any{"months": v.Months, "days": v.Days, "milliseconds": v.Milliseconds})
	case time.Duration:
		return meansBare(&jsontree.Value{Text: "1970-01-01T" + shown.Text}, time.Unix(0, int64(v)))
	case time.Time:
		return slices.ContainsFunc([]string{"", "Z", "T00:00:00Z"}, func(rest string) bool {
			parsed, err := time.Parse(time.RFC3339, shown.Text+rest)
			return err == nil && parsed.Equal(v)
		})
	}
	return shown.Text == fmt.Sprint(value)
}

func TestGeneratedAvroIsStoredAsPrinted(t *testing.T) {
	t.Parallel()
	g := &generator{Rand: testutil.Rand(t)}
	for i := 0; i < 1000 && !t.Failed(); i++ {
		sample := g.avroType(1 + g.IntN(4))
		c := converterOf(t, sr.TypeAvro, recordOf("Root", sample.text))
		library, err := avro.Parse(c.text)
		testutil.Must(t, err)
		for range 10 {
			payload := sample.value()
			decoded, err := c.codec.decode([]byte(payload))
			testutil.Must(t, err)
			c.stores(string(decoded.JSON), payload)
			c.refuses(strings.Replace(string(decoded.JSON), "f0", "fo", 1), `no field "fo"`)

			var value any
			rest, err := library.Decode([]byte(payload), &value)
			testutil.Must(t, err)
			shown, err := jsontree.Parse(decoded.JSON)
			testutil.Must(t, err)
			if len(rest) > 0 || !meansBare(shown, value) || decoded.Tree() == nil {
				t.Fatalf("%s shows %q as %s, and the library as %v", c.text, payload, decoded.JSON, value)
			}
		}
	}
}
