package protobuf

import (
	"encoding/base64"
	"errors"
	"fmt"
	"runtime"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"kaas/internal/testkit/testutil"
	"kaas/registry/format"
)

func numbered(count int, pattern string) string {
	var text strings.Builder
	for i := range count {
		fmt.Fprintf(&text, pattern, i+1)
	}
	return text.String()
}

func delimited(number protowire.Number, value string) string {
	return string(protowire.AppendString(protowire.AppendTag(nil, number, protowire.BytesType), value))
}

func nested(depth int, number protowire.Number, prefix string) (encoded string) {
	for range depth {
		encoded = prefix + delimited(number, encoded)
	}
	return encoded
}

// The test is not parallel, because it counts the allocations of the process.
func TestCostlySchemasHaveABoundedCost(t *testing.T) {
	testutil.SkipIfShort(t)
	testutil.SkipUnderRace(t)
	const maxAllocatedBytes = 160 << 20 // in all, with the garbage
	const deep, large, long = "nested more than", "too many", "more than 512 bytes"
	many, name := strings.Repeat, strings.Repeat("n", 400)
	binary := func(encoded string) string { return base64.StdEncoding.EncodeToString([]byte(encoded)) }
	// withOption is a descriptor with the file option (o), which has the given contents.
	withOption := func(contents string) string {
		return binary(delimited(3, "o.proto") + delimited(8, delimited(5000, contents)))
	}
	references := []format.Reference{{Name: "o.proto", Text: proto2 + `import "google/protobuf/descriptor.proto";
		extend google.protobuf.FileOptions { optional O o = 5000; }
		message O { repeated O o = 1; repeated int64 n = 2; repeated O ` + name + ` = 3; }`},
		{Name: "a", Text: `import "b";`}, {Name: "b", Text: `import "a";`}}
	for _, c := range []struct{ name, text, want string }{
		{"deep messages", proto3 + many("message M{", 90_000) + many("}", 90_000), deep},
		{"a deep option", "option (o) = " + many("{a", 300_000) + "{}" + many("}", 300_000) + ";", deep},
		{"many messages", numbered(60_000, "message M%d{}"), large},
		{"a long name", "message " + many(name, 1000) + "{}", long},
		{"a long token", `syntax = "` + many(name, 2000) + `";`, "syntax value"},
		{"a long error", `edition = "` + many(name, 2000) + `";`, "…"},
		{"a cycle of imports", `import "a";`, "cycle"},
		{"long full names", proto3 + "package " + name[:250] + "; message M {" + numbered(16_000, "M f%[1]d = %[1]d;") + "}", large},
		{"a wide message", proto3 + "message M {" + numbered(15_000, "M f%[1]d = %[1]d;") + "}", ""},
		{"a wide oneof", proto3 + "message M { oneof o {" + numbered(15_000, "M f%[1]d = %[1]d;") + "} }", ""},
		{"many oneofs", proto3 + "message M {" + numbered(8000, "oneof o%[1]d { M f%[1]d = %[1]d; }") + "}", ""},
		{"many defaults", "enum E {" + numbered(9000, "V%[1]d = %[1]d;") + "} message M {" +
			numbered(3000, "optional E f%[1]d = %[1]d [default = V9000];") + "}", ""},
		{"many maps", proto3 + "message M {" + numbered(6000, "map<bool, M> f%[1]d = %[1]d;") + "}", ""},
		{"many optional fields", proto3 + "message M {" + numbered(12_000, "optional M f%[1]d = %[1]d;") + "}", ""},
		{"a chain of types", proto3 + "message M0 {" + numbered(6000, "M%[1]d m = 1; } message M%[1]d {") + "}", ""},
		{"many options", `import "o.proto";` + many("option (o).o = {n: 1};", 4000), ""},
		{"deep messages in a descriptor", binary(delimited(4, nested(2000, 3, delimited(1, "M")))), deep},
		{"deep groups in a descriptor", binary(many("\x7b", 700_000)), "neither"},
		{"many messages in a descriptor", binary(many(delimited(4, ""), 350_000)), large},
		{"many imports in a descriptor", binary(many(delimited(3, ""), 350_000)), large},
		{"a long scope in a descriptor", binary(delimited(4, delimited(1, many(name, 1000))+many(delimited(3, delimited(1, "M")), 30_000))), long},
		{"much source information", binary(delimited(2, "p") + delimited(9, many(delimited(1, ""), 350_000))), ""},
		{"a deep option in a descriptor", withOption(nested(2000, 1, "")), deep},
		{"a wide option in a descriptor", withOption(many(delimited(1, ""), 350_000)), large},
		{"a packed option in a descriptor", withOption(delimited(2, many("\x01", 700_000))), large},
		{"long names in an option", withOption(many(delimited(1, delimited(3, "")), 20_000)), large},
	} {
		t.Run(c.name, func(t *testing.T) {
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			start := time.Now()
			s, err := Parse(format.Input{Text: c.text, References: references, New: true})
			if err == nil {
				equal(t, "the verdict on itself", summary(judge(t, s, s)), "")
			}
			runtime.ReadMemStats(&after)
			isLimit := c.want == deep || c.want == large || c.want == long
			if (err == nil) != (c.want == "") || !strings.Contains(fmt.Sprint(err), c.want) ||
				errors.Is(err, format.ErrTooComplex) != isLimit || len(fmt.Sprint(err)) > 2000 {
				t.Errorf("got %.300v, want %q", err, c.want)
			}
			allocated := after.TotalAlloc - before.TotalAlloc
			if t.Logf("%d MB allocated in %v", allocated>>20, time.Since(start)); allocated > maxAllocatedBytes {
				t.Error("that is too much")
			}
		})
	}
}

func TestBytesIsNearTheHeap(t *testing.T) {
	testutil.SkipUnderRace(t)
	heap := func() int64 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.GC() // the second one empties the pools
		runtime.ReadMemStats(&stats)
		return int64(stats.HeapAlloc)
	}
	before := heap()
	s := mustParse(t, proto3+numbered(2000, "message M%[1]d { M%[1]d next = 1; string name = 2; }"))
	if kept := heap() - before; kept > s.Bytes()*3/2 || kept < s.Bytes()/2 {
		t.Errorf("the schema keeps %d bytes, and reports %d", kept, s.Bytes())
	}
	runtime.KeepAlive(s)
}
