package assignment

import (
	"maps"
	"slices"
	"sync"

	"kaas/meta"
)

// Index finds topics of a state without a pass over all. It moves from the state of one call to that
// of the next, so it must not be given the state of a Change that is still being edited. The zero value
// is ready, and its methods may be called concurrently.
type Index struct {
	mu sync.Mutex
	// +checklocks:mu
	state *State
	// The slices of byName are immutable.
	// +checklocks:mu
	byName map[string][]*Topic
	// +checklocks:mu
	removed map[meta.UUID]*Topic
}

// Named returns the topics that have this name, of which all but one are usually in the trash or
// deleted. The caller must not change the slice.
func (x *Index) Named(state *State, name string) []*Topic {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.moveTo(state)
	return x.byName[name]
}

// Removed returns the topics that have a Removal, in no order.
func (x *Index) Removed(state *State) []*Topic {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.moveTo(state)
	return slices.Collect(maps.Values(x.removed))
}

// +checklocks:x.mu
func (x *Index) moveTo(state *State) {
	if x.state == nil {
		x.state, x.byName, x.removed = &State{}, map[string][]*Topic{}, map[meta.UUID]*Topic{}
	}
	before := x.state
	x.state = state
	for _, id := range slices.Collect(ChangedTopics(before, state)) {
		if old := before.Topics[id]; old != nil {
			x.forget(old)
		}
		if topic := state.Topics[id]; topic != nil {
			x.byName[topic.Name] = append(slices.Clip(x.byName[topic.Name]), topic)
			if topic.Removal != nil {
				x.removed[id] = topic
			}
		}
	}
}

// +checklocks:x.mu
func (x *Index) forget(old *Topic) {
	delete(x.removed, old.ID)
	named := x.byName[old.Name]
	if len(named) == 1 {
		delete(x.byName, old.Name)
		return
	}
	x.byName[old.Name] = slices.DeleteFunc(slices.Clone(named), func(t *Topic) bool { return t == old })
}
