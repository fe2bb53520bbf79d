package jsoncheck

import (
	"kaas/internal/jsontree"
	"kaas/registry/format"
)

// marks is the position in run.marks of a set with a bit for each item or member of one value. The sets
// form a stack. One exists only below unevaluatedProperties or unevaluatedItems, which apply to what
// no other subschema of the same value has evaluated. A subschema that fails has evaluated nothing, so
// one that may fail without failing its parent gets a set of its own.
type marks int

const (
	noMarks marks = -1
	// maxMarkWords bounds the stack, which can have a set for each nested subschema.
	maxMarkWords = 1 << 18
)

func (r *run) mark(seen marks, index int) {
	if seen != noMarks {
		r.marks[int(seen)+index/64] |= 1 << (index % 64)
	}
}

func (r *run) isMarked(seen marks, index int) bool {
	return r.marks[int(seen)+index/64]&(1<<(index%64)) != 0
}

// pushMarks returns noMarks if the check must stop.
func (r *run) pushMarks(at int) marks {
	top, words := len(r.marks), (r.tape.Count(at)+63)/64
	if top+words > maxMarkWords {
		r.stop(format.ErrOutOfSteps)
	}
	if !r.spend(words) {
		return noMarks
	}
	for range words {
		r.marks = append(r.marks, 0)
	}
	return marks(top)
}

// popMarks removes the top set, and adds it to another one unless that is noMarks.
func (r *run) popMarks(top, into marks) {
	if into != noMarks {
		for i, word := range r.marks[top:] {
			r.marks[int(into)+i] |= word
		}
	}
	r.marks = r.marks[:top]
}

// try is check for a subschema whose failure need not fail its parent.
func (r *run) try(n *node, at int, seen marks) bool {
	if seen == noMarks {
		return r.check(n, at, noMarks)
	}
	own := r.pushMarks(at)
	if own == noMarks {
		return false
	}
	fits := r.check(n, at, own)
	if !fits {
		seen = noMarks
	}
	r.popMarks(own, seen)
	return fits
}

func (r *run) checkWithUnevaluated(n *node, at int, seen marks) bool {
	own := r.pushMarks(at)
	if own == noMarks {
		return false
	}
	rest, keyword, nameTokens := n.unevaluatedItems, "unevaluatedItems", 0
	if r.tape.Kind(at) == jsontree.Object {
		rest, keyword, nameTokens = n.unevaluatedProperties, "unevaluatedProperties", 1
	}
	count := r.tape.Count(at)
	fits := r.checkRules(n, at, own) && r.spend(count/2)
	for i, child := 0, at+1; fits && i < count; i, child = i+1, r.tape.Next(child+nameTokens) {
		fits = r.isMarked(own, i) || r.checkChild(rest, keyword, at, child+nameTokens)
		r.mark(own, i)
	}
	r.popMarks(own, seen)
	return fits
}
