package state

import (
	"iter"
	"slices"
)

// scannedVersions is the size of a subject up to which an index saves nothing.
const scannedVersions = 32

// searchIndex finds a subject's versions by the lookup key of their schema. Replay cannot build it,
// because that takes a parser. So the first search does, and all images of the subject share it.
// It is immutable.
type searchIndex struct {
	byKey table[struct{}] // by the beginning of the lookup key, and the version
	// It covers the versions up to highest, whose hashes add up to digest.
	highest int32
	digest  uint64
}

// Search yields, in descending order, at least the versions whose schema has a lookup key. They can
// be soft-deleted. keysOf is asked only about versions that earlier searches have not seen.
func (s Subject) Search(lookup Sum, keysOf func(*Schema) (*Keys, error)) (iter.Seq[*Version], error) {
	if s.count <= scannedVersions {
		return s.Backward(true), nil
	}
	index, missing := s.reusableIndex()
	o := new(owner)
	for _, version := range missing {
		keys, err := keysOf(version.Schema)
		if err != nil {
			return nil, err
		}
		index.byKey.put(o, string(keys.Lookup[:8]), version.Number, struct{}{})
	}
	if len(missing) > 0 {
		index.highest, index.digest = missing[0].Number, s.digest
		s.index.Store(&index)
	}
	var found []*Version
	for number := range index.byKey.row(string(lookup[:8])).all() {
		found = append(found, s.Version(number))
	}
	slices.Reverse(found)
	return slices.Values(found), nil
}

// reusableIndex returns an index and the versions that it lacks, in descending order. The index is
// empty if anything has happened to the subject other than that versions were added at its end.
func (s Subject) reusableIndex() (index searchIndex, missing []*Version) {
	if shared := s.index.Load(); shared != nil {
		index = *shared
	}
	digest := index.digest
	for version := range s.Backward(true) {
		if version.Number <= index.highest {
			break
		}
		missing = append(missing, version)
		digest += version.hash()
	}
	if digest != s.digest {
		return searchIndex{}, slices.Collect(s.Backward(true))
	}
	return index, missing
}
