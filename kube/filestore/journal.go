//go:build linux

package filestore

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"time"

	"kaas/internal/limits"
	"kaas/internal/vfs"
	"kaas/meta"
)

// resourceJournalSlack: the journal is rewritten at a start when it has
// more than twice the live lines and this many more.
const resourceJournalSlack = 256

// resourceJournalSlackBytes is how much superseded text the journal may have beside as much as is
// live. A start reads the whole file into memory.
const resourceJournalSlackBytes = 4 << 20

// journalDir holds what is ours below the resources' directory. Its name begins
// with a dot and the file's ends in no suffix that kubectl reads.
const (
	journalDir  = ".kaas"
	journalFile = "journal"
)

// journalEntry is what a resource's file can't be trusted to keep, because its
// user may write the file anew.
type journalEntry struct {
	Kind       meta.Kind       `json:"kind"`
	Name       string          `json:"name"`
	UID        string          `json:"uid,omitempty"`
	FirstSeen  time.Time       `json:"firstSeen,omitzero"`
	Generation int64           `json:"generation,omitempty"`
	SpecHash   string          `json:"specHash,omitempty"` // of the spec that Generation counts
	Status     json.RawMessage `json:"status,omitempty"`
	// Path, Labels, Annotations and Spec are the last good content, for a start
	// that finds the file broken. Spec is left out when it is larger than
	// resourceJournalSpecBytes.
	// Path is relative to the resources' directory, which may be spelt or lie
	// elsewhere at the next start.
	Path string `json:"path,omitempty"`
	// File was Path with the directory, as that was spelt; read only.
	File string `json:"file,omitempty"`
	// FileBytes is the size of that file when it ended with a newline.
	FileBytes   int64             `json:"fileBytes,omitempty"`
	Labels      map[string]string `json:"labels,omitempty"`
	Annotations map[string]string `json:"annotations,omitempty"`
	Spec        json.RawMessage   `json:"spec,omitempty"`
	LostSince   time.Time         `json:"lostSince,omitzero"` // the file was gone at a start
	Deleted     bool              `json:"deleted,omitempty"`
	TopicID     meta.UUID         `json:"topicId,omitzero"` // of a topic that a request deleted
	// RemovedTopicID is that of a topic whose file was removed. It is not TopicID, because a start destroys
	// the data of that one.
	RemovedTopicID meta.UUID `json:"removedTopicId,omitzero"`

	// ReadOnly: the file can't be written, so Status counts before the one in it.
	ReadOnly bool      `json:"readOnly,omitempty"`
	Keys     *userKeys `json:"keys,omitempty"`

	loaded bool // it was read from the file at the start
}

func (e *journalEntry) key() resourceKey { return resourceKey{e.Kind, e.Name} }

// journal is an append-only file of JSON lines; the last line of a resource
// counts. Lines are collected and written once per batch of writes, or look at the
// files. They are synced then when nothing else holds what they say: deletions, and
// what was taken in from files that others wrote. What the store's own files hold
// as well is read from them at the next start if a power cut takes the line. A torn
// last line is cut.
//
// Owner: Store.writeMu.
type journal struct {
	fs      vfs.FS
	dir     string // of the resources
	home    string // where the journal and new files are: dir, or localDir(dir)
	file    vfs.File
	size    int64
	lines   int
	entries map[resourceKey]*journalEntry
	// retired are the lines of deleted topics, at most limits.RetiredTopicIDs of the
	// latest.
	retired  []retiredTopic
	departed map[meta.UUID]*departedTopic
	// supersededBytes is about what a rewrite would save.
	supersededBytes int64

	pending  []byte // lines that flush writes
	unsynced bool   // some of them, or of those before, must be synced
	stale    bool   // a flush failed: the file lacks lines
}

// relative is a path as entries have it.
func (j *journal) relative(path string) string {
	if inside, ok := strings.CutPrefix(path, filepath.Clean(j.dir)+string(filepath.Separator)); ok {
		return inside
	}
	if inside, ok := strings.CutPrefix(path, localDir(j.dir)+string(filepath.Separator)); ok {
		return filepath.Join("..", filepath.Base(localDir(j.dir)), inside)
	}
	return path
}

// upgrade makes an entry of an older kaas one of today.
func (j *journal) upgrade(entry *journalEntry) {
	if entry.File == "" || entry.Path != "" {
		return
	}
	entry.Path = j.relative(entry.File)
	if entry.Path == entry.File {
		// Written under another spelling of the directory: its last name is the same.
		name := string(filepath.Separator) + filepath.Base(filepath.Clean(j.dir)) + string(filepath.Separator)
		if at := strings.LastIndex(entry.File, name); at >= 0 {
			entry.Path = entry.File[at+len(name):]
		}
	}
	entry.File = ""
}

// byPath lists the entries that have a last good content by their file, each list in the
// order of keys.
func (j *journal) byPath() map[string][]*journalEntry {
	files := make(map[string][]*journalEntry, len(j.entries))
	for _, key := range sortedKeys(j.entries) {
		if entry := j.entries[key]; entry.Spec != nil && entry.LostSince.IsZero() {
			files[entry.Path] = append(files[entry.Path], entry)
		}
	}
	return files
}

// retire remembers a deleted topic's line; the oldest half goes when there are too
// many.
func (j *journal) retire(entry *journalEntry) {
	if len(j.retired) >= limits.RetiredTopicIDs {
		j.retired = slices.Clone(j.retired[len(j.retired)/2:])
	}
	id, how := entry.departure()
	j.retired = append(j.retired, retiredTopic{entry.Name, id, how})
}

// retiredTopic is the line of a topic that has gone, in a sixth of a journalEntry's memory.
type retiredTopic struct {
	resource string
	id       meta.UUID
	how      departure
}

func (r retiredTopic) departure() (meta.UUID, departure) { return r.id, r.how }

func (r retiredTopic) entry() *journalEntry {
	entry := &journalEntry{Kind: meta.KindTopic, Name: r.resource, Deleted: true}
	if r.how == deletedByRequest {
		entry.TopicID = r.id
	} else {
		entry.RemovedTopicID = r.id
	}
	return entry
}

// take makes an entry the last line of its resource.
func (j *journal) take(entry *journalEntry) {
	if old := j.entries[entry.key()]; old != nil {
		j.supersededBytes += int64(len(old.Spec) + len(old.Status))
	}
	if !entry.Deleted {
		j.entries[entry.key()] = entry
		return
	}
	if !entry.RemovedTopicID.IsZero() {
		j.noteDeparted(entry.RemovedTopicID, j.entries[entry.key()])
	}
	delete(j.entries, entry.key())
	if id, _ := entry.departure(); !id.IsZero() {
		j.retire(entry)
	}
}

func (j *journal) path() string { return journalPath(j.home) }

func journalPath(home string) string { return filepath.Join(home, journalDir, journalFile) }

// openJournal reads the journal, or begins one, and rewrites it when most of it
// is superseded. Entries lost for longer than limits.ResourceLostRetention go.
func openJournal(fsys vfs.FS, dir, home string, logger *slog.Logger, now time.Time) (*journal, error) {
	j := &journal{fs: fsys, dir: dir, home: home, entries: make(map[resourceKey]*journalEntry), departed: map[meta.UUID]*departedTopic{}}
	if err := fsys.MkdirAll(filepath.Join(home, journalDir)); err != nil {
		return nil, err
	}
	content, err := readFile(fsys, j.path(), 1<<40)
	missing := errors.Is(err, fs.ErrNotExist)
	if missing && home != dir { // the directory may have been writable before
		content, err = readFile(fsys, journalPath(dir), 1<<40)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	if err := makePrivate(fsys, j.path()); err != nil {
		logger.Warn("the resource journal holds SCRAM keys, and its mode can't be set to 0600", "file", j.path(), "error", err)
	}
	whole := bytes.LastIndexByte(content, '\n') + 1
	if whole < len(content) {
		logger.Warn("the resource journal ends in a torn line, which is truncated", "file", j.path(), "bytes", len(content)-whole)
	}
	j.load(content[:whole], logger)
	for key, entry := range j.entries {
		if !entry.LostSince.IsZero() && now.Sub(entry.LostSince) > limits.ResourceLostRetention {
			delete(j.entries, key)
			j.lines += resourceJournalSlack // write it anew
		}
	}
	if j.lines > 2*(len(j.entries)+len(j.retired))+resourceJournalSlack || missing {
		return j, j.rewrite()
	}
	// If a write of the previous process failed, lines appended to the same blocks could be lost.
	if err := vfs.CheckOnDisk(fsys, j.path(), vfs.ExpectBytes(0, content[:whole])); err != nil {
		logger.Warn("the resource journal is written again", "reason", err)
		return j, j.rewrite()
	}
	return j, j.reopen(int64(whole))
}

// load takes in the lines of a file.
func (j *journal) load(content []byte, logger *slog.Logger) {
	for line := range bytes.Lines(content) {
		entry := new(journalEntry)
		if err := json.Unmarshal(line, entry); err != nil || entry.Kind == "" || entry.Name == "" {
			logger.Warn("a line of the resource journal can't be read and is skipped", "file", j.path(), "line", j.lines+1, "error", err)
		} else {
			entry.loaded = entry.File == ""
			j.upgrade(entry)
			j.take(entry)
		}
		j.lines++
	}
}

// rewrite replaces the file by one line per resource, durably.
func (j *journal) rewrite() error {
	keys := sortedKeys(j.entries)
	var lines bytes.Buffer
	encoder := json.NewEncoder(&lines)
	for _, topic := range j.retired { // first: a namesake that lives comes behind
		if departed := j.departed[topic.id]; departed != nil {
			if err := encoder.Encode(departed.last); err != nil {
				return err
			}
		}
		if err := encoder.Encode(topic.entry()); err != nil {
			return err
		}
	}
	for _, key := range keys {
		if err := encoder.Encode(j.entries[key]); err != nil {
			return err
		}
	}
	content := lines.Bytes()
	if err := j.fs.MkdirAll(filepath.Join(j.home, journalDir)); err != nil {
		return err
	}
	if err := j.fs.SyncDir(j.home); err != nil {
		return err
	}
	if err := replaceFile(j.fs, j.path(), content, nil); err != nil {
		return err
	}
	j.lines, j.supersededBytes = len(j.retired)+len(keys), 0
	j.pending, j.unsynced = nil, false
	err := j.reopen(int64(len(content)))
	j.stale = err != nil
	return err
}

func (j *journal) reopen(size int64) error {
	file, err := j.fs.OpenFile(j.path(), vfs.Create)
	if err != nil {
		return err
	}
	if j.file != nil {
		_ = j.file.Close() // it may repeat the error of a write to the file that was just replaced
	}
	j.file, j.size = file, size
	return file.Truncate(size)
}

// put records an entry; flush brings it to the disk. kept says that a file that is
// durable by then holds the same, so that the line need not be.
func (j *journal) put(entry *journalEntry, kept bool) error {
	if old := j.entries[entry.key()]; old != nil && old.loaded {
		same := *entry
		if same.loaded = true; reflect.DeepEqual(old, &same) {
			return nil // a start that finds everything as it was writes nothing
		}
	}
	entry.loaded = false
	j.take(entry)
	pending, err := entry.appendLine(j.pending)
	if err != nil {
		return err
	}
	j.pending = pending
	j.lines++
	j.unsynced = j.unsynced || !kept
	return nil
}

// appendLine copies the spec, which is compact JSON and may be large, past the encoder.
func (e *journalEntry) appendLine(lines []byte) ([]byte, error) {
	rest := *e
	rest.Spec = nil
	line, err := json.Marshal(&rest)
	if err != nil {
		return nil, err
	}
	lines = slices.Grow(lines, len(line)+len(e.Spec)+len(`,"spec":`)+1)
	lines = append(lines, line[:len(line)-1]...)
	if e.Spec != nil {
		lines = append(append(lines, `,"spec":`...), e.Spec...)
	}
	return append(lines, "}\n"...), nil
}

// flush writes what was put since the last one, with one write and at most one sync.
// An error is for a log line: what was put stays in memory, and the next flush writes
// the whole journal anew.
func (j *journal) flush() error {
	if len(j.pending) == 0 && !j.stale {
		return nil
	}
	if j.file == nil {
		return fmt.Errorf("resource journal %s is not open", j.path())
	}
	if j.stale {
		if !j.present() {
			return fmt.Errorf("resource journal %s is gone", j.path()) // its volume, perhaps
		}
		return j.rewrite()
	}
	manyLines := j.lines > 4*(len(j.entries)+len(j.retired)+resourceJournalSlack)
	manyBytes := j.supersededBytes > max(j.size/2, resourceJournalSlackBytes)
	if (manyLines || manyBytes) && j.present() {
		// Else the next start would take as long as the broker's history is.
		j.stale = true
		return j.rewrite()
	}
	pending := j.pending
	j.pending = nil // a start or a large batch makes it megabytes long
	_, err := j.file.WriteAt(pending, j.size)
	if err == nil && j.unsynced {
		err = j.file.Datasync()
	}
	if err != nil {
		// What was written of a line is overwritten by the rewrite.
		j.stale = true
		return err
	}
	j.size += int64(len(pending))
	j.unsynced = false
	return nil
}

// present says whether the file is where it was: false means that somebody
// removed the directory or unmounted what it lay on.
func (j *journal) present() bool {
	_, err := j.fs.Stat(j.path())
	return err == nil
}

func (j *journal) close() error {
	if j.file == nil {
		return nil
	}
	err := errors.Join(j.flush(), j.file.Datasync(), j.file.Close())
	j.file = nil
	return err
}

// replaceFile makes path hold content, atomically and durably: a new file beside
// it is synced, renamed over it, and the directory synced. A crash leaves the old
// or the new content, and perhaps the file beside it, whose name readers skip.
// Only the broker's user may read the file. last, when given, is asked just before the rename and may still refuse.
func replaceFile(fsys vfs.FS, path string, content []byte, last func() error) error {
	options := vfs.ReplaceOptions{SyncDir: filepath.Dir(path)}
	return vfs.Replace(fsys, tempName(path), path, options, func() error {
		err := stageFile(fsys, path, content, true)
		if err == nil && last != nil {
			err = last()
		}
		return err
	})
}

// tempName is the file beside path that will replace it.
func tempName(path string) string {
	dir, base := filepath.Split(path)
	return filepath.Join(dir, tempPrefix+shorten(base)+tempSuffix)
}

// stageFile writes and syncs the file beside path.
func stageFile(fsys vfs.FS, path string, content []byte, private bool) error {
	file, err := createReplacement(fsys, path, tempName(path), private)
	if err != nil {
		return err
	}
	return vfs.WriteAndClose(file, content)
}

// Names of files that are being written.
const (
	tempPrefix = ".kaas-"
	tempSuffix = ".tmp"
)

// isTempName says whether a crash may have left the file behind.
func isTempName(name string) bool {
	return strings.HasPrefix(name, tempPrefix) && strings.HasSuffix(name, tempSuffix)
}

// shorten keeps the temporary name within 255 bytes.
func shorten(base string) string {
	if len(base) > 200 {
		sum := sha256.Sum256([]byte(base)) // names that begin alike may be written at the same time
		return base[:180] + hex.EncodeToString(sum[:8])
	}
	return base
}

func ignoreMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

func compareKeys(a, b resourceKey) int {
	if a.Kind != b.Kind {
		if a.Kind < b.Kind {
			return -1
		}
		return 1
	}
	if a.Name < b.Name {
		return -1
	}
	if a.Name > b.Name {
		return 1
	}
	return 0
}

// object is the resource as the entry remembers it.
func (e *journalEntry) object() (meta.Object, error) {
	raw, err := json.Marshal(manifest{
		APIVersion: meta.APIVersion, Kind: e.Kind, Spec: e.Spec, Status: e.Status,
		Metadata: meta.ObjectMeta{Name: e.Name, Labels: e.Labels, Annotations: e.Annotations},
	})
	if err != nil {
		return nil, err
	}
	return objectFromJSON(e.Kind, raw)
}
