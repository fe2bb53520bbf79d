package console

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"kaas/internal/limits"
	"kaas/internal/testkit/testutil"
	"kaas/registry/serde"
)

// commonLines is the length of the longest common subsequence, by the table of the textbooks.
func commonLines(a, b []string) int {
	row := make([]int, len(b)+1)
	for _, line := range a {
		above := slices.Clone(row)
		for j := range b {
			row[j+1] = max(row[j], above[j+1])
			if line == b[j] {
				row[j+1] = above[j] + 1
			}
		}
	}
	return row[len(b)]
}

func TestDifferenceIsRightAndShortest(t *testing.T) {
	t.Parallel()
	random := testutil.Rand(t)
	text := func() (lines []string) {
		for range random.IntN(14) {
			lines = append(lines, strconv.Itoa(random.IntN(4)))
		}
		return lines
	}
	for range 5000 {
		before, after := text(), text()
		runs, shortest := diffRuns(before, after)
		var made []string
		x, kept := 0, 0
		for _, r := range runs {
			switch r.kind {
			case sameLine:
				made = append(made, before[x:x+r.count]...)
				x, kept = x+r.count, kept+r.count
			case removedLine:
				x += r.count
			case addedLine:
				made = append(made, after[len(made):len(made)+r.count]...)
			}
		}
		if !shortest || x != len(before) || !slices.Equal(made, after) || kept != commonLines(before, after) {
			t.Fatalf("from %v to %v: %v", before, after, runs)
		}
	}
}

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
	expect(t, "the summary of equal texts", diffListing("", before, splitLines(strings.Join(before, "\r\n"))).Summary, "The texts are the same.")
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
		began := time.Now()
		l := diffListing("", splitLines(serde.Indented(texts[0])), splitLines(serde.Indented(texts[1])))
		var page strings.Builder
		testutil.Must(t, l.view().Render(&page))
		if took := time.Since(began); took > 10*time.Second || page.Len() > 1<<20 || len(l.Lines) == 0 {
			t.Errorf("%s: %d lines in %d bytes took %v", name, len(l.Lines), page.Len(), took)
		}
		t.Log(name, time.Since(began))
	}
}
