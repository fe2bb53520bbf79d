package avrocheck

import (
	"math"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/twmb/avro"

	"kaas/internal/testkit/testutil"
)

type shape struct {
	name, schema string
	value        func(*rand.Rand) string
}

// values differ in their lengths and branches, so that the processor cannot learn one record.
func (s shape) values(random *rand.Rand) (all [][]byte) {
	for range 256 {
		all = append(all, []byte(s.value(random)))
	}
	return all
}

func word(r *rand.Rand, letter string, least, most int) string {
	return sized(strings.Repeat(letter, least+r.IntN(most-least+1)))
}

func items(count int, item func() string) string {
	var encoded strings.Builder
	for range count {
		encoded.WriteString(item())
	}
	return long(int64(count)) + encoded.String() + "\x00"
}

var orderSchema = recordOf("Order", `"long"`, `"string"`, `"string"`, `"string"`, `"int"`, `"double"`, `"boolean"`,
	twoSymbols, logical("long", "timestamp-millis"), `["null","string"]`, `"string"`, `"string"`)

// order has about 200 bytes.
func order(r *rand.Rand) string {
	note := long(0)
	if r.IntN(4) > 0 {
		note = long(1) + word(r, "n", 10, 30)
	}
	return long(r.Int64N(1e9)) + word(r, "i", 36, 36) + word(r, "c", 8, 24) + word(r, "e", 16, 32) + long(r.Int64N(100)) +
		"12345678\x01" + long(r.Int64N(2)) + long(18e11+r.Int64N(1e9)) + note + word(r, "a", 40, 60) + word(r, "s", 25, 40)
}

var shapes = []shape{
	{"key", recordOf("K", `"long"`, `"string"`), func(r *rand.Rand) string { return long(r.Int64N(1e9)) + word(r, "k", 2, 6) }},
	{"order", orderSchema, order},
	{"nested", recordOf("N", logical("string", "uuid"), recordOf("A", `"string"`, `"string"`, `"int"`),
		arrayOf(recordOf("I", `"string"`, `"int"`, decimal)), mapOf(`"string"`)), func(r *rand.Rand) string {
		return sized(someUUID) + word(r, "s", 10, 30) + word(r, "c", 5, 12) + long(r.Int64N(1e5)) +
			items(2+r.IntN(3), func() string { return word(r, "p", 8, 14) + long(r.Int64N(9)) + sized("\x01\x02") }) +
			items(2, func() string { return word(r, "k", 4, 10) + word(r, "v", 10, 30) })
	}},
	{"orders", arrayOf(orderSchema), func(r *rand.Rand) string { return items(100, func() string { return order(r) }) }},
	{"numbers", arrayOf(`"long"`), func(r *rand.Rand) string { return items(1000, func() string { return long(r.Int64N(1e7)) }) }},
	{"ascii", recordOf("T", `"string"`), func(r *rand.Rand) string { return word(r, "t", 4000, 5000) }},
	{"cyrillic", recordOf("T", `"string"`), func(r *rand.Rand) string { return word(r, "да ", 800, 1000) }},
}

func BenchmarkAvro(b *testing.B) {
	for _, s := range shapes {
		values := s.values(rand.New(rand.NewPCG(1, 2)))
		run := func(name string, read func([]byte) error) {
			b.Run(s.name+"/"+name, func(b *testing.B) {
				b.ReportAllocs()
				size := 0
				for i := 0; b.Loop(); i++ {
					value := values[uint8(i)]
					size += len(value)
					if err := read(value); err != nil {
						b.Fatal(err)
					}
				}
				b.ReportMetric(float64(size)/float64(b.N), "bytes")
			})
		}
		c := compile(b, s.schema)
		run("check", func(value []byte) error {
			_, err := checkWith(c, value, math.MaxInt)
			return err
		})
		library, err := avro.Parse(s.schema)
		testutil.Must(b, err)
		run("library", func(value []byte) error {
			var decoded any
			_, err := library.Decode(value, &decoded)
			return err
		})
	}
}
