// Package ecmaregex matches the patterns of JSON Schemas, and counts the work. A result depends only on
// the pattern, the text and the budget. Package regexp has another dialect, and regexp2 can end a match
// only by the clock.
//
// A pattern that ECMA-262 allows with the flag u has that meaning. Of the others, the parser reads the
// forms of Annex B, and the common syntax of Java, Python and Go (parse.go, escape.go).
//
// A pattern is parsed into one tree, and compiled into programs for two engines. The backtracking engine
// runs every pattern, and is the faster one for usual texts. It can take exponential time, and memory in
// proportion to the text. So after a short attempt, a match goes to the automaton, which has neither
// problem. A pattern has no automaton if it refers back to a group, or if its counted repetitions are too
// large to be written out.
//
// Patterns and texts may contain halves of surrogate pairs, in the form that jsontree.DecodeRune reads.
package ecmaregex

import (
	"cmp"
	"errors"
	"math"
	"slices"
	"strings"
	"unsafe"

	"kaas/internal/jsontree"
	"kaas/internal/limits"
)

const (
	// A unit of work is one instruction, or one character of a repetition.
	workPerStep = 2
	// These limit the attempt to backtrack where there is an automaton.
	attemptWork        = 64
	attemptWorkPerByte = 6
	attemptFrames      = 1 << 10
	// maxFrames is the stack of a match that has to backtrack.
	maxFrames = limits.RecordCheckPatternBytes / int(unsafe.Sizeof(frame{}))

	// automatonInstructions is the size of all automata that one call of AddAutomata builds.
	automatonInstructions = 200_000
)

// The errors of a match that was given up.
var (
	ErrOutOfSteps  = errors.New("has too much to try")
	ErrOutOfMemory = errors.New("has too much to remember")
)

// Pattern is safe for concurrent use once AddAutomata has returned.
type Pattern struct {
	text string
	// anchored is set if a match can begin only at the start of a text.
	anchored   bool
	classBytes int

	backtracking program
	// registers has two for each group, which are the first captureRegisters, and two for each loop.
	registers, captureRegisters int
	// references has the groups that each backreference may mean. Several can have one name.
	references [][]int32

	automaton program
	// automatonSize is at least the number of instructions that the automaton has or would have.
	automatonSize int
}

// Compile takes time and memory in proportion to the length of the pattern.
func Compile(text string) (*Pattern, error) {
	parsed, root, err := parse(text)
	if err != nil {
		return nil, err
	}
	p := &Pattern{
		text:          text,
		anchored:      root.isAnchored(),
		classBytes:    parsed.classBytes,
		references:    parsed.references,
		automatonSize: root.expandedSize(),
	}
	if parsed.refersBack {
		p.captureRegisters = 2 * parsed.groups
		p.automatonSize = tooLarge
	}
	c := compiler{captures: parsed.refersBack, registers: p.captureRegisters}
	p.backtracking = c.compile(root)
	p.registers = c.registers
	return p, nil
}

// AddAutomata builds the automata of a schema's patterns, the smallest first, up to a limit for all of
// them. The order of the arguments has no effect. It returns the number of instructions.
func AddAutomata(patterns ...*Pattern) (instructions int) {
	for _, p := range slices.SortedFunc(slices.Values(patterns), func(a, b *Pattern) int {
		return cmp.Or(a.automatonSize-b.automatonSize, strings.Compare(a.text, b.text))
	}) {
		if instructions+p.automatonSize > automatonInstructions {
			break
		}
		instructions += p.automatonSize
		// Keeping the trees of all patterns would take more memory than their programs.
		parsed, root, err := parse(p.text)
		if err != nil {
			panic(err) // Compile has parsed the same text
		}
		p.automaton = (&compiler{expands: true}).compile(root)
		p.classBytes += parsed.classBytes
	}
	return instructions
}

func (p *Pattern) String() string { return p.text }

// Bytes estimates the heap that the pattern keeps.
func (p *Pattern) Bytes() int {
	instructions := cap(p.backtracking.code) + cap(p.automaton.code)
	return int(unsafe.Sizeof(*p)) + len(p.text) + p.classBytes + 40*cap(p.references) +
		instructions*int(unsafe.Sizeof(instruction{}))
}

// Matcher is the working memory of matches, which it reuses. The zero value is ready.
type Matcher struct {
	pattern *Pattern
	text    string
	// work is what is left. Once it is negative, the engines return at once, with any result.
	work int

	stack     []frame
	maxFrames int
	overflow  bool
	registers []int32

	// visited has the last round in which each instruction of the automaton ran.
	visited []uint64
	rounds  uint64
	threads []threads
}

// Match reports whether a pattern matches any part of a text, which is shorter than 2 GiB. It stops
// after about the given number of steps, and returns how many it took.
func (m *Matcher) Match(p *Pattern, text string, steps int) (found bool, used int, err error) {
	budget := min(steps, math.MaxInt/workPerStep) * workPerStep
	hasAutomaton := p.automaton.code != nil
	m.pattern = p
	m.text = text
	m.work = budget
	m.maxFrames = maxFrames
	if hasAutomaton {
		m.work = min(budget, attemptWork+attemptWorkPerByte*len(text))
		m.maxFrames = attemptFrames
	}
	reserve := budget - m.work
	found = m.searchByBacktracking()
	gaveUp := m.work < 0 || m.overflow
	m.work += reserve
	if gaveUp && hasAutomaton {
		m.overflow = false
		found = m.searchByAutomaton()
	}
	switch {
	case m.work < 0:
		err = ErrOutOfSteps
	case m.overflow:
		err = ErrOutOfMemory
	}
	m.pattern = nil
	m.text = ""
	return found && err == nil, (budget - m.work + workPerStep - 1) / workPerStep, err
}

// Release drops the memory that an unusual match has left.
func (m *Matcher) Release() {
	if cap(m.stack) > 2*attemptFrames {
		m.stack = nil
	}
}

// read returns the character after a position or before it, and the position on its other side. That is
// the same position at the end of the text.
func (m *Matcher) read(at int, backward bool) (c rune, beyond int) {
	if !backward {
		c, size := jsontree.DecodeRune(m.text[at:])
		return c, at + size
	}
	beyond = max(at-1, 0)
	for beyond > 0 && m.text[beyond]&0xc0 == 0x80 {
		beyond--
	}
	c, _ = jsontree.DecodeRune(m.text[beyond:at])
	return c, beyond
}

// take returns the position beyond a character of a class, or -1 if there is no such character.
func (m *Matcher) take(set *class, at int, backward bool) int {
	if !backward && at < len(m.text) && m.text[at] < 0x80 {
		if set.hasASCII(m.text[at]) {
			return at + 1
		}
		return -1
	}
	c, beyond := m.read(at, backward)
	m.work -= set.work
	if beyond == at || !set.has(c) {
		return -1
	}
	return beyond
}

// holds decides an opEdge or an opBoundary.
func (m *Matcher) holds(in *instruction, at int) bool {
	if in.op == opEdge {
		return m.take(in.class, at, in.backward) < 0
	}
	differ := (m.take(in.class, at, true) < 0) != (m.take(in.class, at, false) < 0)
	return differ != in.negated
}
