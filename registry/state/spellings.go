package state

import "slices"

// Compaction compares keys as bytes, but other registries spell a key in other ways than kaas:
// in another order, or with more members. A tombstone for one spelling leaves the records with the
// others in the log. They would come back to life once compaction has dropped the tombstone.
//
// So the image has, by kaas's spelling of a key:
//
//   - spellings: every spelling that has a value in the log. The entry is left out in the usual
//     case, where that is only kaas's own.
//   - orphans: the keys that have such values although they count as deleted. The leader adds their
//     tombstones to its next batch. If the value was skipped as a second schema for an id, the entry
//     has that id, and the value stays until it would come before all records of the first schema.

// noID marks an orphan that can be removed at any time.
const noID = -1

// spellingsOf returns the spellings that have a value. exists says whether the image has the entry.
func (i *Image) spellingsOf(own string, exists bool) []string {
	spellings := i.spellings.get(own)
	if spellings == nil && exists {
		return []string{own}
	}
	return spellings
}

// noteSpelling is told of a record before it is applied.
func (e *Editor) noteSpelling(ownKey []byte, r Record, exists bool) {
	own := string(ownKey)
	spellings := slices.DeleteFunc(slices.Clone(e.image.spellingsOf(own, exists)),
		func(spelling string) bool { return spelling == string(r.Key) })
	if r.Value == nil {
		e.orphan(own, spellings, schemaID{id: noID})
		return
	}
	spellings = append(spellings, string(r.Key))
	if len(spellings) == 1 && spellings[0] == own {
		spellings = nil
	}
	e.setSpellings(own, spellings)
	unset(e, &e.image.orphans, own)
}

// orphan notes the spellings that are left of a key which the image does not have.
func (e *Editor) orphan(own string, spellings []string, contested schemaID) {
	e.setSpellings(own, spellings)
	if len(spellings) == 0 {
		unset(e, &e.image.orphans, own)
		return
	}
	set(e, &e.image.orphans, own, contested)
}

func (e *Editor) setSpellings(own string, spellings []string) {
	for _, spelling := range e.image.spellings.get(own) {
		e.image.bytes -= int64(32 + len(spelling))
	}
	for _, spelling := range spellings {
		e.image.bytes += int64(32 + len(spelling))
	}
	if len(spellings) == 0 {
		unset(e, &e.image.spellings, own)
		return
	}
	set(e, &e.image.spellings, own, spellings)
}
