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
	// maxNesting bounds the stack. A level of a record takes a few subschemas, such as an object's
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
	nesting int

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

// check applies a node to a value. It adds the items or members that the node evaluates to seen.
func (r *run) check(n *node, at int, seen marks) (fits bool) {
	if !r.spend(1) {
		return false
	}
	if r.nesting == maxNesting {
		return r.stop(format.ErrTooDeep)
	}
	r.nesting++
	outer := len(r.scope)
	if n.resource != nil && (outer == 0 || r.scope[outer-1] != n.resource) {
		r.scope = append(r.scope, n.resource)
	}
	if n.target == 0 {
		fits = r.checkKeywords(n, at, seen)
	} else {
		fits = r.checkTarget(n, at, seen)
	}
	r.scope = r.scope[:outer]
	r.nesting--
	return fits
}

// checkTarget fails where a node refers to itself for the same value, as the library does.
func (r *run) checkTarget(n *node, at int, seen marks) bool {
	outer := r.active[n.target]
	if outer == at+1 {
		r.sawCycle = true
		return r.fail(failure{reason: cycle, keyword: "$ref", at: at})
	}
	// A verdict can be used again only if it depends on nothing but its key.
	remembers := r.steps < r.memoBelow && seen == noMarks && len(r.scope) <= 1
	key := visit{target: n.target, at: at}
	if remembers {
		if len(r.scope) == 1 {
			key.scope = r.scope[0]
		}
		r.spend(memoSteps)
		if known, ok := r.memo[key]; ok {
			r.failure = known.failure
			return known.fits
		}
	}
	r.active[n.target] = at + 1
	fits := r.checkKeywords(n, at, seen)
	r.active[n.target] = outer
	if remembers && !r.sawCycle {
		if r.memo == nil || len(r.memo) == memoEntries {
			r.memo = map[visit]verdict{}
		}
		r.spend(memoSteps)
		r.memo[key] = verdict{fits, r.failure}
	}
	return fits
}

func (r *run) checkKeywords(n *node, at int, seen marks) bool {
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
	if kind == jsontree.Object && n.unevaluatedProperties != nil ||
		kind == jsontree.Array && n.unevaluatedItems != nil {
		return r.checkWithUnevaluated(n, at, seen)
	}
	return r.checkRules(n, at, seen)
}

func (r *run) checkRules(n *node, at int, seen marks) bool {
	fits := true
	switch kind := r.tape.Kind(at); {
	case kind == jsontree.Number && n.number != nil:
		fits = r.checkNumber(n.number, at)
	case kind == jsontree.String && n.text != nil:
		fits = r.checkString(n.text, at)
	case kind == jsontree.Array && n.array != nil:
		fits = r.checkArray(n.array, at, seen)
	case kind == jsontree.Object && n.object != nil:
		fits = r.checkObject(n.object, at, seen)
	}
	return fits && (n.logic == nil || r.checkLogic(n.logic, at, seen))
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

func (r *run) checkLogic(rules *logicRules, at int, seen marks) bool {
	for _, part := range rules.allOf {
		if !r.check(part, at, seen) {
			return false
		}
	}
	for _, ref := range rules.dynamicRefs {
		if !r.check(r.resolve(ref), at, seen) {
			return false
		}
	}
	if rules.anyOf != nil && !r.checkUnion(rules.anyOf, at, seen) ||
		rules.oneOf != nil && !r.checkUnion(rules.oneOf, at, seen) {
		return false
	}
	if rules.not != nil && r.check(rules.not, at, noMarks) {
		return r.fail(failure{reason: excluded, keyword: "not", at: at})
	}
	if rules.condition == nil {
		return true
	}
	consequence := rules.otherwise
	if r.try(rules.condition, at, seen) {
		consequence = rules.then
	}
	return consequence == nil || r.check(consequence, at, seen)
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
