package yamltext

import (
	"strings"

	"go.yaml.in/yaml/v3"
)

const blanks = " \t\r\n"

// source finds the nodes of a parsed document in its text. The parser only says where a node begins.
// All offsets are in bytes and within the text. In very odd YAML they may be wrong, which Patch
// notices when it reads the result.
type source struct {
	text string
	// The parser counts lines and characters, from 1.
	characters []int32 // the offset of each, and of the end
	lines      []int32 // the index of each one's first character
}

func newSource(text string) source {
	s := source{text: text, characters: make([]int32, 0, len(text)+1), lines: []int32{0}}
	for offset, c := range text {
		s.characters = append(s.characters, int32(offset))
		loneReturn := c == '\r' && s.at(offset+1) != '\n'
		if c == '\n' || loneReturn || c == '\u0085' || c == '\u2028' || c == '\u2029' {
			s.lines = append(s.lines, int32(len(s.characters)))
		}
	}
	s.characters = append(s.characters, int32(len(text)))
	return s
}

// at returns 0 at the end of the text.
func (s *source) at(offset int) byte {
	if offset >= len(s.text) {
		return 0
	}
	return s.text[offset]
}

// start is where a node begins, with its anchor and tag.
func (s *source) start(node *yaml.Node) int {
	line := min(max(node.Line, 1), len(s.lines))
	character := int(s.lines[line-1]) + max(node.Column, 1) - 1
	return int(s.characters[min(character, len(s.characters)-1)])
}

// end is the offset after the last character of a node.
func (s *source) end(node *yaml.Node) int {
	if isBlockCollection(node) {
		return s.end(node.Content[len(node.Content)-1])
	}
	at := s.skipProperties(s.start(node))
	switch {
	case node.Kind == yaml.AliasNode:
		return s.after(at, node.Value)
	case node.Kind != yaml.ScalarNode:
		if at = s.next(at, "[{"); len(node.Content) > 0 {
			at = s.end(node.Content[len(node.Content)-1])
		}
		return s.next(s.next(at, ","), "]}")
	case node.Style&(yaml.SingleQuotedStyle|yaml.DoubleQuotedStyle) != 0:
		return s.quoteEnd(s.skipBlanks(at))
	case node.Style&(yaml.LiteralStyle|yaml.FoldedStyle) != 0:
		at = s.lineBreak(s.skipBlanks(at))
	}
	// Without quotes there are no escapes, so the text has the words of the value.
	for word := range strings.FieldsSeq(node.Value) {
		at = s.after(at, word)
	}
	if node.Style&(yaml.LiteralStyle|yaml.FoldedStyle) == 0 {
		return at
	}
	trailing := node.Value[len(strings.TrimRight(node.Value, blanks)):]
	for range strings.Count(trailing, "\n") - 1 { // the empty lines that |+ keeps
		at = s.lineEnd(at)
	}
	return s.lineBreak(at)
}

func isBlockCollection(node *yaml.Node) bool {
	return len(node.Content) > 0 && node.Style&yaml.FlowStyle == 0
}

// after is the end of the next occurrence of a word.
func (s *source) after(at int, word string) int {
	_, rest, _ := strings.Cut(s.text[at:], word)
	return len(s.text) - len(rest)
}

// quoteEnd is the end of the string whose quote stands at start.
func (s *source) quoteEnd(start int) int {
	quote := s.at(start)
	for i := start + 1; i < len(s.text); i++ {
		switch c := s.text[i]; {
		case quote == '"' && c == '\\', quote == '\'' && c == quote && s.at(i+1) == quote:
			i++
		case c == quote:
			return i + 1
		}
	}
	return len(s.text)
}

// skipProperties passes over an anchor and a tag.
func (s *source) skipProperties(at int) int {
	for s.next(at, "&!") > at {
		at = s.skipBlanks(at)
		for at < len(s.text) && !strings.ContainsRune(blanks+",]}", rune(s.text[at])) {
			at++
		}
	}
	return at
}

// skipBlanks passes over white space and comments.
func (s *source) skipBlanks(at int) int {
	for {
		at = len(s.text) - len(strings.TrimLeft(s.text[at:], blanks))
		if s.at(at) != '#' {
			return at
		}
		at = s.lineEnd(at)
	}
}

// next passes over the next character that is no blank and in no comment, if it is one of marks.
// Otherwise it returns at.
func (s *source) next(at int, marks string) int {
	if mark := s.skipBlanks(at); strings.IndexByte(marks, s.at(mark)) >= 0 {
		return mark + 1
	}
	return at
}

func (s *source) spacesBefore(at int) int { return len(strings.TrimRight(s.text[:at], " \t")) }

func (s *source) spacesAfter(at int) int {
	return len(s.text) - len(strings.TrimLeft(s.text[at:], " \t"))
}

func (s *source) lineStart(at int) int { return strings.LastIndexByte(s.text[:at], '\n') + 1 }

// lineEnd is the start of the next line.
func (s *source) lineEnd(at int) int { return s.after(at, "\n") }

// lineBreak is the end of a line, without its line break.
func (s *source) lineBreak(at int) int {
	return at + len(strings.TrimRight(s.text[at:s.lineEnd(at)], "\r\n"))
}

func (s *source) beginsLine(at int) bool {
	at = s.spacesBefore(at)
	return at == 0 || s.text[at-1] == '\n'
}

// endsLine reports whether at most a comment follows on the line.
func (s *source) endsLine(at int) bool {
	return strings.IndexByte("#\r\n\x00", s.at(s.spacesAfter(at))) >= 0
}

// commentIndent returns -1 unless the line that starts at an offset has only a comment.
func (s *source) commentIndent(start int) int {
	if mark := s.spacesAfter(start); s.at(mark) == '#' {
		return mark - start
	}
	return -1
}

// aboveComments is the start of the comment lines directly above a line that are indented by margin.
func (s *source) aboveComments(start, margin int) int {
	for start > 0 && s.commentIndent(s.lineStart(start-1)) == margin {
		start = s.lineStart(start - 1)
	}
	return start
}

// belowComments passes over the comment lines that are indented by more than margin.
func (s *source) belowComments(start, margin int) int {
	for s.commentIndent(start) > margin {
		start = s.lineEnd(start)
	}
	return start
}

// endOfContent is where a new top-level block goes: before blank lines and "..." at the end.
func (s *source) endOfContent() int {
	content := strings.TrimRight(s.text, blanks)
	for strings.HasSuffix(content, "\n...") {
		content = strings.TrimRight(strings.TrimSuffix(content, "..."), blanks)
	}
	return s.lineEnd(len(content))
}
