package console

import (
	"fmt"
	"strings"
	"testing"

	"kaas/internal/limits"
	"kaas/internal/linediff"
	"kaas/internal/testkit/testutil"
	"kaas/registry/serde"
)

func TestDifferenceLeavesOutDistantLines(t *testing.T) {
	t.Parallel()
	before := strings.Split("abcdefghijklmnopqrstuvwxyz", "")
	after := strings.Split("abcdefGhijklmnopqstuvwxyz", "")
	var got []string
	l := diffListing("", before, after)
	for _, line := range l.Lines {
		got = append(got, fmt.Sprintf("%d,%d %s", line.before, line.after, line.text))
	}
	expect(t, "the lines", strings.Join(got, "|"), "0,0 3 unchanged lines|4,4 d|5,5 e|6,6 f|7,0 g|0,7 G|8,8 h|9,9 i|10,10 j|"+
		"0,0 4 unchanged lines|15,15 o|16,16 p|17,17 q|18,0 r|19,18 s|20,19 t|21,20 u|0,0 5 unchanged lines")
	expect(t, "the summary", l.Summary, "1 added, 2 removed")
	expect(t, "the summary of equal texts", diffListing("", before, linediff.Split(strings.Join(before, "\r\n"))).Summary, "The texts are the same.")
}

func TestDifferenceOfTheLargestSchemasIsBounded(t *testing.T) {
	t.Parallel()
	const size = limits.RegistrySchemaBytes
	deep := strings.Repeat("[", 9000) + strings.Repeat("]", 9000)
	for name, texts := range map[string][2]string{
		"no common line":  {strings.Repeat("a\n", size/2), strings.Repeat("b\n", size/2)},
		"repeated lines":  {"x" + strings.Repeat("\n", size-2) + "x", strings.Repeat(strings.Repeat("\n", 1023)+"y", size/1024)},
		"one long line":   {strings.Repeat("a", size), strings.Repeat("a", size-1) + "b"},
		"deep nesting":    {deep, "[" + deep + "]"},
		"many JSON lines": {"[" + strings.Repeat("1,", size/2-2) + "1]", "[" + strings.Repeat("1,2,", size/4-2) + "1]"},
	} {
		l := diffListing("", linediff.Split(serde.Indented(texts[0])), linediff.Split(serde.Indented(texts[1])))
		var page strings.Builder
		testutil.Must(t, l.view().Render(&page))
		if page.Len() > 1<<20 || len(l.Lines) == 0 {
			t.Errorf("%s: %d lines in %d bytes", name, len(l.Lines), page.Len())
		}
		// These differ in one line, or the search must have stopped at its budget.
		oneLine := name == "one long line" || name == "deep nesting"
		if stopped := strings.Contains(l.Summary, "too many changes"); stopped == oneLine {
			t.Errorf("%s: %s", name, l.Summary)
		}
	}
}
