// Package jaas reads JAAS files and the value of sasl.jaas.config, for brokers and for clients.
package jaas

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Entry is the value of sasl.jaas.config: MODULE FLAG (NAME=VALUE)* ";".
type Entry struct {
	Module  string
	Options map[string]string
}

// token is a word, a quoted string or a symbol.
type token struct {
	text        string
	symbol      bool
	offset, end int
}

func (t token) is(symbol string) bool { return t.symbol && t.text == symbol }

// Parse reads one login module. Its errors give offsets and never text, which may be a password.
// An empty text has no module and no options.
func Parse(text string) (*Entry, error) {
	if strings.TrimSpace(text) == "" {
		return &Entry{}, nil
	}
	tokens, err := scan(text, false)
	if err != nil {
		return nil, err
	}
	flags := []string{"required", "requisite", "sufficient", "optional"}
	if len(tokens) < 2 || tokens[0].symbol || !slices.Contains(flags, strings.ToLower(tokens[1].text)) {
		return nil, errors.New(`it must begin with a login module and a control flag such as "required"`)
	}
	entry := &Entry{Module: tokens[0].text, Options: map[string]string{}}
	for tokens = tokens[2:]; len(tokens) > 0 && !tokens[0].is(";"); tokens = tokens[3:] {
		if len(tokens) < 3 || tokens[0].symbol || !tokens[1].is("=") || tokens[2].symbol {
			return nil, fmt.Errorf(`the option at byte %d must have the form name="value"`, tokens[0].offset)
		}
		entry.Options[tokens[0].text] = tokens[2].text
	}
	if len(tokens) == 0 {
		return nil, errors.New("it must end with a semicolon")
	}
	if len(tokens) > 1 {
		return nil, fmt.Errorf("it must hold one login module, but goes on at byte %d", tokens[1].offset)
	}
	return entry, nil
}

// Sections splits a JAAS file into the entries of each section, as Parse takes them. With an error,
// it returns the entries before it.
func Sections(text string) (map[string][]string, error) {
	tokens, err := scan(text, true)
	sections, section, last := map[string][]string{}, "", 0
	var pending []string
	for _, t := range tokens {
		switch {
		case t.is("{") && len(pending) > 0:
			section = pending[len(pending)-1]
		case t.is("{"), t.is("}"):
			section = ""
		case t.is(";"):
			if section != "" && len(pending) > 0 {
				sections[section] = append(sections[section], strings.Join(pending, "")+";")
			}
		default:
			if len(pending) > 0 && t.offset > last {
				pending = append(pending, " ") // for white space and comments
			}
			pending, last = append(pending, text[t.offset:t.end]), t.end
			continue
		}
		pending = pending[:0]
	}
	return sections, err
}

// scan returns the tokens before the first error. Braces and // end a word only in a file.
func scan(text string, isFile bool) (tokens []token, err error) {
	symbols := "=;"
	if isFile {
		symbols += "{}"
	}
	endsWord := func(rest string) bool {
		return rest[0] <= ' ' || rest[0] == '"' || rest[0] == '\'' || strings.IndexByte(symbols, rest[0]) >= 0 ||
			strings.HasPrefix(rest, "/*") || isFile && strings.HasPrefix(rest, "//")
	}
	for at := 0; at < len(text); {
		rest, length := text[at:], 1
		switch c := rest[0]; {
		case c <= ' ':
		case strings.HasPrefix(rest, "//"):
			line, _, _ := strings.Cut(rest, "\n")
			length = len(line)
		case strings.HasPrefix(rest, "/*"):
			comment, _, closed := strings.Cut(rest[2:], "*/")
			if !closed {
				return tokens, fmt.Errorf("the comment at byte %d is not closed", at)
			}
			length = len(comment) + len("/**/")
		case strings.IndexByte(symbols, c) >= 0:
			tokens = append(tokens, token{rest[:1], true, at, at + 1})
		case c == '"' || c == '\'':
			var value string
			if value, length = unquote(rest); length == 0 {
				return tokens, fmt.Errorf("the quote at byte %d is not closed", at)
			}
			tokens = append(tokens, token{value, false, at, at + length})
		default:
			for length < len(rest) && !endsWord(rest[length:]) {
				length++
			}
			tokens = append(tokens, token{rest[:length], false, at, at + length})
		}
		at += length
	}
	return tokens, nil
}

// unquote reads the string that text begins with, with the escapes of Java's StreamTokenizer.
// length is 0 if the string does not end.
func unquote(text string) (value string, length int) {
	var b strings.Builder
	for i := 1; i < len(text); i++ {
		c := text[i]
		if c == text[0] {
			return b.String(), i + 1
		}
		if c != '\\' || i+1 == len(text) {
			b.WriteByte(c)
			continue
		}
		i++
		if c = text[i]; isOctal(c) {
			code, more := rune(c-'0'), 1
			if c <= '3' {
				more = 2
			}
			for ; more > 0 && i+1 < len(text) && isOctal(text[i+1]); more-- {
				i++
				code = code<<3 | rune(text[i]-'0')
			}
			b.WriteRune(code)
		} else if escape := strings.IndexByte("abfnrtv", c); escape >= 0 {
			b.WriteByte("\a\b\f\n\r\t\v"[escape])
		} else {
			b.WriteByte(c)
		}
	}
	return "", 0
}

func isOctal(c byte) bool { return '0' <= c && c <= '7' }
