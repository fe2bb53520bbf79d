//go:build linux

package filestore

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"kaas/internal/limits"
	"kaas/kube/filestore/yamltext"
)

// hasManifestExtension accepts .yaml and .yml in any letter case.
func hasManifestExtension(name string) bool {
	extension := filepath.Ext(name)
	return strings.EqualFold(extension, ".yaml") || strings.EqualFold(extension, ".yml")
}

// documentFilter leaves documents out while a file is parsed, so that they are never all in memory.
type documentFilter struct {
	// skip is asked before a segment is parsed, and keep after that if it is a resource.
	skip func(segment string, sum uint64, at int) (bool, error)
	keep func(parsedDocument) bool
}

// reparse reads new content of a file. The file and the filter may be nil. One document that can't
// be read makes the whole file unreadable. Segments whose text is unchanged are not parsed again,
// so an edit of a large file costs little more than reading it. Neither are those of parsed.
func (f *resourceFile) reparse(text string, filter *documentFilter, parsed ...parsedDocument) ([]parsedDocument, error) {
	segments := yamltext.SplitDocuments(text)
	if len(segments) > limits.ResourceFileDocuments {
		return nil, fmt.Errorf("the file has more than %d documents; split it", limits.ResourceFileDocuments)
	}
	known := make(map[uint64]*parsedDocument)
	if f != nil {
		for i := range f.documents {
			known[f.documents[i].sum] = &f.documents[i]
		}
	}
	for i := range parsed {
		known[parsed[i].sum] = &parsed[i]
	}
	documents := make([]parsedDocument, 0, min(len(known), len(segments)))
	seen := make(map[resourceKey]int, len(segments))
	var reader yamltext.Reader
	for i, segment := range segments {
		var document parsedDocument
		var skipped bool
		var err error
		sum := segmentSum(segment)
		same := known[sum]
		if same == nil && filter != nil {
			skipped, err = filter.skip(segment, sum, i)
		}
		// Segments that may have aliases are always parsed: they share one limit.
		switch {
		case skipped:
			continue
		case same != nil && (same.acls != nil || !strings.Contains(segment, "&") || !strings.Contains(segment, "*")):
			document = *same
		case err == nil:
			document, err = readManifest(&reader, segment)
		}
		if err != nil {
			if len(segments) > 1 {
				return nil, fmt.Errorf("document %d: %w; until that is fixed, changes to the file's other documents are not applied either", i+1, err)
			}
			return nil, fmt.Errorf("document %d: %w", i+1, err)
		}
		document.sum, document.at = sum, i
		if document.object != nil {
			if first, twice := seen[document.key]; twice {
				return nil, fmt.Errorf("documents %d and %d are both %s", first+1, i+1, document.key)
			}
			seen[document.key] = i
			if same == nil && filter != nil && !filter.keep(document) {
				continue
			}
		}
		documents = append(documents, document)
	}
	return documents, nil
}

// becameForeign reports whether a resource is missing from a file's new content because
// its document is no longer recognized, as after a typo in apiVersion or kind. The key of
// a document without an object holds the kind and the name that it states.
func becameForeign(before, after []parsedDocument) bool {
	lost := make(map[string]bool)
	for _, key := range lostKeys(before, after) {
		lost[key.Name] = true
	}
	foreign := make(map[resourceKey]int)
	for _, document := range before {
		if document.object == nil {
			foreign[document.key]++
		}
	}
	return slices.ContainsFunc(after, func(document parsedDocument) bool {
		if document.object != nil || !lost[document.key.Name] {
			return false
		}
		foreign[document.key]--
		return foreign[document.key] < 0
	})
}
