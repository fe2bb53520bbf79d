package yamltext

import (
	"sort"
	"strings"

	"go.yaml.in/yaml/v3"
)

// span is the text from start to end.
type span struct{ start, end int }

// keepComments saves the comments in text that is being replaced. Each gets a line of its own,
// above the line on which that text begins.
func (e *editor) keepComments(start, end int) {
	var comments []string
	for at := start; at < end; {
		distance := strings.IndexByte(e.text[at:end], '#')
		if distance < 0 {
			break
		}
		at += distance
		if scalar, inside := e.scalarAround(at); inside {
			at = scalar.end
			continue
		}
		comments = append(comments, e.text[at:e.lineBreak(at)])
		at = e.lineEnd(at)
	}
	if len(comments) == 0 {
		return
	}
	line := e.lineOutsideScalars(start)
	margin := e.text[line:e.spacesAfter(line)]
	e.insertLines(line, margin+strings.Join(comments, e.newline+margin)+e.newline)
}

// lineOutsideScalars is the start of the line of an offset. If that line continues a scalar, it is
// the start of an earlier one.
func (e *editor) lineOutsideScalars(at int) int {
	for {
		line := e.lineStart(at)
		scalar, inside := e.scalarAround(line)
		if !inside || scalar.start == line {
			return line
		}
		at = scalar.start
	}
}

// scalarAround returns the scalar to which the byte at an offset belongs.
func (e *editor) scalarAround(at int) (_ span, inside bool) {
	if e.scalars == nil {
		e.scalars = e.appendScalars([]span{}, e.root)
	}
	i := sort.Search(len(e.scalars), func(i int) bool { return e.scalars[i].end > at })
	if i == len(e.scalars) || e.scalars[i].start > at {
		return span{}, false
	}
	return e.scalars[i], true
}

// appendScalars adds where the scalars below a node stand, in order. It leaves out anchors, tags
// and the header of a block scalar, because a comment can follow those.
func (s *source) appendScalars(scalars []span, node *yaml.Node) []span {
	for _, child := range node.Content {
		scalars = s.appendScalars(scalars, child)
	}
	if node.Kind != yaml.ScalarNode || node.Value == "" {
		return scalars
	}
	start := s.skipBlanks(s.skipProperties(s.start(node)))
	if node.Style&(yaml.LiteralStyle|yaml.FoldedStyle) != 0 {
		start = s.lineBreak(start)
	}
	return append(scalars, span{start, s.end(node)})
}
