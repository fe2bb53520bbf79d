//go:build linux

package filestore

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"kaas/internal/limits"
	"kaas/kube/filestore/yamltext"
	"kaas/meta"
)

// draft is the next content of an existing file. All writes of a batch to the documents
// of one file go into one draft, so the file is read, written and synced once.
type draft struct {
	// segments keep the positions of the file's documents; a deleted one is "".
	segments  []string
	sizeBytes int
	deleted   bool
	change    fileChange // complete after seal
}

// set replaces a document. After an error the draft is as it was.
func (d *draft) set(at int, text string, parsed parsedDocument) error {
	size := d.sizeBytes - len(d.segments[at]) + len(text)
	if size > limits.ResourceFileBytes {
		return fmt.Errorf("%s: %s would grow to %d bytes, more than a resource file may have (%d): %w", parsed.key, d.change.path, size, limits.ResourceFileBytes, meta.ErrInvalid)
	}
	d.segments[at], d.sizeBytes = text, size
	parsed.sum = segmentSum(text)
	d.change.parsed = append(d.change.parsed, parsed)
	return nil
}

// draftOf returns the draft of a resource's file, and its document.
// +checklocks:s.writeMu
func (s *Store) draftOf(key resourceKey) (_ *draft, none parsedDocument, _ error) {
	path := s.places[key].path
	file, d := s.files[path], s.drafts[path]
	if file != nil && file.readOnly != nil {
		return nil, none, readOnlyError(key, path, file.readOnly)
	}
	if d == nil {
		var content strings.Builder
		if err := copyFile(&content, s.fs, path, limits.ResourceFileBytes); err != nil {
			return nil, none, unavailable(key, err)
		}
		if file == nil || segmentSum(content.String()) != file.sum {
			return nil, none, fmt.Errorf("%s: %w", key, changedConcurrently(path))
		}
		d = &draft{segments: yamltext.SplitDocuments(content.String()), sizeBytes: content.Len(), change: fileChange{path: path}}
		s.drafts[path] = d
		s.draftBytes += content.Len()
	}
	at := file.index(key)
	if at < 0 || file.documents[at].at >= len(d.segments) {
		return nil, none, unavailable(key, fmt.Errorf("%s no longer holds it", path))
	}
	return d, file.documents[at], nil
}

// outlineOf returns the outline of a user whose file has the ACLs that are in force, or nil.
// +checklocks:s.writeMu
func (s *Store) outlineOf(key resourceKey) *aclOutline {
	file := s.files[s.places[key].path]
	at := file.index(key)
	if at < 0 {
		return nil
	}
	outline := file.documents[at].acls
	if outline == nil || outline.inJSON.Text != string(authorizationOf(s.current(key))) {
		return nil
	}
	return outline
}

// patchDraft changes blocks of a resource's document. After an error the draft is as it was.
// +checklocks:s.writeMu
func (s *Store) patchDraft(key resourceKey, changes []yamltext.Change, fold *aclFold) (*draft, error) {
	d, document, err := s.draftOf(key)
	if err != nil {
		return nil, err
	}
	text, parsed, err := patchManifest(d.segments[document.at], changes, fold)
	if err != nil {
		return nil, fmt.Errorf("%s: %s: %w", key, d.change.path, err)
	}
	if err := d.set(document.at, text, parsed); err != nil {
		return nil, err
	}
	return d, nil
}

// cutFromDraft takes a resource's document out of its file.
// +checklocks:s.writeMu
func (s *Store) cutFromDraft(key resourceKey) (*draft, error) {
	d, document, err := s.draftOf(key)
	if err != nil {
		return nil, err
	}
	d.sizeBytes -= len(d.segments[document.at])
	d.segments[document.at], d.deleted = "", true
	return d, nil
}

// patchStatus is patchDraft for a new status.
// +checklocks:s.writeMu
func (s *Store) patchStatus(key resourceKey, status json.RawMessage) (*draft, error) {
	changes := []yamltext.Change{{Key: "status", Replace: status}}
	d, err := s.patchDraft(key, changes, newACLFold(s.outlineOf(key), s.current(key)))
	if errors.Is(err, errNotFoldable) {
		return s.patchDraft(key, changes, nil)
	}
	return d, err
}

// seal makes the file's text. A file that a deletion leaves without documents is removed.
func (d *draft) seal() *fileChange {
	d.change.text = strings.Join(d.segments, "")
	d.change.remove = d.deleted && onlyComments(d.change.text)
	return &d.change
}

// writeChanges makes changes durable, with one write for each file, and sets their errors.
// It ends all drafts.
// +checklocks:s.writeMu
func (s *Store) writeChanges(changes []*fileChange) {
	var files []*fileChange
	sealed := make(map[*draft]bool)
	for _, change := range changes {
		if change.draft == nil {
			files = append(files, change)
		} else if !sealed[change.draft] {
			sealed[change.draft] = true
			files = append(files, change.draft.seal())
		}
	}
	s.writeFiles(files)
	for _, change := range changes {
		if change.draft != nil {
			change.path, change.err = change.draft.change.path, change.draft.change.err
		}
	}
	clear(s.drafts)
	s.draftBytes = 0
}
