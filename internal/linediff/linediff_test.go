package linediff

import (
	"slices"
	"strconv"
	"strings"
	"testing"

	"kaas/internal/testkit/testutil"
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
			case Same:
				made = append(made, before[x:x+r.count]...)
				x, kept = x+r.count, kept+r.count
			case Removed:
				x += r.count
			case Added:
				made = append(made, after[len(made):len(made)+r.count]...)
			}
		}
		if !shortest || x != len(before) || !slices.Equal(made, after) || kept != commonLines(before, after) {
			t.Fatalf("from %v to %v: %v", before, after, runs)
		}
	}
}

// The budgets count edits and compared bytes, and so bound the time.
func TestSearchStopsAtItsBudgets(t *testing.T) {
	t.Parallel()
	repeat := func(count int, lines ...string) []string { return slices.Repeat(lines, count) }
	long := strings.Repeat("a", 64<<10)
	longLines := diffSteps / (len(long) / 64)
	for name, c := range map[string]struct {
		before, after []string
		found         bool
	}{
		"the most edits":  {repeat(diffEdits/2, "a"), repeat(diffEdits/2, "b"), true},
		"one edit more":   {repeat(diffEdits/2, "a"), repeat(diffEdits/2+1, "b"), false},
		"some long lines": {repeat(longLines/2, long), append(repeat(longLines/2, long), "b"), true},
		"many long lines": {repeat(longLines, long), append(repeat(longLines, long), "b"), false},
	} {
		if _, found := shortestEdits(c.before, c.after); found != c.found {
			t.Errorf("%s: found is %t", name, found)
		}
	}
}
