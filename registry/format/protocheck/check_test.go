package protocheck

import (
	"errors"
	"fmt"
	"math"
	"runtime"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"

	"kaas/internal/testkit/testutil"
	"kaas/registry/format"
	"kaas/registry/format/protobuf/protofile"
)

const (
	proto2  = `syntax = "proto2"; `
	proto3  = `syntax = "proto3"; `
	edition = `edition = "2023"; `
)

func link(t testing.TB, text string, references ...format.Reference) *protofile.Result {
	t.Helper()
	linked, err := protofile.Compile(format.Input{Text: text, References: references, New: true})
	if err != nil {
		t.Fatalf("%.2000s: %v", text, err)
	}
	return linked
}

func compile(t testing.TB, text string, references ...format.Reference) format.Checker {
	t.Helper()
	linked := link(t, text, references...)
	return Compile(linked.File, linked.DeclaredEntries)
}

func firstType(t testing.TB, c format.Checker) format.RecordType {
	t.Helper()
	recordType, _, err := c.Select([]byte{0})
	testutil.Must(t, err)
	return recordType
}

func check(recordType format.RecordType, value string) error {
	_, err := recordType.Check([]byte(value), format.CheckSteps(len(value)))
	return err
}

func varint(n uint64) string { return string(protowire.AppendVarint(nil, n)) }

func tag(number protowire.Number, wire protowire.Type) string {
	return varint(protowire.EncodeTag(number, wire))
}

func integer(number protowire.Number, n uint64) string {
	return tag(number, protowire.VarintType) + varint(n)
}

func delimited(number protowire.Number, contents string) string {
	return tag(number, protowire.BytesType) + varint(uint64(len(contents))) + contents
}

func group(number protowire.Number, contents string) string {
	return tag(number, protowire.StartGroupType) + contents + tag(number, protowire.EndGroupType)
}

func numbered(count int, pattern string) string {
	var text strings.Builder
	for i := range count {
		fmt.Fprintf(&text, pattern, i+1)
	}
	return text.String()
}

const withRequired = proto2 + `message M { optional P p = 1; repeated P list = 2; map<int32, P> by_id = 3;
		oneof o { P chosen = 4; int32 other = 5; } optional M m = 6; optional group G = 7 { required int32 a = 1; optional P p = 2; } }
	message P { required int32 a = 1; required int32 b = 2; }`

func TestVerdicts(t *testing.T) {
	t.Parallel()
	many := strings.Repeat
	a, b := integer(1, 1), integer(2, 1)
	for schema, rows := range map[string][][2]string{
		proto3 + `message M { int32 n = 1; string s = 2; repeated M list = 3; repeated sint64 numbers = 4; repeated double d = 5;
			map<string, E> tags = 6; bytes raw = 7; fixed32 far = 536870911; } enum E { A = 0; }`: {
			{"", ""},
			{integer(1, math.MaxUint64) + a + delimited(2, "é") + delimited(7, "\xff"), ""},
			{"\x08" + many("\xff", 9) + "\x02", "field n: a number has more than 64 bits"},
			{"\x08", "field n: the data ends"},
			{delimited(1, "a"), "field n: it does not have the wire type VARINT"},
			{integer(536870911, 1), "field far: it does not have the wire type I32"},
			{delimited(2, many("a", 200)+"\xff"), "field s: the string is not UTF-8"},
			{"\x12" + varint(math.MaxUint32), "field s: the data ends"},
			{"\x92\x80\x80\x80\x00\x81\x80\x80\x80\x00a", ""},
			{"\x92\x80\x80\x80\x80\x00\x01a", "more than five bytes"},
			{"\x12\x81\x80\x80\x80\x80\x00a", "field s: a tag or a length has more"},
			{delimited(3, "") + a + delimited(3, delimited(3, b)), "field list[1].list[0].s: "},
			{delimited(3, "\x08") + "\x01", "field list[0].n: the data ends"},
			{integer(4, 1) + delimited(4, many("\x81\x01", 9)+varint(math.MaxUint64)) + delimited(4, ""), ""},
			{delimited(4, many("\x01", 9)+"\x80") + a, "field numbers: the data ends"},
			{delimited(4, "\x01"+many("\x80", 10)+"\x00"), "64 bits"},
			{delimited(5, many("d", 16)), ""},
			{delimited(5, many("d", 12)) + a + a, "field d: the data ends"},
			{delimited(6, "") + delimited(6, integer(2, 77)+delimited(1, "k")), ""},
			{delimited(6, delimited(1, "\xff")), "field tags[0].key: "},
			{integer(99, 1) + delimited(98, "\xff") + group(97, group(1, b)), ""},
			{tag(99, protowire.Fixed64Type) + "1234", "field (unknown): the data ends"},
			{tag(99, protowire.StartGroupType), "no end"},
			{tag(99, protowire.StartGroupType) + tag(98, protowire.EndGroupType), "has not begun"},
			{"\x00\x00", "no valid field number"},
			{"\x80\x00\x00", "no valid field number"},
			{varint(1<<32) + "\x00", "no valid field number"},
			{"\x0e", "does not exist"},
			{`{"n":1}`, "field (unknown)"},
		},
		proto2 + `message M { optional string s = 1; repeated E e = 2; extensions 9 to 10; }
			enum E { A = -1; B = 0; C = 7; } message N { extend M { optional int32 x = 9; } }`: {
			{delimited(1, "\xff"), ""},
			{integer(2, math.MaxUint64) + delimited(2, "\x00\x07"), ""},
			{integer(2, 1), "field e: the enum is closed"},
			{delimited(2, "\x00\x08"), "field e: the enum is closed"},
			{integer(9, 1) + delimited(10, ""), ""},
			{delimited(9, ""), "field x: "},
		},
		proto2 + `message M { map<string, string> tags = 1; }`: {
			{delimited(1, delimited(2, "\xff")), "field tags[0].value: the string is not UTF-8"},
		},
		edition + `message M { string s = 1; string raw = 2 [features.utf8_validation = NONE];
			N n = 3 [features.message_encoding = DELIMITED]; } message N { int32 a = 1 [features.field_presence = LEGACY_REQUIRED]; }`: {
			{delimited(1, "\xff"), "not UTF-8"},
			{delimited(2, "\xff") + group(3, a), ""},
			{delimited(3, a), "SGROUP"},
			{group(3, ""), "field n.a: it is required"},
		},
		withRequired: {
			{delimited(1, b+a), ""},
			{delimited(1, a), "field p.b: it is required"},
			{delimited(1, a) + delimited(1, b), ""},
			{delimited(6, delimited(1, a)) + delimited(6, delimited(1, b)), ""},
			{delimited(6, delimited(1, a)) + delimited(1, b), "field p.a: "},
			{delimited(2, a+b) + delimited(2, a) + delimited(2, b), "field list[1].b: "},
			{delimited(3, a), "field by_id[0].value: it is required"},
			{delimited(3, delimited(2, a)+delimited(2, b)), ""},
			{delimited(4, a) + delimited(4, b), ""},
			{delimited(4, a) + integer(5, 1), ""},
			{delimited(4, a) + integer(5, 1) + delimited(4, b) + delimited(4, b), "field chosen.a: "},
			{group(7, delimited(2, a)) + group(7, a+delimited(2, b)), ""},
			{group(7, a+delimited(2, a)), "field g.p.b: "},
		},
	} {
		recordType := firstType(t, compile(t, schema))
		for _, row := range rows {
			err := check(recordType, row[0])
			if (err == nil) != (row[1] == "") || !strings.Contains(fmt.Sprint(err), row[1]) {
				t.Errorf("%.60s with %q: got %v, want %q", schema, row[0], err, row[1])
			}
		}
	}
}

func TestImportsKeepTheirSyntaxAndExtensions(t *testing.T) {
	t.Parallel()
	recordType := firstType(t, compile(t, proto3+`import "b"; import "a"; message M { A a = 1; }`,
		format.Reference{Name: "a", Text: proto2 + `message A { optional string s = 1; extensions 2; }`},
		format.Reference{Name: "b", Text: proto2 + `import "a"; extend A { optional int32 x = 2; }`}))
	testutil.Must(t, check(recordType, delimited(1, delimited(1, "\xff"))))
	if err := check(recordType, delimited(1, delimited(2, ""))); !strings.Contains(fmt.Sprint(err), "field a.x: ") {
		t.Errorf("a wrong extension gives %v", err)
	}
}

func TestManyRequiredFields(t *testing.T) {
	t.Parallel()
	for _, count := range []int{63, 64, 65, 1100} {
		recordType := firstType(t, compile(t, proto2+"message M {"+numbered(count, "required bool f%[1]d = %[1]d;")+"}"))
		for _, absent := range []int{0, 1, 63, count} {
			var value strings.Builder
			for number := 1; number <= count; number++ {
				if number != absent {
					value.WriteString(integer(protowire.Number(number), 1))
				}
			}
			err := check(recordType, value.String())
			if (err == nil) != (absent == 0) || err != nil && !strings.HasPrefix(err.Error(), fmt.Sprintf("field f%d: ", absent)) {
				t.Errorf("without field %d of %d: %v", absent, count, err)
			}
		}
	}
}

func TestMessageIndex(t *testing.T) {
	t.Parallel()
	const nested = "message A {} message B {} } message N {}"
	compact := compile(t, proto3+"package p; message M { map<string, string> tags = 1; "+nested)
	speltOut := compile(t, proto3+`package p; message M { repeated TagsEntry tags = 1;
		message TagsEntry { option map_entry = true; string key = 1; string value = 2; }`+nested)
	for _, row := range []struct {
		checker     format.Checker
		index, want string
	}{
		{compact, "\x00", "p.M"},
		{compact, "\x02\x00", "p.M"},
		{compact, "\x02\x02", "p.N"},
		{compact, "\x01\x01", "malformed"}, // without zigzag
		{compact, "\x02\x82\x80\x80\x80\x00", "p.N"},
		{compact, "\x02\x82\x80\x80\x80\x80\x00", "malformed"},
		{compact, "\x04\x00\x02", "p.M.B"},
		{speltOut, "\x04\x00\x02", "p.M.A"},
		{speltOut, "\x04\x00\x00", "no Protobuf message type"},
		{compact, "\x04\x00\x04", "no Protobuf message type"},
		{compile(t, proto3), "\x00", "no Protobuf message type"},
		{compact, "", "malformed"},
		{compact, "\x04\x00", "malformed"},
		{compact, "\x02\x01", "malformed"},
		{compact, "\x01" + varint(math.MaxUint64), "malformed"},
		{compact, "\x62" + strings.Repeat("\x00", 49), "malformed"},
	} {
		recordType, rest, err := row.checker.Select([]byte(row.index))
		if err == nil && (recordType.Name() != row.want || len(rest) > 0) || err != nil && !strings.Contains(err.Error(), row.want) {
			t.Errorf("%q: got %v and %v, want %s", row.index, recordType, err, row.want)
		}
	}
}

func TestDepth(t *testing.T) {
	t.Parallel()
	recordType := firstType(t, compile(t, withRequired))
	nest := func(wrap func(protowire.Number, string) string, number protowire.Number, levels int, value string) string {
		for range levels {
			value = wrap(number, value)
		}
		return value
	}
	testutil.Must(t, check(recordType, nest(delimited, 6, 100, "")))
	for _, value := range []string{nest(delimited, 6, 101, ""), nest(group, 99, 101, "")} {
		if err := check(recordType, value); !errors.Is(err, format.ErrTooDeep) {
			t.Errorf("one more level gives %v", err)
		}
	}
	mismatch, ok := errors.AsType[*format.Mismatch](check(recordType, nest(delimited, 6, 99, delimited(1, ""))))
	if !ok || len(mismatch.Path) > 210 || !strings.HasSuffix(mismatch.Path, "m.m.p.a") {
		t.Errorf("a deep mismatch is %v", mismatch)
	}
}

func TestStepsFollowTheWork(t *testing.T) {
	t.Parallel()
	const size = 1 << 20
	many := strings.Repeat
	plain := firstType(t, compile(t, proto3+"message M { string s = 1; repeated int32 n = 2; repeated M m = 3; }"))
	split := many(delimited(6, delimited(1, integer(1, 1)))+delimited(6, delimited(1, integer(2, 1))), size/12)
	for i, row := range []struct {
		format.RecordType
		value string
	}{
		{plain, delimited(1, many("a", size))},
		{plain, delimited(1, many("é", size/2))},
		{plain, delimited(2, many("\x01", size))},
		{plain, many(delimited(3, ""), size/2)},
		{plain, group(9, many(integer(1, 1), size/2))},
		{firstType(t, compile(t, withRequired)), split},
	} {
		used, err := row.Check([]byte(row.value), format.CheckSteps(len(row.value)))
		if err != nil || used < size/64 || used > 8*size {
			t.Errorf("row %d: %v after %d steps", i, err, used)
		}
		for _, steps := range []int{100, used - 1} {
			if used, err := row.Check([]byte(row.value), steps); !errors.Is(err, format.ErrOutOfSteps) || used > steps {
				t.Errorf("row %d: %v after %d of %d steps", i, err, used, steps)
			}
		}
	}
}

func TestPassingAllocatesNothing(t *testing.T) {
	split := delimited(6, delimited(1, integer(1, 1))) + delimited(6, delimited(1, integer(2, 1)))
	payloads := map[string]string{withRequired: "\x02\x00" + split + group(7, integer(1, 1))}
	for _, s := range shapes {
		payloads[s.schema] = "\x00" + s.value(testutil.Rand(t))
	}
	for schema, text := range payloads {
		c, payload := compile(t, schema), []byte(text)
		allocations := testing.AllocsPerRun(10, func() {
			if err := selectAndCheck(c, payload); err != nil {
				t.Fatal(err)
			}
		})
		if allocations > 0 {
			t.Errorf("%s takes %v allocations", schema, allocations)
		}
	}
}

func TestBytesIsNearTheHeap(t *testing.T) {
	testutil.SkipUnderRace(t)
	compile(t, proto3) // for what the libraries set up once
	before := testutil.LiveHeapBytes()
	c := compile(t, proto2+numbered(2000, "message M%[1]d { optional M%[1]d next = 1; required string name = 20; }"))
	if kept := testutil.LiveHeapBytes() - before; kept > c.Bytes()*5/4 || kept < c.Bytes()*3/4 {
		t.Errorf("the checker keeps %d bytes, and reports %d", kept, c.Bytes())
	}
	runtime.KeepAlive(c)
}
