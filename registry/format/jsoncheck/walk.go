package jsoncheck

import (
	"math/bits"
	"slices"

	"kaas/internal/jsontree"
	"kaas/registry/format"
)

// The walk over nodes and tokens has its own stack. With recursion, a record of 2 KB could grow a
// goroutine's stack to megabytes, which takes far longer than the steps of its check.
//
// A frame applies one node to one value, in stages. A stage that needs the verdict of a subschema calls
// apply. If that takes a new frame, apply sets run.waits and returns false, and the stage returns without
// touching its frame again. Once the verdict is known, the stage is called again with run.resumes set.
// The frame's cursor leads it to the same call of apply, which now returns the verdict.

// stages is a set of the parts of a node's check. They run in the order of their bits.
type stages uint16

const (
	stageValue stages = 1 << iota
	stageItems
	stageContains
	stageMembers
	stageAllOf
	stageAnyOf
	stageOneOf
	stageNot
	stageIf
	stageUnevaluatedItems
	stageUnevaluatedProperties

	logicStages       = stageAllOf | stageAnyOf | stageOneOf | stageNot | stageIf
	unevaluatedStages = stageUnevaluatedItems | stageUnevaluatedProperties
)

// stagesByKind has the stages with subschemas that concern each jsontree.Kind.
var stagesByKind = [...]stages{
	jsontree.Null:   logicStages,
	jsontree.Bool:   logicStages,
	jsontree.Number: logicStages,
	jsontree.String: logicStages,
	jsontree.Array:  logicStages | stageItems | stageContains | stageUnevaluatedItems,
	jsontree.Object: logicStages | stageMembers | stageUnevaluatedProperties,
}

// findStages returns the stages for which a node has keywords.
func (n *node) findStages() (found stages) {
	add := func(stage stages, present bool) {
		if present {
			found |= stage
		}
	}
	add(stageItems, n.array != nil)
	add(stageContains, n.array != nil && n.array.contains != nil)
	add(stageMembers, n.object != nil)
	add(stageUnevaluatedItems, n.unevaluatedItems != nil)
	add(stageUnevaluatedProperties, n.unevaluatedProperties != nil)
	if rules := n.logic; rules != nil {
		add(stageAllOf, len(rules.allOf)+len(rules.dynamicRefs) > 0)
		add(stageAnyOf, rules.anyOf != nil)
		add(stageOneOf, rules.oneOf != nil)
		add(stageNot, rules.not != nil)
		add(stageIf, rules.condition != nil)
	}
	return found
}

type frame struct {
	node *node
	at   int
	// pending has the current stage and the later ones.
	pending stages
	// mayFail is set if the parent can fit although this node does not.
	mayFail, remembers bool
	// seen gets the items or members that the node evaluates. It is the parent's set, or one of its own.
	seen, parentSeen marks
	// These are what run.scope and run.active go back to.
	outerScopes, outerActive int
	cursor
}

// cursor is the progress of a stage. Each stage begins with the zero value, and child at the first one.
type cursor struct {
	// index counts children or subschemas, and child is the token of an item or of a member's name.
	index, child int
	// part counts the subschemas of one member.
	part int
	// found counts the items or branches that fit, or the required members.
	found int

	property  *property
	evaluated bool

	// The branches of a union are two lists. best is the failure to report if none fits.
	branches, untagged []*node
	best               failure
	bestRank           int
}

// check applies a node to the whole record.
func (r *run) check(root *node) bool {
	fits := r.apply(root, 0, noMarks)
	for len(r.frames) > 0 {
		r.resumes = !r.waits
		r.waits = false
		r.resumedFits = fits
		top := &r.frames[len(r.frames)-1]
		fits = r.err == nil && r.advance(top)
		if !r.waits {
			r.leave(top, fits)
		}
	}
	r.resumes = false
	return fits
}

// apply applies a node to a value. It adds the items or members that the node evaluates to seen.
func (r *run) apply(n *node, at int, seen marks) bool {
	if r.resumes {
		r.resumes = false
		return r.resumedFits
	}
	if !r.spend(1) {
		return false
	}
	pending := n.stages & stagesByKind[r.tape.Kind(at)]
	if pending == 0 && n.target == 0 {
		return r.checkValue(n, at)
	}
	depth := len(r.frames)
	if depth == maxNesting {
		return r.stop(format.ErrTooDeep)
	}
	if depth == cap(r.frames) { // append would grow in small steps
		r.frames = slices.Grow(r.frames, min(3*depth+16, maxNesting-depth))
	}
	r.frames = r.frames[:depth+1]
	f := &r.frames[depth] // leave has cleared it
	f.node = n
	f.at = at
	f.pending = stageValue | pending
	f.seen = seen
	f.parentSeen = seen
	f.outerScopes = len(r.scope)
	f.outerActive = r.active[n.target]
	r.waits = true
	return false
}

// try is apply for a subschema whose failure need not fail its parent.
func (r *run) try(n *node, at int, seen marks) bool {
	fits := r.apply(n, at, seen)
	if r.waits {
		r.frames[len(r.frames)-1].mayFail = true
	}
	return fits
}

// interrupted reports whether the last result of apply is no verdict.
func (r *run) interrupted() bool { return r.waits || r.err != nil }

// advance runs a frame's stages until one fails or waits.
func (r *run) advance(f *frame) (fits bool) {
	for {
		n, stage := f.node, stages(1)<<bits.TrailingZeros16(uint16(f.pending))
		switch stage {
		case stageValue:
			fits = r.enter(f)
		case stageItems:
			fits = r.checkItems(f, n.array)
		case stageContains:
			fits = r.checkContains(f, n.array)
		case stageMembers:
			fits = r.checkMembers(f, n.object)
		case stageAllOf:
			fits = r.checkAllOf(f, n.logic)
		case stageAnyOf:
			fits = r.checkUnion(f, n.logic.anyOf)
		case stageOneOf:
			fits = r.checkUnion(f, n.logic.oneOf)
		case stageNot:
			fits = r.checkNot(f, n.logic.not)
		case stageIf:
			fits = r.checkCondition(f, n.logic)
		case stageUnevaluatedItems:
			fits = r.checkUnevaluated(f, n.unevaluatedItems, "unevaluatedItems", 0)
		case stageUnevaluatedProperties:
			fits = r.checkUnevaluated(f, n.unevaluatedProperties, "unevaluatedProperties", 1)
		}
		if !fits {
			return false
		}
		f.pending &^= stage
		if f.pending == 0 {
			return true
		}
		if stage != stageValue {
			f.cursor = cursor{}
		}
		f.child = f.at + 1
	}
}

// enter is the first stage. It fails where a node refers to itself for the same value, as the library does.
func (r *run) enter(f *frame) bool {
	n := f.node
	if n.resource != nil && (f.outerScopes == 0 || r.scope[f.outerScopes-1] != n.resource) {
		r.scope = append(r.scope, n.resource)
	}
	if n.target != 0 {
		if f.outerActive == f.at+1 {
			r.sawCycle = true
			return r.fail(failure{reason: cycle, keyword: "$ref", at: f.at})
		}
		r.active[n.target] = f.at + 1
		// A verdict can be used again only if it depends on nothing but its key.
		if r.steps < r.memoBelow && f.seen == noMarks && len(r.scope) <= 1 {
			r.spend(memoSteps)
			if known, ok := r.memo[r.visitOf(f)]; ok {
				r.failure = known.failure
				f.pending = stageValue
				return known.fits
			}
			f.remembers = true
		}
	}
	if !r.checkValue(n, f.at) {
		return false
	}
	if f.pending&unevaluatedStages != 0 || f.mayFail && f.seen != noMarks {
		return r.pushMarks(f)
	}
	return true
}

// leave removes the top frame. It clears it, so that a pooled run keeps no schema alive.
func (r *run) leave(f *frame, fits bool) {
	if f.seen != f.parentSeen {
		r.popMarks(f, fits)
	}
	if f.remembers && !r.sawCycle {
		if r.memo == nil || len(r.memo) == memoEntries {
			r.memo = map[visit]verdict{}
		}
		r.spend(memoSteps)
		r.memo[r.visitOf(f)] = verdict{fits, r.failure}
	}
	r.active[f.node.target] = f.outerActive
	r.scope = r.scope[:f.outerScopes]
	*f = frame{}
	r.frames = r.frames[:len(r.frames)-1]
}

func (r *run) visitOf(f *frame) visit {
	key := visit{target: f.node.target, at: f.at}
	if len(r.scope) == 1 {
		key.scope = r.scope[0]
	}
	return key
}
