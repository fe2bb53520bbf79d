package jsoncheck

import (
	"errors"
	"runtime"
	"runtime/debug"
	"strings"
	"testing"
	"unsafe"

	"kaas/internal/limits"
	"kaas/internal/testkit/testutil"
	"kaas/registry/format"
)

func nested(open, inner, closing string, depth int) string {
	return strings.Repeat(open, depth) + inner + strings.Repeat(closing, depth)
}

type limitCase struct {
	name, schema, record string
	want                 error
}

func hostileCases() []limitCase {
	chain := func(count int, link string) string {
		return `"$ref":"#/$defs/0","$defs":{` + list(count, `"@":`+link) + `,"last":true}`
	}
	const twice = `{"allOf":[{"$ref":"#/$defs/^^"},{"$ref":"#/$defs/^^"}]}`
	doubling := strings.Replace(chain(60, twice), `"last"`, `"60"`, 1)
	long := `"` + strings.Repeat("a", 20_000) + `"`
	many := func(item string) string { return `{"allOf":[` + list(2000, item) + `]}` }
	return []limitCase{
		{"deep", `true`, nested("[", "", "]", limits.RecordCheckDepth+1), format.ErrTooDeep},
		{"unclosed", `true`, strings.Repeat(`{"a":`, 100_000), format.ErrTooDeep},
		{"long chain at each level", `{` + draft2020 + strings.Replace(chain(300, `{"$ref":"#/$defs/^^"}`), `"last":true`,
			`"300":{"items":{"$ref":"#"}}`, 1) + `}`, nested("[", "", "]", 500), format.ErrTooDeep},
		{"doubling", `{` + draft2020 + `"unevaluatedItems":false,` + doubling + `}`, `[1]`, format.ErrOutOfSteps},
		{"doubling cycle", `{` + strings.ReplaceAll(strings.Replace(doubling, `"60":true`, `"60":{"$ref":"#"}`, 1), "allOf", "anyOf") + `}`,
			`1`, format.ErrOutOfSteps},
		{"wide pattern", `{"pattern":"a{1000}b"}`, long, format.ErrOutOfSteps},
		{"backtracking", `{"not":{"pattern":"^(a+)+\\1$"}}`, `"` + strings.Repeat("a", 80) + `b"`, format.ErrOutOfSteps},
		{"memory of a match", `{"pattern":"^(?:(.)\\1)*$"}`, `"` + strings.Repeat("a", 1<<18) + `"`, format.ErrOutOfSteps},
		{"lengths", many(`{"minLength":19999}`), long, format.ErrOutOfSteps},
		{"unique items", many(`{"uniqueItems":true}`), `[` + list(2000, "@") + `]`, format.ErrOutOfSteps},
		{"names", many(`{"required":["a"]}`), `{"a":1,` + long + `:1}`, format.ErrOutOfSteps},
		{"digits", many(`{"minimum":1}`), strings.Repeat("7", 20_000), format.ErrOutOfSteps},
		{"division", `{"multipleOf":18446744073709551617}`, strings.Repeat("7", 200_000), format.ErrOutOfSteps},
		{"exponent", `{"uniqueItems":true}`, `[1e99999999999999999998,1e99999999999999999999]`, format.ErrOutOfSteps},
		{"values", `true`, `[` + strings.Repeat("1,", limits.RecordCheckJSONValues) + `1]`, format.ErrOutOfSteps},
	}
}

func TestWorkAndDepthAreBounded(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel()
	for _, c := range hostileCases() {
		steps := format.CheckSteps(len(c.record))
		used, err := mustCompile(t, c.schema).Check([]byte(c.record), steps)
		if !errors.Is(err, c.want) || used > 3*steps {
			t.Errorf("%s: %v after %d of %d steps, want %v", c.name, err, used, steps, c.want)
		}
	}
}

// Each of these has half of its steps to spare.
func TestDemandingRecordsOfUsersPass(t *testing.T) {
	t.Parallel()
	const child = `{"$ref":"#"}`
	for _, c := range []limitCase{
		{name: "deepest", schema: `{"oneOf":[{"type":"null"},{"type":"array","items":` + child + `}]}`,
			record: nested("[", "", "]", limits.RecordCheckDepth)},
		{name: "unique at each level", schema: `{"uniqueItems":true,"items":` + child + `}`,
			record: nested("[1,", "2", "]", limits.RecordCheckDepth)},
		{name: "tree without a tag", record: nested(`{"left":`, `{"y":1}`, `,"y":1}`, 200),
			schema: `{"oneOf":[{"properties":{"left":` + child + `},"required":["x"]},{"properties":{"left":` + child + `},"required":["y"]}]}`},
		{name: "event types", schema: `{"items":{"oneOf":[` + list(1000, `{"properties":{"type":{"const":"e@"}}}`) + `]}}`,
			record: `[` + list(1000, `{"type":"e@"}`) + `]`},
		{name: "titled constants", schema: `{"items":{"oneOf":[` + list(1000, `{"const":@,"title":"t"}`) + `]}}`,
			record: `[` + list(1000, `@`) + `]`},
		{name: "large enum", schema: `{"uniqueItems":true,"items":{"enum":[` + list(20_000, `"@"`) + `]}}`,
			record: `[` + list(20_000, `"@"`) + `]`},
		{name: "counted pattern", schema: `{"items":{"pattern":"^.{1,1000}$"}}`,
			record: `[` + list(50, `"a","`+strings.Repeat("é", 1000)+`"`) + `]`},
		{name: "base64", schema: `{"pattern":"^(?:[A-Za-z0-9+/]{4})*(?:[A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?$"}`,
			record: `"` + strings.Repeat("abcd", 20_000) + `"`},
		{name: "lookahead", schema: `{"items":{"pattern":"^(?!\\s*$).+"}}`, record: `[` + list(1000, `"word @"`) + `]`},
	} {
		if _, err := mustCompile(t, c.schema).Check([]byte(c.record), format.CheckSteps(len(c.record))/2); err != nil {
			t.Errorf("%s: %v", c.name, err)
		}
	}
}

// Growing a stack takes far longer than the steps of a check, and each request may have a new goroutine.
func TestDeepRecordNeedsNoLargeStack(t *testing.T) {
	c := mustCompile(t, `{`+draft2020+`"anyOf":[{"type":"null"},{"items":{"$ref":"#"},"unevaluatedItems":false}]}`)
	defer debug.SetGCPercent(debug.SetGCPercent(-1)) // a collection would shrink the stack
	done := make(chan uintptr)
	go func() {
		growStack()
		// A stack that grows is moved, with its variables.
		var local byte
		before := uintptr(unsafe.Pointer(&local))
		if err := check(c, nested("[", "", "]", limits.RecordCheckDepth)); err != nil {
			t.Error(err)
		}
		done <- uintptr(unsafe.Pointer(&local)) - before
	}()
	if <-done != 0 {
		t.Error("the stack has grown")
	}
}

// growStack leaves a stack of 32 KiB.
//
//go:noinline
func growStack() byte {
	var filler [16 << 10]byte
	return filler[runtime.NumCPU()]
}

func TestBytesIsNearTheHeap(t *testing.T) {
	for _, text := range []string{
		`{"properties":{` + list(1000, `"field@":{"type":"string","maxLength":9}`) + `}}`,
		`{"properties":{` + list(100, `"field@":`+orderSchema) + `}}`,
		`{"enum":[` + list(10_000, `"value@"`) + `]}`,
		`{"oneOf":[` + list(500, `{"properties":{"type":{"const":@}},"required":["type"]}`) + `]}`,
		`{"allOf":[` + list(500, `{"minimum":@,"multipleOf":0.5}`) + `]}`,
		`{"allOf":[` + list(50, `{"pattern":"^@\\p{L}{1,200}$"}`) + `]}`,
		`{"allOf":[` + list(200, `{"pattern":"^(?!@)[a-z]+(\\.[a-z0-9]+)*$"}`) + `]}`,
		// As programs, these would take 1.4 MB each.
		`{"allOf":[` + list(200, `{"pattern":"^@`+strings.Repeat("(a{1,30}){1,30}", 20)+`"}`) + `]}`,
	} {
		mustCompile(t, `{}`) // the library loads its meta-schemas once
		before := testutil.LiveHeapBytes()
		c := mustCompile(t, text)
		kept := testutil.LiveHeapBytes() - before
		t.Logf("%.60s keeps %d bytes, and estimates %d", text, kept, c.Bytes())
		if c.Bytes() < kept*9/10 || c.Bytes() > kept*3 || kept > 32<<20 {
			t.Fail()
		}
		runtime.KeepAlive(text)
	}
}

func BenchmarkHostile(b *testing.B) {
	for _, c := range hostileCases() {
		b.Run(c.name, func(b *testing.B) {
			compiled, record, used := mustCompile(b, c.schema), []byte(c.record), 0
			for b.Loop() {
				steps, _ := compiled.Check(record, format.CheckSteps(len(record)))
				used += steps
			}
			b.ReportMetric(float64(b.Elapsed())/float64(used), "ns/step")
		})
	}
}
