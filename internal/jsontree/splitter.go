package jsontree

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"unicode/utf8"
)

// scannedMembers is the size of an object up to which a map of its names saves nothing.
const scannedMembers = 16

// errSyntax is replaced by the error of encoding/json, which says what is wrong.
var errSyntax = errors.New("it is not valid JSON")

var errEncoding = errors.New("it is not UTF-8")

// splitter checks and takes apart a text in one pass.
type splitter struct {
	text   string
	at     int
	strict bool
	admit  func(depth int) error

	// open has the items of the containers that are not closed yet, the innermost last.
	open []*Value
	// If reuses is set, the result lies in values and items. Otherwise each part is allocated by
	// itself, so that a caller who keeps one does not keep the others.
	reuses bool
	values []Value
	items  []*Value
}

func (s *splitter) parseStrict(text []byte) (*Value, error) {
	s.text, s.at, s.strict = string(text), 0, true
	v, err := s.value(1)
	if s.peek(); err == nil && s.at < len(s.text) {
		err = errSyntax
	}
	if err != nil {
		if invalid := validate(text); invalid != nil {
			return nil, invalid
		}
	}
	if !utf8.Valid(text) {
		return nil, errEncoding
	}
	if err != nil {
		return nil, err
	}
	return v, nil
}

// peek skips spaces. It returns 0 at the end of the text.
func (s *splitter) peek() byte {
	for ; s.at < len(s.text); s.at++ {
		if c := s.text[s.at]; c > ' ' || c != ' ' && c != '\n' && c != '\t' && c != '\r' {
			return c
		}
	}
	return 0
}

// skip passes the next byte if it is c.
func (s *splitter) skip(c byte) bool {
	if s.at == len(s.text) || s.text[s.at] != c {
		return false
	}
	s.at++
	return true
}

func (s *splitter) skipDigits() (found bool) {
	end := s.at
	for end < len(s.text) && s.text[end]-'0' <= 9 {
		end++
	}
	found = end > s.at
	s.at = end
	return found
}

func (s *splitter) newValue() *Value {
	if !s.reuses {
		return new(Value)
	}
	if len(s.values) == cap(s.values) {
		s.values = make([]Value, 0, max(2*cap(s.values), 32)) // earlier values stay where they are
	}
	s.values = append(s.values, Value{})
	return &s.values[len(s.values)-1]
}

func (s *splitter) value(depth int) (_ *Value, err error) {
	if s.admit != nil {
		if err := s.admit(depth); err != nil {
			return nil, err
		}
	}
	v := s.newValue()
	switch s.peek() {
	case '[':
		v.Kind = Array
		v.Items, err = s.container(']', depth)
	case '{':
		v.Kind = Object
		v.Items, err = s.container('}', depth)
	case '"':
		v.Kind = String
		v.Text, err = s.quoted()
	case 'n':
		v.Kind = Null
		v.Text, err = s.word("null")
	case 't':
		v.Kind = Bool
		v.Text, err = s.word("true")
	case 'f':
		v.Kind = Bool
		v.Text, err = s.word("false")
	default:
		v.Kind = Number
		v.Text, err = s.number()
	}
	if err != nil {
		return nil, err
	}
	return v, nil
}

func (s *splitter) word(word string) (string, error) {
	end := s.at + len(word)
	if end > len(s.text) || s.text[s.at:end] != word {
		return "", errSyntax
	}
	s.at = end
	return word, nil
}

func (s *splitter) number() (string, error) {
	start := s.at
	s.skip('-')
	valid := s.skip('0') || s.skipDigits()
	if valid && s.skip('.') {
		valid = s.skipDigits()
	}
	if valid && (s.skip('e') || s.skip('E')) {
		if !s.skip('+') {
			s.skip('-')
		}
		valid = s.skipDigits()
	}
	if !valid {
		return "", errSyntax
	}
	return s.text[start:s.at], nil
}

func (s *splitter) container(closing byte, depth int) (_ []*Value, err error) {
	if depth > MaxDepth {
		return nil, errSyntax
	}
	s.at++
	if s.peek() == closing {
		s.at++
		return nil, nil
	}
	first := len(s.open)
	var positions map[string]int // of a large object
	for {
		name, position := "", -1
		if closing == '}' {
			if name, err = s.name(); err != nil {
				return nil, err
			}
			position = positionOf(name, s.open[first:], &positions)
		}
		if position >= 0 && s.strict {
			return nil, fmt.Errorf("%.60q is given twice", name)
		}
		item, err := s.value(depth + 1)
		if err != nil {
			return nil, err
		}
		item.Name = name
		if position >= 0 {
			s.open[first+position] = item
		} else {
			s.open = append(s.open, item)
		}
		s.peek()
		if s.skip(closing) {
			return s.closeFrom(first), nil
		}
		if !s.skip(',') {
			return nil, errSyntax
		}
	}
}

// positionOf returns -1 for a new name. It adds to positions the members that it lacks.
func positionOf(name string, members []*Value, positions *map[string]int) int {
	if len(members) <= scannedMembers {
		for i, member := range members {
			if member.Name == name {
				return i
			}
		}
		return -1
	}
	if *positions == nil {
		*positions = make(map[string]int, 2*len(members))
	}
	for i := len(*positions); i < len(members); i++ {
		(*positions)[members[i].Name] = i
	}
	if position, repeated := (*positions)[name]; repeated {
		return position
	}
	return -1
}

// closeFrom removes the items of the innermost container from open, and returns them.
func (s *splitter) closeFrom(first int) []*Value {
	items := s.open[first:]
	s.open = s.open[:first]
	if !s.reuses {
		return slices.Clone(items)
	}
	s.items = append(s.items, items...)
	return slices.Clip(s.items[len(s.items)-len(items):])
}

// name reads a member's name and its colon.
func (s *splitter) name() (string, error) {
	if s.peek() != '"' {
		return "", errSyntax
	}
	name, err := s.quoted()
	if s.peek(); err == nil && !s.skip(':') {
		err = errSyntax
	}
	return name, err
}

// skipString passes the string that opens at the current position. It does not check the escapes.
func (s *splitter) skipString() (escaped bool, _ error) {
	text, end := s.text, s.at+1
	for ; end < len(text); end++ {
		c := text[end]
		if c == '"' || c < ' ' {
			break
		}
		if c == '\\' {
			escaped = true
			end++
		}
	}
	if end >= len(text) || text[end] != '"' {
		return false, errSyntax
	}
	s.at = end + 1
	return escaped, nil
}

func (s *splitter) quoted() (string, error) {
	text, start := s.text, s.at
	escaped, err := s.skipString()
	if err != nil {
		return "", err
	}
	// A strict parse checks the encoding of the whole text.
	if contents := text[start+1 : s.at-1]; !escaped && (s.strict || utf8.ValidString(contents)) {
		return contents, nil
	}
	return s.unquote([]byte(text[start:s.at]))
}

func (s *splitter) unquote(literal []byte) (text string, _ error) {
	if err := json.Unmarshal(literal, &text); err != nil {
		return "", errSyntax
	}
	if s.strict {
		return text, checkSurrogates(literal)
	}
	return text, nil
}
