// Package linediff finds the lines that differ between two texts, in bounded time and memory.
package linediff

import (
	"iter"
	"slices"
	"strings"
)

const (
	// diffEdits is the number of added and removed lines up to which the shortest difference is found.
	// The search keeps diffEdits²/2 positions.
	diffEdits = 1000
	// diffSteps bounds the comparisons of lines, which grow with both the edits and the length.
	diffSteps = 5_000_000
	// diffContext is the number of unchanged lines around a change.
	diffContext = 3
)

// Kind says what has become of a line.
type Kind int

// The kinds of lines.
const (
	Same Kind = iota
	Removed
	Added
	// Skipped stands for unchanged lines that are left out.
	Skipped
)

// Line is a line of a difference.
type Line struct {
	Kind Kind
	// Before and After are its numbers in the old and the new text, or 0.
	Before, After int
	Text          string
	// Count is the number of lines that a Skipped one stands for.
	Count int
}

// Compare returns the changed lines with a few around them. If there are too many changes, all between
// the first and the last counts as replaced, and shortest is false.
func Compare(before, after []string) (_ iter.Seq[Line], shortest bool) {
	runs, shortest := diffRuns(before, after)
	return func(yield func(Line) bool) {
		var x, y int
		for i, r := range runs {
			for n := 0; n < r.count; n++ {
				line := Line{Kind: r.kind}
				switch skipped := skippable(r.count, n, i == 0, i == len(runs)-1); {
				case r.kind == Removed:
					line.Before, line.Text = x+1, before[x]
					x++
				case r.kind == Added:
					line.After, line.Text = y+1, after[y]
					y++
				case skipped > 1:
					line = Line{Kind: Skipped, Count: skipped}
					x, y, n = x+skipped, y+skipped, n+skipped-1
				default:
					line.Before, line.After, line.Text = x+1, y+1, before[x]
					x++
					y++
				}
				if !yield(line) {
					return
				}
			}
		}
	}, shortest
}

// skippable returns how many lines of an unchanged run are far from every change, from the nth on.
func skippable(count, n int, isFirst, isLast bool) int {
	switch {
	case !isFirst && n < diffContext:
		return 0
	case isLast:
		return count - n
	}
	return count - n - diffContext
}

// run is a number of consecutive lines of one kind.
type run struct {
	kind  Kind
	count int
}

// Split returns the lines of a text, which may end in LF or CRLF.
func Split(text string) []string {
	return strings.Split(strings.TrimSuffix(strings.ReplaceAll(text, "\r\n", "\n"), "\n"), "\n")
}

// diffRuns returns the edits that make one text of the other. If there are too many, all between the
// first change and the last counts as replaced, and shortest is false.
func diffRuns(before, after []string) (runs []run, shortest bool) {
	head, tail, shorter := 0, 0, min(len(before), len(after))
	for head < shorter && before[head] == after[head] {
		head++
	}
	for head+tail < shorter && before[len(before)-1-tail] == after[len(after)-1-tail] {
		tail++
	}
	before, after = before[head:len(before)-tail], after[head:len(after)-tail]
	middle, shortest := shortestEdits(before, after)
	if !shortest {
		middle = []run{{Removed, len(before)}, {Added, len(after)}}
		shortest = len(before) == 0 || len(after) == 0
	}
	for _, r := range slices.Concat([]run{{Same, head}}, middle, []run{{Same, tail}}) {
		if last := len(runs) - 1; last >= 0 && runs[last].kind == r.kind {
			runs[last].count += r.count
		} else if r.count > 0 {
			runs = append(runs, r)
		}
	}
	return runs, shortest
}

// frontier has the furthest line of the old text that some edits reach. Its index is the number of
// those edits that remove a line.
type frontier []int32

// extend returns where the next edit leads on the way to an index of the next frontier.
func (f frontier) extend(removals int) (line int, edit Kind) {
	if removals == 0 || removals < len(f) && f[removals-1] < f[removals] {
		return int(f[removals]), Added
	}
	return int(f[removals-1]) + 1, Removed
}

// shortestEdits is Myers's algorithm with a budget.
func shortestEdits(before, after []string) (runs []run, found bool) {
	var frontiers []frontier
	steps := 0
	for edits := 0; edits <= diffEdits; edits++ {
		next := make(frontier, edits+1)
		for removals := range next {
			x := 0
			if edits > 0 {
				x, _ = frontiers[edits-1].extend(removals)
			}
			y := x + edits - 2*removals
			for x < len(before) && y < len(after) && before[x] == after[y] {
				steps += 1 + len(before[x])/64
				x++
				y++
			}
			next[removals] = int32(x)
			if x >= len(before) && y >= len(after) {
				return traceBack(frontiers, removals, x), true
			}
			if steps > diffSteps {
				return nil, false
			}
		}
		frontiers = append(frontiers, next)
	}
	return nil, false
}

// traceBack walks from the end of both texts to their start.
func traceBack(frontiers []frontier, removals, x int) (runs []run) {
	for _, previous := range slices.Backward(frontiers) {
		edited, edit := previous.extend(removals)
		runs = append(runs, run{Same, x - edited}, run{edit, 1})
		if edit == Removed {
			removals--
		}
		x = int(previous[removals])
	}
	runs = append(runs, run{Same, x})
	slices.Reverse(runs)
	return runs
}
