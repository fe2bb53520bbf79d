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
func (d *disk) draftOf(key resourceKey) (_ *draft, none parsedDocument, _ error) {
	path := d.index.places[key].path
	file, next := d.index.files[path], d.drafts[path]
	if file != nil && file.readOnly != nil {
		return nil, none, readOnlyError(key, path, file.readOnly)
	}
	if next == nil {
		var content strings.Builder
		if err := copyFile(&content, d.fs, path, limits.ResourceFileBytes); err != nil {
			return nil, none, unavailable(key, err)
		}
		if file == nil || segmentSum(content.String()) != file.sum {
			return nil, none, fmt.Errorf("%s: %w", key, changedConcurrently(path))
		}
		next = &draft{segments: yamltext.SplitDocuments(content.String()), sizeBytes: content.Len(), change: fileChange{path: path}}
		d.drafts[path] = next
		d.draftBytes += content.Len()
	}
	at := file.index(key)
	if at < 0 || file.documents[at].at >= len(next.segments) {
		return nil, none, unavailable(key, fmt.Errorf("%s no longer holds it", path))
	}
	return next, file.documents[at], nil
}

// patchDraft changes blocks of a resource's document. After an error the draft is as it was.
func (d *disk) patchDraft(key resourceKey, changes []yamltext.Change, fold *aclFold) (*draft, error) {
	next, document, err := d.draftOf(key)
	if err != nil {
		return nil, err
	}
	text, parsed, err := patchManifest(next.segments[document.at], changes, fold)
	if err != nil {
		return nil, fmt.Errorf("%s: %s: %w", key, next.change.path, err)
	}
	if err := next.set(document.at, text, parsed); err != nil {
		return nil, err
	}
	return next, nil
}

// cutFromDraft takes a resource's document out of its file.
func (d *disk) cutFromDraft(key resourceKey) (*draft, error) {
	// The batch has just read the file. If it holds nothing else, its text is not needed again.
	path := d.index.places[key].path
	file := d.index.files[path]
	if file != nil && file.readOnly == nil && len(file.documents) == 1 && file.index(key) == 0 && d.index.waiting[path] == nil {
		d.drafts[path] = &draft{deleted: true, change: fileChange{path: path}}
		return d.drafts[path], nil
	}
	next, document, err := d.draftOf(key)
	if err != nil {
		return nil, err
	}
	next.sizeBytes -= len(next.segments[document.at])
	next.segments[document.at], next.deleted = "", true
	return next, nil
}

// patchStatus is patchDraft for a new status.
func (d *disk) patchStatus(key resourceKey, status json.RawMessage) (*draft, error) {
	changes := []yamltext.Change{{Key: "status", Replace: status}}
	next, err := d.patchDraft(key, changes, newACLFold(d.index.outlineOf(key), d.catalog.current(key)))
	if errors.Is(err, errNotFoldable) {
		return d.patchDraft(key, changes, nil)
	}
	return next, err
}

// seal makes the file's text. A file that a deletion leaves without documents is removed.
func (d *draft) seal() *fileChange {
	d.change.text = strings.Join(d.segments, "")
	d.change.remove = d.deleted && onlyComments(d.change.text)
	return &d.change
}

// writeChanges makes changes durable, with one write for each file, and sets their errors.
// It ends all drafts.
func (d *disk) writeChanges(changes []*fileChange) {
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
	d.writeFiles(files)
	for _, change := range changes {
		if change.draft != nil {
			change.path, change.err = change.draft.change.path, change.draft.change.err
		}
	}
	clear(d.drafts)
	d.draftBytes = 0
}

func onlyComments(text string) bool {
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		if line != "" && line != "---" && line != "..." && line[0] != '#' {
			return false
		}
	}
	return true
}
