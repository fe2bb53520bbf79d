package schema

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

type jsonKind uint8

const (
	jsonNull jsonKind = iota
	jsonBool
	jsonNumber
	jsonString
	jsonArray
	jsonObject
)

// jsonValue is JSON as it was typed. encoding/json loses the order of members, drops all but the
// last of a repeated name, and replaces broken characters, each without an error.
type jsonValue struct {
	kind jsonKind
	// name is set in a member of an object.
	name string
	// text is a string's contents, or the literal of another scalar.
	text  string
	items []*jsonValue
}

func parseJSON(text []byte) (*jsonValue, error) {
	if !json.Valid(text) { // this also limits the depth
		return nil, json.Unmarshal(text, new(json.RawMessage))
	}
	if !utf8.Valid(text) {
		return nil, errors.New("it is not UTF-8")
	}
	return (&jsonSplitter{string(text)}).value()
}

// CheckJSON refuses text of which encoding/json would drop or replace a part.
func CheckJSON(text []byte) error {
	_, err := parseJSON(text)
	return err
}

// jsonSplitter takes apart text that is known to be valid JSON.
type jsonSplitter struct{ rest string }

func (s *jsonSplitter) peek() byte {
	s.rest = strings.TrimLeft(s.rest, " \t\r\n,:")
	return s.rest[0]
}

func (s *jsonSplitter) value() (*jsonValue, error) {
	kind := jsonNumber
	switch s.peek() {
	case '[':
		return s.container(jsonArray, ']')
	case '{':
		return s.container(jsonObject, '}')
	case '"':
		text, err := s.quoted()
		return &jsonValue{kind: jsonString, text: text}, err
	case 'n':
		kind = jsonNull
	case 't', 'f':
		kind = jsonBool
	}
	end := strings.IndexAny(s.rest, " \t\r\n,]}")
	if end < 0 {
		end = len(s.rest)
	}
	v := &jsonValue{kind: kind, text: s.rest[:end]}
	s.rest = s.rest[end:]
	return v, nil
}

func (s *jsonSplitter) container(kind jsonKind, closing byte) (_ *jsonValue, err error) {
	v := &jsonValue{kind: kind}
	seen := map[string]bool{}
	s.rest = s.rest[1:]
	for s.peek() != closing {
		var name string
		if kind == jsonObject {
			if name, err = s.quoted(); err != nil {
				return nil, err
			}
			if seen[name] {
				return nil, fmt.Errorf("%.60q is given twice", name)
			}
			seen[name] = true
		}
		item, err := s.value()
		if err != nil {
			return nil, err
		}
		item.name = name
		v.items = append(v.items, item)
	}
	s.rest = s.rest[1:]
	return v, nil
}

func (s *jsonSplitter) quoted() (string, error) {
	end := 1
	for ; s.rest[end] != '"'; end++ {
		if s.rest[end] != '\\' {
			continue
		}
		if first := escapedRune(s.rest[end:]); utf16.IsSurrogate(first) {
			end += escapeBytes
			if utf16.DecodeRune(first, escapedRune(s.rest[end:])) == utf8.RuneError {
				return "", fmt.Errorf(`\u%04x is only half of a character`, first)
			}
		}
		end++
	}
	literal := s.rest[:end+1]
	s.rest = s.rest[end+1:]
	if !strings.Contains(literal, `\`) {
		return literal[1:end], nil
	}
	var text string
	err := json.Unmarshal([]byte(literal), &text)
	return text, err
}

const escapeBytes = len(`\u0000`)

// escapedRune returns the number of the \u escape that text begins with, or 0.
func escapedRune(text string) rune {
	if !strings.HasPrefix(text, `\u`) {
		return 0
	}
	n, _ := strconv.ParseUint(text[2:escapeBytes], 16, 16) // the JSON is valid
	return rune(n)
}

// member returns nil if the object lacks the name.
func (v *jsonValue) member(name string) *jsonValue {
	for _, item := range v.items {
		if item.name == name {
			return item
		}
	}
	return nil
}

// String describes the value in an error.
func (v *jsonValue) String() string {
	switch v.kind {
	case jsonArray:
		return "an array"
	case jsonObject:
		return "an object"
	case jsonString:
		return fmt.Sprintf("%.60q", v.text)
	}
	return fmt.Sprintf("%.60s", v.text)
}

func (v *jsonValue) appendTo(dst []byte) []byte {
	brackets := "[]"
	switch v.kind {
	case jsonNull, jsonBool, jsonNumber:
		return append(dst, v.text...)
	case jsonString:
		return appendString(dst, v.text)
	case jsonObject:
		brackets = "{}"
	}
	dst = append(dst, brackets[0])
	for i, item := range v.items {
		if i > 0 {
			dst = append(dst, ',')
		}
		if v.kind == jsonObject {
			dst = append(appendString(dst, item.name), ':')
		}
		dst = item.appendTo(dst)
	}
	return append(dst, brackets[1])
}

// tree returns maps, lists and scalars. convert gives the value of each number and string.
func (v *jsonValue) tree(convert func(*jsonValue) any) any {
	switch v.kind {
	case jsonNull:
		return nil
	case jsonBool:
		return v.text == "true"
	case jsonArray:
		list := make([]any, len(v.items))
		for i, item := range v.items {
			list[i] = item.tree(convert)
		}
		return list
	case jsonObject:
		members := make(map[string]any, len(v.items))
		for _, item := range v.items {
			members[item.name] = item.tree(convert)
		}
		return members
	}
	return convert(v)
}

// scalar returns a string, or the Go number that is nearest to a literal.
func (v *jsonValue) scalar() any {
	if v.kind == jsonString {
		return v.text
	}
	if n, err := strconv.ParseInt(v.text, 10, 64); err == nil {
		return n
	}
	if n, err := strconv.ParseUint(v.text, 10, 64); err == nil {
		return n
	}
	return v.float()
}

// float reads a number, or the name of one that JSON lacks.
func (v *jsonValue) float() float64 {
	f, _ := strconv.ParseFloat(v.text, 64) // infinite if it is out of range
	return f
}

// SameJSON reports whether two texts differ only in spaces, escapes, the order of members and the
// notation of numbers.
func SameJSON(a, b []byte) bool {
	if slices.Equal(a, b) {
		return true
	}
	first, firstErr := parseJSON(a)
	second, secondErr := parseJSON(b)
	return firstErr == nil && secondErr == nil && sameValue(first, second)
}

// sameValue sorts the members of objects.
func sameValue(a, b *jsonValue) bool {
	switch {
	case a.kind != b.kind, a.name != b.name:
		return false
	case a.kind == jsonNumber:
		return sameNumber(a.text, b.text)
	case a.kind == jsonObject:
		byName := func(x, y *jsonValue) int { return strings.Compare(x.name, y.name) }
		slices.SortFunc(a.items, byName)
		slices.SortFunc(b.items, byName)
	}
	return a.text == b.text && slices.EqualFunc(a.items, b.items, sameValue)
}

// pathError says where in the input a value is wrong.
type pathError struct {
	path  string
	cause error
}

func (e *pathError) Error() string {
	const shownBytes = 120 // the cause must stay visible
	path := e.path
	if len(path) > shownBytes {
		path = "..." + strings.ToValidUTF8(path[len(path)-shownBytes:], "")
	}
	return path + ": " + e.cause.Error()
}

// within puts a field's name or an index before the path of err.
func within(name string, err error) error {
	if inner, ok := errors.AsType[*pathError](err); ok {
		return &pathError{name + "." + inner.path, inner.cause}
	}
	return &pathError{name, err}
}
