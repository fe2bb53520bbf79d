//go:build linux

package filestore

import (
	"hash/maphash"
	"slices"
)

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
