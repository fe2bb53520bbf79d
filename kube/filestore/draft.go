//go:build linux

package filestore

import (
	"crypto/sha256"
	"fmt"
	"strings"

	"kaas/internal/limits"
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

// draftOf returns the draft of a resource's file and the position of its document.
// +checklocks:s.writeMu
func (s *Store) draftOf(key resourceKey) (*draft, int, error) {
	path := s.places[key].path
	file, d := s.files[path], s.drafts[path]
	if file != nil && file.readOnly != nil {
		return nil, 0, readOnlyError(key, path, file.readOnly)
	}
	if d == nil {
		content, err := readFile(s.fs, path, limits.ResourceFileBytes)
		if err != nil {
			return nil, 0, unavailable(key, err)
		}
		if file == nil || sha256.Sum256(content) != file.sum {
			return nil, 0, fmt.Errorf("%s: %w", key, changedConcurrently(path))
		}
		d = &draft{segments: splitDocuments(string(content)), sizeBytes: len(content), change: fileChange{path: path}}
		s.drafts[path] = d
		s.draftBytes += len(content)
	}
	at := file.index(key)
	if at < 0 || file.documents[at].at >= len(d.segments) {
		return nil, 0, unavailable(key, fmt.Errorf("%s no longer holds it", path))
	}
	return d, file.documents[at].at, nil
}

// patchDraft changes blocks of a resource's document. After an error the draft is as it was.
// +checklocks:s.writeMu
func (s *Store) patchDraft(key resourceKey, changes []blockChange) (*draft, error) {
	d, at, err := s.draftOf(key)
	if err != nil {
		return nil, err
	}
	text, err := patchDocument(d.segments[at], changes)
	if err != nil {
		return nil, fmt.Errorf("%s: %s: %w", key, d.change.path, err)
	}
	size := d.sizeBytes - len(d.segments[at]) + len(text)
	if size > limits.ResourceFileBytes {
		return nil, fmt.Errorf("%s: %s would grow to %d bytes, more than a resource file may have (%d): %w", key, d.change.path, size, limits.ResourceFileBytes, meta.ErrInvalid)
	}
	d.segments[at], d.sizeBytes = text, size
	return d, nil
}

// cutFromDraft takes a resource's document out of its file.
// +checklocks:s.writeMu
func (s *Store) cutFromDraft(key resourceKey) (*draft, error) {
	d, at, err := s.draftOf(key)
	if err != nil {
		return nil, err
	}
	d.sizeBytes -= len(d.segments[at])
	d.segments[at], d.deleted = "", true
	return d, nil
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
