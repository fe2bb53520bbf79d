package jsoncheck

import (
	"maps"
	"slices"

	library "github.com/santhosh-tekuri/jsonschema/v6"

	"kaas/internal/jsontree"
)

// These bound the search for the tag of a union. A union without one is only slower.
const (
	tagSchemas = 8
	tagNames   = 8
	tagValues  = 16
)

// union is an anyOf or a oneOf.
//
// A large one usually has a tag: each branch allows only a few constants, as the value itself or in one
// property such as "type". Only the branches that allow the record's tag are tried. So the work does
// not grow with their number, and a mismatch is that of the branch which the producer meant.
type union struct {
	keyword  string
	onlyOne  bool
	branches []*node

	// byTag is nil without a tag. Its keys are hashes, and a collision only adds a branch that fails.
	byTag    map[uint64][]*node
	place    tagPlace
	untagged []*node
}

// tagPlace is a property, or else the value itself.
type tagPlace struct {
	isProperty bool
	name       string
}

// tag has the distinct hashes of the values that a schema allows in a place.
type tag struct {
	place  tagPlace
	hashes []uint64
}

func (b *builder) unionOf(keyword string, branches []*library.Schema) *union {
	if len(branches) == 0 {
		return nil
	}
	u := &union{keyword: keyword, onlyOne: keyword == "oneOf", branches: b.nodesOf(branches)}
	b.keep(rulesBytes)
	tags := make([][]tag, len(branches))
	for i, branch := range branches {
		tags[i] = b.tagsOf(branch)
	}
	place, found := bestPlace(tags)
	if !found {
		return u
	}
	u.place = place
	u.byTag = map[uint64][]*node{}
	for i, branch := range u.branches {
		at := slices.IndexFunc(tags[i], func(t tag) bool { return t.place == place })
		if at < 0 {
			u.untagged = append(u.untagged, branch)
			continue
		}
		for _, hash := range tags[i][at].hashes {
			u.byTag[hash] = append(u.byTag[hash], branch)
			b.keep(16)
		}
	}
	b.keep(mapBytes + entryBytes*len(u.byTag) + 16*len(u.untagged))
	return u
}

// bestPlace takes the tags of each branch. It returns the place that excludes the most branches,
// whichever value a record has there.
func bestPlace(branches [][]tag) (best tagPlace, found bool) {
	type tally struct {
		branches, mostAlike int
		byHash              map[uint64]int
	}
	tallies := map[tagPlace]*tally{}
	var order []tagPlace
	for _, tags := range branches {
		for _, t := range tags {
			if tallies[t.place] == nil {
				tallies[t.place] = &tally{byHash: map[uint64]int{}}
				order = append(order, t.place)
			}
			count := tallies[t.place]
			count.branches++
			for _, hash := range t.hashes {
				count.byHash[hash]++
				count.mostAlike = max(count.mostAlike, count.byHash[hash])
			}
		}
	}
	most := 0
	for _, place := range order {
		if excluded := tallies[place].branches - tallies[place].mostAlike; excluded > most {
			best = place
			most = excluded
		}
	}
	return best, most > 0
}

// tagsOf returns at most one tag for each place.
func (b *builder) tagsOf(branch *library.Schema) (tags []tag) {
	if hashes := b.allowedHashes(branch); hashes != nil {
		return []tag{{hashes: hashes}}
	}
	for _, s := range included(branch) {
		for _, t := range b.propertyTags(s) {
			if len(tags) < tagNames && !slices.ContainsFunc(tags, func(known tag) bool { return known.place == t.place }) {
				tags = append(tags, t)
			}
		}
	}
	return tags
}

// propertyTags is cached, because many branches can include one large schema.
func (b *builder) propertyTags(s *library.Schema) []tag {
	tags, known := b.tags[s]
	if known {
		return tags
	}
	for _, name := range slices.Sorted(maps.Keys(s.Properties)) {
		if hashes := b.allowedHashes(s.Properties[name]); hashes != nil {
			tags = append(tags, tag{tagPlace{true, name}, hashes})
		}
	}
	slices.SortStableFunc(tags, func(x, y tag) int { return len(x.hashes) - len(y.hashes) })
	b.tags[s] = tags[:min(len(tags), tagNames)]
	return b.tags[s]
}

// allowedHashes returns nil unless a schema allows only a few constants.
func (b *builder) allowedHashes(schema *library.Schema) (hashes []uint64) {
	for _, s := range included(schema) {
		e := b.constantOf(s)
		if e == nil {
			e = b.enumOf(s)
		}
		if e == nil || len(e.entries) > tagValues {
			continue
		}
		for _, entry := range e.entries {
			hashes = append(hashes, entry.hash)
		}
		return slices.Compact(hashes)
	}
	return nil
}

// included returns some of the schemas whose keywords a value must meet to fit the given one.
func included(schema *library.Schema) []*library.Schema {
	found := []*library.Schema{schema}
	for i := 0; i < len(found); i++ {
		s := found[i]
		if s.Ref != nil && len(found) < tagSchemas {
			found = append(found, s.Ref)
		}
		if !isOnlyRef(s) {
			found = append(found, s.AllOf[:min(len(s.AllOf), tagSchemas-len(found))]...)
		}
	}
	return slices.DeleteFunc(found, isOnlyRef)
}

// tagOf returns the token of a value's tag, or -1. An array or an object is not worth hashing.
func (r *run) tagOf(u *union, at int) int {
	if u.byTag == nil {
		return -1
	}
	if u.place.isProperty {
		if r.tape.Kind(at) != jsontree.Object {
			return -1
		}
		at = r.findMember(&r.tape, at, u.place.name)
		if at == 0 {
			return -1
		}
	}
	if kind := r.tape.Kind(at); kind == jsontree.Array || kind == jsontree.Object {
		return -1
	}
	return at
}

func (r *run) checkUnion(f *frame, u *union) bool {
	if !r.resumes {
		r.chooseBranches(f, u)
	}
	for ; f.index < len(f.branches)+len(f.untagged); f.index++ {
		branches, i := f.branches, f.index
		if i >= len(branches) {
			branches, i = f.untagged, i-len(branches)
		}
		if r.try(branches[i], f.at, f.seen) {
			f.found++
			if u.onlyOne && f.found > 1 {
				return r.fail(failure{reason: ambiguous, keyword: u.keyword, at: f.at})
			}
			if !u.onlyOne && f.seen == noMarks {
				return true
			}
			continue
		}
		if r.interrupted() {
			return false
		}
		switch rank := r.failure.rank(f.at); {
		case rank == rankOtherType && f.bestRank == rankOtherType:
			f.best.types |= r.failure.types
		case rank > f.bestRank, rank == f.bestRank && r.failure.at > f.best.at:
			f.best = r.failure
			f.bestRank = rank
		}
	}
	return f.found > 0 || r.fail(f.best)
}

func (r *run) chooseBranches(f *frame, u *union) {
	f.branches = u.branches
	f.bestRank = -1
	tag := r.tagOf(u, f.at)
	if tag < 0 {
		return
	}
	f.branches = u.byTag[r.hash(&r.tape, tag)]
	f.untagged = u.untagged
	if len(f.branches) == 0 {
		f.best = failure{reason: unknownTag, keyword: u.keyword, at: tag}
		f.bestRank = rankOwnRule
	}
}

// The ranks say how likely it is that a producer meant the branch with a failure. Among equals, the
// branch that got furthest in the record wins.
const (
	rankOtherType = iota
	rankOtherShape
	rankOwnRule
	rankContents
)

// rank takes the value that the branch was applied to.
func (f *failure) rank(at int) int {
	switch {
	case f.at == at && f.reason == wrongType:
		return rankOtherType
	case f.at == at && f.reason == notListed, f.reason == forbidden && f.numbers[0] == at:
		return rankOtherShape
	case f.at == at:
		return rankOwnRule
	}
	return rankContents
}
