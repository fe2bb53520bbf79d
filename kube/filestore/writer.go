//go:build linux

package filestore

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"

	"kaas/kube/filestore/yamltext"
	"kaas/meta"
)

// writer carries out batches of requests. It takes in what users have just done to the files, checks
// each write, hands its text to the disk, and publishes what has become durable. Owner: Store.writeMu.
type writer struct {
	*environment
	catalog *catalog
	index   *index
	disk    *disk
	scanner *scanner

	// refreshed are the files that the batch under way has read, each with the error that
	// keeps it from being written, if any.
	refreshed map[string]error
	// unwritable is why that batch may write nothing, or nil.
	unwritable error
	// batchNames are the new resources of that batch.
	batchNames []meta.Object
}

// commit does the writes in order. A second write to one resource sees the first
// one done.
func (w *writer) commit(writes []*fileWrite) {
	var pending []*fileWrite
	var changes []*fileChange
	keys := make(map[resourceKey]bool, len(writes))
	w.refresh(writes)
	w.unwritable = w.index.writable()
	for _, write := range writes {
		if keys[write.key] || w.disk.draftsAreFull(write.key) {
			w.finish(pending, changes)
			pending, changes = nil, nil
			clear(keys)
		}
		change, object, err := w.prepare(write)
		if write.done = true; change == nil || err != nil {
			write.result, write.err = object, err
			continue
		}
		keys[write.key] = true
		if change.path != "" {
			w.disk.claimed[change.path] = true
		}
		pending, changes = append(pending, write), append(changes, change)
	}
	w.finish(pending, changes)
}

// refresh takes in the files that a batch writes to, each once.
func (w *writer) refresh(writes []*fileWrite) {
	w.refreshed = make(map[string]error)
	w.scanner.beginLook()
	for changed := w.index.writable() == nil; changed; { // again when a resource may have moved to another file
		changed = false
		for _, write := range writes {
			if w.index.holding {
				return
			}
			place := w.index.places[write.key]
			if place == nil || write.op == writeFailed || write.op == writeCreation {
				continue
			}
			if _, done := w.refreshed[place.path]; !done {
				differs, err := w.scanner.refreshFile(place.path)
				w.refreshed[place.path], changed = err, changed || differs
			}
		}
		if changed {
			w.scanner.settler.settle(w.options.Clock())
		}
	}
}

// prepare decides what a write changes in which file; nil: nothing does, and object
// or err is the result.
func (w *writer) prepare(write *fileWrite) (change *fileChange, object meta.Object, err error) {
	switch write.op {
	case writeCreation:
		return w.prepareCreation(write)
	case writeChange:
		return w.prepareChange(write)
	case writeStatus:
		return w.prepareStatus(write)
	case writeDeletion:
		return w.prepareDeletion(write)
	}
	return nil, nil, write.cause
}

// finish makes prepared writes durable and tells of them.
func (w *writer) finish(pending []*fileWrite, changes []*fileChange) {
	w.disk.writeChanges(changes)
	for i, write := range pending {
		change := changes[i]
		if change.draft != nil && refusesWrites(change.err) {
			write.err = w.judgeRefusal(write, change)
		} else if change.err != nil {
			write.err = unavailable(write.key, change.err)
		}
		if write.err != nil {
			continue
		}
		if write.op == writeChange {
			w.index.places[write.key].keys = nil // see keysChange
		}
		write.result = w.announce(change, write.toTrash)
	}
	w.index.flushJournal()
	clear(w.disk.claimed)
	w.releaseNames()
}

// announce publishes a change that is durable.
func (w *writer) announce(change *fileChange, toTrash bool) meta.Object {
	switch change.event {
	case meta.Deleted:
		if change.released != "" {
			w.index.release(change.released, keyOf(change.object))
		}
		how := deletedByRequest
		if toTrash && change.object.ResourceKind() == meta.KindTopic {
			how = fileRemoved
		}
		w.index.unpublish(keyOf(change.object), how)
		return nil
	case meta.Added:
		w.index.places[keyOf(change.object)] = &placement{path: change.path}
	}
	return w.index.publish(change.event, change.object, change.path != "").Clone()
}

// prepareChange applies a merge patch to metadata and spec of a resource: to its object and, as text,
// to its file.
func (w *writer) prepareChange(write *fileWrite) (*fileChange, meta.Object, error) {
	current, err := w.writableResource(write.key, write.version)
	if err != nil {
		return nil, nil, err
	}
	outline := w.index.outlineOf(write.key)
	if outline != nil && write.object != nil && write.status == nil && w.index.places[write.key].keys == nil && differOnlyInACLs(current, write.object) {
		if change, err := w.prepareSplice(write.key, current, authorizationOf(write.object)); change != nil || err != nil {
			return change, nil, err
		}
	}
	if fold := newACLFold(outline, cmp.Or(write.object, current)); fold != nil && write.patch["spec"] == nil {
		change, object, err := w.prepareFolded(write, current, fold)
		if !errors.Is(err, errNotFoldable) {
			return change, object, err
		}
	}
	return w.prepareFolded(write, current, nil)
}

// prepareSplice returns nil if the ACLs cannot be spliced.
func (w *writer) prepareSplice(key resourceKey, current meta.Object, wanted meta.Raw) (*fileChange, error) {
	if wanted == authorizationOf(current) {
		return nil, nil
	}
	d, document, err := w.disk.draftOf(key)
	if err != nil {
		return nil, err
	}
	text, outline := document.acls.splice(d.segments[document.at], wanted)
	if outline == nil {
		return nil, nil
	}
	document.object, document.acls = withAuthorization(document.object, wanted), outline
	if err := d.set(document.at, text, document); err != nil {
		return nil, err
	}
	next := withAuthorization(current, wanted)
	next.Metadata.Generation++
	return &fileChange{draft: d, event: meta.Modified, object: next}, nil
}

func (w *writer) prepareFolded(write *fileWrite, current meta.Object, fold *aclFold) (*fileChange, meta.Object, error) {
	short, wanted := fold.shorten(current, write.object)
	tree, err := objectTree(short)
	if err != nil {
		return nil, nil, err
	}
	patch := write.patch
	if wanted != nil {
		if patch, err = patchTo(wanted, tree); err != nil {
			return nil, nil, err
		}
	}
	next, err := patched(write.key, tree, patch)
	if err == nil && next == nil && write.status != nil {
		return w.prepareStatus(write)
	}
	if err != nil || next == nil {
		return nil, current.Clone(), err
	}
	next = fold.restore(next)
	var changes []yamltext.Change
	if w.index.places[write.key].keys != nil {
		changes = keysChange(current)
	}
	for _, block := range []string{"metadata", "spec", "data", "stringData"} {
		if inner, ok := patch[block].(map[string]any); ok {
			changes = append(changes, yamltext.Change{Key: block, Merge: inner})
		}
	}
	if write.status != nil {
		if err := setStatus(next, write.status); err != nil {
			return nil, nil, err
		}
		changes = append(changes, yamltext.Change{Key: "status", Replace: write.status})
	}
	d, err := w.disk.patchDraft(write.key, changes, fold)
	if err != nil {
		return nil, nil, err
	}
	return &fileChange{draft: d, event: meta.Modified, object: next}, nil, nil
}

// patchTo makes the merge patch that gives a resource the spec, labels and annotations of object.
func patchTo(object meta.Object, have map[string]any) (map[string]any, error) {
	want, err := objectTree(object)
	if err != nil {
		return nil, err
	}
	patch := make(map[string]any)
	for _, field := range []string{"spec", "data", "stringData"} { // a Secret has no spec
		if diff := yamltext.DiffPatch(yamltext.TreeAt(have, field), yamltext.TreeAt(want, field)); len(diff) > 0 {
			patch[field] = diff
		}
	}
	have, want = yamltext.TreeAt(have, "metadata"), yamltext.TreeAt(want, "metadata")
	metadata := make(map[string]any)
	for _, field := range []string{"labels", "annotations"} {
		diff := yamltext.DiffPatch(yamltext.TreeAt(have, field), yamltext.TreeAt(want, field))
		switch {
		case len(diff) == 0:
		case want[field] == nil:
			metadata[field] = nil // leaves no empty mapping in the file
		default:
			metadata[field] = diff
		}
	}
	if len(metadata) > 0 {
		patch["metadata"] = metadata
	}
	return patch, nil
}

// patched is the object after a merge patch; nil when that changes nothing.
func patched(key resourceKey, before, patch map[string]any) (meta.Object, error) {
	tree, ok := yamltext.MergePatch(yamltext.CloneMappings(before), patch).(map[string]any)
	if !ok {
		return nil, fmt.Errorf("%s: %w", key, meta.ErrInvalid)
	}
	diff := yamltext.DiffPatch(before, tree)
	if len(diff) == 0 {
		return nil, nil
	}
	next, err := objectFromTree(key.Kind, tree)
	if err != nil {
		return nil, fmt.Errorf("%s: %w: %w", key, err, meta.ErrInvalid)
	}
	if _, changed := diff["spec"]; changed {
		next.Meta().Generation++
	}
	return next, nil
}

func (w *writer) prepareStatus(write *fileWrite) (*fileChange, meta.Object, error) {
	current, err := w.writableResource(write.key, write.version)
	broken := errors.Is(err, errBrokenFile)
	if err != nil && !broken {
		return nil, nil, err
	}
	if broken {
		current = w.catalog.current(write.key)
	}
	have, err := encodeStatus(current)
	if err != nil {
		return nil, nil, err
	}
	if string(have) == string(write.status) {
		return nil, current.Clone(), nil
	}
	next := current.Clone()
	if err := setStatus(next, write.status); err != nil {
		return nil, nil, err
	}
	change := &fileChange{event: meta.Modified, object: next}
	// A file that can't be parsed can't be patched: status is kept in memory
	// and in the journal, and goes into the file when that is whole again. The
	// status of a read-only file stays there.
	if !broken && w.index.files[w.index.places[write.key].path].readOnly == nil {
		change.draft, err = w.disk.patchStatus(write.key, orEmpty(write.status))
	}
	return change, nil, err
}

func orEmpty(status json.RawMessage) json.RawMessage {
	if status == nil {
		return json.RawMessage("{}")
	}
	return status
}

func (w *writer) prepareDeletion(write *fileWrite) (*fileChange, meta.Object, error) {
	current, err := w.writableResource(write.key, "")
	released := errors.Is(err, errBrokenFile) && (w.index.places[write.key].kept != nil || w.index.lostBy(write.key))
	if released {
		current, err = w.catalog.current(write.key), nil
	}
	if err != nil {
		return nil, nil, err
	}
	if write.uid != "" && current.Meta().UID != write.uid {
		return nil, nil, fmt.Errorf("%s: another one has its name now: %w", write.key, meta.ErrConflict)
	}
	if write.version != "" && current.Meta().ResourceVersion != write.version {
		return nil, nil, fmt.Errorf("%s: resourceVersion %s is not %s: %w", write.key, write.version, current.Meta().ResourceVersion, meta.ErrConflict)
	}
	path := w.index.places[write.key].path
	if released { // the file does not hold it any more
		return &fileChange{released: path, event: meta.Deleted, object: current}, nil, nil
	}
	d, err := w.disk.cutFromDraft(write.key)
	if err != nil {
		return nil, nil, err
	}
	return &fileChange{draft: d, event: meta.Deleted, object: current}, nil, nil
}

// errBrokenFile is the state of a resource whose file can't be read any more.
var errBrokenFile = errors.New("its file is broken")

// writableResource returns the current object if a write to it may go on. The
// batch has taken in what a user may have just done to the file.
func (w *writer) writableResource(key resourceKey, version string) (meta.Object, error) {
	if w.unwritable != nil {
		return nil, fmt.Errorf("%s: %w", key, w.unwritable)
	}
	if place := w.index.places[key]; place != nil && w.refreshed[place.path] != nil {
		return nil, unavailable(key, w.refreshed[place.path])
	}
	current, place := w.catalog.current(key), w.index.places[key]
	if current != nil && place.kept != nil {
		return nil, fmt.Errorf("%s: %w: %s: %w: %w", key, errBrokenFile, place.path, place.kept, meta.ErrInvalid)
	}
	if current == nil || !place.missingSince.IsZero() || w.index.files[place.path] == nil {
		return nil, fmt.Errorf("%s: %w", key, meta.ErrNotFound)
	}
	if version != "" && version != current.Meta().ResourceVersion {
		return nil, fmt.Errorf("%s: resourceVersion %s is not %s: %w", key, version, current.Meta().ResourceVersion, meta.ErrConflict)
	}
	if file := w.index.files[place.path]; file.broken != nil {
		return nil, fmt.Errorf("%s: %w: repair %s first: %w: %w", key, errBrokenFile, place.path, file.broken, meta.ErrInvalid)
	}
	return current, nil
}

// unavailable marks errors of the disk; a conflict is none.
func unavailable(key resourceKey, err error) error {
	if errors.Is(err, meta.ErrConflict) {
		return fmt.Errorf("%s: %w", key, err)
	}
	return fmt.Errorf("%s: %w: %w", key, err, meta.ErrUnavailable)
}
