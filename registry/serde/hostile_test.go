package serde

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"net/http"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/avro"
	"github.com/twmb/franz-go/pkg/sr"
	"google.golang.org/protobuf/encoding/protowire"

	"kaas/internal/jsontree"
	"kaas/internal/limits"
	"kaas/internal/testkit/memregistry"
	"kaas/internal/testkit/testutil"
	"kaas/registry/framing"
)

func withID(id int, payload string) Part {
	return valueOf(string(binary.BigEndian.AppendUint32([]byte{0}, uint32(id))) + payload)
}

func valueOf(wire string) Part { return Part{Role: framing.Value, Data: []byte(wire)} }

func marshal(t *testing.T, tree any) string {
	text, err := json.Marshal(tree)
	testutil.Must(t, err)
	return string(text)
}

func long(n int64) string { return string(binary.AppendVarint(nil, n)) }

func delimited(number protowire.Number, value string) string {
	return string(protowire.AppendString(protowire.AppendTag(nil, number, protowire.BytesType), value))
}

// numbered repeats format with the numbers from 1 to count.
func numbered(count int, format string) string {
	var text strings.Builder
	for i := 1; i <= count; i++ {
		fmt.Fprintf(&text, format, i)
	}
	return text.String()
}

func nest(count int, inner string, wrap func(string) string) string {
	for range count {
		inner = wrap(inner)
	}
	return inner
}

func recordOf(name string, types ...string) string {
	fields := make([]string, len(types))
	for i, t := range types {
		fields[i] = fmt.Sprintf(`{"name":"f%d","type":%s}`, i, t)
	}
	return fmt.Sprintf(`{"type":"record","name":%q,"fields":[%s]}`, name, strings.Join(fields, ","))
}

func arrayOf(items string) string { return `{"type":"array","items":` + items + `}` }

type hostileCase struct {
	name string
	// schemas begin with the record's own.
	schemas []fixture
	payload string
	// want is a part of the error, or empty if the record must be decoded.
	want string
}

const expands, deep = "too large when it is decoded", "levels deep"

func hostileAvro() []hostileCase {
	of := func(text string) []fixture { return []fixture{{Text: text}} }
	many, name := strings.Repeat, strings.Repeat("n", 100_000)
	nulls := strings.Fields(many(`"null" `, 5000))
	chain := []fixture{{Text: `"R1"`, References: refers("R1", "1")}}
	for i := 1; i < limits.RegistryReferences; i++ {
		next := fmt.Sprint(i + 1)
		chain = append(chain, fixture{Subject: fmt.Sprint(i), References: refers("R"+next, next),
			Text: recordOf(fmt.Sprint("R", i), append([]string{`["null","R` + next + `"]`}, nulls[:150]...)...)})
	}
	chain = append(chain, fixture{Subject: fmt.Sprint(len(chain)), Text: recordOf(fmt.Sprint("R", len(chain)))})
	return []hostileCase{
		{"a record that contains itself", of(recordOf("R", `"R"`)), "", deep},
		{"a long linked list", of(recordOf("R", `["null","R"]`)), many("\x02", 1<<20) + "\x00", deep},
		{"a recursive type with many nulls", of(recordOf("R", append(nulls, arrayOf(`"R"`))...)), long(1<<16) + many("\x00", 1<<16+1), expands},
		{"a type named like a primitive", of(recordOf("R", recordOf("a.int", nulls...), arrayOf(`"a.int"`))), long(4000) + "\x00", expands},
		{"a type named union", of(recordOf("R", recordOf("union", nulls...), arrayOf(`"union"`))), long(4000) + "\x00", expands},
		{"arrays of arrays of nulls", of(arrayOf(arrayOf(`"null"`))), long(1<<16) + many(long(4000)+"\x00", 1<<16) + "\x00", expands},
		{"arrays of arrays of empty records", of(arrayOf(arrayOf(recordOf("E")))), long(1<<16) + many(long(4000)+"\x00", 1<<16) + "\x00", expands},
		{"empty fixed values", of(arrayOf(`{"type":"fixed","name":"F","size":0}`)), long(1 << 40), expands},
		{"the largest count", of(arrayOf(`"null"`)), long(math.MaxInt64), expands},
		{"the smallest count", of(arrayOf(`"null"`)), long(math.MinInt64) + "\x00\x00", expands},
		{"a count without items", of(`{"type":"map","values":"long"}`), long(1 << 40), "cut short"},
		{"a negative length", of(`"string"`), long(-1), "cut short"},
		{"a huge fixed value", of(`{"type":"fixed","name":"F","size":1e15}`), "x", "cut short"},
		{"a long field name", of(arrayOf(`{"type":"record","name":"R","fields":[{"name":"` + name + `","type":"int"}]}`)), long(1<<16) + many("\x00", 1<<16+1), expands},
		{"a long symbol", of(arrayOf(`{"type":"enum","name":"E","symbols":["` + name + `"]}`)), long(1<<16) + many("\x00", 1<<16+1), expands},
		{"a long namespace", of(recordOf(name + ".R")), "", "more than 512 bytes"},
		{"unions in unions", of(many("[", 5000) + `"null"` + many("]", 5000)), many("\x00", 5000), "contains a union"},
		{"branches that look alike", of(recordOf("A", `["null","A",`+recordOf("B", `["null","A","B"]`, `"string"`)+`]`, `"int"`)), many("\x04", 60) + "\x00" + many("\x02x", 60) + "\x00", ""},
		{"a huge decimal", of(recordOf("R", price)), sized(many("\x7f", 1<<20)), "digits"},
		{"a huge scale", of(recordOf("R", logical("bytes", "big-decimal"))), sized(sized("\x01") + long(1<<30)), "digits"},
		{"many branches that look alike", of(arrayOf("[" + numbered(3000, recordOf("R%d", `"int"`)+",") + `"null"]`)), long(20_000) + many("\x00", 40_001), ""},
		{"a deep schema", of(many("[", 400_000) + many("]", 400_000)), "", "depth"},
		{"a huge schema", of(`"int"` + many(" ", limits.RegistrySchemaBytes)), "\x00", "with its references"},
		{"a huge response", of(many(" ", 3*limits.RegistrySchemaBytes)), "\x00", "with its references"},
		{"a chain of references", chain, "\x00", ""},
		{"a reference to itself", []fixture{{Subject: "s", Text: `"R"`, References: refers("R", "s")}}, "", "not defined"},
		{"a large value", of(arrayOf(recordOf("R", `"int"`, `"string"`))), long(50_000) + many("\x02\x08text", 50_000) + "\x00", ""},
	}
}

func hostileProtobuf() []hostileCase {
	const proto2, proto3 = `syntax = "proto2"; `, `syntax = "proto3"; `
	of := func(text string) []fixture { return []fixture{{Type: "PROTOBUF", Text: text}} }
	many, name := strings.Repeat, strings.Repeat("n", 400)
	wide := "message W {" + numbered(5000, "int32 f%[1]d = %[1]d;") + "}"
	withAny := proto3 + `import "google/protobuf/any.proto"; message M { google.protobuf.Any a = 1; repeated W w = 2; }` + wide
	// Each file imports the next two, so the paths to the last are Fibonacci numbers.
	diamonds := func(kind string) (files []fixture) {
		const count = 80
		for i := range count {
			file := fixture{Subject: fmt.Sprint(i), Type: "PROTOBUF", Text: proto3 + fmt.Sprintf("message M%d {}", i)}
			for next := i + 1; next < min(i+3, count); next++ {
				file.Text += fmt.Sprintf(`import %s "%d";`, kind, next)
				file.References = append(file.References, refers(fmt.Sprint(next), fmt.Sprint(next))...)
			}
			files = append(files, file)
		}
		return files
	}
	emptyWides := many(delimited(2, ""), 1<<16)
	return []hostileCase{
		{"deep messages", of(proto3 + "message M { M m = 1; }"), "\x00" + nest(2000, "", func(s string) string { return delimited(1, s) }), deep},
		{"deep groups", of(proto2 + "message M { optional group G = 1 { optional M m = 2; } }"), "\x00" + nest(1000, "", func(s string) string { return "\x0b" + delimited(2, s) + "\x0c" }), deep},
		{"deep unknown groups", of(proto3 + "message M {}"), "\x00" + many("\x0b", 1<<20), "proto"},
		{"deep Any", of(withAny), "\x00" + nest(2000, "", func(s string) string { return delimited(1, delimited(1, "/M")+delimited(2, s)) }), deep},
		{"many empty messages", of(proto3 + "message M { repeated M m = 2; }"), "\x00" + many(delimited(2, ""), 1<<19), expands},
		{"many wide messages", of(withAny), "\x00" + emptyWides, expands},
		{"wide messages in an Any", of(withAny), "\x00" + delimited(1, delimited(1, "/M")+delimited(2, emptyWides)), expands},
		{"an Any in two parts", of(withAny), "\x00" + delimited(1, delimited(2, emptyWides)) + delimited(1, delimited(1, "/M")), expands},
		{"map entries without values", of(proto3 + "message M { map<string, W> m = 1; }" + wide), "\x00" + numbered(9999, delimited(1, "\x0a\x04%04d")), expands},
		{"wide extensions", of(proto2 + "message M { extensions 2; } extend M { repeated W w = 2; }" + strings.ReplaceAll(wide, "int32", "repeated int32")), "\x00" + emptyWides, expands},
		{"a wide oneof", of(proto3 + "message M { oneof o {" + numbered(15_000, "int32 f%[1]d = %[1]d;") + "} }"), "\x00" + many("\x08\x01", 1<<19), expands},
		{"a long symbol", of(proto3 + "message M { repeated E e = 1; } enum E { A = 0; " + name + " = 1; }"), "\x00" + delimited(1, many("\x01", 1<<19)), expands},
		{"a false Timestamp", of(proto3 + "package google.protobuf; message Timestamp { string text = 7; }"), "\x00", "cannot be used"},
		{"a false Any", of(proto3 + "package google.protobuf; message Any { int32 n = 7; }"), "\x00", "cannot be used"},
		{"deep declarations", of(proto3 + many("message M{", 90_000) + many("}", 90_000)), "\x00", deep},
		{"a deep option", of(proto3 + "option (o) = " + many("{a", 300_000) + "{}" + many("}", 300_000) + ";"), "\x00", deep},
		{"brackets closed in comments and strings", of(proto3 + "option (o) = " + many(`{s:"\"}"/*}*/a`, 50_000) + "{}" + many("}", 50_000) + ";"), "\x00", deep},
		{"brackets opened in comments and strings", of(proto3 + `option java_package = '\'` + many("{", 99) + "'; message M {} /*" + many("{", 99) + "*/ //" + many("{", 99)), "\x00", ""},
		{"a long option name", of(proto3 + "option (o)" + many(".a", 20_000) + " = 1;"), "\x00", deep},
		{"a long package name", of(proto3 + "package " + many(name, 1000) + ";" + wide), "\x00", "more than 512 bytes"},
		{"many declarations", of(proto3 + numbered(60_000, "message M%d{}")), "\x00", "too many"},
		{"many empty declarations", of(proto3 + "message M {}" + many(";", 1_000_000)), "\x00", "too many"},
		{"many extension ranges", of(proto2 + "message M { extensions " + numbered(20_000, "1%05d,") + "1; }"), "\x00", "too many"},
		{"options of many extension ranges", of(proto2 + "message M { extensions " + numbered(400, "1%05d,") + "1 [" + numbered(3000, "declaration = {number: %d},") + "verification = DECLARATION]; }"), "\x00", "too many"},
		{"diamonds of imports", diamonds(""), "\x00", ""},
		{"diamonds of public imports", diamonds("public"), "\x00", "too many"},
		{"an import of itself", []fixture{{Subject: "s", Type: "PROTOBUF", Text: proto3 + `import "s";`, References: refers("s", "s")}}, "\x00", "cycle"},
		{"a wide message in an Any", of(withAny), "\x00" + delimited(1, delimited(1, "/W")), ""},
		{"a large value", of(proto3 + "message M { repeated M m = 1; string s = 2; }"), "\x00" + many(delimited(1, delimited(2, "text")), 50_000), ""},
	}
}

// The test is not parallel, because it counts the allocations of the process.
func TestHostileInputHasABoundedCost(t *testing.T) {
	testutil.SkipIfShort(t)
	const maxAllocatedBytes = 256 << 20 // in all, with the garbage and the test's registry
	for format, cases := range map[string][]hostileCase{"avro": hostileAvro(), "protobuf": hostileProtobuf(),
		"json": {{"a deep value", []fixture{{Type: "JSON", Text: "{}"}}, strings.Repeat("[", 1<<20), "depth"}}} {
		for _, c := range cases {
			t.Run(format+"/"+c.name, func(t *testing.T) {
				r := open(t, serve(t, memregistry.StaticHandler("", c.schemas...)))
				var before, after runtime.MemStats
				runtime.ReadMemStats(&before)
				decoded, err := r.Decode(t.Context(), withID(1, c.payload))
				if decoded.Tree != nil {
					decoded.Tree()
				}
				runtime.ReadMemStats(&after)
				if (err == nil) != (c.want == "") || !strings.Contains(fmt.Sprint(err), c.want) || errors.Is(err, ErrUnavailable) {
					t.Errorf("got %.300v, want %q", err, c.want)
				}
				allocated := after.TotalAlloc - before.TotalAlloc
				if t.Logf("%d MB allocated", allocated>>20); allocated > maxAllocatedBytes {
					t.Error("that is too much")
				}
			})
		}
	}
}

func TestUnknownIDsAreSlowedAndEvictNothing(t *testing.T) {
	t.Parallel()
	var known atomic.Int32
	registry := memregistry.StaticHandler("", fixture{Text: `"int"`}, fixture{Text: `"int"`})
	r := open(t, serve(t, http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		if request.URL.Path == "/schemas/ids/1" {
			known.Add(1)
		}
		registry.ServeHTTP(w, request)
	})))
	decode := func(id int) error {
		_, err := r.Decode(t.Context(), withID(id, "\x00"))
		return err
	}
	testutil.Must(t, decode(1))
	const rounds = 10
	start := time.Now()
	for i := range (rounds + 1) * registryDownloads {
		if err := decode(100 + i); err == nil || errors.Is(err, ErrUnavailable) {
			t.Fatal(err)
		}
	}
	if took := time.Since(start); took < rounds*registryFailurePause {
		t.Errorf("the unknown ids took only %v", took)
	}
	for i := range 3 * registryFailures {
		r.keepFailure(&download{err: errors.New("unknown")}, address{id: 1000 + i})
	}
	testutil.Must(t, errors.Join(decode(1), decode(2)))
	r.mu.Lock()
	defer r.mu.Unlock()
	if known.Load() != 1 || len(r.failed) > registryFailures || len(r.byID) != 2 {
		t.Errorf("%d downloads of the known schema, %d failures and %d schemas kept", known.Load(), len(r.failed), len(r.byID))
	}
}

func TestCallersThatGiveUpLeaveFewDownloads(t *testing.T) {
	t.Parallel()
	release := make(chan struct{})
	defer close(release)
	r := open(t, serve(t, http.HandlerFunc(func(http.ResponseWriter, *http.Request) { <-release })))
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	var callers sync.WaitGroup
	for id := range 100 {
		callers.Go(func() {
			if _, err := r.Decode(ctx, withID(1+id, "")); !errors.Is(err, ErrUnavailable) {
				t.Error(err)
			}
		})
	}
	callers.Wait()
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.byID) > registryDownloads {
		t.Errorf("%d downloads run", len(r.byID))
	}
}

// The test is not parallel, because it measures the heap.
func TestCacheStaysWithinItsLimit(t *testing.T) {
	testutil.SkipIfShort(t)
	testutil.SkipUnderRace(t)
	for format, schema := range map[string]fixture{
		"avro":     {Text: "[" + strings.Repeat("[],", 100_000) + `"int"]`},
		"protobuf": {Type: "PROTOBUF", Text: `syntax = "proto3";` + numbered(10_000, "message M%d{}")},
	} {
		const count = 20
		r := open(t, serve(t, memregistry.StaticHandler("", slices.Repeat([]fixture{schema}, count)...)))
		before := heapBytes()
		for id := range count {
			_, err := r.schemaAt(t.Context(), address{id: 1 + id})
			testutil.Must(t, err)
		}
		grown := heapBytes() - before
		r.mu.Lock()
		t.Logf("%s: %d schemas in %d MB", format, len(r.byID), grown>>20)
		if grown > limits.RegistryCacheBytes || len(r.byID) == count {
			t.Error("too much is kept")
		}
		r.mu.Unlock()
	}
}

func heapBytes() int64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

const everyAvroType = `{"type":"record","name":"All","namespace":"a","fields":[
	{"name":"b","type":"boolean"},{"name":"i","type":"int"},{"name":"l","type":{"type":"long"}},{"name":"f","type":"float"},
	{"name":"d","type":"double"},{"name":"s","type":"string"},{"name":"y","type":"bytes"},
	{"name":"x","type":{"type":"fixed","name":"b.X","size":2}},{"name":"e","type":{"type":"enum","name":"X","symbols":["A","B"]}},
	{"name":"m","type":{"type":"map","values":"X"}},{"name":"a","type":{"type":"array","items":"b.X"}},{"name":"next","type":["null","a.All"]}]}`

// The reader must accept what the library accepts, and print the same values.
func FuzzAvroAsTheLibrary(f *testing.F) {
	library := avro.MustParse(everyAvroType)
	own, err := compileAvro(&bundle{root: sr.Schema{Schema: everyAvroType}})
	testutil.Must(f, err)
	const head = "\x01\x03\xfe\xff\xff\xff\xff\x01\xcd\xcc\x8c\x3f" + "\x00\x00\x00\x00\x00\x00\xf0\xff" + "\x12\"\\\n\x0b\x7f\xc3\xa9<\xff" + "\x06\x00\t\xe9" + "ab\x02"
	const seed = head + "\x02\x02k\x00\x01\x06\x02l\x02\x00" + "\x04cdef\x00" + "\x02" + head + "\x00\x00\x00"
	if _, err := own.decode([]byte(seed)); err != nil {
		f.Fatal(err)
	}
	for end := range len(seed) + 1 {
		f.Add([]byte(seed[:end]))
	}
	f.Fuzz(func(t *testing.T, payload []byte) {
		decoded, err := own.decode(payload)
		if err == nil && !json.Valid(decoded.JSON) {
			t.Fatalf("%s is not JSON", decoded.JSON)
		}
		var value any
		if rest, refused := library.Decode(payload, &value); refused != nil || len(rest) > 0 || errors.Is(err, errTooDeep) {
			return
		}
		testutil.Must(t, err)
		text, err := library.EncodeJSON(value)
		testutil.Must(t, err)
		var trees [2]any // a map may repeat a key, which jsontree.Same refuses
		for i, text := range [][]byte{decoded.JSON, text} {
			decoder := json.NewDecoder(bytes.NewReader(text))
			decoder.UseNumber()
			testutil.Must(t, decoder.Decode(&trees[i]))
		}
		if !jsontree.Same([]byte(marshal(t, trees[0])), []byte(marshal(t, trees[1]))) {
			t.Errorf("got  %s\nwant %s", decoded.JSON, text)
		}
	})
}
