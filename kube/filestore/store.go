//go:build linux

package filestore

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"kaas/internal/limits"
	"kaas/internal/vfs"
	"kaas/kube/filestore/yamltext"
	"kaas/meta"
	"kaas/meta/capacity"
)

const (
	// resourceJournalSpecBytes bounds the copy of a spec that a journal line has.
	resourceJournalSpecBytes = 64 << 10
	// resourceNameAttempts is how many numbered file names are tried when a user's
	// files stand where a new resource's would.
	resourceNameAttempts = 100
)

// Store is the ResourceStore over YAML files.
type Store struct {
	options Options
	fs      vfs.FS
	logger  *slog.Logger

	// writeMu serialises everything that touches files: scans and writes.
	writeMu sync.Mutex
	// +checklocks:writeMu
	journal *journal
	// files are by path.
	// +checklocks:writeMu
	files map[string]*resourceFile
	// places has the same keys as objects.
	// +checklocks:writeMu
	places map[resourceKey]*placement
	// ids says who holds a topic id in its status.
	// +checklocks:writeMu
	ids map[meta.UUID]resourceKey
	// retired holds ids of topics that have gone; the journal has them, too.
	// +checklocks:writeMu
	retired map[meta.UUID]departure
	// holding: the directory is gone, nothing is deleted or written.
	// +checklocks:writeMu
	holding bool
	// unsettled: what files hold is to be compared with the resources although no
	// file has changed.
	// +checklocks:writeMu
	unsettled bool
	// dirs were seen by the last scan.
	// +checklocks:writeMu
	dirs []string
	// mounts has the mountOf each of them.
	// +checklocks:writeMu
	mounts map[string]string
	// gitLogged is the state of git that a line was written about.
	// +checklocks:writeMu
	gitLogged string
	// linksLogged are links to directories that a line was written about.
	// +checklocks:writeMu
	linksLogged map[string]bool
	// claimed are the new paths of the batch under way.
	// +checklocks:writeMu
	claimed map[string]bool
	// refreshed are the files that the batch under way has read, each with the error that
	// keeps it from being written, if any.
	// +checklocks:writeMu
	refreshed map[string]error
	// drafts are the existing files that the batch under way changes, by path.
	// +checklocks:writeMu
	drafts map[string]*draft
	// +checklocks:writeMu
	draftBytes int
	// claims counts the resources that claim a name (claimOf), those of the batch under
	// way included.
	// +checklocks:writeMu
	claims map[string]int
	// newcomers are those of the settling under way.
	// +checklocks:writeMu
	newcomers newcomers
	// batchNames are the resources of that batch.
	// +checklocks:writeMu
	batchNames []meta.Object

	// waiting has the files with manifests that are not loaded, by path.
	// +checklocks:writeMu
	waiting map[string]*waitingFile
	// listed counts their waitingDocuments.
	// +checklocks:writeMu
	listed int
	// +checklocks:writeMu
	reportedWaiting int
	// room is that of the look under way, or nil until it is needed.
	// +checklocks:writeMu
	room *room
	// missing is anyMissing as of the beginning of the last scan.
	// +checklocks:writeMu
	missing bool
	// withoutJournal is set during a first scan that has only the files to go by.
	// +checklocks:writeMu
	withoutJournal bool

	// unreadable is the number of files that are broken, as of the last settling.
	unreadable atomic.Int64

	// lastCreatedMs is the latest creationTimestamp that this store has given.
	lastCreatedMs atomic.Int64

	// admitter decides the status of topics that are created; nil: nobody does.
	admitter atomic.Pointer[meta.TopicAdmitter]

	// queueMu guards what waits for the writer; a leaf.
	queueMu sync.Mutex
	// +checklocks:queueMu
	queue []*fileWrite

	// mu guards memory only. Objects in the map are immutable: a change puts
	// another one there.
	mu sync.Mutex
	// +checklocks:mu
	objects map[resourceKey]meta.Object
	// +checklocks:mu
	configs configIndex
	// history holds the latest changes; event i has revision first+i.
	// +checklocks:mu
	history capacity.History
	// +checklocks:mu
	first uint64
	// revision is that of the last change.
	// +checklocks:mu
	revision uint64
	// changed is closed by the next change; nil until a watcher waits.
	// +checklocks:mu
	changed chan struct{}

	notifier *notifier
}

var _ meta.ResourceStore = (*Store)(nil)

// resourceFile is what the last look at a file found.
type resourceFile struct {
	hints hints // of a file that cannot be parsed

	sizeBytes, modifiedMs int64
	sum                   uint64 // fileSum
	documents             []parsedDocument
	positions             map[resourceKey]int // of documents; built by index
	broken                error               // not nil: documents are those of the last good content
	irregular             bool                // a named pipe or the like, never read
	readFailed            bool                // it is read again though size and time are the same
	readOnly              error               // why it is not written; nil: it may be
	vanished              error               // why it is held though it is gone; nil: it is there

	// goodBytes is the size of the last good content when that ended with a newline,
	// else 0.
	goodBytes int64
	identity  string // fileIdentity
	// lines are lineSums of the last good content; nil when only the journal knows it.
	lines []uint64
	// unordered: documents come from the journal, which does not know their places.
	unordered bool
	// candidate is valid content that takes resources away in a way that nobody may
	// have meant; broken says so. It comes into force when other files hold them.
	candidate      []parsedDocument
	candidateBytes int64
	candidateLines []uint64
	lossLogged     string // what of that was logged
	reported       bool   // a line said that a document of it is ignored
}

// placement says which file a resource comes from.
type placement struct {
	path         string
	missingSince time.Time // zero: it is there
	kept         error     // why it stays although its file is gone
	fromFile     bool      // it was found in a file, not created by a request
	applied      applied
	keys         *userKeys // of a user whose file is read-only
}

// applied is what the last apply of a resource compared. While all of it stays the same,
// another one would change nothing.
type applied struct {
	parsed, current meta.Object
	broken          error
}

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
	now := o.Clock()
	s := &Store{
		options: o, fs: o.FS, logger: o.Logger,
		files:   make(map[string]*resourceFile),
		places:  make(map[resourceKey]*placement),
		ids:     make(map[meta.UUID]resourceKey),
		retired: make(map[meta.UUID]departure),
		objects: make(map[resourceKey]meta.Object), claimed: make(map[string]bool), linksLogged: make(map[string]bool),
		claims: make(map[string]int), drafts: make(map[string]*draft), waiting: make(map[string]*waitingFile),
	}
	// Revisions begin where no earlier process can have been, so that a
	// resourceVersion kept over a restart conflicts instead of matching.
	s.revision = uint64(now.UnixMicro())
	s.first = s.revision + 1
	if err := s.fs.MkdirAll(o.Dir); err != nil {
		return nil, fmt.Errorf("resources directory: %w", err)
	}
	if err := s.fs.SyncDir(filepath.Dir(filepath.Clean(o.Dir))); err != nil {
		return nil, fmt.Errorf("resources directory: %w", err)
	}
	var err error
	if s.journal, err = s.openJournal(now); err != nil {
		return nil, fmt.Errorf("resources directory %s: %w", o.Dir, err)
	}
	s.writeMu.Lock()
	for _, entry := range s.journal.retired {
		s.retire(entry.departure())
	}
	err = s.firstScan(now)
	s.writeMu.Unlock()
	if err != nil {
		return nil, errors.Join(fmt.Errorf("resources directory %s: %w", o.Dir, err), s.journal.close())
	}
	s.startNotifier()
	return s, nil
}

// Close ends the watching of files and closes the journal. Writes after it fail.
func (s *Store) Close() error {
	s.notifier.stop()
	s.writeMu.Lock()
	defer s.writeMu.Unlock()
	s.holding = true
	return s.journal.close()
}

// Get implements meta.ResourceStore.
func (s *Store) Get(ctx context.Context, kind meta.Kind, name string) (meta.Object, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	s.mu.Lock()
	object := s.objects[resourceKey{kind, name}]
	s.mu.Unlock()
	if object == nil {
		return nil, fmt.Errorf("%s %s: %w", kind, name, meta.ErrNotFound)
	}
	return object.Clone(), nil
}

// List implements meta.ResourceStore.
func (s *Store) List(ctx context.Context, kind meta.Kind) ([]meta.Object, string, error) {
	if err := ctx.Err(); err != nil {
		return nil, "", err
	}
	objects, revision := s.snapshot(kind)
	for i := range objects {
		objects[i] = objects[i].Clone()
	}
	return objects, formatRevision(revision), nil
}

// snapshot returns the present objects, sorted by name; they are shared.
func (s *Store) snapshot(kind meta.Kind) ([]meta.Object, uint64) {
	s.mu.Lock()
	var objects []meta.Object
	for key, object := range s.objects {
		if key.Kind == kind {
			objects = append(objects, object)
		}
	}
	revision := s.revision
	s.mu.Unlock()
	slices.SortFunc(objects, func(a, b meta.Object) int { return strings.Compare(a.Meta().Name, b.Meta().Name) })
	return objects, revision
}

func (s *Store) current(key resourceKey) meta.Object {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.objects[key]
}

// Create implements meta.ResourceStore.
func (s *Store) Create(ctx context.Context, object meta.Object) (meta.Object, error) {
	result := s.CreateAll(ctx, []meta.Object{object})[0]
	return result.Object, result.Err
}

// newPath is a file name for a resource that has no file yet. Files that a user
// put under that name are not overwritten.
// +checklocks:s.writeMu
func (s *Store) newPath(key resourceKey) (string, error) {
	base := strings.ToLower(string(key.Kind)) + "-" + key.Name
	if len(base) > 230 {
		sum := sha256.Sum256([]byte(key.Name))
		base = base[:200] + "-" + hex.EncodeToString(sum[:8])
	}
	for attempt := 0; ; attempt++ {
		name := base
		if attempt > 0 {
			name = fmt.Sprintf("%s-%d", base, attempt)
		}
		path := filepath.Join(s.journal.home, name+".yaml")
		_, err := s.fs.Stat(path)
		if errors.Is(err, fs.ErrNotExist) && !s.claimed[path] {
			return path, nil
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return "", err
		}
		if attempt == resourceNameAttempts {
			return "", fmt.Errorf("%s and its numbered variants exist", path)
		}
	}
}

// Update implements meta.ResourceStore.
func (s *Store) Update(ctx context.Context, object meta.Object) (meta.Object, error) {
	return s.one(ctx, &fileWrite{key: keyOf(object), op: writeChange, version: object.Meta().ResourceVersion, object: object})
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
		if diff := yamltext.DiffPatch(yamltext.TreeAt(have, field), yamltext.TreeAt(want, field)); len(diff) > 0 {
			metadata[field] = diff
		}
	}
	if len(metadata) > 0 {
		patch["metadata"] = metadata
	}
	return patch, nil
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

// prepareChange applies a merge patch to metadata and spec of a resource: to its object and, as text,
// to its file.
// +checklocks:s.writeMu
func (s *Store) prepareChange(w *fileWrite) (*fileChange, meta.Object, error) {
	current, err := s.writableResource(w.key, w.version)
	if err != nil {
		return nil, nil, err
	}
	outline := s.outlineOf(w.key)
	if outline != nil && w.object != nil && w.status == nil && s.places[w.key].keys == nil && differOnlyInACLs(current, w.object) {
		if change, err := s.prepareSplice(w.key, current, authorizationOf(w.object)); change != nil || err != nil {
			return change, nil, err
		}
	}
	if fold := newACLFold(outline, cmp.Or(w.object, current)); fold != nil && w.patch["spec"] == nil {
		change, object, err := s.prepareFolded(w, current, fold)
		if !errors.Is(err, errNotFoldable) {
			return change, object, err
		}
	}
	return s.prepareFolded(w, current, nil)
}

// prepareSplice returns nil if the ACLs cannot be spliced.
// +checklocks:s.writeMu
func (s *Store) prepareSplice(key resourceKey, current meta.Object, wanted meta.Raw) (*fileChange, error) {
	if wanted == authorizationOf(current) {
		return nil, nil
	}
	d, document, err := s.draftOf(key)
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

// +checklocks:s.writeMu
func (s *Store) prepareFolded(w *fileWrite, current meta.Object, fold *aclFold) (*fileChange, meta.Object, error) {
	short, wanted := fold.shorten(current, w.object)
	tree, err := objectTree(short)
	if err != nil {
		return nil, nil, err
	}
	patch := w.patch
	if wanted != nil {
		if patch, err = patchTo(wanted, tree); err != nil {
			return nil, nil, err
		}
	}
	next, err := patched(w.key, tree, patch)
	if err == nil && next == nil && w.status != nil {
		return s.prepareStatus(w)
	}
	if err != nil || next == nil {
		return nil, current.Clone(), err
	}
	next = fold.restore(next)
	var changes []yamltext.Change
	if s.places[w.key].keys != nil {
		changes = keysChange(current)
	}
	for _, block := range []string{"metadata", "spec", "data", "stringData"} {
		if inner, ok := patch[block].(map[string]any); ok {
			changes = append(changes, yamltext.Change{Key: block, Merge: inner})
		}
	}
	if w.status != nil {
		if err := setStatus(next, w.status); err != nil {
			return nil, nil, err
		}
		changes = append(changes, yamltext.Change{Key: "status", Replace: w.status})
	}
	d, err := s.patchDraft(w.key, changes, fold)
	if err != nil {
		return nil, nil, err
	}
	return &fileChange{draft: d, event: meta.Modified, object: next}, nil, nil
}

// patched is the object after a merge patch; nil when that changes nothing.
func patched(key resourceKey, before, patch map[string]any) (meta.Object, error) {
	tree, ok := yamltext.MergePatch(cloneMappings(before), patch).(map[string]any)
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

// cloneMappings copies what a merge patch may change. Lists are shared, since it replaces them whole.
func cloneMappings(tree map[string]any) map[string]any {
	clone := maps.Clone(tree)
	for key, value := range tree {
		if inner, ok := value.(map[string]any); ok {
			clone[key] = cloneMappings(inner)
		}
	}
	return clone
}

// UpdateStatus implements meta.ResourceStore.
func (s *Store) UpdateStatus(ctx context.Context, object meta.Object) (meta.Object, error) {
	return s.one(ctx, s.statusUpdate(object))
}

// statusUpdate is the write of a status.
func (s *Store) statusUpdate(object meta.Object) *fileWrite {
	key := keyOf(object)
	status, err := encodeStatus(object)
	if err != nil {
		return failedWrite(key, err)
	}
	return &fileWrite{key: key, op: writeStatus, version: object.Meta().ResourceVersion, status: status}
}

// +checklocks:s.writeMu
func (s *Store) prepareStatus(w *fileWrite) (*fileChange, meta.Object, error) {
	current, err := s.writableResource(w.key, w.version)
	broken := errors.Is(err, errBrokenFile)
	if err != nil && !broken {
		return nil, nil, err
	}
	if broken {
		current = s.current(w.key)
	}
	have, err := encodeStatus(current)
	if err != nil {
		return nil, nil, err
	}
	if string(have) == string(w.status) {
		return nil, current.Clone(), nil
	}
	next := current.Clone()
	if err := setStatus(next, w.status); err != nil {
		return nil, nil, err
	}
	change := &fileChange{event: meta.Modified, object: next}
	// A file that can't be parsed can't be patched: status is kept in memory
	// and in the journal, and goes into the file when that is whole again. The
	// status of a read-only file stays there.
	if !broken && s.files[s.places[w.key].path].readOnly == nil {
		change.draft, err = s.patchStatus(w.key, orEmpty(w.status))
	}
	return change, nil, err
}

func orEmpty(status json.RawMessage) json.RawMessage {
	if status == nil {
		return json.RawMessage("{}")
	}
	return status
}

// Delete implements meta.ResourceStore. A file of one document is removed, from
// a file of several the document is cut.
func (s *Store) Delete(ctx context.Context, kind meta.Kind, name, uid string) error {
	_, err := s.one(ctx, s.deletion(resourceKey{kind, name}, uid))
	return err
}

// deletion is the write that removes a resource.
func (s *Store) deletion(key resourceKey, uid string) *fileWrite {
	return &fileWrite{key: key, op: writeDeletion, uid: uid}
}

// +checklocks:s.writeMu
func (s *Store) prepareDeletion(w *fileWrite) (*fileChange, meta.Object, error) {
	current, err := s.writableResource(w.key, "")
	released := errors.Is(err, errBrokenFile) && (s.places[w.key].kept != nil || s.lostBy(w.key))
	if released {
		current, err = s.current(w.key), nil
	}
	if err != nil {
		return nil, nil, err
	}
	if w.uid != "" && current.Meta().UID != w.uid {
		return nil, nil, fmt.Errorf("%s: another one has its name now: %w", w.key, meta.ErrConflict)
	}
	if w.version != "" && current.Meta().ResourceVersion != w.version {
		return nil, nil, fmt.Errorf("%s: resourceVersion %s is not %s: %w", w.key, w.version, current.Meta().ResourceVersion, meta.ErrConflict)
	}
	path := s.places[w.key].path
	if released { // the file does not hold it any more
		return &fileChange{released: path, event: meta.Deleted, object: current}, nil, nil
	}
	d, err := s.cutFromDraft(w.key)
	if err != nil {
		return nil, nil, err
	}
	return &fileChange{draft: d, event: meta.Deleted, object: current}, nil, nil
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

// errBrokenFile is the state of a resource whose file can't be read any more.
var errBrokenFile = errors.New("its file is broken")

// writableResource returns the current object if a write to it may go on. The
// batch has taken in what a user may have just done to the file.
// +checklocks:s.writeMu
func (s *Store) writableResource(key resourceKey, version string) (meta.Object, error) {
	if err := s.writable(); err != nil {
		return nil, fmt.Errorf("%s: %w", key, err)
	}
	if place := s.places[key]; place != nil && s.refreshed[place.path] != nil {
		return nil, unavailable(key, s.refreshed[place.path])
	}
	current, place := s.current(key), s.places[key]
	if current != nil && place.kept != nil {
		return nil, fmt.Errorf("%s: %w: %s: %w: %w", key, errBrokenFile, place.path, place.kept, meta.ErrInvalid)
	}
	if current == nil || !place.missingSince.IsZero() || s.files[place.path] == nil {
		return nil, fmt.Errorf("%s: %w", key, meta.ErrNotFound)
	}
	if version != "" && version != current.Meta().ResourceVersion {
		return nil, fmt.Errorf("%s: resourceVersion %s is not %s: %w", key, version, current.Meta().ResourceVersion, meta.ErrConflict)
	}
	if file := s.files[place.path]; file.broken != nil {
		return nil, fmt.Errorf("%s: %w: repair %s first: %w: %w", key, errBrokenFile, place.path, file.broken, meta.ErrInvalid)
	}
	return current, nil
}

// +checklocks:s.writeMu
func (s *Store) writable() error {
	if s.holding || !s.journal.present() {
		return fmt.Errorf("the resources directory %s is gone or can't be read; put it back: %w", s.options.Dir, meta.ErrUnavailable)
	}
	return nil
}

// storeFile writes a file and remembers it as seen, so that the next scan finds
// nothing new in it.
// +checklocks:s.writeMu
func (s *Store) storeFile(path, text string) error {
	change := &fileChange{path: path, text: text}
	if s.writeFiles([]*fileChange{change}); change.err != nil {
		return change.err
	}
	return nil
}

// publish makes an object the current one. kept: its file says the same and is
// durable.
// +checklocks:s.writeMu
func (s *Store) publish(event meta.EventType, object meta.Object, kept bool) meta.Object {
	key := keyOf(object)
	s.claimName(object, +1)
	s.mu.Lock()
	before := s.objects[key]
	s.revision++
	object.Meta().ResourceVersion = formatRevision(s.revision)
	s.objects[key] = object
	s.configs.replace(before, object)
	s.record(meta.Event{Type: event, Object: object, Revision: formatRevision(s.revision)})
	s.mu.Unlock()
	s.claimName(before, -1)
	if topic, ok := object.(*meta.KafkaTopic); ok && !topic.Status.TopicID.IsZero() {
		s.noteNewID(before, topic)
		s.ids[topic.Status.TopicID] = key
	}
	s.remember(object, kept)
	return object
}

// unpublish removes an object. Caller holds writeMu.
// +checklocks:s.writeMu
func (s *Store) unpublish(key resourceKey, how departure) {
	delete(s.places, key)
	s.mu.Lock()
	object := s.objects[key]
	delete(s.objects, key)
	s.configs.replace(object, nil)
	s.revision++
	s.record(meta.Event{Type: meta.Deleted, Object: object, Revision: formatRevision(s.revision)})
	s.mu.Unlock()
	s.claimName(object, -1)
	if err := s.noteDeparture(key, object, how); err != nil {
		s.logger.Warn("the resource journal can't be written", "resource", key.String(), "error", err)
	}
}

// retire keeps the id of a deleted topic from coming back with a file that was
// saved with its status: clients would take the new topic for the old one.
// +checklocks:s.writeMu
func (s *Store) retire(id meta.UUID, how departure) {
	if len(s.retired) >= limits.RetiredTopicIDs {
		clear(s.retired)
	}
	s.retired[id] = how
}

// flushJournal ends whatever put lines into the journal.
// +checklocks:s.writeMu
func (s *Store) flushJournal() {
	if err := s.journal.flush(); err != nil {
		s.logger.Warn("the resource journal can't be written; the next write recreates it", "error", err)
	}
}

// remember makes the journal's entry of an object.
// +checklocks:s.writeMu
func (s *Store) remember(object meta.Object, kept bool) {
	if object.ResourceKind() == meta.KindSecret {
		return // no copy of a password, nor a hash that is quick to try
	}
	metadata := object.Meta()
	spec, status, err := encodeSpecStatus(object)
	if err == nil {
		entry := &journalEntry{
			Kind: object.ResourceKind(), Name: metadata.Name, UID: metadata.UID,
			FirstSeen: metadata.CreationTimestamp, Generation: metadata.Generation,
			SpecHash: hashText(spec), Status: status, Labels: metadata.Labels, Annotations: metadata.Annotations,
		}
		if place := s.places[keyOf(object)]; place != nil {
			entry.Path, entry.Keys = s.journal.relative(place.path), place.keys
			if file := s.files[place.path]; file != nil {
				entry.FileBytes, entry.ReadOnly = file.goodBytes, file.readOnly != nil
			}
		}
		if len(spec) <= resourceJournalSpecBytes && !hasConfigPassword(object) {
			entry.Spec = spec
		}
		err = s.journal.put(entry, kept)
	}
	if err != nil {
		s.logger.Warn("the resource journal can't be written", "resource", keyOf(object).String(), "error", err)
	}
}

func hashText(text []byte) string {
	sum := sha256.Sum256(text)
	return hex.EncodeToString(sum[:12])
}

// unavailable marks errors of the disk; a conflict is none.
func unavailable(key resourceKey, err error) error {
	if errors.Is(err, meta.ErrConflict) {
		return fmt.Errorf("%s: %w", key, err)
	}
	return fmt.Errorf("%s: %w: %w", key, err, meta.ErrUnavailable)
}

func sameMeta(a, b *meta.ObjectMeta) bool {
	return maps.Equal(a.Labels, b.Labels) && maps.Equal(a.Annotations, b.Annotations) && a.Namespace == b.Namespace
}
