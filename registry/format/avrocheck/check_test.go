package avrocheck

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"runtime"
	"strings"
	"testing"
	"time"

	"kaas/internal/testkit/testutil"
	"kaas/registry/format"
	"kaas/registry/format/avroschema"
)

func compile(t testing.TB, text string) format.Checker {
	t.Helper()
	parsed, err := new(avroschema.Parser).Parse(text)
	testutil.Must(t, err)
	return Compile(parsed)
}

func checkWith(c format.Checker, value []byte, steps int) (used int, _ error) {
	recordType, rest, err := c.Select(value)
	if err != nil {
		return 0, err
	}
	return recordType.Check(rest, steps)
}

func check(c format.Checker, value string) error {
	_, err := checkWith(c, []byte(value), format.CheckSteps(len(value)))
	return err
}

func long(n int64) string     { return string(binary.AppendVarint(nil, n)) }
func sized(s string) string   { return long(int64(len(s))) + s }
func arrayOf(t string) string { return `{"type":"array","items":` + t + `}` }
func mapOf(t string) string   { return `{"type":"map","values":` + t + `}` }

func logical(t, name string) string { return `{"type":"` + t + `","logicalType":"` + name + `"}` }

// recordOf has the fields f0, f1 and so on.
func recordOf(name string, types ...string) string {
	var fields []string
	for i, t := range types {
		fields = append(fields, fmt.Sprintf(`{"name":"f%d","type":%s}`, i, t))
	}
	return `{"type":"record","name":"` + name + `","fields":[` + strings.Join(fields, ",") + `]}`
}

const (
	twoSymbols = `{"type":"enum","name":"E","symbols":["A","B"]}`
	decimal    = `{"type":"bytes","logicalType":"decimal","precision":4,"scale":2}`
	duration   = `{"type":"fixed","name":"D","size":12,"logicalType":"duration"}`
	someUUID   = "123e4567-e89b-12d3-a456-426614174000"
)

// Each value is also checked before other bytes, because the shortcuts read ahead.
func TestVerdicts(t *testing.T) {
	t.Parallel()
	many := strings.Repeat
	for _, row := range [][3]string{
		{`"boolean"`, "\x01", ""},
		{`"boolean"`, "\x02", "f0: a boolean is neither"},
		{`"int"`, long(math.MinInt32), ""},
		{`"int"`, "\x80\x80\x80\x80\x00", ""},
		{`"int"`, long(math.MaxInt32 + 1), "more than 32 bits"},
		{`"int"`, "\x80\x80\x80\x80\x80\x00", "more than 32 bits"},
		{`"long"`, long(math.MinInt64), ""},
		{`"long"`, many("\xff", 9) + "\x02", "more than 64 bits"},
		{`"long"`, many("\x80", 10) + "\x00", "more than 64 bits"},
		{`"string"`, sized("é😀"), ""},
		{`"string"`, sized(many("a", 70) + "é"), ""},
		{`"string"`, sized("\xed\xa0\x80"), "not UTF-8"},
		{`"string"`, long(-1), "negative"},
		{`"string"`, long(math.MaxInt64), "data ends"},
		{`"bytes"`, sized("\xff"), ""},
		{`"bytes"`, sized(""), ""},
		{`{"type":"fixed","name":"F","size":4294967297}`, "a", "data ends"},
		{twoSymbols, long(1), ""},
		{twoSymbols, long(2), "no symbol with this index; it has 2"},
		{twoSymbols, long(-1), "no symbol"},
		{`["null","int"]`, "\x82\x00\x02", ""},
		{`["null","int"]`, long(2), "no branch"},
		{`[]`, long(0), "no branch"},
		{arrayOf(`"int"`), long(1) + "\x02" + long(-2) + sized("\x02\x02") + "\x00", ""},
		{arrayOf(`"int"`), long(-2) + long(1) + "\x02\x02\x00", "size of a block"},
		{arrayOf(`"int"`), long(math.MinInt64) + long(0), "more items"},
		{arrayOf(`"int"`), long(41) + many(long(-70), 20) + long(math.MinInt32) + many("\x02", 20) + "\x00", ""},
		{arrayOf(`"int"`), long(44) + many("\x02", 23) + long(1<<31) + many("\x02", 20) + "\x00", "f0[23]: an int has"},
		{arrayOf(`"int"`), long(40) + many("\x02", 19) + long(1<<31) + many("\x02", 20) + "\x00", "f0[19]: an int has"},
		{arrayOf(`"long"`), long(40) + many(long(1<<40), 30) + long(math.MinInt64) + many("\x02", 9) + "\x00", ""},
		{arrayOf(`"double"`), long(2) + many("d", 16) + "\x00", ""},
		{arrayOf(`"double"`), long(1 << 61), "more items"},
		{arrayOf(`"null"`), long(100_000) + "\x00", ""},
		{arrayOf(`"null"`), long(-3) + long(0) + "\x00", ""},
		{arrayOf(`"null"`), long(math.MaxInt64) + "\x00", "take no bytes"},
		{arrayOf(arrayOf(recordOf("Z"))), long(2) + many(long(600_000)+"\x00", 2) + "\x00", "f0[1]: it has more than"},
		{arrayOf(recordOf("I", `"null"`, `"boolean"`)), long(2) + "\x00\x01" + long(1) + "\x07\x00", "field f0[2].f1: "},
		{mapOf(`"null"`), long(1) + sized("k") + "\x00", ""},
		{mapOf(`"null"`), long(2) + sized("k") + sized("\xff") + "\x00", "f0[1]: the string is not UTF-8"},
		{logical("string", "uuid"), sized(someUUID), ""},
		{logical("string", "uuid"), sized(strings.ToUpper(someUUID)), ""},
		{logical("string", "uuid"), sized("1-2-3-4-A"), "not a UUID"},
		{logical("string", "uuid"), sized(someUUID[:32]), "not a UUID"},
		{logical("string", "uuid"), sized(someUUID[1:] + "0"), "not a UUID"},
		{logical("string", "uuid"), sized(someUUID[:35] + "-"), "not a UUID"},
		{logical("string", "uuid"), sized(""), "not a UUID"},
		{logical("string", "uuid"), sized("x" + someUUID[1:]), "not a UUID"},
		{logical("int", "time-millis"), long(86_399_999), ""},
		{logical("int", "time-millis"), long(86_400_000), "time of day"},
		{logical("long", "time-micros"), long(-1), "time of day"},
		{logical("long", "time-millis"), long(-1), ""},
		{logical("long", "timestamp-nanos"), long(math.MaxInt64), ""},
		{duration, "\x00\x00\x00\x00\xff\xc9\x9a\x3b\xff\x5b\x26\x05", ""},
		{duration, "\x00\x00\x00\x00\xff\xc9\x9a\x3b\x00\x5c\x26\x05", "a billion days"},
		{duration, "\x56\xa0\xfc\x01\x00\x00\x00\x00\x00\x00\x00\x00", "a billion days"},
		{`{"type":"long","connect.name":"io.debezium.time.MicroTime"}`, long(-1), ""},
		{decimal, sized("more digits than its precision"), ""},
		{decimal, sized(""), "no bytes"},
		{logical("bytes", "big-decimal"), sized(sized("\x07") + long(2)), ""},
		{logical("bytes", "big-decimal"), sized(sized("\x07")), "lacks"},
	} {
		for _, padding := range []int{0, 16} {
			c := compile(t, recordOf("R", row[0], fmt.Sprintf(`{"type":"fixed","name":"P","size":%d}`, padding)))
			value := row[1] + many("p", padding)
			err := check(c, value)
			if (err == nil) != (row[2] == "") || !strings.Contains(fmt.Sprint(err), row[2]) {
				t.Errorf("%s with %q: got %v, want %q", row[0], value, err, row[2])
			}
			if err != nil {
				continue
			}
			for size := range len(value) {
				if check(c, value[:size]) == nil {
					t.Errorf("%s takes the first %d bytes of %q", row[0], size, value)
				}
			}
			if check(c, value+"\x00") == nil {
				t.Errorf("%s takes a byte after %q", row[0], value)
			}
		}
	}
}

func TestTimesAreThoseOfPython(t *testing.T) {
	t.Parallel()
	first, end := time.Date(1, 1, 1, 0, 0, 0, 0, time.UTC), time.Date(10000, 1, 1, 0, 0, 0, 0, time.UTC)
	for schema, valid := range map[string][2]int64{
		logical("int", "date"):                    {first.Unix() / 86400, end.Unix() / 86400},
		logical("int", "time-millis"):             {0, 864e5},
		logical("long", "time-micros"):            {0, 864e8},
		logical("long", "timestamp-millis"):       {first.UnixMilli(), end.UnixMilli()},
		logical("long", "local-timestamp-millis"): {first.UnixMilli(), end.UnixMilli()},
		logical("long", "timestamp-micros"):       {first.UnixMicro(), end.UnixMicro()},
		logical("long", "local-timestamp-micros"): {first.UnixMicro(), end.UnixMicro()},
	} {
		c := compile(t, recordOf("R", schema, `"double"`))
		values := []int64{valid[0] - 1, valid[0], valid[1] - 1, valid[1]}
		for bit := range 63 {
			values = append(values, 1<<bit-1, -1<<bit)
		}
		for _, n := range values {
			if err := check(c, long(n)+"a double"); (err == nil) != (n >= valid[0] && n < valid[1]) {
				t.Errorf("%s with %d: %v", schema, n, err)
			}
		}
	}
}

func TestEachByteOfAStringIsLookedAt(t *testing.T) {
	t.Parallel()
	c := compile(t, `"string"`)
	for size := range 140 {
		for at := range size {
			text := []byte(strings.Repeat("a", size))
			text[at] = 0x80
			if check(c, sized(string(text))) == nil {
				t.Fatalf("byte %d of %d is overlooked", at, size)
			}
		}
	}
}

func TestTypesAtTheTopLevel(t *testing.T) {
	t.Parallel()
	union := `["null",` + recordOf("a.A", `"int"`) + `,"bytes"]`
	for _, row := range []struct {
		schema, value, name string
		fits                bool
	}{
		{recordOf("a.b.R"), "", "a.b.R", true},
		{twoSymbols, "\x00", "E", true},
		{`"string"`, sized("a"), "string", true},
		{`"bytes"`, "no length", "bytes", true},
		{union, "\x02\x02", "a.A", true},
		{union, "\x04no length", "bytes", false},
		{union, "\x06", "", false},
		{union, "", "", false},
	} {
		c := compile(t, row.schema)
		recordType, _, err := c.Select([]byte(row.value))
		testutil.Must(t, err)
		if err := check(c, row.value); recordType.Name() != row.name || (err == nil) != row.fits {
			t.Errorf("%s with %q has the name %q and the verdict %v", row.schema, row.value, recordType.Name(), err)
		}
	}
}

func TestDepth(t *testing.T) {
	t.Parallel()
	list := compile(t, recordOf("L", `["null","L"]`))
	links := strings.Repeat("\x02", 66) // fastavro 1.17 reads no more
	testutil.Must(t, check(list, links+"\x00"))
	if err := check(list, links+"\x02\x00"); !errors.Is(err, format.ErrTooDeep) {
		t.Errorf("a longer list gives %v", err)
	}
	tree := compile(t, recordOf("T", `["null",`+arrayOf(`["null","T"]`)+`]`))
	for records, want := range map[int]error{40: nil, 41: format.ErrTooDeep} {
		value := strings.Repeat("\x02", 3*(records-1)) + strings.Repeat("\x00", records)
		if err := check(tree, value); !errors.Is(err, want) {
			t.Errorf("a tree of %d records gives %v", records, err)
		}
	}
	if err := check(compile(t, recordOf("R", `"R"`, `"R"`)), ""); !errors.Is(err, format.ErrTooDeep) {
		t.Errorf("a record that contains itself gives %v", err)
	}
	mismatch, ok := errors.AsType[*format.Mismatch](check(list, links+"\x04"))
	if !ok || len(mismatch.Path) > 210 || !strings.HasSuffix(mismatch.Path, "f0.f0") {
		t.Errorf("a deep mismatch is %v", mismatch)
	}
}

// doubling has records of which each has two of the one before it.
func doubling(first string, levels int) string {
	types := []string{recordOf("R0", first)}
	for i := range levels {
		types = append(types, recordOf(fmt.Sprint("R", i+1), fmt.Sprintf(`"R%d"`, i), fmt.Sprintf(`"R%d"`, i)))
	}
	return "[" + strings.Join(types, ",") + "]"
}

func TestExponentialSchemasTakeFewSteps(t *testing.T) {
	t.Parallel()
	empty := compile(t, doubling(`"null"`, 90))
	testutil.Must(t, check(empty, long(10)))
	for _, c := range []format.Checker{empty, compile(t, doubling(`"int"`, 90))} {
		used, err := checkWith(c, []byte(long(90)), math.MaxInt)
		if _, ok := errors.AsType[*format.Mismatch](err); !ok || used > 1000 || c.Bytes() > 100_000 {
			t.Errorf("%v after %d steps, with a checker of %d bytes", err, used, c.Bytes())
		}
	}
}

func TestStepsFollowTheWork(t *testing.T) {
	t.Parallel()
	const size = 1 << 20
	for schema, value := range map[string]string{
		`"string"`:                      sized(strings.Repeat("a", size)),
		`["string"]`:                    "\x00" + sized(strings.Repeat("é", size/2)),
		arrayOf(`"int"`):                long(size) + strings.Repeat("\x02", size) + "\x00",
		arrayOf(`"null"`):               strings.Repeat("\x02", size) + "\x00",
		arrayOf(recordOf("R", `"int"`)): long(size) + strings.Repeat("\x02", size) + "\x00",
	} {
		c := compile(t, schema)
		used, err := checkWith(c, []byte(value), format.CheckSteps(len(value)))
		if err != nil || used < size/64 || used > 4*size {
			t.Errorf("%s: %v after %d steps", schema, err, used)
		}
		if used, err := checkWith(c, []byte(value), 100); !errors.Is(err, format.ErrOutOfSteps) || used > 100 {
			t.Errorf("%s: %v after %d of 100 steps", schema, err, used)
		}
	}
}

func TestPassingAllocatesNothing(t *testing.T) {
	for _, s := range shapes {
		c, value := compile(t, s.schema), s.values(testutil.Rand(t))[0]
		allocations := testing.AllocsPerRun(10, func() {
			if _, err := checkWith(c, value, math.MaxInt); err != nil {
				t.Fatal(err)
			}
		})
		if allocations > 0 {
			t.Errorf("%s takes %v allocations", s.name, allocations)
		}
	}
}

func TestBytesIsNearTheHeap(t *testing.T) {
	testutil.SkipUnderRace(t)
	before := testutil.LiveHeapBytes()
	c := compile(t, doubling(`"int"`, 4000))
	if kept := testutil.LiveHeapBytes() - before; kept > c.Bytes()*5/4 || kept < c.Bytes()*3/4 {
		t.Errorf("the checker keeps %d bytes, and reports %d", kept, c.Bytes())
	}
	runtime.KeepAlive(c)
}
