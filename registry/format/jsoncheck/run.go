package jsoncheck

import (
	"errors"
	"fmt"
	"sync"
	"unicode/utf8"

	"kaas/internal/jsontree"
	"kaas/internal/limits"
	"kaas/registry/format"
	"kaas/registry/format/ecmaregex"
)

const (
	// bytesPerStep is the text that is scanned, hashed or compared in one step.
	bytesPerStep = 16
	// maxNesting bounds the frames. A level of a record takes a few subschemas, such as an object's
	// property, a branch of its oneOf and the target of a $ref.
	maxNesting = 10 * limits.RecordCheckDepth
	// pooledBytes is the largest record whose working memory is kept for the next one.
	pooledBytes = 1 << 20

	// A check begins to remember verdicts after memoAfterSteps, and memoAfterStepsPerToken for each
	// token. Usual schemas never get there.
	memoAfterSteps         = 2_000
	memoAfterStepsPerToken = 8
	memoEntries            = 1 << 14
	memoSteps              = 4
)

// run is the state of one check. Its methods take a value as the number of its token. They return
// false if it does not fit, and failure then says why. Once err is set, their results mean nothing.
type run struct {
	tape    jsontree.Tape
	steps   int
	err     error
	failure failure

	// walk.go explains these.
	frames                      []frame
	waits, resumes, resumedFits bool

	// active has, for each target, 1 + the token that it is being applied to, or 0.
	active   []int
	sawCycle bool
	// memo has verdicts of targets, once steps is below memoBelow. Without it, two branches that both
	// refer to the schema of their children would double the work with each level of a record.
	memo      map[visit]verdict
	memoBelow int
	// scope has the resources with dynamic anchors that have been entered, the outermost first.
	scope []*resource

	marks   []uint64
	slots   []slot
	hashes  map[int]uint64
	matcher ecmaregex.Matcher
}

type visit struct {
	target, at int
	scope      *resource
}

type verdict struct {
	fits    bool
	failure failure
}

var runs = sync.Pool{New: func() any { return new(run) }}

func startRun(targets, steps int) *run {
	r := runs.Get().(*run)
	r.steps = steps
	if len(r.active) <= targets {
		r.active = make([]int, targets+1)
	}
	return r
}

// finish keeps nothing of the record or the schema alive.
func (r *run) finish(recordBytes int) {
	if recordBytes > pooledBytes {
		return
	}
	r.tape.Release()
	r.matcher.Release()
	r.err = nil
	r.failure = failure{}
	r.sawCycle = false
	r.memo = nil
	r.hashes = nil
	r.scope = nil
	runs.Put(r)
}

// spend returns false if the check must stop.
func (r *run) spend(steps int) bool {
	r.steps -= steps
	if r.steps < 0 {
		return r.stop(format.ErrOutOfSteps)
	}
	return r.err == nil
}

func (r *run) stop(err error) bool {
	if r.err == nil {
		r.err = err
	}
	return false
}

func (r *run) fail(f failure) bool {
	r.failure = f
	return false
}

// read fills the tape, and checks what every schema asks of a record.
func (r *run) read(record []byte) bool {
	if !r.spend(len(record) / bytesPerStep) {
		return false
	}
	maxTokens := min(r.steps, limits.RecordCheckJSONValues)
	err := r.tape.Read(record, limits.RecordCheckDepth, maxTokens)
	r.steps -= r.tape.Len()
	switch {
	case errors.Is(err, jsontree.ErrTooDeep):
		return r.stop(format.ErrTooDeep)
	case errors.Is(err, jsontree.ErrTooLarge):
		return r.stop(fmt.Errorf("%w: it has more than %d values and names", format.ErrOutOfSteps, maxTokens))
	case err != nil:
		return r.stop(&format.Mismatch{Problem: err.Error()})
	}
	for at := range r.tape.Len() {
		if r.tape.Kind(at) != jsontree.Object {
			continue
		}
		if name := r.findRepeatedName(at); name != 0 {
			return r.fail(failure{reason: repeatedName, at: name + 1})
		}
	}
	r.memoBelow = r.steps - memoAfterSteps - memoAfterStepsPerToken*r.tape.Len()
	return true
}

// checkValue checks the keywords that have no subschema, except for those of arrays and objects.
func (r *run) checkValue(n *node, at int) bool {
	kind := r.tape.Kind(at)
	if !n.types.has(kind) && !(kind == jsontree.Number && n.types&integers != 0 && r.isInteger(at)) {
		return r.fail(failure{reason: wrongType, keyword: "type", at: at, types: n.types})
	}
	if n.constant != nil && !r.isAmong(n.constant, at) {
		return r.fail(failure{reason: notListed, keyword: "const", at: at, rule: n.constant})
	}
	if n.enum != nil && !r.isAmong(n.enum, at) {
		return r.fail(failure{reason: notListed, keyword: "enum", at: at, rule: n.enum})
	}
	switch {
	case kind == jsontree.Number && n.number != nil:
		return r.checkNumber(n.number, at)
	case kind == jsontree.String && n.text != nil:
		return r.checkString(n.text, at)
	}
	return true
}

func (r *run) checkString(rules *stringRules, at int) bool {
	text := r.tape.Text(at)
	// The number of bytes decides most lengths, since a character has one to four of them.
	if len(text) > rules.length.most || len(text)/utf8.UTFMax < rules.length.least {
		if !r.spend(len(text)/bytesPerStep) ||
			!r.checkCount(rules.length, jsontree.RuneCount(text), at, "minLength", "maxLength") {
			return false
		}
	}
	if rules.pattern != nil && !r.matches(rules.pattern, text) {
		return r.fail(failure{reason: noMatch, keyword: "pattern", at: at, rule: rules.pattern})
	}
	return true
}

func (r *run) checkCount(allowed span, count, at int, minKeyword, maxKeyword string) bool {
	switch {
	case count < allowed.least:
		return r.fail(failure{reason: wrongCount, keyword: minKeyword, at: at, numbers: [2]int{count, allowed.least}})
	case count > allowed.most:
		return r.fail(failure{reason: wrongCount, keyword: maxKeyword, at: at, numbers: [2]int{count, allowed.most}})
	}
	return true
}

func (r *run) checkAllOf(f *frame, rules *logicRules) bool {
	for ; f.index < len(rules.allOf); f.index++ {
		if !r.apply(rules.allOf[f.index], f.at, f.seen) {
			return false
		}
	}
	for ; f.part < len(rules.dynamicRefs); f.part++ {
		if !r.apply(r.resolve(rules.dynamicRefs[f.part]), f.at, f.seen) {
			return false
		}
	}
	return true
}

func (r *run) checkNot(f *frame, not *node) bool {
	if r.apply(not, f.at, noMarks) {
		return r.fail(failure{reason: excluded, keyword: "not", at: f.at})
	}
	return !r.interrupted()
}

func (r *run) checkCondition(f *frame, rules *logicRules) bool {
	if f.part == 0 {
		if r.try(rules.condition, f.at, f.seen) {
			f.found++
		}
		if r.interrupted() {
			return false
		}
		f.part++
	}
	consequence := rules.otherwise
	if f.found > 0 {
		consequence = rules.then
	}
	return consequence == nil || r.apply(consequence, f.at, f.seen)
}

func (r *run) resolve(ref dynamicRef) *node {
	for _, entered := range r.scope {
		if !r.spend(1 + len(ref.anchor)/bytesPerStep) {
			break
		}
		if target := entered.anchors[ref.anchor]; target != nil {
			return target
		}
	}
	return ref.initial
}
