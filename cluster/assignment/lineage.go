package assignment

import (
	"iter"
	"slices"

	"kaas/meta"
)

// Many loops of each broker follow the log, and most versions change few topics. So a state remembers
// which topics the last Changes before it have touched. Two states that descend from the same Change
// can differ only in the topics that were touched since. All topics are compared if there is no such
// Change, as after a snapshot was read or when a loop has fallen far behind.

// lineageChanges is how many Changes a state remembers.
const lineageChanges = 64

// touched has the topics that one Change has written. Its address identifies the Change.
type touched struct{ ids []meta.UUID }

// descend returns the lineage of a new Change.
func descend(lineage []*touched) []*touched {
	kept := lineage[max(len(lineage)+1-lineageChanges, 0):]
	return slices.Concat(kept, []*touched{{}})
}

func (c *Change) touch(id meta.UUID) {
	own := c.lineage[len(c.lineage)-1]
	own.ids = append(own.ids, id)
}

// touchedBetween returns false if the states remember no common Change.
func touchedBetween(a, b *State) (ids map[meta.UUID]bool, related bool) {
	for i, common := range slices.Backward(a.lineage) {
		j := slices.Index(b.lineage, common)
		if j < 0 {
			continue
		}
		ids = map[meta.UUID]bool{}
		for _, change := range slices.Concat(a.lineage[i+1:], b.lineage[j+1:]) {
			for _, id := range change.ids {
				ids[id] = true
			}
		}
		return ids, true
	}
	return nil, false
}

// ChangedTopics yields once, in no order, the id of each topic that differs between two states or is in
// only one of them. Either may be the newer one, and previous may be nil.
func ChangedTopics(previous, next *State) iter.Seq[meta.UUID] {
	if previous == nil {
		previous = &State{}
	}
	return func(yield func(meta.UUID) bool) {
		if previous == next {
			return
		}
		if ids, related := touchedBetween(previous, next); related {
			for id := range ids {
				if previous.Topics[id] != next.Topics[id] && !yield(id) {
					return
				}
			}
			return
		}
		for id, topic := range next.Topics {
			if previous.Topics[id] != topic && !yield(id) {
				return
			}
		}
		for id := range previous.Topics {
			if next.Topics[id] == nil && !yield(id) {
				return
			}
		}
	}
}
