package records

import (
	"errors"
	"runtime"
	"strings"
	"testing"

	"kaas/codec/batch"
	"kaas/internal/testkit/testutil"
)

func TestSpellings(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		data          string
		found, missed []Query
	}{
		{`{"name": "M\u00FCller", "n": 1.50}`,
			[]Query{{Text: "Müller"}, {Text: "MÜLLER", IgnoreCase: true}, {Text: `M\u00fcller`}, {Regexp: `M.ller`}, {Text: `"name":"Müller","n":1.50`},
				{Key: `{"name":"Müller","n":1.50}`}, {Header: `h={"name":"Müller","n":1.50}`}, {Filter: `key.name == "Müller"`}},
			[]Query{{Text: "Muller"}, {Key: `{"name":"Müller"}`}}},
		{`{"a":"\ud83d\ude00 a\/b \u003c \"q\" C:\\new\tx\\"}`,
			[]Query{{Text: "😀 a/b < \"q\" C:\\new\tx"}, {Text: `"a": "😀`}, {Filter: `value.a.endsWith("x\\")`}}, []Query{{Regexp: `\n`}}},
		{`{"payload":"{\"name\":\"M\\u00fcller\"}"}`, []Query{{Text: `"name":"Müller"`}}, nil},
		{`C:\new`, []Query{{Text: `C:\new`}, {Filter: `value.size() == 6`}}, []Query{{Regexp: `\n`}}},
		{`["\u12", "\ud83d", -, 1e, "\`, nil, []Query{{Text: "7"}}},
		{`{"a":1.23456789E6,"b":-2.5e-07,"c":100,"d":19.9,"e":"7e3","f":1e9999}`,
			[]Query{{Text: "1234567.89"}, {Text: `"a": 1234567`}, {Regexp: `\d{7}\.`}, {Text: "-0.00000025"}, {Text: "100.0"}, {Text: "1e2"}, {Text: "19.90"}},
			[]Query{{Text: "7000"}, {Text: "10.0"}, {Text: "19.901"}}},
		{`1e3`, []Query{{Text: "1000"}, {Filter: `value == 1000 && key == "1e3"`}}, []Query{{Key: "1000"}}},
		{` { "i" : 7, "d": 2.5, "u": 18446744073709551615, "\u00fc": [ true, false, null, {}, [], "]" ] } `,
			[]Query{{Filter: `value.i * 1.5 == 10.5 && value.d * 2 == 5 && value.i + value.d > 9 && value.d % 2 > 0`},
				{Filter: `value.i / 2 == 3 && value.u % 10 == 5 && "a" + topic == "a"`},
				{Filter: `value["ü"] == [true, false, null, {}, [], "]"] && "]" in value["ü"]`},
				{Filter: `has(value.i) && !has(value.x) && value.?x.orValue(1) == 1 && value.filter(k, k < "j").size() == 2`}},
			[]Query{{Filter: `value.i - value.d > 5`}}},
	} {
		field := Field{Raw: []byte(c.data)}
		r := &Record{Key: field, Value: field, Headers: []batch.Header{{Key: []byte("h"), Value: field.Raw}}}
		for want, queries := range map[bool][]Query{true: c.found, false: c.missed} {
			for _, q := range queries {
				m, err := CompileQuery(q, 1<<20)
				testutil.Must(t, err)
				if got, err := m.Match(t.Context(), r); got != want || err != nil {
					t.Errorf("%+v in %s: %v, %v", q, c.data, got, err)
				}
			}
		}
	}
}

// The test is not parallel, because it counts the allocations of the process.
func TestFilterMemory(t *testing.T) {
	for _, element := range []string{"0,", "{},", `{"a":[1]},`} {
		text := []byte(`{"list":[` + strings.Repeat(element, 1<<20/len(element)) + `7],"id":1}`)
		m, err := CompileQuery(Query{Filter: "value.id == 1 && value.list[value.list.size() - 1] == 7"}, len(text))
		testutil.Must(t, err)
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		found, err := m.Match(t.Context(), &Record{Value: Field{Raw: text}})
		runtime.ReadMemStats(&after)
		if allocated := after.TotalAlloc - before.TotalAlloc; !found || allocated > 3<<20 {
			t.Errorf("1 MiB of %s: found %v, %v, with %d bytes", element, found, err, allocated)
		}
	}
	m, err := CompileQuery(Query{Filter: "value == value"}, 1<<20)
	testutil.Must(t, err)
	text := []byte("[" + strings.Repeat("[],", 200_000) + "7]")
	if _, err := m.Match(t.Context(), &Record{Value: Field{Raw: text}}); !errors.Is(err, errFilterMemory) {
		t.Errorf("beyond the budget: %v", err)
	}
}
