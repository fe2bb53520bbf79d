package jsoncheck

import "kaas/registry/format"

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

// pushMarks gives a frame a set of its own. It returns false if the check must stop.
func (r *run) pushMarks(f *frame) bool {
	top, words := len(r.marks), (r.tape.Count(f.at)+63)/64
	if top+words > maxMarkWords {
		r.stop(format.ErrOutOfSteps)
	}
	if !r.spend(words) {
		return false
	}
	for range words {
		r.marks = append(r.marks, 0)
	}
	f.seen = marks(top)
	return true
}

// popMarks removes the set of the top frame, and adds it to the parent's if the node fits.
func (r *run) popMarks(f *frame, fits bool) {
	if fits && f.parentSeen != noMarks {
		for i, word := range r.marks[f.seen:] {
			r.marks[int(f.parentSeen)+i] |= word
		}
	}
	r.marks = r.marks[:f.seen]
}

// checkUnevaluated takes the number of tokens before the value of each child.
func (r *run) checkUnevaluated(f *frame, rest *node, keyword string, nameTokens int) bool {
	count := r.tape.Count(f.at)
	if !r.resumes && !r.spend(count/2) {
		return false
	}
	for ; f.index < count; r.nextChild(f, f.child+nameTokens) {
		if !r.isMarked(f.seen, f.index) && !r.checkChild(rest, keyword, f.at, f.child+nameTokens) {
			return false
		}
		r.mark(f.seen, f.index)
	}
	return true
}
