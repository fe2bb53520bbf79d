package ecmaregex

import (
	"strings"
	"unicode"
	"unicode/utf16"
)

// noCharacter is what stands for several characters, such as \d, in place of one.
const noCharacter = -1

// escape reads what follows a backslash outside of brackets. start is the input with the backslash.
func (p *parser) escape(start string) *node {
	switch {
	case p.skip("b"), p.skip("B"):
		var set class
		set.addRanges(p.wordList(), false)
		shared := p.share("(word)"+p.wordList(), set)
		return &node{instruction: instruction{op: opBoundary, class: shared, negated: start[1] == 'B'}}
	case p.skip("A"), p.skip("z"), p.skip("Z"):
		return p.edge(start[1] == 'A', false)
	case p.skip("k<"):
		return p.reference(p.named(p.until(">")))
	}
	if number, _ := p.digits(10, unbounded); number > 0 && number <= p.allGroups && start[1] != '0' {
		p.highestNumber = max(p.highestNumber, number)
		p.references = append(p.references, []int32{int32(number - 1)})
		return p.reference(int32(len(p.references) - 1))
	}
	p.rest = start[1:]
	var set class
	if c := p.escapeInto(&set); c != noCharacter {
		set.ranges = []span{{c, c}}
	}
	return p.character(start, set)
}

func (p *parser) reference(index int32) *node {
	p.refersBack = true
	return &node{instruction: instruction{op: opReference, index: index, folds: p.ignoreCase}}
}

func (p *parser) wordList() string {
	if p.ignoreCase {
		return foldedWords
	}
	return words
}

// quotation reads what follows \Q.
func (p *parser) quotation() (characters []*node) {
	for p.rest != "" && !p.skip(`\E`) {
		characters = append(characters, p.literal())
	}
	return characters
}

// escapeInto reads what follows a backslash. It returns one character, or adds several to a class.
func (p *parser) escapeInto(set *class) rune {
	if p.rest == "" {
		p.fail("it ends with a backslash")
		return noCharacter
	}
	start := p.rest
	c := p.next()
	switch c {
	case 'd', 'D':
		set.addRanges(digits, c == 'D')
	case 's', 'S':
		set.addRanges(spaces, c == 'S')
	case 'w', 'W':
		set.addRanges(p.wordList(), c == 'W')
	case 'p', 'P':
		var name string
		if p.skip("{") {
			name = p.until("}")
		} else {
			name = string(p.next())
		}
		if !set.addProperty(name, c == 'P') {
			p.fail("%.40q is no Unicode property", name)
		}
	case 'b', 't', 'n', 'v', 'f', 'r':
		return '\b' + rune(strings.IndexRune("btnvfr", c))
	case 'c':
		if letter := p.next() | 0x20; 'a' <= letter && letter <= 'z' {
			return letter % 32
		}
		p.rest = start
		return '\\'
	case '0', '1', '2', '3', '4', '5', '6', '7':
		p.rest = start
		value, _ := p.digits(8, 3-int(c-'0')/4) // at most \377
		return rune(value)
	case 'x':
		return p.hexadecimal(c, 2)
	case 'u':
		return p.unicodeEscape()
	default:
		return c
	}
	return noCharacter
}

// hexadecimal reads digits in braces, or else exactly so many. Without them, the letter stands for itself.
func (p *parser) hexadecimal(letter rune, width int) rune {
	start := p.rest
	if p.skip("{") {
		value, _ := p.digits(16, unbounded)
		if value < 0 || value > unicode.MaxRune || !p.skip("}") {
			p.fail(`a \%c{ begins no code point`, letter)
		}
		return rune(value)
	}
	if value, count := p.digits(16, width); count == width {
		return rune(value)
	}
	p.rest = start
	return letter
}

// unicodeEscape joins the escapes of a surrogate pair, unless one has braces.
func (p *parser) unicodeEscape() rune {
	hasBraces := strings.HasPrefix(p.rest, "{")
	first := p.hexadecimal('u', 4)
	after := p.rest
	if !hasBraces && p.skip(`\u`) {
		second, _ := p.digits(16, 4)
		if pair := utf16.DecodeRune(first, rune(second)); pair != unicode.ReplacementChar {
			return pair
		}
	}
	p.rest = after
	return first
}

// brackets reads what follows a [.
func (p *parser) brackets() class {
	set := class{negated: p.skip("^")}
	for first := p.beginsWithBracket(); first || !p.skip("]"); first = false {
		if p.rest == "" {
			p.fail("a [ is not closed")
			break
		}
		low := p.member(&set)
		high := low
		if !strings.HasPrefix(p.rest, "-]") && p.skip("-") {
			high = p.member(&set)
			if low == noCharacter || high == noCharacter { // [\w-.] has no range
				set.ranges = append(set.ranges, span{'-', '-'}, span{high, high})
				high = low
			}
		}
		if low > high {
			p.fail("a range in brackets is out of order")
		}
		set.ranges = append(set.ranges, span{low, high})
	}
	return set
}

// beginsWithBracket reports whether a ] is the first member, as in Java, Python and Go. ECMA-262 takes it
// as the end of an empty class, but with the flag u it allows no further ] without a [.
func (p *parser) beginsWithBracket() bool {
	if !strings.HasPrefix(p.rest, "]") {
		return false
	}
	for i := 1; i < len(p.rest); i++ {
		switch p.rest[i] {
		case '\\':
			i++
		case '[', ']':
			return p.rest[i] == ']'
		}
	}
	return false
}

// member is escapeInto for anything in brackets.
func (p *parser) member(set *class) rune {
	if p.skip(`\`) {
		return p.escapeInto(set)
	}
	if rest, ok := strings.CutPrefix(p.rest, "[:"); ok {
		name, _, closed := strings.Cut(rest[:min(len(rest), len("^xdigit:]"))], ":]")
		if list, known := posixClasses[strings.TrimPrefix(name, "^")]; known && closed {
			set.addRanges(list, name[0] == '^')
			p.rest = rest[len(name)+len(":]"):]
			return noCharacter
		}
	}
	return p.next()
}
