package yamltext

import (
	"cmp"
	"encoding/json"
	"errors"
	"maps"
	"reflect"
	"slices"
	"strings"
	"unicode"

	"go.yaml.in/yaml/v3"
)

// editor makes a document mean another tree by replacing as little of its text as it can.
//
// It walks the nodes together with the values that they have and those that are wanted, and passes
// over what is equal. A changed scalar is replaced where it stands. A mapping or a list gets a plan:
// which entries go, and which are added where. layout.go turns that into edits for block or flow
// style. Only new values are encoded, so every other byte stays, also the comment above an entry that goes.
// The comments inside a value that is replaced stay too (comments.go).
//
// A wanted value of the type json.RawMessage replaces the old one whole, and keeps its order.
type editor struct {
	source
	newline string
	indent  int  // of one level
	isJSON  bool // new text must be JSON too
	root    *yaml.Node
	scalars []span // nil until scalarAround needs them

	edits []edit
	err   error
}

// edit replaces the text from start to end.
type edit struct {
	start, end int
	text       string
	lines      bool // text must begin on a new line
}

// place is where a value stands.
type place struct {
	lead   int // the offset after its colon or dash
	margin int // the indentation of its key or dash
	inFlow bool
}

// editText returns the text of a document whose root has the values have, changed to mean want.
func editText(text string, root *yaml.Node, have, want map[string]any) (string, error) {
	e := &editor{source: newSource(text), newline: "\n", indent: indentOf(root), root: root}
	if strings.Contains(text, "\r\n") {
		e.newline = "\r\n"
	}
	e.isJSON = len(root.Content) > 0 && !isBlockCollection(root) && root.Content[0].Style == yaml.DoubleQuotedStyle
	e.value(root, place{inFlow: !isBlockCollection(root)}, have, want)
	slices.SortStableFunc(e.edits, func(a, b edit) int { return cmp.Compare(a.start, b.start) })
	var out strings.Builder
	done := 0
	for _, edit := range e.edits {
		out.WriteString(text[done:max(done, edit.start)]) // two removals may claim the same space
		if edit.lines && out.Len() > 0 && !strings.HasSuffix(out.String(), "\n") {
			out.WriteString(e.newline)
		}
		out.WriteString(edit.text)
		done = max(done, edit.start, edit.end)
	}
	out.WriteString(text[done:])
	return out.String(), e.err
}

// indentOf finds the indentation that a document uses.
func indentOf(root *yaml.Node) int {
	for _, node := range root.Content {
		if node.Kind == yaml.MappingNode && isBlockCollection(node) {
			if width := node.Content[0].Column - root.Content[0].Column; width >= 2 && width <= 8 {
				return width
			}
		}
	}
	return 2
}

func (e *editor) replace(start, end int, text string) {
	e.edits = append(e.edits, edit{start: start, end: end, text: text})
}

func (e *editor) insertLines(at int, lines string) {
	if lines != "" {
		e.edits = append(e.edits, edit{start: at, end: at, text: lines, lines: true})
	}
}

func (e *editor) value(node *yaml.Node, at place, have, want any) {
	if reflect.DeepEqual(have, want) {
		return
	}
	haveMapping, _ := have.(map[string]any)
	haveList, _ := have.([]any)
	wantMapping, isMapping := want.(map[string]any)
	wantList, isList := want.([]any)
	switch filled := len(node.Content) > 0; {
	case filled && isMapping && node.Kind == yaml.MappingNode:
		e.layOut(e.planMapping(node, haveMapping, wantMapping), at)
	case filled && isList && node.Kind == yaml.SequenceNode:
		e.layOut(e.planList(node, haveList, wantList), at)
	case e.json(have) != e.json(want):
		e.replaceValue(node, at, want)
	}
}

// planMapping also edits the values that stay. New keys come last.
func (e *editor) planMapping(node *yaml.Node, have, want map[string]any) *plan {
	p := e.newPlan(node)
	written := make(map[string]bool, len(p.entries))
	for i := range p.entries {
		entry := &p.entries[i]
		key, err := new(Reader).key(node.Content[2*i], 0, false)
		if err != nil || isMergeKey(node.Content[2*i]) {
			continue
		}
		written[key] = true
		if value, stays := want[key]; stays {
			e.value(entry.value, entry.place, have[key], value)
		} else {
			entry.removed = true
		}
	}
	for _, key := range slices.Sorted(maps.Keys(want)) {
		if written[key] {
			continue
		}
		if merged, ok := have[key]; !ok || e.json(merged) != e.json(want[key]) {
			p.tail = append(p.tail, e.newEntry(p, "{"+e.json(key)+":"+e.json(want[key])+"}"))
		}
	}
	return p
}

// replaceValue writes a value in the place of a node.
func (e *editor) replaceValue(old *yaml.Node, at place, want any) {
	raw := e.json(want)
	node := e.node(raw)
	start, end := e.start(old), e.end(old)
	isBlock := len(node.Content) > 0 && !at.inFlow && (len(old.Content) == 0 || isBlockCollection(old))
	if !isBlockCollection(old) {
		e.keepComments(start, end)
	}
	switch {
	case isBlockCollection(old):
		p := e.newPlan(old)
		first, last := p.entries[0], p.entries[len(p.entries)-1]
		e.keepComments(e.lineStart(first.start), e.linesEnd(last))
		if isBlock {
			e.insertLines(e.lineStart(first.start), e.block(node, at.margin+e.indent))
		} else {
			e.replace(at.lead, at.lead, " "+e.inline(node, raw, false))
		}
		e.replace(e.lineStart(first.start), e.linesEnd(last), "")
	case isBlock:
		e.replace(e.spacesBefore(start), end, "")
		e.insertLines(e.lineEnd(end), e.block(node, at.margin+e.indent))
	case start == at.lead && !e.isJSON: // there was no value
		e.replace(start, end, " "+e.inline(node, raw, at.inFlow))
	default:
		quotes := old.Style & (yaml.SingleQuotedStyle | yaml.DoubleQuotedStyle)
		if quotes != 0 && node.Tag == "!!str" && !strings.ContainsFunc(node.Value, needsEscape) {
			node.Style = quotes
		}
		e.replace(start, end, e.inline(node, raw, at.inFlow))
	}
}

func needsEscape(c rune) bool { return !unicode.IsPrint(c) }

// newEntry returns the text of a new entry. raw is a mapping or a list that has only that one.
func (e *editor) newEntry(p *plan, raw string) string {
	node := e.node(raw)
	switch {
	case !p.isFlow:
		return e.block(node, p.entries[0].margin)
	case e.isJSON && node.Kind == yaml.MappingNode:
		key := e.json(node.Content[0].Value)
		return key + ": " + raw[len("{"+key+":"):len(raw)-1]
	}
	text := e.inline(node, raw, true)
	return text[min(1, len(text)):max(len(text)-1, 0)]
}

// inline returns a value on one line. raw is its JSON.
func (e *editor) inline(node *yaml.Node, raw string, inFlow bool) string {
	if e.isJSON {
		return raw
	}
	// The encoder knows what needs quotes inside brackets only if it writes the brackets.
	list := &yaml.Node{Kind: yaml.SequenceNode, Content: []*yaml.Node{node}}
	if !inFlow && node.Kind == yaml.ScalarNode {
		return strings.TrimSuffix(strings.TrimPrefix(e.encode(list), "- "), "\n")
	}
	list.Style = yaml.FlowStyle
	return strings.TrimSuffix(strings.TrimPrefix(e.encode(list), "["), "]\n")
}

// block returns the lines of a mapping or a list.
func (e *editor) block(node *yaml.Node, margin int) string {
	var out strings.Builder
	for line := range strings.Lines(e.encode(node)) {
		out.WriteString(strings.Repeat(" ", margin) + strings.TrimSuffix(line, "\n") + e.newline)
	}
	return out.String()
}

// json, node and encode keep an error for the end, and return something harmless.

func (e *editor) json(value any) string {
	raw, err := json.Marshal(value)
	if err != nil {
		e.err = errors.Join(e.err, err)
		return "null"
	}
	return string(raw)
}

func (e *editor) node(raw string) *yaml.Node {
	node, err := nodeFromJSON([]byte(raw))
	if err != nil {
		e.err = errors.Join(e.err, err)
		return stringNode("")
	}
	return node
}

func (e *editor) encode(node *yaml.Node) string {
	text, err := encodeNode(node, e.indent)
	e.err = errors.Join(e.err, err)
	return text
}
