package state

import (
	"encoding/json"
	"iter"
)

// GivenID is an id that must not go to a new schema, like all below it.
type GivenID struct {
	ID      int32
	Context string
	// Everywhere is set for the end of a gap, which holds for all contexts.
	Everywhere bool
}

// GivenID returns the id that a record has used, or 0. It needs no image, so the records of any topic
// can be passed in any order.
func (r Record) GivenID() GivenID {
	var k anyKey
	var value struct {
		ID int32 `json:"id"`
	}
	if json.Unmarshal(r.Key, &k) != nil {
		return GivenID{}
	}
	hasID := k.Type == keySchema || k.Type == keyNoop && (k.Note == noteHighestID || k.Note == noteSkippedIDs)
	if !hasID || json.Unmarshal(r.Value, &value) != nil {
		return GivenID{}
	}
	return GivenID{ID: value.ID, Context: ContextOf(Canonical(k.Subject)), Everywhere: k.Note == noteSkippedIDs}
}

// GivenIDs yields the end of the last gap, and the highest id of each context.
func (i *Image) GivenIDs() iter.Seq[GivenID] {
	return func(yield func(GivenID) bool) {
		if !yield(GivenID{ID: i.idFloor, Everywhere: true}) {
			return
		}
		for context, c := range i.contexts.all() {
			if !yield(GivenID{ID: c.highestID, Context: context}) {
				return
			}
		}
	}
}
