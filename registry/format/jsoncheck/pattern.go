package jsoncheck

import (
	"errors"
	"fmt"
	"regexp/syntax"
	"slices"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/dlclark/regexp2"
	library "github.com/santhosh-tekuri/jsonschema/v6"

	"kaas/internal/boundedregex"
	"kaas/internal/limits"
	"kaas/registry/format"
)

const (
	// linearInstructions is the size of all programs of one schema. Counted repetitions are expanded
	// in them, so further patterns go to the backtracking engine, which does not do that.
	linearInstructions = 200_000
	// backtrackingWork bounds the squares of the lengths of all patterns for that engine, whose
	// compiler sorts a class again for each character.
	backtrackingWork = 1 << 28

	patternBytes     = 160
	instructionBytes = 40
	// What the backtracking engine keeps for a pattern, and for each of its bytes.
	backtrackingBytes        = 1500
	backtrackingBytesPerByte = 40

	// A backtracking match counts as backtrackingSteps, and backtrackingStepsPerRune for each
	// character, unless its time is worth more steps than that.
	backtrackingSteps        = 50
	backtrackingStepsPerRune = 4
	stepTime                 = 40 * time.Nanosecond
	// noticeableTime is the time below which a match is not measured again.
	noticeableTime = 10 * time.Microsecond
	matchAttempts  = 3
)

func init() {
	// The engine sees a timeout only at a tick of its clock, which is 100 ms by default.
	regexp2.SetTimeoutCheckPeriod(5 * time.Millisecond)
}

// pattern has either a program, which takes linear time, or a pool.
type pattern struct {
	text      string
	sizeBytes int

	program  *syntax.Prog
	anchored bool
	// backtrackers has copies of a *regexp2.Regexp, which share its code. Each keeps the stack of its
	// largest match for ever, so the garbage collector must be able to drop it.
	backtrackers *sync.Pool
}

func (p *pattern) String() string { return p.text }

// MatchString implements the library's Regexp. The library only compiles these patterns.
func (*pattern) MatchString(string) bool { panic("jsoncheck: a pattern was matched without a budget") }

// patterns compiles the patterns of one schema.
type patterns struct {
	byText           map[string]*pattern
	parsing          boundedregex.Checker
	instructions     int
	backtrackingWork int
}

func (all *patterns) compile(text string) (library.Regexp, error) {
	if p := all.byText[text]; p != nil {
		return p, nil
	}
	p := &pattern{text: text, sizeBytes: patternBytes + len(text)}
	if !all.compileLinear(p) {
		if err := all.compileBacktracking(p); err != nil {
			if rewritten := fromJava(text); rewritten != text && fromJava(rewritten) == rewritten {
				return all.compile(rewritten)
			}
			return nil, err
		}
	}
	all.byText[text] = p
	return p, nil
}

// compileLinear returns false for lookaround, backreferences and other syntax that Go lacks, and if
// the schema's patterns exceed a limit.
func (all *patterns) compileLinear(p *pattern) bool {
	if all.instructions >= linearInstructions || all.parsing.Check(p.text) != nil {
		return false
	}
	parsed, err := syntax.Parse(p.text, syntax.Perl)
	if err != nil {
		return false
	}
	program, err := syntax.Compile(parsed.Simplify())
	if err != nil {
		return false
	}
	// The copies let go of the syntax tree. The repetitions of a class share one.
	program.Inst = slices.Clone(program.Inst)
	classes := map[*rune][]rune{}
	for i, instruction := range program.Inst {
		if len(instruction.Rune) == 0 {
			continue
		}
		original := &instruction.Rune[0]
		if classes[original] == nil {
			classes[original] = slices.Clone(instruction.Rune)
			p.sizeBytes += 4 * cap(classes[original])
		}
		program.Inst[i].Rune = classes[original]
	}
	all.instructions += len(program.Inst)
	p.sizeBytes += instructionBytes * cap(program.Inst)
	p.program = program
	p.anchored = program.StartCond()&syntax.EmptyBeginText != 0
	return true
}

func (all *patterns) compileBacktracking(p *pattern) error {
	all.backtrackingWork += len(p.text) * len(p.text)
	if all.backtrackingWork > backtrackingWork {
		return errors.New("the schema's patterns are too long")
	}
	compiled, err := regexp2.Compile(p.text, regexp2.ECMAScript|regexp2.Unicode)
	if err != nil {
		return err
	}
	p.backtrackers = &sync.Pool{New: func() any { return new(*compiled) }}
	p.sizeBytes += backtrackingBytes + backtrackingBytesPerByte*len(p.text)
	return nil
}

// matcher is the working memory of matches.
type matcher struct {
	// visited has the last round in which each instruction ran. There is a round for each character.
	visited       []uint64
	round         uint64
	pending, next []uint32
	runes         []rune
}

// matches reports whether a pattern matches any part of a text.
func (r *run) matches(p *pattern, text string) bool {
	if p.program == nil {
		return r.backtrack(p, text)
	}
	return r.search(p, text)
}

// search follows all paths through a program at once. Each round runs the pending instructions between
// two characters, which are -1 beyond the text's ends, and collects those for the next round.
//
// Package regexp would run the same program, but does not tell its work. The only bound would be the
// program's size times the text's length, and that refuses valid records for ^.{1,1000}$.
func (r *run) search(p *pattern, text string) bool {
	m := &r.matcher
	if len(m.visited) < len(p.program.Inst) {
		m.visited = make([]uint64, len(p.program.Inst))
	}
	found, pending, next := false, append(m.pending[:0], uint32(p.program.Start)), m.next[:0]
	for previous, size := rune(-1), 1; len(pending) > 0 && size > 0; text = text[size:] {
		var current rune
		current, size = utf8.DecodeRuneInString(text)
		if size == 0 {
			current = -1
		}
		m.round++
		instructions := 0
		for len(pending) > 0 && !found {
			at := pending[len(pending)-1]
			pending = pending[:len(pending)-1]
			if m.visited[at] == m.round {
				continue
			}
			m.visited[at] = m.round
			instructions++
			switch instruction := &p.program.Inst[at]; instruction.Op {
			case syntax.InstMatch:
				found = true
			case syntax.InstAlt, syntax.InstAltMatch:
				pending = append(pending, instruction.Out, instruction.Arg)
			case syntax.InstNop, syntax.InstCapture:
				pending = append(pending, instruction.Out)
			case syntax.InstEmptyWidth:
				if instruction.MatchEmptyWidth(previous, current) {
					pending = append(pending, instruction.Out)
				}
			case syntax.InstRune, syntax.InstRune1, syntax.InstRuneAny, syntax.InstRuneAnyNotNL:
				if size > 0 && instruction.MatchRune(current) {
					next = append(next, instruction.Out)
				}
			}
		}
		if !r.spend(1+instructions/2) || found {
			break
		}
		if !p.anchored {
			next = append(next, uint32(p.program.Start))
		}
		pending, next = next, pending
		previous = current
	}
	m.pending, m.next = pending, next
	return found
}

// backtrack converts time to steps, because the engine does not count its work. A goroutine that loses
// its processor during a match must not make a valid record fail. So a slow match is repeated, and the
// fastest attempt counts.
func (r *run) backtrack(p *pattern, text string) bool {
	usualSteps := backtrackingSteps + backtrackingStepsPerRune*utf8.RuneCountInString(text)
	if !r.spend(usualSteps) {
		return false
	}
	runes := r.matcher.runes[:0]
	for _, c := range text {
		runes = append(runes, c)
	}
	r.matcher.runes = runes
	const maxSteps = int(limits.RecordCheckPatternMs * time.Millisecond / stepTime)
	timeout := time.Duration(min(min(r.steps, maxSteps)+usualSteps, maxSteps)) * stepTime
	compiled := p.backtrackers.Get().(*regexp2.Regexp)
	compiled.MatchTimeout = timeout
	found, decided, fastest := false, false, timeout
	first := time.Now()
	for range matchAttempts {
		start := time.Now()
		matched, err := compiled.MatchRunes(runes) // the only error is the timeout
		if err != nil {
			continue
		}
		found, decided = matched, true
		fastest = min(fastest, time.Since(start))
		if fastest <= max(noticeableTime, time.Duration(usualSteps)*stepTime) {
			break
		}
	}
	if !decided {
		r.stop(fmt.Errorf("%w: the pattern %q takes more than %v", format.ErrOutOfSteps, shorten(p.text), timeout))
		return r.spend(int(time.Since(first) / stepTime)) // so that a caller with many records sees the cost
	}
	r.spend(max(int(fastest/stepTime)-usualSteps, 0))
	if fastest < time.Millisecond { // a slower match may have grown the stack
		p.backtrackers.Put(compiled)
	}
	return found
}
