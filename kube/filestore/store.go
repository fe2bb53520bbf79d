//go:build linux

package filestore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"kaas/internal/limits"
	"kaas/internal/vfs"
	"kaas/kube/filestore/yamltext"
	"kaas/meta"
)

// Store is the ResourceStore over YAML files. It has the locks and the queue of writes; the package
// comment says what its parts do.
type Store struct {
	*environment
	*catalog

	// writeMu serialises everything that touches files: scans and writes.
	writeMu sync.Mutex
	// +checklocks:writeMu
	index *index
	// +checklocks:writeMu
	scanner *scanner
	// +checklocks:writeMu
	writer *writer

	// unreadable is the number of files that are broken, as of the last settling.
	unreadable atomic.Int64
	created    creationClock
	// admitter decides the status of topics that are created; nil: nobody does.
	admitter atomic.Pointer[meta.TopicAdmitter]

	// queueMu guards what waits for the writer; a leaf.
	queueMu sync.Mutex
	// +checklocks:queueMu
	queue []*fileWrite

	notifier *notifier
}

// environment is what all parts of a store share. It does not change.
type environment struct {
	options Options
	fs      vfs.FS
	logger  *slog.Logger
}

var _ meta.ResourceStore = (*Store)(nil)

// Open reads all resources and watches their files.
func Open(o Options) (*Store, error) {
	if o.FS == nil {
		o.FS = vfs.OS
	}
	if o.Clock == nil {
		o.Clock = time.Now
	}
	o.Debounce = cmp.Or(o.Debounce, limits.ResourceDebounce)
	o.DeleteGrace = cmp.Or(o.DeleteGrace, limits.ResourceDeleteGrace)
	o.RescanInterval = cmp.Or(o.RescanInterval, limits.ResourceRescanInterval)
	now, e := o.Clock(), &environment{options: o, fs: o.FS, logger: o.Logger}
	if err := e.fs.MkdirAll(o.Dir); err != nil {
		return nil, fmt.Errorf("resources directory: %w", err)
	}
	if err := e.fs.SyncDir(filepath.Dir(filepath.Clean(o.Dir))); err != nil {
		return nil, fmt.Errorf("resources directory: %w", err)
	}
	j, err := openHomeJournal(e, now)
	if err != nil {
		return nil, fmt.Errorf("resources directory %s: %w", o.Dir, err)
	}
	s := &Store{environment: e, catalog: newCatalog(o.Logger, now), created: creationClock{now: o.Clock}}
	s.writeMu.Lock()
	s.assemble(j)
	err = s.scanner.firstScan(now)
	s.writeMu.Unlock()
	if err != nil {
		return nil, errors.Join(fmt.Errorf("resources directory %s: %w", o.Dir, err), j.close())
	}
	s.startNotifier()
	return s, nil
}

// assemble makes the parts. Each uses only those that are made before it.
// +checklocks:s.writeMu
func (s *Store) assemble(j *journal) {
	e, c := s.environment, s.catalog
	x := newIndex(e, c, j)
	d := &disk{environment: e, catalog: c, index: x, claimed: map[string]bool{}, drafts: map[string]*draft{}}
	l := &loader{environment: e, catalog: c, index: x}
	s.index = x
	s.scanner = &scanner{
		environment: e, index: x, loader: l, linksLogged: map[string]bool{}, readOnlyDirs: map[string]error{},
		settler: &settler{environment: e, catalog: c, index: x, disk: d, loader: l, created: &s.created, unreadable: &s.unreadable},
	}
	s.writer = &writer{environment: e, catalog: c, index: x, disk: d, scanner: s.scanner}
}

// Close ends the watching of files and closes the journal. Writes after it fail.
func (s *Store) Close() error {
	s.notifier.stop()
	s.writeMu.Lock()
	defer s.writeMu.Unlock()
	s.index.holding = true
	return s.index.journal.close()
}

// Create implements meta.ResourceStore.
func (s *Store) Create(ctx context.Context, object meta.Object) (meta.Object, error) {
	result := s.CreateAll(ctx, []meta.Object{object})[0]
	return result.Object, result.Err
}

// Update implements meta.ResourceStore.
func (s *Store) Update(ctx context.Context, object meta.Object) (meta.Object, error) {
	return s.one(ctx, &fileWrite{key: keyOf(object), op: writeChange, version: object.Meta().ResourceVersion, object: object})
}

// Patch implements meta.ResourceStore.
func (s *Store) Patch(ctx context.Context, kind meta.Kind, name string, mergePatch []byte) (meta.Object, error) {
	var patch map[string]any
	if err := yamltext.DecodeJSON(mergePatch, &patch); err != nil {
		return nil, fmt.Errorf("%s %s: merge patch: %w: %w", kind, name, err, meta.ErrInvalid)
	}
	changes := make(map[string]any)
	if spec, ok := patch["spec"].(map[string]any); ok {
		changes["spec"] = spec
	}
	given, metadata := yamltext.TreeAt(patch, "metadata"), make(map[string]any)
	for _, field := range []string{"labels", "annotations"} {
		if value, ok := given[field]; ok {
			metadata[field] = value
		}
	}
	if len(metadata) > 0 {
		changes["metadata"] = metadata
	}
	version, _ := given["resourceVersion"].(string)
	return s.one(ctx, &fileWrite{key: resourceKey{kind, name}, op: writeChange, version: version, patch: changes})
}

// UpdateStatus implements meta.ResourceStore.
func (s *Store) UpdateStatus(ctx context.Context, object meta.Object) (meta.Object, error) {
	return s.one(ctx, statusUpdate(object))
}

// statusUpdate is the write of a status.
func statusUpdate(object meta.Object) *fileWrite {
	key := keyOf(object)
	status, err := encodeStatus(object)
	if err != nil {
		return failedWrite(key, err)
	}
	return &fileWrite{key: key, op: writeStatus, version: object.Meta().ResourceVersion, status: status}
}

// Delete implements meta.ResourceStore. A file of one document is removed, from
// a file of several the document is cut.
func (s *Store) Delete(ctx context.Context, kind meta.Kind, name, uid string) error {
	_, err := s.one(ctx, deletion(resourceKey{kind, name}, uid))
	return err
}

// deletion is the write that removes a resource.
func deletion(key resourceKey, uid string) *fileWrite {
	return &fileWrite{key: key, op: writeDeletion, uid: uid}
}

// Rescan looks at all files, by their content and as if it were that moment, instead
// of waiting for the notifier.
func (s *Store) Rescan(now time.Time) {
	s.writeMu.Lock()
	defer s.writeMu.Unlock()
	for _, file := range s.index.files {
		file.modifiedMs = 0 // the kernel's file times are too coarse to tell two edits apart
	}
	for _, file := range s.index.waiting {
		file.modifiedMs = 0
	}
	s.scanner.scan(now)
}
