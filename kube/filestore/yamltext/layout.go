package yamltext

import (
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

// plan says what becomes of the entries of a mapping or a list, which has at least one.
type plan struct {
	node    *yaml.Node
	isFlow  bool
	entries []entry
	tail    []string // the text of the entries that are added after all others
	// replaces says that a list gets new items, which take the place of the removed ones.
	replaces bool
}

// entry is a key with its value, or an item with its dash.
type entry struct {
	place      // of the value
	value      *yaml.Node
	start, end int

	removed bool
	moved   bool     // it is removed here, and its text is added elsewhere
	before  []string // the text of the entries that are added before it
}

// newPlan returns a plan that changes nothing.
func (e *editor) newPlan(node *yaml.Node) *plan {
	p := &plan{node: node, isFlow: !isBlockCollection(node)}
	at := e.skipProperties(e.start(node))
	for i := 0; i < len(node.Content); i++ {
		next := entry{start: e.start(node.Content[i])}
		switch {
		case node.Kind == yaml.MappingNode:
			next.lead = e.next(e.end(node.Content[i]), ":")
			i++
		case !p.isFlow:
			next.start, next.lead = e.skipBlanks(at), e.next(at, "-")
		}
		if next.inFlow = p.isFlow; !p.isFlow {
			next.margin = next.start - e.lineStart(next.start)
		}
		next.value = node.Content[i]
		next.end = max(next.start, e.end(next.value))
		p.entries, at = append(p.entries, next), next.end
	}
	return p
}

// layOut makes the edits for a plan. at is the place of the whole mapping or list.
func (e *editor) layOut(p *plan, at place) {
	if p.isFlow {
		e.layOutFlow(p)
		return
	}
	for _, entry := range p.entries {
		e.insertLines(e.linesStart(entry), strings.Join(entry.before, ""))
		switch {
		case !entry.removed:
		case !e.beginsLine(entry.start): // the dash before it stays
			e.remove(p, entry, span{e.spacesBefore(entry.start), e.lineBreak(entry.end)})
		case entry.moved:
			e.remove(p, entry, span{e.linesStart(entry), e.linesEnd(entry)})
		default:
			e.remove(p, entry, span{e.lineStart(entry.start), e.linesEnd(entry)})
		}
	}
	end := e.linesEnd(p.entries[len(p.entries)-1])
	if p.node == e.root {
		end = max(end, e.endOfContent())
	}
	e.insertLines(end, strings.Join(p.tail, ""))
	if len(p.tail) > 0 || slices.ContainsFunc(p.entries, func(other entry) bool { return !other.removed }) {
		return
	}
	empty := " {}"
	if p.node.Kind == yaml.SequenceNode {
		empty = " []"
	}
	lead := e.skipProperties(at.lead)
	e.replace(lead, lead, empty)
}

// remove takes out the text of an entry. Its comments go with it only if nothing takes its place.
func (e *editor) remove(p *plan, entry entry, text span) {
	switch {
	case entry.moved && p.isFlow: // textOf has those up to its end
		e.keepComments(entry.end, text.end)
	case !entry.moved && p.replaces:
		e.keepComments(text.start, text.end)
	}
	e.replace(text.start, text.end, "")
}

// linesStart is where the lines of an entry in block style begin, with the comment above it.
func (e *editor) linesStart(entry entry) int {
	return e.aboveComments(e.lineStart(entry.start), entry.margin)
}

// linesEnd is where they end, with the comments that are indented like its inside.
func (e *editor) linesEnd(entry entry) int {
	return e.belowComments(e.lineEnd(entry.end), entry.margin)
}

// layOutFlow keeps one entry a line if the author wrote that, and a comma after the last one too.
func (e *editor) layOutFlow(p *plan) {
	last := p.entries[len(p.entries)-1]
	end := e.next(last.end, ",")
	finalComma := end > last.end
	lastKept := -1
	for i, entry := range p.entries {
		if !entry.removed {
			lastKept = i
		}
	}
	anyKept := false
	for i, entry := range p.entries {
		afterComma := e.next(entry.end, ",")
		if entry.removed {
			e.remove(p, entry, e.spanInFlow(entry.start, afterComma, anyKept))
			continue
		}
		anyKept = true
		for _, text := range entry.before {
			e.replace(entry.start, entry.start, text+e.separatorAt(entry.start))
		}
		hasComma, needsComma := afterComma > entry.end, i < lastKept || len(p.tail) > 0 || finalComma
		if needsComma && !hasComma {
			e.replace(entry.end, entry.end, ",")
		} else if hasComma && !needsComma {
			e.replace(afterComma-1, afterComma, "")
		}
	}
	if len(p.tail) == 0 {
		return
	}
	comma := ""
	if finalComma {
		comma = ","
	}
	switch {
	case e.beginsLine(last.start) && e.endsLine(end):
		margin := e.text[e.lineStart(last.start):last.start]
		e.insertLines(e.lineEnd(end), margin+strings.Join(p.tail, e.separatorAt(last.start))+comma+e.newline)
	case anyKept:
		e.replace(end, end, " "+strings.Join(p.tail, ", ")+comma)
	default:
		e.replace(end, end, strings.Join(p.tail, ", ")+comma)
	}
}

// separatorAt is what stands between an entry in flow style and a new one before it.
func (e *editor) separatorAt(start int) string {
	if e.beginsLine(start) {
		return "," + e.newline + e.text[e.lineStart(start):start]
	}
	return ", "
}

// spanInFlow is an entry with its comma, and its lines or the space on one side of it.
func (e *editor) spanInFlow(start, end int, followsAnother bool) span {
	switch {
	case e.beginsLine(start) && e.endsLine(end):
		start, end = e.lineStart(start), e.lineEnd(end)
	case followsAnother && !e.beginsLine(start):
		start = e.spacesBefore(start)
	case !e.endsLine(end) && e.at(end-1) == ',':
		end = e.spacesAfter(end)
	}
	return span{start, end}
}
