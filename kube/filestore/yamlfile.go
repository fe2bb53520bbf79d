//go:build linux

package filestore

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"kaas/internal/base/limits"
)

// hasManifestExtension accepts .yaml and .yml in any letter case.
func hasManifestExtension(name string) bool {
	extension := filepath.Ext(name)
	return strings.EqualFold(extension, ".yaml") || strings.EqualFold(extension, ".yml")
}

// parseDocuments reads all documents of a file, one for each of splitDocuments. One that
// can't be read makes the whole file unreadable.
func parseDocuments(text string) ([]parsedDocument, error) {
	segments := splitDocuments(text)
	if len(segments) > limits.ResourceFileDocuments {
		return nil, fmt.Errorf("the file has more than %d documents; split it", limits.ResourceFileDocuments)
	}
	documents := make([]parsedDocument, len(segments))
	seen := make(map[resourceKey]int, len(segments))
	var reader yamlReader
	for i, segment := range segments {
		var err error
		if documents[i], err = reader.manifest(segment); err != nil {
			if len(segments) > 1 {
				return nil, fmt.Errorf("document %d: %w; until that is fixed, changes to the file's other documents are not applied either", i+1, err)
			}
			return nil, fmt.Errorf("document %d: %w", i+1, err)
		}
		if documents[i].object == nil {
			continue
		}
		key := documents[i].key
		if first, twice := seen[key]; twice {
			return nil, fmt.Errorf("documents %d and %d are both %s", first+1, i+1, key)
		}
		seen[key] = i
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
