package cache

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"kaas/internal/crc32c"
	"kaas/internal/vfs"
	"kaas/meta"
)

// resourceCacheSlackBytes is the disk space that the cache file reserves for tombstones, and its growth
// that never causes a rewrite.
const resourceCacheSlackBytes = 1 << 20

const (
	formatVersion = 1
	fileName      = "resources"
	damagedSuffix = ".damaged"
)

var errDamaged = errors.New("the file is damaged")

// header is the first line of the file.
type header struct {
	Version   int    `json:"version"`
	Namespace string `json:"namespace"`
	Cluster   string `json:"cluster"`
}

// key identifies an entry. Name is the Kafka name for a topic, the topic id for a topic that is
// gone, and the resource name for the other kinds.
type key struct {
	Kind meta.Kind `json:"kind"`
	Name string    `json:"name"`
	Gone bool      `json:"gone,omitempty"`
}

// cause says why a resource is gone.
type cause string

const (
	causeRemoved   cause = "removed"   // the API server reported the deletion
	causeMissing   cause = "missing"   // a list lacked it
	causeEmptyList cause = "emptyList" // it went with all others
	causeDeleted   cause = "deleted"   // a tombstone
	// causeLost marks a topic that is not gone: it is served although Kubernetes has lost its resource.
	causeLost cause = "lost"
)

// entry is the last state of a resource. Its object is immutable.
type entry struct {
	object meta.Object
	cause  cause
	at     time.Time
}

// record is an entry in the file. A record without an object removes the entry.
type record struct {
	key
	Cause  cause           `json:"cause,omitempty"`
	At     time.Time       `json:"at,omitzero"`
	Object json.RawMessage `json:"object,omitempty"`
	// Quota takes the place of Object for a KafkaQuota. A release without that kind then skips the
	// record, whereas an object of an unknown kind would make it discard the file as damaged.
	Quota json.RawMessage `json:"quota,omitempty"`
	// Optional does the same for all optional kinds, also for those of later releases.
	Optional json.RawMessage `json:"optional,omitempty"`
}

// text returns the field that holds the object. For an unknown kind that is Object.
func (r *record) text() *json.RawMessage {
	switch {
	case r.Kind == meta.KindQuota:
		return &r.Quota
	case meta.KindInfoOf(r.Kind).Need == meta.CRDOptional:
		return &r.Optional
	}
	return &r.Object
}

// cacheFile is a map of entries with a log of its changes on disk. It is not safe for concurrent use.
type cacheFile struct {
	fs     vfs.FS
	dir    string
	header header

	entries map[key]entry
	dirty   map[key]bool // entries that differ from the disk

	exists        bool
	file          vfs.File // opened for the first append
	sizeBytes     int64    // of the valid lines
	snapshotBytes int64    // of the first two lines
	reservedBytes int64
	tornTail      bool // there may be bytes after sizeBytes
	mustRewrite   bool // a failed rewrite may have replaced the file
}

func (f *cacheFile) path() string { return filepath.Join(f.dir, fileName) }

// load reads the file, if there is one. After an error there are no entries.
func (f *cacheFile) load() error {
	f.entries, f.dirty = map[key]entry{}, map[key]bool{}
	content, err := vfs.ReadFile(f.fs, f.path(), resourceCacheBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil {
		err = f.parse(content)
	}
	if err != nil {
		clear(f.entries)
		return fmt.Errorf("%s: %w", f.path(), err)
	}
	f.exists = true
	// If a write of the previous process failed, lines appended to the same blocks could be lost.
	err = vfs.CheckOnDisk(f.fs, f.path(), vfs.ExpectBytes(0, content[:f.sizeBytes]))
	if errors.Is(err, vfs.ErrDiskDiffers) {
		return f.rewrite()
	}
	if err != nil {
		return err
	}
	return f.open()
}

func (f *cacheFile) parse(content []byte) error {
	lines := 0
	for line := range bytes.Lines(content) {
		payload, ok := checkLine(line)
		// The first two lines are written atomically, so only a later one can be torn.
		if !ok && lines >= 2 && f.sizeBytes+int64(len(line)) == int64(len(content)) {
			f.tornTail = true
			break
		}
		lines++
		var err error
		switch {
		case !ok:
			err = fmt.Errorf("%w: wrong checksum", errDamaged)
		case lines == 1:
			if err := f.checkHeader(payload); err != nil {
				return err
			}
		default:
			err = f.replay(payload)
		}
		if err != nil {
			return fmt.Errorf("line %d: %w", lines, err)
		}
		if f.sizeBytes += int64(len(line)); lines == 2 {
			f.snapshotBytes = f.sizeBytes
		}
	}
	if lines < 2 {
		return fmt.Errorf("%w: it is too short", errDamaged)
	}
	return nil
}

func (f *cacheFile) checkHeader(payload []byte) error {
	var found header
	if err := json.Unmarshal(payload, &found); err != nil {
		return fmt.Errorf("%w: %w", errDamaged, err)
	}
	if found.Version != formatVersion {
		return fmt.Errorf("it has format version %d, and this kaas reads version %d; run the release that wrote it", found.Version, formatVersion)
	}
	if found != f.header {
		return fmt.Errorf("the volume belongs to namespace %q and kubernetes.cluster.name %q, but the broker runs with %q and %q. "+
			"Correct these settings. To move the volume instead, apply its manifests in the new place and delete %s",
			found.Namespace, found.Cluster, f.header.Namespace, f.header.Cluster, f.dir)
	}
	return nil
}

func (f *cacheFile) replay(payload []byte) error {
	var records []record
	if err := json.Unmarshal(payload, &records); err != nil {
		return fmt.Errorf("%w: %w", errDamaged, err)
	}
	for _, r := range records {
		if *r.text() == nil {
			delete(f.entries, r.key)
			continue
		}
		object, err := decode(r.Kind, *r.text())
		if err != nil {
			return fmt.Errorf("%w: %s %q: %w", errDamaged, r.Kind, r.Name, err)
		}
		f.entries[r.key] = entry{object, r.Cause, r.At}
	}
	return nil
}

func decode(kind meta.Kind, text []byte) (meta.Object, error) {
	if meta.KindInfoOf(kind).Name == "" {
		return nil, errors.New("unknown kind")
	}
	object := meta.NewObject(kind)
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber() // a float64 would round large values of spec.config
	return object, decoder.Decode(object)
}

func checkLine(line []byte) (payload []byte, ok bool) {
	sum, payload, _ := bytes.Cut(line, []byte(" "))
	payload, complete := bytes.CutSuffix(payload, []byte("\n"))
	return payload, complete && string(sum) == fmt.Sprintf("%08x", crc32c.Sum(payload))
}

func appendLine(out []byte, value any) ([]byte, error) {
	payload, err := json.Marshal(value)
	if err != nil {
		return nil, err
	}
	return fmt.Appendf(out, "%08x %s\n", crc32c.Sum(payload), payload), nil
}

func (f *cacheFile) appendRecords(out []byte, keys []key) ([]byte, error) {
	slices.SortFunc(keys, func(a, b key) int { return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Name, b.Name)) })
	records := make([]record, len(keys))
	for i, k := range keys {
		e := f.entries[k]
		records[i] = record{key: k, Cause: e.cause, At: e.at}
		if e.object != nil {
			var err error
			if *records[i].text(), err = json.Marshal(e.object); err != nil {
				return nil, fmt.Errorf("%s %s: %w", k.Kind, k.Name, err)
			}
		}
	}
	return appendLine(out, records)
}

// set changes an entry in memory. An entry without an object is removed.
func (f *cacheFile) set(k key, e entry) {
	if e.object == nil {
		delete(f.entries, k)
	} else {
		f.entries[k] = e
	}
	f.dirty[k] = true
}

// flush makes all changes durable, or none. It does nothing until rewrite has created the file.
func (f *cacheFile) flush() error {
	if !f.exists || len(f.dirty) == 0 {
		return nil
	}
	if f.mustRewrite || f.sizeBytes > 2*f.snapshotBytes+resourceCacheSlackBytes {
		err := f.rewrite()
		if err == nil || f.mustRewrite {
			return err
		}
		// A volume without room for a copy may have room for a line. The next copy waits until the
		// file has doubled again.
		f.snapshotBytes = f.sizeBytes
	}
	line, err := f.appendRecords(nil, slices.Collect(maps.Keys(f.dirty)))
	if err != nil {
		return err
	}
	if f.tornTail {
		if err := f.cutTornTail(); err != nil {
			return err
		}
	}
	err = f.file.WriteSync(line, f.sizeBytes)
	if f.tornTail = err != nil; err != nil {
		return err
	}
	f.sizeBytes += int64(len(line))
	f.dirty = map[key]bool{}
	f.reserve()
	return nil
}

// cutTornTail takes a new descriptor, because some volumes repeat an error until the old one is closed.
func (f *cacheFile) cutTornTail() error {
	_ = f.close() // all before the tail is synced
	if err := f.open(); err != nil {
		return err
	}
	f.reservedBytes = 0
	return f.file.Truncate(f.sizeBytes)
}

// reserve allocates space ahead, so that DeleteTopics can write its tombstone on a full volume.
func (f *cacheFile) reserve() {
	if f.reservedBytes-f.sizeBytes >= resourceCacheSlackBytes/2 {
		return
	}
	// Not every file system can do this. A lack of space shows at the next write.
	if end := f.sizeBytes + resourceCacheSlackBytes; f.file.Allocate(f.sizeBytes, end) == nil {
		f.reservedBytes = end
	}
}

// rewrite atomically replaces the file with a snapshot of the entries.
func (f *cacheFile) rewrite() error {
	content, err := appendLine(nil, f.header)
	if err == nil {
		content, err = f.appendRecords(content, slices.Collect(maps.Keys(f.entries)))
	}
	if err != nil {
		return err
	}
	temporary := f.path() + ".tmp"
	file, err := f.openPrivate(temporary, vfs.Create|vfs.Truncate)
	if err != nil {
		return err
	}
	options := vfs.ReplaceOptions{Cleanup: vfs.RemoveIfIncomplete}
	err = vfs.Replace(f.fs, temporary, f.path(), options, func() error {
		if err := errors.Join(file.WriteSync(content, 0), file.Close()); err != nil {
			return err
		}
		f.mustRewrite = true
		return nil
	})
	if err != nil {
		return err
	}
	if err := errors.Join(f.close(), f.fs.SyncDir(f.dir)); err != nil {
		return err
	}
	f.sizeBytes, f.snapshotBytes, f.reservedBytes = int64(len(content)), int64(len(content)), 0
	if err := f.open(); err != nil {
		return err
	}
	f.exists, f.tornTail, f.mustRewrite, f.dirty = true, false, false, map[key]bool{}
	return nil
}

func (f *cacheFile) open() (err error) {
	if f.file, err = f.openPrivate(f.path(), 0); err == nil && !f.tornTail {
		f.reserve()
	}
	return err
}

// openPrivate sets mode 0600, because users' specs may hold SCRAM keys. The kubelet's fsGroup adds
// group permissions at each mount. A file of another owner keeps its mode until it is rewritten.
func (f *cacheFile) openPrivate(path string, flag vfs.Flag) (vfs.File, error) {
	file, err := f.fs.OpenFile(path, flag)
	if err != nil {
		return nil, err
	}
	if err := unix.Fchmod(file.FD(), 0o600); err != nil && !errors.Is(err, unix.EPERM) && !errors.Is(err, unix.EOPNOTSUPP) {
		return nil, errors.Join(&fs.PathError{Op: "chmod", Path: path, Err: err}, file.Close())
	}
	return file, nil
}

func (f *cacheFile) close() error {
	if f.file == nil {
		return nil
	}
	file := f.file
	f.file = nil
	return file.Close()
}
