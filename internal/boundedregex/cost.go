package boundedregex

import (
	"fmt"
	"regexp/syntax"
	"strconv"
	"strings"
	"unicode/utf8"

	"kaas/internal/limits"
)

// lastFoldedRune is above every code point that has another case.
const lastFoldedRune = 0x1ffff

// parseCost is what makes parsing slow, summed over one or more expressions. It is an upper bound:
// a (?i) counts up to the end of its expression.
type parseCost struct {
	bytes          int
	foldedRunes    int
	unicodeClasses int
	depth          int
	prefixWork     int
}

func (c *parseCost) check() error {
	switch {
	case c.bytes > limits.GroupRegexBytes:
		return fmt.Errorf("it has %d bytes, at most %d are allowed", c.bytes, limits.GroupRegexBytes)
	case c.foldedRunes > limits.RegexFoldedRunes:
		return fmt.Errorf("its case-insensitive character ranges span %d code points outside ASCII, at most %d are allowed", c.foldedRunes, limits.RegexFoldedRunes)
	case c.unicodeClasses > limits.RegexUnicodeClasses:
		return fmt.Errorf("it has %d Unicode classes, at most %d are allowed", c.unicodeClasses, limits.RegexUnicodeClasses)
	case c.depth > limits.RegexDepth:
		return fmt.Errorf("its groups are nested %d deep, at most %d levels are allowed", c.depth, limits.RegexDepth)
	case c.prefixWork > limits.RegexPrefixWork:
		return fmt.Errorf("its classes, groups and repetitions, times those in its longest alternative, come to %d, at most %d are allowed", c.prefixWork, limits.RegexPrefixWork)
	}
	return nil
}

// add reads an expression in linear time. It follows the parser for valid syntax only: the parser
// stops at the first mistake, so what comes after one costs nothing. openQuote reports a \Q without \E.
func (c *parseCost) add(text string) (openQuote bool) {
	c.bytes += len(text)
	var nesting nesting
	folds := false
	for text != "" && !openQuote {
		if quoted, ok := strings.CutPrefix(text, `\Q`); ok {
			_, text, ok = strings.Cut(quoted, `\E`)
			openQuote = !ok
			continue
		}
		first := text[0]
		if flags, ok := strings.CutPrefix(text, "(?"); ok {
			folds = folds || strings.HasPrefix(strings.TrimLeft(flags, "msU"), "i")
		}
		var value rune
		if first == '[' {
			text = c.class(text[1:], folds)
		} else if value, text = c.atom(text); value == noRune {
			first = '['
		}
		nesting.add(first)
		c.depth = max(c.depth, len(nesting.outer))
	}
	if nesting.alternates {
		c.prefixWork += nesting.items * nesting.longest
	}
	return openQuote
}

// nesting counts the items of an expression that are no plain text. The parser takes a common first
// item off all alternatives, one item at a time, and goes over the rest of them again each time.
type nesting struct {
	level
	outer      []level
	items      int
	longest    int // most items in one alternative, including the groups in it
	alternates bool
}

// level is an open group: the items of its current alternative, and of its longest so far.
type level struct{ current, most int }

// add takes the first byte of the next token.
func (n *nesting) add(first byte) {
	switch first {
	case '.', '[', '{', '(':
		n.items++
		n.current++
	case '|':
		n.current, n.alternates = 0, true
	case ')':
		if last := len(n.outer) - 1; last >= 0 {
			inner := n.most
			n.level, n.outer = n.outer[last], n.outer[:last]
			n.current += inner
		}
	}
	n.most = max(n.most, n.current)
	n.longest = max(n.longest, n.most)
	if first == '(' {
		n.outer, n.level = append(n.outer, n.level), level{}
	}
}

// class reads a character class after its opening bracket and returns the text after it.
func (c *parseCost) class(text string, folds bool) string {
	text = strings.TrimPrefix(text, "^")
	for first := true; text != "" && (first || text[0] != ']'); first = false {
		if strings.HasPrefix(text, "[:") {
			if end := strings.Index(text[2:], ":]"); end >= 0 {
				text = text[2+end+2:]
				continue
			}
		}
		var low, high rune
		low, text = c.atom(text)
		if low == noRune || len(text) < 2 || text[0] != '-' || text[1] == ']' {
			continue
		}
		high, text = c.atom(text[1:])
		if folds {
			c.foldedRunes += int(max(min(high, lastFoldedRune)-max(low, utf8.RuneSelf)+1, 0))
		}
	}
	return strings.TrimPrefix(text, "]")
}

// noRune is what atom returns for a class such as \d or \pL.
const noRune = -1

// atom reads one character or escape sequence. The value of an escape within ASCII is not exact.
func (c *parseCost) atom(text string) (value rune, rest string) {
	if text[0] != '\\' || len(text) == 1 {
		value, width := utf8.DecodeRuneInString(text)
		return value, text[width:]
	}
	kind, rest := text[1], text[2:]
	switch {
	case kind == 'p' || kind == 'P':
		c.unicodeClasses++
		_, rest = argument(rest, 1)
		return noRune, rest
	case strings.IndexByte("dDsSwW", kind) >= 0:
		return noRune, rest
	case kind == 'x':
		digits, rest := argument(rest, 2)
		return number(digits, 16), rest
	case kind >= '0' && kind <= '7':
		n := 1
		for n < 3 && 1+n < len(text) && text[1+n] >= '0' && text[1+n] <= '7' {
			n++
		}
		return number(text[1:1+n], 8), text[1+n:]
	}
	return rune(kind), rest
}

// argument splits off what stands in braces, or else the given number of bytes.
func argument(text string, width int) (inside, rest string) {
	if strings.HasPrefix(text, "{") {
		inside, rest, _ = strings.Cut(text[1:], "}")
		return inside, rest
	}
	width = min(width, len(text))
	return text[:width], text[width:]
}

// number is 0 for digits that the parser refuses.
func number(digits string, base int) rune {
	n, err := strconv.ParseUint(digits, base, 31)
	if err != nil {
		return 0
	}
	return rune(n)
}

// size is how large the expression is with its repetitions written out: what a match costs for
// each character of a text, at the worst.
func size(r *syntax.Regexp) int {
	own := 1
	switch r.Op {
	case syntax.OpLiteral:
		own = len(r.Rune)
	case syntax.OpRepeat:
		own = max(r.Min, r.Max, 1)
	}
	parts := 0
	for _, sub := range r.Sub {
		parts += size(sub)
	}
	if r.Op == syntax.OpRepeat {
		return min(own*parts, 1<<30)
	}
	return min(own+parts, 1<<30)
}
