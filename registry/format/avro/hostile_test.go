package avro

import (
	"errors"
	"fmt"
	"runtime"
	"strings"
	"testing"

	"kaas/internal/limits"
	"kaas/internal/testkit/testutil"
	"kaas/registry/format"
)

func numbered(count int, item func(i int) string) []string {
	items := make([]string, count)
	for i := range items {
		items[i] = item(i)
	}
	return items
}

func union(branches []string) string { return "[" + strings.Join(branches, ",") + "]" }

// chain is a union of records, each of which has fields that link makes of the name of the one before.
func chain(count int, first string, link func(before string) []string) string {
	return union(numbered(count, func(i int) string {
		if i == 0 {
			return record("R0", first)
		}
		return record(fmt.Sprint("R", i), link(fmt.Sprintf(`"R%d"`, i-1))...)
	}))
}

// ring is a cycle of records with one name in many namespaces, so that any two of them match.
func ring(count int) string {
	return union(numbered(count, func(i int) string {
		return record(fmt.Sprintf("n%d.R", i), fmt.Sprintf(`"n%d.R"`, (i+1)%count))
	}))
}

// allocatedBytes also bounds the time of work without depending on the machine's load.
func allocatedBytes(work func()) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	work()
	runtime.ReadMemStats(&after)
	return after.TotalAlloc - before.TotalAlloc
}

const mostAllocatedBytes = 128 << 20 // with the garbage

// The tests of this file are not parallel, because they measure the heap.
func TestHostileSchemas(t *testing.T) {
	many := strings.Repeat
	alike := union(numbered(3000, func(i int) string { return record(fmt.Sprint("R", i), `"int"`) }))
	for _, c := range []struct {
		name, text, problem string
		tooComplex          bool
	}{
		{"open brackets", many("[", 1<<20), "depth", true},
		{"deep arrays", many(`{"type":"array","items":`, 1001) + `"int"` + many("}", 1001), "levels deep", true},
		{"the deepest arrays", many(`{"type":"array","items":`, 1000) + `"int"` + many("}", 1000), "", false},
		{"a deep property", `{"type":"int","x":` + many("[", 5000) + many("]", 5000) + "}", "levels deep", true},
		{"types that nest when printed", ring(10_000), "levels deep", true},
		{"many values", `{"type":"int","x":[` + many("0,", 500_000) + "0]}", "JSON values", true},
		{"many properties", `{"type":"int",` + strings.Join(numbered(90_000, func(i int) string { return fmt.Sprintf(`"%d":0`, i) }), ",") + "}", "", false},
		{"many comments", many("/**/ //\n", 100_000) + `"int"`, "", false},
		{"open comments", many("/* ", 300_000), "not valid JSON", false},
		{"a long number", `{"type":"int","x":1.` + many("1", 1_000_000) + "}", "", false},
		{"a long name", record(many("n", 1_000_000)), "more than 512 bytes", false},
		{"a long field name", `{"type":"record","name":"R","fields":[{"type":"int","name":"` + many("-", 1_000_000) + `"}]}`, "not valid", false},
		{"a default that contains itself", record("R", `"R","default":{}`), "is not a value of its type", false},
		{"defaults that double", chain(200, `"int","default":0`, func(before string) []string {
			return []string{before + `,"default":{}`, before + `,"default":{}`}
		}), "", false},
		{"a default that tries many branches", record("S", `{"type":"array","items":`+alike+`},"default":[`+
			many(`{"f0":1},`, 10)+many(`{"f0":""},`, 10)+`0]`), "is not a value of its type", false},
		{"a default that fits only the last branch", record("S", `{"type":"array","items":`+alike[:len(alike)-1]+","+record("Last")+
			`]},"default":[`+many(`{},`, 100_000)+`{}]`), "too many steps", true},
	} {
		t.Run(c.name, func(t *testing.T) {
			var err error
			allocated := allocatedBytes(func() { _, err = Parse(input(c.text)) })
			message := fmt.Sprint(err)
			if (err == nil) != (c.problem == "") || !strings.Contains(message, c.problem) ||
				errors.Is(err, format.ErrTooComplex) != c.tooComplex || len(message) > 1000 {
				t.Errorf("%.1200s; want the error %q", message, c.problem)
			}
			if allocated > mostAllocatedBytes && !testutil.RaceEnabled {
				t.Errorf("%d MB were allocated", allocated>>20)
			}
		})
	}
}

func TestHostilePairs(t *testing.T) {
	testutil.SkipIfShort(t)
	twice := func(before string) []string { return []string{before, before} }
	once := func(before string) []string { return []string{before} }
	events := func(name, of string) string {
		return union(numbered(5000, func(i int) string { return record(fmt.Sprintf(name, i), of) }))
	}
	wide := func(of string) string { return record("R", numbered(20_000, func(int) string { return of })...) }
	enums := func(prefix string) string {
		symbols := union(numbered(30_000, func(i int) string { return fmt.Sprintf(`"%s%d"`, prefix, i) }))
		return `{"type":"enum","name":"E","symbols":` + symbols + `}`
	}
	smallEnums := union(numbered(5000, func(i int) string { return fmt.Sprintf(`{"type":"enum","name":"n%d.E","symbols":[]}`, i) }))
	const compatible, incompatible, tooComplex = "compatible", "incompatible", "too complex"
	for _, c := range []struct {
		name           string
		reader, writer format.Input
		want           string
	}{
		{"types that double", input(`"R199"`, chain(200, `"long"`, twice)), input(`"R199"`, chain(200, `"int"`, twice)), compatible},
		{"a problem below types that double", input(`"R199"`, chain(200, `"int"`, twice)), input(`"R199"`, chain(200, `"long"`, twice)), incompatible},
		{"a long chain", input(`"R9999"`, chain(10_000, `"int"`, once)), input(`"R9999"`, chain(10_000, `"int"`, once)), tooComplex},
		{"rings", input(`"n0.R"`, ring(3000)), input(`"n0.R"`, ring(2999)), tooComplex},
		{"many events", input(events("R%d", `"long"`)), input(events("R%d", `"int"`)), compatible},
		{"many events with one name", input(events("n%d.R", `"long"`)), input(events("n%d.R", `"int"`)), compatible},
		{"many broken events", input(events("R%d", `"int"`)), input(events("R%d", `"long"`)), incompatible},
		{"many broken events with one name", input(events("n%d.R", `"int"`)), input(events("n%d.R", `"long"`)), tooComplex},
		{"many optional fields", input(wide(`["null","long"]`)), input(wide(`["null","int"]`)), compatible},
		{"many broken fields", input(wide(`"int"`)), input(wide(`"long"`)), incompatible},
		{"many missing symbols", input(enums("A")), input(enums("B")), incompatible},
		{"a large enum and many small ones", input(smallEnums), input(enums("B")), tooComplex},
	} {
		t.Run(c.name, func(t *testing.T) {
			reader, err := Parse(c.reader)
			testutil.Must(t, err)
			writer, err := Parse(c.writer)
			testutil.Must(t, err)
			var verdict format.Verdict
			allocated := allocatedBytes(func() { verdict, err = reader.CanRead(writer, format.CheckOptions{}) })
			got := compatible
			switch {
			case errors.Is(err, format.ErrTooComplex):
				got = tooComplex
			case err != nil:
				t.Fatal(err)
			case len(verdict.Problems) > 0:
				got = incompatible
			}
			if got != c.want || len(verdict.Problems) > limits.RegistryCheckFindings+1 || len(fmt.Sprint(verdict)) > 20_000 {
				t.Errorf("%s, want %s: %.500s, %v", got, c.want, fmt.Sprint(verdict), err)
			}
			if allocated > mostAllocatedBytes && !testutil.RaceEnabled {
				t.Errorf("%d MB were allocated", allocated>>20)
			}
		})
	}
}

func TestBytesCoversTheHeap(t *testing.T) {
	testutil.SkipUnderRace(t)
	heapBytes := func() int64 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return int64(stats.HeapAlloc)
	}
	for _, text := range []string{
		record("R", numbered(5000, func(int) string { return `["null","string"],"default":null` })...),
		union(numbered(5000, func(i int) string { return record(fmt.Sprint("R", i), `"int"`) })),
		union(numbered(20_000, func(int) string { return "[]" })),
		`{"type":"int","x":[` + strings.Repeat("0,", 20_000) + "0]}",
		`{"type":"int","x":"` + strings.Repeat("x", 500_000) + `"}`,
	} {
		before := heapBytes()
		s, err := Parse(format.Input{Text: text})
		testutil.Must(t, err)
		grown := heapBytes() - before
		if estimate := s.Bytes(); estimate < grown*9/10 || estimate > 6*grown {
			t.Errorf("%.60s keeps %d bytes, and the estimate is %d", text, grown, estimate)
		}
		runtime.KeepAlive(text)
	}
}
