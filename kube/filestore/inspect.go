package filestore

import (
	"fmt"

	"kaas/internal/limits"
	"kaas/kube/filestore/yamltext"
	"kaas/meta"
)

// InspectedDocument is one YAML document as the store reads it.
type InspectedDocument struct {
	Text   string
	Object meta.Object // nil if the document is empty, of another kind, or has an Err
	Kind   meta.Kind   // also of a document that is no resource of kaas
	Note   string      // what has no effect in it
	Err    error
}

// Inspect parses the content of a resource file without a store. Unlike the store, it goes
// on after a document that cannot be read.
func Inspect(content string) ([]InspectedDocument, error) {
	segments := yamltext.SplitDocuments(content)
	if len(segments) > limits.ResourceFileDocuments {
		return nil, fmt.Errorf("the file has more than %d documents; split it", limits.ResourceFileDocuments)
	}
	documents := make([]InspectedDocument, len(segments))
	var reader yamltext.Reader
	for i, segment := range segments {
		parsed, err := readManifest(&reader, segment)
		documents[i] = InspectedDocument{Text: segment, Object: parsed.object, Kind: parsed.key.Kind, Note: parsed.note, Err: err}
	}
	return documents, nil
}
