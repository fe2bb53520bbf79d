package ecmaregex

import (
	"fmt"
	"math"
	"strconv"
	"strings"

	"kaas/internal/jsontree"
)

const (
	// maxPatternBytes bounds a pattern's tree, and maxDepth the recursion over it.
	maxPatternBytes = 64 << 10
	maxDepth        = 200

	unbounded = math.MaxInt32
)

// node is a part of a pattern. Its op is that of its instruction, or one of those that only trees have.
type node struct {
	instruction
	parts []*node
	// The groups in a repetition have these numbers, from 0 and without the end. A group has its own.
	firstGroup, endGroup int32
}

type flags struct{ ignoreCase, multiline, dotAll bool }

// parser keeps the first error, and then has no input left.
type parser struct {
	rest string
	err  error
	flags
	depth int

	groups int
	// allGroups is their final number, or unbounded in the first pass.
	allGroups  int
	refersBack bool
	// highestNumber is that of a backreference.
	highestNumber int
	references    [][]int32
	// names has indexes of references.
	names map[string]int32

	classes    map[classKey]*class
	classBytes int
}

type classKey struct {
	source string
	folds  bool
}

func parse(text string) (*parser, *node, error) {
	if len(text) > maxPatternBytes {
		return nil, nil, fmt.Errorf("it has more than %d bytes", maxPatternBytes)
	}
	for allGroups := unbounded; ; {
		p := &parser{rest: text, allGroups: allGroups, names: map[string]int32{}, classes: map[classKey]*class{}}
		root := p.alternatives()
		if p.rest != "" {
			p.fail("a ) has no (")
		}
		for name, index := range p.names {
			if len(p.references[index]) == 0 {
				p.fail("no group has the name %.40q", name)
			}
		}
		if p.err != nil || p.highestNumber <= p.groups {
			return p, root, p.err
		}
		allGroups = p.groups // a number above that is an octal escape
	}
}

func (p *parser) fail(problem string, args ...any) {
	if p.err == nil {
		p.err = fmt.Errorf(problem, args...)
	}
	p.rest = ""
}

func (p *parser) skip(prefix string) (found bool) {
	p.rest, found = strings.CutPrefix(p.rest, prefix)
	return found
}

func (p *parser) next() rune {
	c, size := jsontree.DecodeRune(p.rest)
	p.rest = p.rest[size:]
	return c
}

// until returns the text before a delimiter, and skips both.
func (p *parser) until(delimiter string) string {
	text, rest, found := strings.Cut(p.rest, delimiter)
	p.rest = rest
	if !found {
		p.fail("a %s is missing", delimiter)
	}
	return text
}

// digits skips at most so many digits of a base. The value is -1 if there is none, and at most unbounded.
func (p *parser) digits(base, most int) (value, count int) {
	for ; count < min(most, len(p.rest)); count++ {
		digit := strings.IndexByte("0123456789abcdefABCDEF", p.rest[count])
		if digit >= 16 {
			digit -= 6
		}
		if digit < 0 || digit >= base {
			break
		}
		value = min(value*base+digit, unbounded)
	}
	p.rest = p.rest[count:]
	if count == 0 {
		return -1, 0
	}
	return value, count
}

func (p *parser) alternatives() *node {
	choice := &node{instruction: instruction{op: opSplit}, parts: []*node{p.sequence()}}
	for p.skip("|") {
		choice.parts = append(choice.parts, p.sequence())
	}
	if len(choice.parts) == 1 {
		return choice.parts[0]
	}
	return choice
}

func (p *parser) sequence() *node {
	var parts []*node
	for p.rest != "" && p.rest[0] != '|' && p.rest[0] != ')' {
		if p.quantifier() != nil {
			p.fail("a quantifier has nothing to repeat")
			break
		}
		firstGroup, before := p.groups, len(parts)
		if p.skip(`\Q`) {
			parts = append(parts, p.quotation()...)
		} else if atom := p.atom(); atom != nil {
			parts = append(parts, atom)
		}
		if len(parts) == before {
			continue
		}
		if repetition := p.quantifier(); repetition != nil {
			repetition.parts = []*node{parts[len(parts)-1]}
			repetition.firstGroup = int32(firstGroup)
			repetition.endGroup = int32(p.groups)
			parts[len(parts)-1] = repetition
		}
	}
	if len(parts) == 1 {
		return parts[0]
	}
	return &node{instruction: instruction{op: opSequence}, parts: parts}
}

// quantifier returns nil if none follows. Any other brace is a character.
func (p *parser) quantifier() *node {
	start, least, most := p.rest, 0, unbounded
	switch {
	case p.skip("*"):
	case p.skip("+"):
		least = 1
	case p.skip("?"):
		most = 1
	case p.skip("{"):
		least, _ = p.digits(10, unbounded)
		most = least
		if p.skip(",") {
			most, _ = p.digits(10, unbounded)
		}
		if least < 0 || !p.skip("}") {
			p.rest = start
			return nil
		}
		if most < 0 {
			most = unbounded
		}
	default:
		return nil
	}
	if least > most {
		p.fail("a quantifier's minimum is above its maximum")
	}
	lazy := p.skip("?")
	if !lazy {
		p.skip("+") // Java's possessive quantifier is read as a greedy one, which only adds ways to match
	}
	return &node{instruction: instruction{op: opLoop, least: int32(least), most: int32(most), lazy: lazy}}
}

// atom returns nil for flags and for a comment.
func (p *parser) atom() *node {
	start := p.rest
	switch c := p.next(); c {
	case '(':
		return p.group()
	case '[':
		set := p.brackets()
		return p.character(start, set)
	case '\\':
		return p.escape(start)
	case '^', '$':
		return p.edge(c == '^', p.multiline)
	case '.':
		return &node{instruction: instruction{op: opCharacter, class: p.inLine(!p.dotAll)}}
	}
	p.rest = start
	return p.literal()
}

func (p *parser) literal() *node {
	start := p.rest
	c := p.next()
	return p.character(start, class{ranges: []span{{c, c}}})
}

// character takes a class that has just been read, and the input before it.
func (p *parser) character(start string, set class) *node {
	set.folds = p.ignoreCase
	return &node{instruction: instruction{op: opCharacter, class: p.share(start[:len(start)-len(p.rest)], set)}}
}

// share returns one finished class for all that have the same source.
func (p *parser) share(source string, set class) *class {
	key := classKey{source, set.folds}
	if p.classes[key] == nil {
		p.classes[key] = new(set)
		p.classBytes += p.classes[key].finish()
	}
	return p.classes[key]
}

// inLine returns the class of all characters, or of those that end no line.
func (p *parser) inLine(stopsAtLineEnds bool) *class {
	set := class{negated: true}
	if stopsAtLineEnds {
		set.addRanges(lineEnds, false)
	}
	return p.share("(line)"+strconv.FormatBool(stopsAtLineEnds), set)
}

func (p *parser) edge(isStart, ofLine bool) *node {
	return &node{instruction: instruction{op: opEdge, class: p.inLine(ofLine), backward: isStart}}
}

func (p *parser) group() *node {
	outer := p.flags
	n := &node{instruction: instruction{op: opLook}}
	switch {
	case p.skip("?="):
	case p.skip("?!"):
		n.negated = true
	case p.skip("?<="):
		n.backward = true
	case p.skip("?<!"):
		n.backward = true
		n.negated = true
	case p.skip("?<"), p.skip("?P<"):
		index := p.named(p.until(">"))
		p.references[index] = append(p.references[index], int32(p.groups))
		fallthrough
	case !p.skip("?"):
		n.op = opCapture
		n.firstGroup = int32(p.groups)
		p.groups++
	case p.skip("#"):
		p.until(")")
		return nil
	case p.skip(">"), p.modifiers(): // an atomic group is read like a possessive quantifier
		n.op = opSequence
	default:
		return nil
	}
	p.depth++
	if p.depth > maxDepth {
		p.fail("its groups are nested more than %d levels deep", maxDepth)
	}
	n.parts = []*node{p.alternatives()}
	p.depth--
	p.flags = outer
	if !p.skip(")") {
		p.fail("a ( is not closed")
	}
	if n.op == opSequence {
		return n.parts[0]
	}
	return n
}

// modifiers reads the flags after "(?". They begin a group, or apply to the rest of the current one.
func (p *parser) modifiers() (beginsGroup bool) {
	for on := true; ; {
		switch c := p.next(); c {
		case 'i':
			p.ignoreCase = on
		case 'm':
			p.multiline = on
		case 's':
			p.dotAll = on
		case 'u': // Java's flag for Unicode's cases, which always apply
		case '-':
			on = false
		case ':', ')':
			return c == ':'
		default:
			p.fail("a (? begins no known kind of group")
			return false
		}
	}
}

// named returns the index in references of the groups with a name.
func (p *parser) named(name string) int32 {
	index, known := p.names[name]
	if !known {
		index = int32(len(p.references))
		p.names[name] = index
		p.references = append(p.references, nil)
	}
	return index
}
