package yamltext

import (
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

// mostCompared bounds what each changed item is compared with to find what it was before.
const mostCompared = 100

// planList gives a list its new items. An item that was there keeps its text, also if it moves. One
// of which a single field has changed is edited where it stands.
func (e *editor) planList(node *yaml.Node, have, want []any) *plan {
	p := e.newPlan(node)
	origins := e.originsOf(have, want)
	for i := range p.entries {
		p.entries[i].removed = true
	}
	unchanged := make([]bool, len(have))
	for _, origin := range origins {
		if origin >= 0 {
			unchanged[origin] = true
		}
	}
	next := 0 // the entries before it are decided
	for i, origin := range origins {
		if origin < 0 {
			if origin = formerItem(have, unchanged, next, want[i]); origin >= 0 {
				e.value(p.entries[origin].value, p.entries[origin].place, have[origin], want[i])
			}
		}
		switch {
		case origin < 0:
			p.replaces = true
			p.tail = append(p.tail, e.newEntry(p, "["+e.json(want[i])+"]"))
		case origin < next:
			p.entries[origin].moved = true
			p.tail = append(p.tail, e.textOf(p.entries[origin]))
		default:
			p.entries[origin].removed, p.entries[origin].before = false, p.tail
			p.tail, next = nil, origin+1
		}
	}
	return p
}

// originsOf returns the position of each wanted item among the old ones, or -1. Of equal items it
// prefers one that need not move.
func (e *editor) originsOf(have, want []any) []int {
	unused := make(map[string][]int, len(have))
	for i, item := range have {
		text := e.json(item)
		unused[text] = append(unused[text], i)
	}
	origins, next := make([]int, len(want)), 0
	for i, item := range want {
		text := e.json(item)
		same := unused[text]
		if len(same) == 0 {
			origins[i] = -1
			continue
		}
		at, _ := slices.BinarySearch(same, next)
		at %= len(same)
		origins[i], next = same[at], max(next, same[at]+1)
		unused[text] = slices.Delete(same, at, at+1)
	}
	return origins
}

// formerItem returns the position of an old item that differs from a new one in one field, or -1.
// It looks from a position up to the next item that is unchanged.
func formerItem(have []any, unchanged []bool, from int, item any) int {
	after, ok := item.(map[string]any)
	for i := from; ok && i < min(len(have), from+mostCompared) && !unchanged[i]; i++ {
		if before, isMapping := have[i].(map[string]any); isMapping && len(DiffPatch(before, after)) == 1 {
			return i
		}
	}
	return -1
}

// textOf returns an item as newEntry would, but as its author wrote it.
func (e *editor) textOf(item entry) string {
	if item.inFlow {
		return e.text[item.start:item.end]
	}
	lines := e.text[e.linesStart(item):e.linesEnd(item)]
	if !strings.HasSuffix(lines, "\n") {
		lines += e.newline
	}
	return lines
}
