package avrocheck

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/avro"

	"kaas/internal/testkit/testutil"
	"kaas/registry/format"
	"kaas/registry/format/avroschema"
)

// These are all the deliberate differences from the library. TestVerdicts has the bounds of each.
var (
	onlyCheckerRefuses = []string{
		"a boolean is neither 0 nor 1",                                                 // readers disagree on the other bytes
		"the string is not UTF-8",                                                      // Java replaces the bytes, and Python throws
		"the size of a block",                                                          // only a reader that skips the block uses it
		"not a UUID", "a time of day", "a decimal has no bytes", "a big-decimal lacks", // Java throws
		"outside the years", // Python throws
	}
	onlyLibraryRefuses = []string{
		"big-decimal", "decimal unscaled value", // Java ignores bytes after the scale, and has no limits
	}
)

func mentions(err error, texts []string) bool {
	return slices.ContainsFunc(texts, func(text string) bool { return strings.Contains(err.Error(), text) })
}

// compare fails the test unless both give the same verdict, and returns the checker's.
func compare(t *testing.T, c format.Checker, library *avro.Schema, schema string, value []byte) error {
	t.Helper()
	_, got := checkWith(c, value, format.CheckSteps(len(value)))
	var decoded any
	rest, want := library.Decode(value, &decoded)
	if want == nil && len(rest) > 0 {
		want = errors.New("bytes follow the value")
	}
	switch {
	case (got == nil) == (want == nil):
	case got != nil && mentions(got, onlyCheckerRefuses):
	case want != nil && mentions(want, onlyLibraryRefuses):
	// They count values without bytes, and levels, in slightly different ways.
	case got != nil && strings.Contains(got.Error(), "take no bytes"), want != nil && strings.Contains(want.Error(), "zero-byte"):
	case len(value) > 60 && (errors.Is(got, format.ErrTooDeep) || strings.Contains(fmt.Sprint(want), "deep")):
	default:
		t.Fatalf("%s with %q: the checker says %v, and the library %v", schema, value, got, want)
	}
	return got
}

// sample is a type, and a source of its encoded values.
type sample struct {
	label, text string
	value       func() string
}

type generator struct {
	*rand.Rand
	names int
	// named are the finished named types, which later ones may use again.
	named []sample
}

func pick[T any](g *generator, from ...T) T { return from[g.IntN(len(from))] }

func (g *generator) integer(bits int) string {
	return long(pick(g, math.MinInt64, math.MaxInt64, int64(g.Uint64())>>g.IntN(64), 0) >> (64 - bits))
}

func (g *generator) text() string {
	return sized(strings.Repeat("a", g.IntN(pick(g, 4, 20, 90))) + pick(g, "", "", "é", "😀z"))
}

func (g *generator) bytes(count int) string {
	data := make([]byte, count)
	for i := range data {
		data[i] = byte(g.Uint32())
	}
	return string(data)
}

func (g *generator) name() string {
	g.names++
	return fmt.Sprint("T", g.names)
}

func (g *generator) define(s sample) sample {
	g.named = append(g.named, sample{s.label, `"` + s.label + `"`, s.value})
	return s
}

func (g *generator) primitive(int) sample {
	plain := func(kind string, value func() string) sample { return sample{kind, `"` + kind + `"`, value} }
	return pick(g,
		plain("null", func() string { return "" }),
		plain("boolean", func() string { return pick(g, "\x00", "\x01") }),
		plain("int", func() string { return g.integer(32) }),
		plain("long", func() string { return g.integer(64) }),
		plain("float", func() string { return g.bytes(4) }),
		plain("double", func() string { return g.bytes(8) }),
		plain("string", g.text),
		plain("bytes", func() string { return sized(g.bytes(g.IntN(pick(g, 3, 80)))) }),
		sample{"string", logical("string", "uuid"), func() string { return sized(someUUID) }},
		sample{"bytes", decimal, func() string { return sized(g.bytes(1 + g.IntN(3))) }},
		sample{"bytes", logical("bytes", "big-decimal"), func() string { return sized(sized(g.bytes(2)) + g.integer(4)) }},
		sample{"int", logical("int", "time-millis"), func() string { return long(g.Int64N(864e5)) }},
		sample{"long", logical("long", "time-micros"), func() string { return long(g.Int64N(864e8)) }},
		sample{"long", logical("long", "timestamp-micros"), func() string { return g.integer(56) }})
}

func (g *generator) enumOrFixed(int) sample {
	name, size := g.name(), g.IntN(pick(g, 4, 100))
	if g.IntN(2) == 0 {
		text := fmt.Sprintf(`{"type":"fixed","name":%q,"size":%d}`, name, size)
		return g.define(sample{name, text, func() string { return g.bytes(size) }})
	}
	symbols := `"S"`
	for i := range size {
		symbols += fmt.Sprintf(`,"S%d"`, i)
	}
	text := fmt.Sprintf(`{"type":"enum","name":%q,"symbols":[%s]}`, name, symbols)
	return g.define(sample{name, text, func() string { return long(int64(g.IntN(size + 1))) }})
}

func (g *generator) reference(depth int) sample {
	if len(g.named) == 0 {
		return g.primitive(depth)
	}
	return pick(g, g.named...)
}

func (g *generator) anyType(depth int) sample {
	if depth <= 0 {
		return pick(g, g.primitive, g.primitive, g.primitive, g.enumOrFixed, g.reference)(0)
	}
	return pick(g, g.record, g.union, g.blocks, g.anyType)(depth - 1)
}

func (g *generator) record(depth int) sample {
	s := sample{label: g.name()}
	var texts []string
	var values []func() string
	for range g.IntN(5) {
		field := g.anyType(g.IntN(depth + 1))
		texts, values = append(texts, field.text), append(values, field.value)
	}
	if g.IntN(5) == 0 {
		texts = append(texts, `["null","`+s.label+`"]`)
		values = append(values, func() string {
			if g.IntN(3) > 0 {
				return long(0)
			}
			return long(1) + s.value()
		})
	}
	s.text = recordOf(s.label, texts...)
	s.value = func() (encoded string) {
		for _, value := range values {
			encoded += value()
		}
		return encoded
	}
	return g.define(s)
}

func (g *generator) union(depth int) sample {
	var branches []sample
	var texts []string
	for count := 1 + g.IntN(4); len(branches) < count; {
		defined := len(g.named)
		branch := g.anyType(g.IntN(depth + 1))
		if branch.label == "union" || slices.ContainsFunc(branches, func(b sample) bool { return b.label == branch.label }) {
			g.named = g.named[:defined]
			continue
		}
		branches, texts = append(branches, branch), append(texts, branch.text)
	}
	return sample{"union", "[" + strings.Join(texts, ",") + "]", func() string {
		i := g.IntN(len(branches))
		return long(int64(i)) + branches[i].value()
	}}
}

func (g *generator) blocks(depth int) sample {
	item := g.anyType(depth)
	s := pick(g, sample{label: "array", text: arrayOf(item.text)}, sample{label: "map", text: mapOf(item.text)})
	s.value = func() (encoded string) {
		for range g.IntN(3) {
			count, items := 1+g.Int64N(3), ""
			if item.label == "int" || item.label == "long" {
				count += g.Int64N(20)
			}
			for range count {
				if s.label == "map" {
					items += g.text()
				}
				items += item.value()
			}
			encoded += pick(g, long(count)+items, long(-count)+sized(items))
		}
		return encoded + "\x00"
	}
	return s
}

func TestVerdictsAreTheLibrarys(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel()
	random := testutil.Rand(t)
	passed, refused := 0, 0
	for range testutil.Size(1000, 50_000) {
		g := &generator{Rand: random}
		s := g.record(1 + g.IntN(4))
		c := compile(t, s.text)
		library, err := avro.Parse(s.text)
		testutil.Must(t, err)
		for range 5 {
			value := []byte(s.value())
			if err := compare(t, c, library, s.text, value); err != nil {
				t.Fatalf("%s refuses its value %q: %v", s.text, value, err)
			}
			for range 10 {
				if compare(t, c, library, s.text, testutil.Mutated(random, value)) == nil {
					passed++
				} else {
					refused++
				}
			}
		}
	}
	if t.Logf("%d mutations pass, and %d do not", passed, refused); min(passed, refused) < (passed+refused)/20 {
		t.Error("one verdict is too rare")
	}
}

func FuzzAvroCheck(f *testing.F) {
	for seed := range uint64(40) {
		g := &generator{Rand: rand.New(rand.NewPCG(seed, 0))}
		s := g.record(3)
		f.Add(s.text, []byte(s.value()))
	}
	f.Add(doubling(`"null"`, 3), []byte("\x06"))
	f.Fuzz(func(t *testing.T, schema string, value []byte) {
		parsed, err := new(avroschema.Parser).Parse(schema)
		if err != nil {
			return
		}
		c := Compile(parsed)
		used, verdict := checkWith(c, value, format.CheckSteps(len(value)))
		if _, err := checkWith(c, value, used/2); fmt.Sprint(err) != fmt.Sprint(verdict) && !errors.Is(err, format.ErrOutOfSteps) {
			t.Fatalf("fewer steps turn %v into %v", verdict, err)
		}
		// The library gives some invalid schemas another meaning, and has no limit on steps.
		_, invalid := new(avroschema.Parser).ParseStrict(schema)
		_, isMismatch := errors.AsType[*format.Mismatch](verdict)
		if invalid != nil || parsed.Kind == avroschema.Bytes || verdict != nil && (!isMismatch || mentions(verdict, []string{"no bytes"})) {
			return
		}
		if library, err := avro.Parse(schema); err == nil {
			_ = compare(t, c, library, schema, value)
		}
	})
}
