//go:build linux

package filestore

import (
	"hash/maphash"
	"slices"
	"strings"

	"kaas/internal/base/limits"
)

// parseFile reads all documents; one that is broken breaks the file. Foreign
// documents are none of our business.
func parseFile(text string) ([]parsedDocument, error) {
	documents, err := parseDocuments(text)
	if err != nil {
		return nil, err
	}
	for i, segment := range splitDocuments(text) {
		documents[i].sum = segmentSum(segment)
	}
	return documents, nil
}

// reparse is parseFile for new content of a file, which may be nil. Segments whose text
// is unchanged are not parsed again, so an edit of a large file costs little more than
// reading it. Whatever is wrong is reported by a parse of the whole, which has the
// numbers of the documents.
func (f *resourceFile) reparse(text string) ([]parsedDocument, error) {
	if f == nil || f.unordered || len(f.documents) < 2 {
		return parseFile(text)
	}
	segments := splitDocuments(text)
	if len(segments) > limits.ResourceFileDocuments {
		return parseFile(text)
	}
	known := make(map[uint64]*parsedDocument, len(f.documents))
	for i := range f.documents {
		known[f.documents[i].sum] = &f.documents[i]
	}
	documents := make([]parsedDocument, len(segments))
	var changed []int
	var changedText strings.Builder
	for i, segment := range segments {
		// Segments that may have aliases are always parsed: they share one limit.
		if same := known[segmentSum(segment)]; same != nil && !(strings.Contains(segment, "&") && strings.Contains(segment, "*")) {
			documents[i] = *same
			continue
		}
		changed = append(changed, i)
		changedText.WriteString(segment)
	}
	if len(changed) > 0 {
		parsed, err := parseFile(changedText.String())
		if err != nil || len(parsed) != len(changed) {
			return parseFile(text)
		}
		for i, at := range changed {
			documents[at] = parsed[i]
		}
	}
	if len(positionsOf(documents)) != len(resourcesOf(documents)) {
		return parseFile(text) // a resource stands in it twice
	}
	return documents, nil
}

// segmentSum is never 0.
func segmentSum(text string) uint64 { return max(1, maphash.String(lineSeed, text)) }

// setDocuments replaces the documents of a file that may have been searched.
func (f *resourceFile) setDocuments(documents []parsedDocument) {
	f.documents, f.positions = documents, nil
}

// index is the position of a resource among the documents, or -1.
func (f *resourceFile) index(key resourceKey) int {
	const searchedInTurn = 8 // most files have one document, and no map is kept for them
	if len(f.documents) <= searchedInTurn {
		return indexIn(f.documents, key)
	}
	if f.positions == nil {
		f.positions = positionsOf(f.documents)
	}
	if at, ok := f.positions[key]; ok {
		return at
	}
	return -1
}

func indexIn(documents []parsedDocument, key resourceKey) int {
	return slices.IndexFunc(documents, func(d parsedDocument) bool { return d.object != nil && d.key == key })
}

// positionsOf says where each resource stands.
func positionsOf(documents []parsedDocument) map[resourceKey]int {
	positions := make(map[resourceKey]int, len(documents))
	for i := range documents {
		if documents[i].object != nil {
			positions[documents[i].key] = i
		}
	}
	return positions
}
