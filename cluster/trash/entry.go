package trash

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"kaas/internal/limits"
	"kaas/internal/vfs"
	"kaas/meta"
)

const (
	formatVersion = 1
	entrySuffix   = ".json"
	purgingSuffix = ".purging" // an entry whose records are being deleted
)

// Dir is the trash directory, <home log dir>/trash. It is made for the first entry.
type Dir struct {
	FS   vfs.FS
	Path string
}

// Entry is one topic in the trash.
type Entry struct {
	Version   int       `json:"version"`
	RemovedAt time.Time `json:"removedAt"`
	SizeBytes int64     `json:"sizeBytes"`
	// SetAside marks data that a start found without a resource. Nobody is known to have removed it, so it is
	// purged on request only. Its configuration is not known.
	SetAside bool `json:"setAside,omitempty"`
	// Keep marks a topic from a backup, which is also purged on request only.
	Keep bool `json:"keep,omitempty"`
	// Declared marks a topic whose name a manifest has had since. It is also purged on request only.
	Declared bool `json:"declared,omitempty"`
	// Superseded marks a topic whose name another topic has had since. The name alone does not bring it
	// back, so that a deletion or purge of that other topic still means an empty one.
	Superseded bool `json:"superseded,omitempty"`

	Topic   *meta.KafkaTopic `json:"topic"`
	Offsets []Offset         `json:"offsets,omitempty"`
}

// Offset is a committed offset. Clients may send any bytes as group and metadata, and a JSON string would
// change those that are not UTF-8.
type Offset struct {
	Group       []byte `json:"group"`
	Partition   int32  `json:"partition"`
	Offset      int64  `json:"offset"`
	LeaderEpoch int32  `json:"leaderEpoch"`
	Metadata    []byte `json:"metadata,omitempty"`
	ShareState  []byte `json:"shareState,omitempty"`
}

// NewEntry describes a topic that is in force according to its status.
func NewEntry(topic *meta.KafkaTopic, removedAt time.Time, sizeBytes int64, offsets []meta.CommittedOffset) *Entry {
	return Entry{Version: formatVersion, RemovedAt: removedAt.UTC(), SizeBytes: sizeBytes, Topic: topic}.WithOffsets(offsets)
}

// WithOffsets returns a copy that has these offsets.
func (e Entry) WithOffsets(offsets []meta.CommittedOffset) *Entry {
	e.Offsets = nil
	for _, o := range offsets {
		e.Offsets = append(e.Offsets, Offset{[]byte(o.Group), o.Partition, o.Offset, o.LeaderEpoch, []byte(o.Metadata), []byte(o.ShareState)})
	}
	return &e
}

// NewSetAsideEntry describes data without a resource. Its manifest keeps every record.
func NewSetAsideEntry(name string, id meta.UUID, partitions int32, at time.Time, sizeBytes int64) *Entry {
	topic := meta.NewKafkaTopic(name)
	topic.Spec.Partitions = &partitions
	topic.Spec.Config = map[string]any{"cleanup.policy": "delete", "retention.ms": "-1", "retention.bytes": "-1"}
	topic.Status = meta.KafkaTopicStatus{TopicID: id, TopicName: name, PartitionCount: partitions, Config: map[string]string{}}
	for key, value := range topic.Spec.Config {
		topic.Status.Config[key] = fmt.Sprint(value)
	}
	e := NewEntry(topic, at, sizeBytes, nil)
	e.SetAside = true
	return e
}

// ID is the topic id.
func (e *Entry) ID() meta.UUID { return e.Topic.Status.TopicID }

// Name is the Kafka name of the topic.
func (e *Entry) Name() string { return e.Topic.Status.TopicName }

// Partitions is the number of partitions.
func (e *Entry) Partitions() int32 { return e.Topic.Status.PartitionCount }

func (e *Entry) committedOffsets() []meta.CommittedOffset {
	offsets := make([]meta.CommittedOffset, len(e.Offsets))
	for i, o := range e.Offsets {
		offsets[i] = meta.CommittedOffset{Group: string(o.Group), Partition: o.Partition, Offset: o.Offset, LeaderEpoch: o.LeaderEpoch, Metadata: string(o.Metadata), ShareState: string(o.ShareState)}
	}
	return offsets
}

// SortEntries puts the oldest first.
func SortEntries(entries []*Entry) {
	slices.SortFunc(entries, func(a, b *Entry) int { return oldestFirst(a.Item(), b.Item()) })
}

func (d Dir) file(id meta.UUID, suffix string) string {
	return filepath.Join(d.Path, id.String()+suffix)
}

// ids returns the topic ids of the files with each suffix.
func (d Dir) ids() (map[string][]meta.UUID, error) {
	files, err := d.FS.List(d.Path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	bySuffix := map[string][]meta.UUID{}
	for _, f := range files {
		suffix := filepath.Ext(f.Name)
		if id, err := meta.ParseUUID(strings.TrimSuffix(f.Name, suffix)); err == nil && !f.Dir {
			bySuffix[suffix] = append(bySuffix[suffix], id)
		}
	}
	return bySuffix, err
}

// List returns the entries, the oldest first. The error names those that cannot be read; the others are
// returned all the same.
func (d Dir) List() ([]*Entry, error) { return d.list(entrySuffix) }

func (d Dir) list(suffix string) (entries []*Entry, err error) {
	ids, err := d.ids()
	for _, id := range ids[suffix] {
		e, readErr := d.read(id, suffix)
		if readErr == nil {
			entries = append(entries, e)
		} else if !errors.Is(readErr, fs.ErrNotExist) { // else the broker has just removed it
			err = errors.Join(err, readErr)
		}
	}
	SortEntries(entries)
	return entries, err
}

func (d Dir) read(id meta.UUID, suffix string) (*Entry, error) {
	return d.readFile(id, d.file(id, suffix))
}

func (d Dir) readFile(id meta.UUID, path string) (*Entry, error) {
	content, err := vfs.ReadFile(d.FS, path, limits.TrashEntryBytes)
	if err != nil {
		return nil, err
	}
	e := new(Entry)
	decoder := json.NewDecoder(bytes.NewReader(content))
	decoder.UseNumber() // a float64 would round large values of spec.config
	if err := decoder.Decode(e); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	if e.Version != formatVersion {
		return nil, fmt.Errorf("%s has format version %d; this kaas reads version %d", path, e.Version, formatVersion)
	}
	if e.Topic == nil || e.ID() != id || e.RemovedAt.IsZero() || meta.ValidateTopicName(e.Name()) != nil ||
		e.Partitions() < 1 || e.Partitions() > limits.MaxPartitionsPerBroker {
		return nil, fmt.Errorf("%s lacks removedAt, or the name, id or partition count of its topic", path)
	}
	if slices.ContainsFunc(e.Offsets, func(o Offset) bool { return max(len(o.Group), len(o.Metadata)) > math.MaxInt16 }) {
		return nil, fmt.Errorf("%s has an offset whose group or metadata is longer than %d bytes", path, math.MaxInt16)
	}
	return e, nil
}

// Write adds or replaces the file of an entry.
func (d Dir) Write(e *Entry) error { return d.writeAs(e, d.file(e.ID(), entrySuffix)) }

func (d Dir) writeAs(e *Entry, path string) error {
	content, err := json.Marshal(e)
	if err != nil {
		return err
	}
	if len(content) >= limits.TrashEntryBytes {
		return fmt.Errorf("the entry has %d bytes; the limit is %d", len(content), limits.TrashEntryBytes)
	}
	if err := vfs.MakeDir(d.FS, d.Path); err != nil {
		return err
	}
	return vfs.WriteFileAtomic(d.FS, path, d.Path, append(content, '\n'))
}

func (d Dir) remove(id meta.UUID, suffixes ...string) error {
	for _, suffix := range suffixes {
		if err := vfs.RemoveIfExists(d.FS, d.file(id, suffix)); err != nil {
			return err
		}
	}
	return d.sync()
}

func (d Dir) sync() error {
	if err := d.FS.SyncDir(d.Path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
