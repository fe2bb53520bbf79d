package yamltext

import (
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"kaas/internal/listtext"
)

// Document is a parsed segment of a file.
type Document struct {
	Text string
	// Tree has JSON values that the caller may change. It is nil for an empty document.
	Tree map[string]any
	// UnknownTag is the first tag such as !ENV, or "". See UnknownTagOf.
	UnknownTag string
	root       *yaml.Node
}

// Read parses one result of SplitDocuments.
func (r *Reader) Read(text string) (Document, error) {
	root, err := r.parse(text)
	if err != nil || root == nil {
		return Document{Text: text}, err
	}
	r.unknownTag = ""
	tree, err := r.mapping(root, 0, false)
	return Document{text, tree, r.unknownTag, root}, err
}

// AnchorHolders returns the top-level keys of a document below which an anchor is defined.
func (d Document) AnchorHolders() map[string]bool {
	var holders map[string]bool
	for i := 0; i+1 < len(d.root.Content); i += 2 {
		if hasAnchor(d.root.Content[i+1]) {
			if holders == nil {
				holders = make(map[string]bool)
			}
			holders[d.root.Content[i].Value] = true
		}
	}
	return holders
}

func hasAnchor(node *yaml.Node) bool {
	return node.Anchor != "" || slices.ContainsFunc(node.Content, hasAnchor)
}

// List returns the lines on which the items of a block sequence begin, and the column of their dashes.
// The lines from one item to a later one mean the same before any item of a sequence in that column.
// The last item ends where the next key begins.
//
// The result has no items if that is not certain: with anchors, with line breaks that only YAML
// knows, or if an item does not begin on the line of its dash.
func (d Document) List(path ...string) (_ listtext.List, column int) {
	none, list := listtext.List{Text: d.Text}, d.root
	endLine := 0 // of the node that follows the list
	for _, key := range path {
		at := findPair(list, key)
		if list.Kind != yaml.MappingNode || at < 0 {
			return none, 0
		}
		if at+2 < len(list.Content) {
			endLine = list.Content[at+2].Line
		}
		list = list.Content[at+1]
	}
	isBlock := list.Kind == yaml.SequenceNode && list.Style == 0 && len(list.Content) > 0
	if !isBlock || hasAnchor(d.root) || hasOtherLineBreaks(d.Text) {
		return none, 0
	}
	dash := strings.Repeat(" ", list.Column-1) + "- "
	starts := make([]int32, 0, len(list.Content)+1)
	number, offset := 0, 0
	for line := range strings.Lines(d.Text) {
		if number++; number == endLine {
			break
		}
		if len(starts) < len(list.Content) && list.Content[len(starts)].Line == number {
			rest, ok := strings.CutPrefix(line, dash)
			if !ok || len(line)-len(strings.TrimLeft(rest, " ")) != list.Content[len(starts)].Column-1 {
				return none, 0
			}
			starts = append(starts, int32(offset))
		}
		offset += len(line)
	}
	if len(starts) < len(list.Content) {
		return none, 0
	}
	return listtext.List{Text: d.Text, Starts: append(starts, int32(offset))}, list.Column
}

func hasOtherLineBreaks(text string) bool {
	return strings.Count(text, "\r") != strings.Count(text, "\r\n") ||
		strings.Contains(text, "\u0085") || strings.Contains(text, "\u2028") || strings.Contains(text, "\u2029")
}
