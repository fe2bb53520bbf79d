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

// ErrTooDeep is what Locate returns for text that is nested beyond MaxDepth, and Tape.Read beyond
// its own limit.
var ErrTooDeep = errors.New("its JSON is nested too deeply")

// Parse refuses text of which encoding/json would drop or replace a part. The strings of the result
// share one copy of the text.
func Parse(text []byte) (*Value, error) {
	return new(splitter).parseStrict(text)
}

// Parser is Parse for many texts in a row. It reuses its memory, so a result is valid only until the
// next call. The zero value is ready.
type Parser struct{ splitter splitter }

// Parse has the results of the function Parse.
func (p *Parser) Parse(text []byte) (*Value, error) {
	s := &p.splitter
	s.reuses = true
	s.values, s.items, s.open = s.values[:0], s.items[:0], s.open[:0]
	return s.parseStrict(text)
}

// ParseLenient reads as Java's libraries do: the last value of a repeated name takes the place of
// the first, and a broken character becomes U+FFFD. admit, which may be nil, can refuse each value
// before it takes memory. The depth of the root is 1.
func ParseLenient(text []byte, admit func(depth int) error) (*Value, error) {
	if err := validate(text); err != nil {
		return nil, err
	}
	return (&splitter{text: string(text), admit: admit}).value(1)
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
