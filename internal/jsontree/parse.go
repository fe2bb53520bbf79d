package jsontree

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// MaxDepth is the nesting that encoding/json accepts. It keeps the recursion over values small.
const MaxDepth = 10_000

// ErrTooDeep is what Locate returns for text that is nested beyond MaxDepth.
var ErrTooDeep = errors.New("its JSON is nested too deeply")

// Parse refuses text of which encoding/json would drop or replace a part.
func Parse(text []byte) (*Value, error) {
	if err := validate(text); err != nil {
		return nil, err
	}
	if !utf8.Valid(text) {
		return nil, errors.New("it is not UTF-8")
	}
	return (&splitter{rest: text, strict: true}).value(1)
}

// ParseLenient reads as Java's libraries do: the last value of a repeated name takes the place of
// the first, and a broken character becomes U+FFFD. admit, which may be nil, can refuse each value
// before it takes memory. The depth of the root is 1.
func ParseLenient(text []byte, admit func(depth int) error) (*Value, error) {
	if err := validate(text); err != nil {
		return nil, err
	}
	return (&splitter{rest: text, admit: admit}).value(1)
}

func validate(text []byte) error {
	if json.Valid(text) {
		return nil
	}
	return json.Unmarshal(text, new(json.RawMessage))
}

// Locate adds the line to an error of encoding/json.
func Locate(text []byte, err error) error {
	syntax, ok := errors.AsType[*json.SyntaxError](err)
	switch {
	case !ok:
		return fmt.Errorf("it is not valid JSON: %w", err)
	case strings.Contains(syntax.Error(), "exceeded max depth"):
		return ErrTooDeep
	}
	line := 1 + bytes.Count(text[:max(syntax.Offset-1, 0)], []byte("\n"))
	return fmt.Errorf("line %d is not valid JSON: %w", line, err)
}

// splitter takes apart text that is known to be valid JSON.
type splitter struct {
	rest   []byte
	strict bool
	admit  func(depth int) error
}

func (s *splitter) peek() byte {
	s.rest = bytes.TrimLeft(s.rest, " \t\r\n,:")
	return s.rest[0]
}

func (s *splitter) take(size int) []byte {
	taken := s.rest[:size]
	s.rest = s.rest[size:]
	return taken
}

func (s *splitter) value(depth int) (*Value, error) {
	if s.admit != nil {
		if err := s.admit(depth); err != nil {
			return nil, err
		}
	}
	kind := Number
	switch s.peek() {
	case '[':
		return s.container(Array, ']', depth)
	case '{':
		return s.container(Object, '}', depth)
	case '"':
		text, err := s.quoted()
		return &Value{Kind: String, Text: text}, err
	case 'n':
		kind = Null
	case 't', 'f':
		kind = Bool
	}
	end := bytes.IndexAny(s.rest, " \t\r\n,]}")
	if end < 0 {
		end = len(s.rest)
	}
	return &Value{Kind: kind, Text: string(s.take(end))}, nil
}

func (s *splitter) container(kind Kind, closing byte, depth int) (_ *Value, err error) {
	v := &Value{Kind: kind}
	positions := map[string]int{}
	s.take(1)
	for s.peek() != closing {
		var name string
		if kind == Object {
			if name, err = s.quoted(); err != nil {
				return nil, err
			}
		}
		position, repeated := positions[name]
		if repeated && s.strict {
			return nil, fmt.Errorf("%.60q is given twice", name)
		}
		item, err := s.value(depth + 1)
		if err != nil {
			return nil, err
		}
		item.Name = name
		if repeated {
			v.Items[position] = item
			continue
		}
		if kind == Object {
			positions[name] = len(v.Items)
		}
		v.Items = append(v.Items, item)
	}
	s.take(1)
	return v, nil
}

func (s *splitter) quoted() (string, error) {
	literal := s.take(StringEnd(s.rest, 0))
	if bytes.IndexByte(literal, '\\') < 0 && utf8.Valid(literal) {
		return string(literal[1 : len(literal)-1]), nil
	}
	if s.strict {
		if err := checkSurrogates(literal); err != nil {
			return "", err
		}
	}
	var text string
	err := json.Unmarshal(literal, &text)
	return text, err
}

// StringEnd returns the position after the string that opens at data[at], or len(data) if it is
// not closed.
func StringEnd(data []byte, at int) int {
	for at++; ; {
		quote := bytes.IndexByte(data[at:], '"')
		if quote < 0 {
			return len(data)
		}
		backslashes := 0
		for backslashes < quote && data[at+quote-backslashes-1] == '\\' {
			backslashes++
		}
		at += quote + 1
		if backslashes%2 == 0 {
			return at
		}
	}
}

func checkSurrogates(literal []byte) error {
	for {
		at := bytes.IndexByte(literal, '\\')
		if at < 0 {
			return nil
		}
		r, size := Unescape(literal[at:])
		if utf16.IsSurrogate(r) {
			return fmt.Errorf(`\u%04x is only half of a character`, r)
		}
		literal = literal[at+size:]
	}
}

// Unescape reads the escape that text begins with, which has at least two bytes. Half of a
// surrogate pair is returned as it is, and so is a backslash that begins no escape.
func Unescape(text []byte) (r rune, size int) {
	if i := strings.IndexByte(`"\/bfnrt`, text[1]); i >= 0 {
		return rune("\"\\/\b\f\n\r\t"[i]), 2
	}
	first, ok := codeUnit(text)
	if !ok {
		return '\\', 1
	}
	second, _ := codeUnit(text[escapeBytes:])
	if pair := utf16.DecodeRune(first, second); pair != utf8.RuneError {
		return pair, 2 * escapeBytes
	}
	return first, escapeBytes
}

const escapeBytes = len(`\u0000`)

func codeUnit(text []byte) (rune, bool) {
	if len(text) < escapeBytes || text[0] != '\\' || text[1] != 'u' {
		return 0, false
	}
	unit, err := strconv.ParseUint(string(text[2:escapeBytes]), 16, 16)
	return rune(unit), err == nil
}
