//go:build linux

package filestore

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"

	"kaas/internal/limits"
	"kaas/internal/parallel"
	"kaas/internal/vfs"
	"kaas/meta"
)

// resourceBatchWorkers write and sync files of one batch at a time; the reason for
// so few is that of limits.ObserverEnsureWorkers.
const resourceBatchWorkers = 2

// Group commit of resource files. Who writes queues its writes and takes writeMu;
// whoever gets it first does all that wait at that moment as one batch: the new
// files are written and synced in parallel, renamed, and each directory is synced
// once. A write is published, and its caller returns, after the sync that covers
// it, so that a batch promises no less than a single write.
//
// What a crash leaves: of each file of the batch the old or the new content. A
// batch is not atomic as a whole; its writes were independent.

// fileWrite is one write of a resource. done, result and err are guarded by
// writeMu; the rest is set by its maker.
type fileWrite struct {
	key resourceKey
	op  writeOp

	object  meta.Object     // creation; change: it has the wanted spec, labels and annotations
	text    string          // creation
	version string          // change, status: the resourceVersion that must be current; "" is any
	patch   map[string]any  // change without an object
	status  json.RawMessage // status; change: nil keeps the status
	uid     string          // deletion
	cause   error           // failed

	done   bool
	result meta.Object
	err    error
}

type writeOp uint8

const (
	writeFailed writeOp = iota // before it could be queued; it keeps its place among the results
	writeCreation
	writeChange
	writeStatus
	writeDeletion
)

// fileChange is one file to write or remove, and the event that tells of it when it
// is durable. With a draft, that has the path and the text. With neither, nothing on disk
// changes but the journal.
type fileChange struct {
	path, text string
	draft      *draft
	remove     bool
	released   string // the file that goes on without the resource that is deleted
	event      meta.EventType
	object     meta.Object

	parsed    []parsedDocument // the documents that a draft has changed
	documents []parsedDocument
	written   *resourceFile
	err       error
}

func failedWrite(key resourceKey, err error) *fileWrite {
	return &fileWrite{key: key, op: writeFailed, cause: err}
}

// prepare decides what a write changes in which file; nil: nothing does, and object
// or err is the result.
// +checklocks:s.writeMu
func (s *Store) prepare(w *fileWrite) (change *fileChange, object meta.Object, err error) {
	switch w.op {
	case writeCreation:
		return s.prepareCreation(w)
	case writeChange:
		return s.prepareChange(w)
	case writeStatus:
		return s.prepareStatus(w)
	case writeDeletion:
		return s.prepareDeletion(w)
	}
	return nil, nil, w.cause
}

// announce publishes a change that is durable.
// +checklocks:s.writeMu
func (s *Store) announce(change *fileChange) meta.Object {
	switch change.event {
	case meta.Deleted:
		if change.released != "" {
			s.release(change.released, keyOf(change.object))
		}
		s.unpublish(keyOf(change.object), deletedByRequest)
		return nil
	case meta.Added:
		s.places[keyOf(change.object)] = &placement{path: change.path}
	}
	return s.publish(change.event, change.object, change.path != "").Clone()
}

// one does a single write, with those of others that wait.
func (s *Store) one(ctx context.Context, write *fileWrite) (meta.Object, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	s.submit(write)
	return write.result, write.err
}

// UpdateStatusAll implements meta.ResourceStore.
func (s *Store) UpdateStatusAll(ctx context.Context, objects []meta.Object) []meta.WriteResult {
	return s.all(ctx, objects, s.statusUpdate)
}

func (s *Store) all(ctx context.Context, objects []meta.Object, writeOf func(meta.Object) *fileWrite) []meta.WriteResult {
	writes := make([]*fileWrite, len(objects))
	for i, object := range objects {
		if err := ctx.Err(); err != nil {
			writes[i] = failedWrite(keyOf(object), err)
			continue
		}
		writes[i] = writeOf(object)
	}
	s.submit(writes...)
	results := make([]meta.WriteResult, len(writes))
	for i, write := range writes {
		results[i] = meta.WriteResult{Object: write.result, Err: write.err}
	}
	return results
}

// DeleteAll implements meta.ResourceStore.
func (s *Store) DeleteAll(ctx context.Context, deletions []meta.Deletion) []error {
	writes := make([]*fileWrite, len(deletions))
	for i, d := range deletions {
		writes[i] = s.deletion(resourceKey{d.Kind, d.Name}, d.UID)
		if err := ctx.Err(); err != nil {
			writes[i] = failedWrite(writes[i].key, err)
		}
	}
	s.submit(writes...)
	errs := make([]error, len(writes))
	for i, write := range writes {
		errs[i] = write.err
	}
	return errs
}

// submit returns when all the writes are done. Their results may be read then: what
// set them happened before writeMu was given up.
func (s *Store) submit(writes ...*fileWrite) {
	if len(writes) == 0 {
		return
	}
	s.queueMu.Lock()
	s.queue = append(s.queue, writes...)
	s.queueMu.Unlock()
	s.writeMu.Lock()
	defer s.writeMu.Unlock()
	last := writes[len(writes)-1] // the queue is done in order
	for !last.done {
		s.queueMu.Lock()
		n := min(len(s.queue), limits.ResourceBatch)
		batch := s.queue[:n:n]
		if s.queue = s.queue[n:]; len(s.queue) == 0 {
			s.queue = nil
		}
		s.queueMu.Unlock()
		s.commit(batch)
	}
}

// commit does the writes in order. A second write to one resource sees the first
// one done.
// +checklocks:s.writeMu
func (s *Store) commit(writes []*fileWrite) {
	var pending []*fileWrite
	var changes []*fileChange
	keys := make(map[resourceKey]bool, len(writes))
	s.refresh(writes)
	for _, write := range writes {
		if keys[write.key] || s.draftsAreFull(write.key) {
			s.finish(pending, changes)
			pending, changes = nil, nil
			clear(keys)
		}
		change, object, err := s.prepare(write)
		if write.done = true; change == nil || err != nil {
			write.result, write.err = object, err
			continue
		}
		keys[write.key] = true
		if change.path != "" {
			s.claimed[change.path] = true
		}
		pending, changes = append(pending, write), append(changes, change)
	}
	s.finish(pending, changes)
}

// finish makes prepared writes durable and tells of them.
// +checklocks:s.writeMu
func (s *Store) finish(pending []*fileWrite, changes []*fileChange) {
	s.writeChanges(changes)
	for i, write := range pending {
		change := changes[i]
		if change.draft != nil && refusesWrites(change.err) {
			write.err = s.judgeRefusal(write, change)
		} else if change.err != nil {
			write.err = unavailable(write.key, change.err)
		}
		if write.err != nil {
			continue
		}
		if write.op == writeChange {
			s.places[write.key].keys = nil // see keysChange
		}
		write.result = s.announce(change)
	}
	s.flushJournal()
	clear(s.claimed)
	s.releaseNames()
}

// writeFiles makes all the changes durable, each for itself, and remembers the
// files as seen, so that the next scan finds nothing new in them. The paths differ.
// +checklocks:s.writeMu
func (s *Store) writeFiles(changes []*fileChange) {
	s.stage(changes)
	dirs := make(map[string][]*fileChange)
	for _, change := range changes {
		if change.path == "" || change.err != nil {
			continue
		}
		if change.err = s.replace(change); change.err == nil {
			dir := filepath.Dir(change.path)
			dirs[dir] = append(dirs[dir], change)
		}
	}
	for dir, inDir := range dirs {
		err := s.fs.SyncDir(dir)
		for _, change := range inDir {
			if change.err = err; err == nil && !change.remove {
				change.written.setGood(change.text)
				s.files[change.path] = change.written
			}
		}
	}
}

// stage writes and syncs the new files beside the old ones, several at a time: each
// waits for the disk, and a file system shares what it does for them.
// +checklocks:s.writeMu
func (s *Store) stage(changes []*fileChange) {
	stage := func(change *fileChange, before *resourceFile, waiting *waitingFile) {
		if change.documents, change.err = before.reparse(change.text, waiting.unchanged(before), change.parsed...); change.err != nil {
			change.err = fmt.Errorf("the new content of %s cannot be parsed: %w", change.path, change.err)
			return
		}
		if err := stageFile(s.fs, change.path, []byte(change.text), holdsCredentials(change.documents)); err != nil {
			change.err = errors.Join(err, ignoreMissing(s.fs.Remove(tempName(change.path))))
		}
	}
	group := parallel.NewGroup(resourceBatchWorkers)
	for _, change := range changes {
		if change.path == "" || change.remove {
			continue
		}
		before, waiting := s.files[change.path], s.waiting[change.path]
		if len(changes) == 1 {
			stage(change, before, waiting)
			continue
		}
		group.Go(func() { stage(change, before, waiting) })
	}
	group.Wait()
}

// replace puts the staged file in the place of the old one, or removes that.
// +checklocks:s.writeMu
func (s *Store) replace(change *fileChange) error {
	if change.remove {
		if err := ignoreMissing(s.fs.Remove(change.path)); err != nil {
			return err
		}
		delete(s.files, change.path)
		return nil
	}
	// The staged file is described before it has its name. Afterwards that could be a user's edit,
	// which would then count as seen.
	temp := tempName(change.path)
	entry, err := s.fs.Stat(temp)
	if err == nil {
		change.written = &resourceFile{
			sum: segmentSum(change.text), documents: change.documents,
			identity: fileIdentity(s.fs, temp), sizeBytes: entry.SizeBytes, modifiedMs: entry.ModifiedMs,
		}
		err = replaceUnchanged(s.fs, change.path, s.files[change.path], change.written)
	}
	if err != nil {
		return errors.Join(err, vfs.RemoveIfExists(s.fs, temp))
	}
	return nil
}
