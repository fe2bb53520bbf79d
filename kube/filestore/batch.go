//go:build linux

package filestore

import (
	"context"
	"encoding/json"

	"kaas/internal/limits"
	"kaas/meta"
)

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

	object  meta.Object      // creation; change: it has the wanted spec, labels and annotations
	text    string           // creation
	parsed  []parsedDocument // creation: see encodeNew
	version string           // change, status: the resourceVersion that must be current; "" is any
	patch   map[string]any   // change without an object
	status  json.RawMessage  // status; change: nil keeps the status
	uid     string           // deletion
	toTrash bool             // deletion: a topic keeps its records
	cause   error            // failed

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

func failedWrite(key resourceKey, err error) *fileWrite {
	return &fileWrite{key: key, op: writeFailed, cause: err}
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
	return s.all(ctx, objects, statusUpdate)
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
		writes[i] = deletion(resourceKey{d.Kind, d.Name}, d.UID)
		writes[i].version, writes[i].toTrash = d.Version, d.Version != ""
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
		s.writer.commit(batch)
	}
}
