package console

import (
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

type lineKind int

const (
	sameLine lineKind = iota
	removedLine
	addedLine
	// skippedLines stands for unchanged lines that are left out.
	skippedLines
)

// run is a number of consecutive lines of one kind.
type run struct {
	kind  lineKind
	count int
}

func splitLines(text string) []string {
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
		middle = []run{{removedLine, len(before)}, {addedLine, len(after)}}
		shortest = len(before) == 0 || len(after) == 0
	}
	for _, r := range slices.Concat([]run{{sameLine, head}}, middle, []run{{sameLine, tail}}) {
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
func (f frontier) extend(removals int) (line int, edit lineKind) {
	if removals == 0 || removals < len(f) && f[removals-1] < f[removals] {
		return int(f[removals]), addedLine
	}
	return int(f[removals-1]) + 1, removedLine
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
		runs = append(runs, run{sameLine, x - edited}, run{edit, 1})
		if edit == removedLine {
			removals--
		}
		x = int(previous[removals])
	}
	runs = append(runs, run{sameLine, x})
	slices.Reverse(runs)
	return runs
}
