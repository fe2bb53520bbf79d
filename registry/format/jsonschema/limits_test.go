package jsonschema

import (
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"kaas/internal/limits"
	"kaas/internal/testkit/testutil"
	"kaas/registry/format"
)

// allocationBytes bounds all that one hostile input may allocate, most of which is garbage at once.
const allocationBytes = 512 << 20

// repeat joins n copies with commas. In each, @ is its number and ^ the next.
func repeat(n int, item string) string {
	items := make([]string, n)
	for i := range items {
		items[i] = strings.NewReplacer("@", strconv.Itoa(i), "^", strconv.Itoa(i+1)).Replace(item)
	}
	return strings.Join(items, ",")
}

func nest(n int, before, inner, after string) string {
	return strings.Repeat(before, n) + inner + strings.Repeat(after, n)
}

// chain has n definitions that each refer to the next as NEXT, and a last one.
func chain(n int, link, last string) string {
	link = strings.ReplaceAll(link, "NEXT", `{'$ref':'#/definitions/^'}`)
	return fmt.Sprintf(`'$ref':'#/definitions/0','definitions':{%s,'%d':%s}`, repeat(n, `'@':`+link), n, last)
}

// bounded runs work, and checks its allocations. Its callers must not run in parallel with other tests.
func bounded(t *testing.T, name string, work func()) {
	t.Helper()
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	start := time.Now()
	work()
	runtime.ReadMemStats(&after)
	allocated := after.TotalAlloc - before.TotalAlloc
	t.Logf("%s: %v, %d MiB", name, time.Since(start).Round(time.Millisecond), allocated>>20)
	if allocated > allocationBytes {
		t.Errorf("%s allocates %d MiB", name, allocated>>20)
	}
}

func TestHostileSchemasAreRefused(t *testing.T) {
	testutil.SkipIfShort(t)
	long := strings.Repeat("a", 400_000)
	for _, c := range []struct{ name, keywords, want string }{
		{"deep", nest(300, `'not':{`, ``, `}`), "levels deep"},
		{"deeper than encoding/json reads", `'default':` + nest(400_000, `[`, ``, `]`), "levels deep"},
		{"many subschemas", `'allOf':[` + repeat(50_000, `{}`) + `]`, "objects and booleans"},
		{"a huge enum", `'enum':[` + repeat(120_000, `@`) + `]`, "JSON values"},
		{"an enum of arrays", `'enum':[` + repeat(5000, `[@]`) + `]`, "structured enum values"},
		{"many ids", `'allOf':[` + repeat(5000, `{'$id':'@'}`) + `]`, "too many ids"},
		{"a long chain", chain(5000, `NEXT`, `{}`), "$ref targets"},
		{"a long name", `'properties':{'` + long + `':{'allOf':[` + repeat(1000, `{}`) + `]}}`, "paths"},
		{"a long id", `'$id':'urn:` + long + `','allOf':[` + repeat(1000, `{'$ref':'#'}`) + `]`, "paths"},
		{"deep errors", nest(250, `'not':{`, `'required':[`+repeat(90_000, `@`)+`]`, `}`), "paths"},
		{"a huge exponent", `'maximum':1e999999`, "digits"},
		{"an exponent beyond 64 bits", `'multipleOf':1e-99999999999999999999`, "digits"},
		{"a long number", `'enum':[` + strings.Repeat("7", 900_000) + `]`, "digits"},
		{"one reference under many URLs", `'allOf':[` + repeat(500, `{'$ref':'@/large.json'}`) + `]`, "bytes"},
	} {
		in := format.Input{Text: expand(c.keywords), New: true,
			References: []format.Reference{{Name: "large.json", Text: `{"title":"` + long + `"}`}}}
		bounded(t, c.name, func() {
			_, err := Parse(in)
			if !errors.Is(err, format.ErrTooComplex) || !strings.Contains(err.Error(), c.want) || len(err.Error()) > 500 {
				t.Errorf("%s: got %.600v", c.name, err)
			}
		})
	}
}

func TestAReferenceThatLeadsEverDeeperIsRefused(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		`{"items":{"$ref":"./a/self.json"}}`:                                "a URL of more than",
		`{"items":{"$ref":"./a/self.json"},"not":{"$ref":"./b/self.json"}}`: "different URLs",
	} {
		_, err := Parse(format.Input{Text: text, References: []format.Reference{{Name: "self.json", Text: text}}, New: true})
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %.600v", text, err)
		}
	}
}

// In each schema, X is an integer in the writer and a number in the reader.
func TestExpensiveComparisonsEnd(t *testing.T) {
	testutil.SkipIfShort(t)
	testutil.SkipUnderRace(t)
	for _, c := range []struct {
		name, keywords string
		tooComplex     bool
	}{
		{"$ref fan-out", chain(200, `{OBJ,'properties':{'a':NEXT,'b':NEXT,'c':NEXT}}`, `X`), false},
		{"allOf fan-out", chain(200, `{'allOf':[NEXT,NEXT,NEXT]}`, `X`), false},
		{"oneOf fan-out", chain(100, `{'oneOf':[NEXT,NEXT,{ARR,'items':NEXT}]}`, `X`), false},
		{"nested oneOf", nest(100, `'oneOf':[NULL,{`, `'allOf':[X]`, `}]`), false},
		{"recursion at each level", chain(300, `{OBJ,'properties':{'a':NEXT,'b':{'$ref':'#/definitions/@'},'c':{'$ref':'#'}}}`, `X`), false},
		{"many properties", `'properties':{` + repeat(3000, `'p@':X`) + `}`, false},
		{"a large enum", `'items':X,'enum':[` + repeat(50_000, `'v@'`) + `]`, false},
		{"many constants", `'oneOf':[X,` + repeat(5000, `{'const':'v@'}`) + `]`, false},
		{"a backtracking pattern", `'patternProperties':{'(a+)+$':X},'properties':{'` + strings.Repeat("a", 5000) + `b':{}}`, false},
		{"a deep chain", chain(700, `{'items':{'items':{'items':NEXT}}}`, `X`), true},
		{"many similar branches", `'oneOf':[` + repeat(1000, `{OBJ,'properties':{'p@':X}}`) + `]`, false},
		{"more similar branches", `'oneOf':[` + repeat(2500, `{OBJ,'properties':{'p@':X}}`) + `]`, true},
		{"patterns times names", `'items':X,'patternProperties':{` + repeat(1500, `'x@':X`) + `},'properties':{` + repeat(1500, `'p@':{}`) + `}`, true},
		{"expensive patterns", `'properties':{'a':X},'patternProperties':{` + repeat(1000, `'a{1,50000}@':{}`) + `}`, true},
	} {
		reader := mustParse(t, expand(withLeaf(c.keywords, "NUM")))
		writer := mustParse(t, expand(withLeaf(c.keywords, "INT")))
		bounded(t, c.name, func() {
			verdict, err := reader.CanRead(writer, format.CheckOptions{})
			if c.tooComplex != errors.Is(err, format.ErrTooComplex) || len(verdict.Problems) > 0 {
				t.Errorf("%s: got %v, %v", c.name, summary(verdict), err)
			}
			verdict, err = writer.CanRead(reader, format.CheckOptions{})
			findings := slices.Concat(verdict.Problems, verdict.Warnings)
			if len(findings) == 0 && !errors.Is(err, format.ErrTooComplex) || len(fmt.Sprint(findings)) > 64<<10 {
				t.Errorf("%s: the other direction has %d findings, and %v", c.name, len(findings), err)
			}
		})
	}
}

func withLeaf(keywords, leaf string) string { return strings.ReplaceAll(keywords, "X", leaf) }

func TestTheLargestSchemasAreParsed(t *testing.T) {
	testutil.Nightly(t, "each takes about a second")
	const most = limits.JSONSchemaSubschemas - 10
	for name, keywords := range map[string]string{
		"subschemas":      `'properties':{` + repeat(most, `'property@':STR`) + `}`,
		"draft 2020-12":   `D20,'properties':{` + repeat(most, `'property@':STR`) + `}`,
		"long paths":      `'properties':{'` + strings.Repeat("a", 240) + `':{'allOf':[` + repeat(most, `STR`) + `]}}`,
		"one $ref target": `'allOf':[` + repeat(most-1, `{'$ref':'#/$defs/a'}`) + `],'$defs':{'a':STR}`,
		"stray targets":   `'allOf':[` + repeat(1700, `{'$ref':'#/$defs/@'}`) + `],'$defs':{` + repeat(1700, `'@':STR`) + `}`,
		"ids":             `'allOf':[` + repeat(2400, `{'$id':'@'}`) + `]`,
		"numbers":         `'enum':[` + repeat(90_000, `^e390`) + `]`,
	} {
		bounded(t, name, func() { mustParse(t, expand(keywords)) })
	}
}

func TestBytesIsCloseToTheHeap(t *testing.T) {
	for _, keywords := range []string{
		`OBJ,'properties':{` + repeat(500, `'property@':{'type':['string','null'],'maxLength':@}`) + `}`,
		`OBJ,'properties':{` + repeat(500, `'property@':{OBJ,'required':['a'],'minProperties':1}`) + `}`,
		`'enum':[` + repeat(10_000, `'value@'`) + `]`,
	} {
		text := expand(keywords)
		heap := func() int64 {
			var stats runtime.MemStats
			runtime.GC()
			runtime.GC() // the first only moves the contents of pools
			runtime.ReadMemStats(&stats)
			return int64(stats.HeapAlloc)
		}
		before := heap()
		s := mustParse(t, text)
		kept := heap() - before
		if s.Bytes() < kept*3/4 || s.Bytes() > kept*3 {
			t.Errorf("%.60s keeps %d bytes, and estimates %d", text, kept, s.Bytes())
		}
		runtime.KeepAlive(text)
	}
}
