//go:build linux

package filestore

import (
	"errors"
	"fmt"
	"maps"
	"strings"

	"kaas/internal/limits"
	"kaas/kube/filestore/yamltext"
	"kaas/meta"
)

// Converters read and write manifests by the store's rules and limits, without a store.

// Document is one object of a manifest file.
type Document struct {
	// Position says where the object stands, as in "document 2, item 7".
	Position   string
	APIVersion string
	Kind       meta.Kind
	// Tree is the object as JSON values.
	Tree map[string]any

	anchorHolders map[string]bool
}

// ReadDocuments returns the objects of a YAML or JSON file, with the items of a List in its
// place. An error names the document, and counts lines from the start of the file.
func ReadDocuments(content string) ([]Document, error) {
	segments := yamltext.SplitDocuments(content)
	if len(segments) > limits.ResourceFileDocuments {
		return nil, fmt.Errorf("the file has more than %d documents; split it", limits.ResourceFileDocuments)
	}
	var documents []Document
	reader, number, lines := yamltext.Reader{Lists: true}, 0, 0
	for _, segment := range segments {
		document, err := reader.Read(segment)
		if err != nil {
			if _, inFile := (&yamltext.Reader{Lists: true}).Read(strings.Repeat("\n", lines) + segment); inFile != nil {
				err = inFile
			}
			return nil, fmt.Errorf("document %d: %w", number+1, err)
		}
		lines += strings.Count(segment, "\n")
		if document.Tree == nil {
			continue
		}
		number++
		if documents, err = appendDocument(documents, fmt.Sprintf("document %d", number), document.Tree, document.AnchorHolders()); err != nil {
			return nil, err
		}
	}
	return documents, nil
}

func appendDocument(documents []Document, position string, tree map[string]any, anchorHolders map[string]bool) (_ []Document, err error) {
	apiVersion, kind := yamltext.TypeOf(tree)
	if apiVersion == "" || kind == "" {
		return nil, fmt.Errorf("%s: a mapping with apiVersion and kind is needed", position)
	}
	items, hasItems := tree[yamltext.SpellingIn(tree, "items")]
	if !strings.HasSuffix(string(kind), "List") || !hasItems && kind != "List" && !isMeantForKaas(apiVersion, kind) {
		return append(documents, Document{position, apiVersion, kind, tree, anchorHolders}), nil
	}
	list, ok := items.([]any)
	if !ok {
		return nil, fmt.Errorf("%s: a List needs a list in items", position)
	}
	if token, _ := yamltext.TreeAt(tree, "metadata")["continue"].(string); token != "" {
		return nil, fmt.Errorf("%s: the List is one page of several (metadata.continue is set); export it with kubectl get", position)
	}
	for i, item := range list {
		mapping, _ := item.(map[string]any)
		if documents, err = appendDocument(documents, fmt.Sprintf("%s, item %d", position, i+1), mapping, nil); err != nil {
			return nil, err
		}
	}
	return documents, nil
}

// Decode returns the resource of a document without its status and creation time, and describes
// each field that it left out because kaas does not know or support it. A field that may have
// been meant to keep data or to restrict a user is an error. The object is nil for a foreign kind.
// Decode changes the mappings below Tree.
func (d Document) Decode() (object meta.Object, leftOut []string, err error) {
	if !isRead(d.APIVersion, d.Kind) {
		if isMeantForKaas(d.APIVersion, d.Kind) || meta.Nearest(string(d.Kind), string(meta.KindTopic), string(meta.KindUser)) != "" {
			return nil, nil, errors.New("unknown " + noteForeign(d.APIVersion, d.Kind))
		}
		return nil, nil, nil
	}
	tree := maps.Clone(d.Tree)
	c := &fieldCheck{kind: d.Kind, anchorHolders: d.anchorHolders}
	c.walk(nil, tree, meta.ManifestFields(d.Kind))
	c.checkConfig(yamltext.TreeAt(tree, "spec", "config"))
	if len(c.unresolved) > 0 {
		return nil, nil, errors.New(strings.Join(c.unresolved, ", "))
	}
	if c.omitted > 0 {
		c.findings = append(c.findings, fmt.Sprintf("%d more unknown fields", c.omitted))
	}
	for _, field := range unsupportedUserFields {
		path := strings.Split(field.path, ".")
		if parent, key := yamltext.TreeAt(tree, path[:len(path)-1]...), path[len(path)-1]; parent[key] != nil {
			c.findings = append(c.findings, fmt.Sprintf("unsupported field %q (%s)", field.path, field.why))
			delete(parent, key)
		}
	}
	delete(tree, "status")
	delete(yamltext.TreeAt(tree, "metadata"), "creationTimestamp")
	object, err = objectFromTree(d.Kind, tree)
	return object, c.findings, err
}
