package trash

import (
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"log/slog"
	"slices"
	"sync"
	"time"

	"kaas/internal/limits"
	"kaas/internal/vfs"
	"kaas/meta"
)

// Logs is what the trash needs of the log store (*logstore.Store).
type Logs interface {
	TrashDir() (vfs.FS, string)
	Locate(topic string, topicID [16]byte, partitions int32) (dirs []string, err error)
}

// Bin is the trash of a running standalone broker, which holds the lock of the log directory. Its methods
// are safe for concurrent use, but those that write (Put, Flush, Remove, Purge) must not overlap.
type Bin struct {
	// Departed returns the last manifests of removed topics that may have no entry, by id. It may be nil,
	// and is set before the broker starts.
	Departed func() map[meta.UUID]*meta.KafkaTopic

	dir    Dir
	logs   Logs
	logger *slog.Logger
	// unreadable has the entries that Rescan does not read again.
	unreadable map[meta.UUID]bool

	mu sync.Mutex
	// +checklocks:mu
	items map[meta.UUID]*item
	// +checklocks:mu
	byName map[string][]meta.UUID
}

type item struct {
	entry *Entry // immutable; it has its offsets only while it is not written
	// unwritten is set while the entry is in memory only, for example on a full disk.
	unwritten bool
	// amended is set while the entry has marks that its file lacks.
	amended       bool
	purging       bool
	restoring     bool
	reservedUntil time.Time
}

// Open reads the entries. One that cannot be read is logged, and its records are kept until an operator acts.
func Open(logs Logs, logger *slog.Logger) *Bin {
	var dir Dir
	dir.FS, dir.Path = logs.TrashDir()
	b := &Bin{
		dir: dir, logs: logs, logger: logger, unreadable: map[meta.UUID]bool{},
		items: map[meta.UUID]*item{}, byName: map[string][]meta.UUID{},
	}
	for _, suffix := range []string{entrySuffix, purgingSuffix} {
		entries, err := dir.list(suffix)
		if err != nil {
			logger.Error("trash entries cannot be read; their partitions stay in their *-stray directories", "error", err)
		}
		for _, e := range entries {
			e.Offsets = nil
			b.set(&item{entry: e, purging: suffix == purgingSuffix})
		}
	}
	return b
}

// set adds or replaces an item.
func (b *Bin) set(it *item) {
	b.mu.Lock()
	defer b.mu.Unlock()
	id, name := it.entry.ID(), it.entry.Name()
	b.forget(id)
	b.items[id], b.byName[name] = it, append(b.byName[name], id)
}

// +checklocks:b.mu
func (b *Bin) forget(id meta.UUID) {
	it := b.items[id]
	if it == nil {
		return
	}
	delete(b.items, id)
	name := it.entry.Name()
	b.byName[name] = slices.DeleteFunc(b.byName[name], func(other meta.UUID) bool { return other == id })
	if len(b.byName[name]) == 0 {
		delete(b.byName, name)
	}
}

// Rescan takes in the entries that `kaas restore --topic` has written since, and reports whether there are any.
// It must not overlap with the methods that write.
func (b *Bin) Rescan() (found bool, err error) {
	ids, err := b.dir.ids()
	for _, id := range ids[entrySuffix] {
		if b.Get(id) != nil || b.unreadable[id] {
			continue
		}
		e, readErr := b.dir.read(id, entrySuffix)
		if readErr != nil {
			b.unreadable[id] = true // reported once
			err = errors.Join(err, readErr)
			continue
		}
		e.Offsets, found = nil, true
		b.set(&item{entry: e})
	}
	return found, err
}

// Put adds an entry. After an error the entry is in memory only, until a Flush succeeds.
func (b *Bin) Put(e *Entry) error {
	b.set(&item{entry: e, unwritten: true})
	return b.flush(e.ID())
}

// Flush writes the entries and marks that are in memory only.
func (b *Bin) Flush() (err error) {
	for _, it := range slices.Collect(b.Items()) {
		err = errors.Join(err, b.flush(it.ID))
	}
	return err
}

func (b *Bin) flush(id meta.UUID) error {
	it := b.item(id)
	if !it.unwritten && !it.amended || it.purging {
		return nil
	}
	entry := *it.entry
	if !it.unwritten {
		stored, err := b.dir.read(id, entrySuffix)
		if err != nil {
			return err
		}
		entry.Offsets = stored.Offsets
		if entry.Declared && entry.Superseded && !(stored.Declared && stored.Superseded) && !it.restoring {
			b.logger.Warn("a manifest names a topic in the trash, but a newer topic has had that name; "+
				"the older one stays until kaas trash restore --replace or kaas trash purge",
				"topic", entry.Name(), "topicId", id.String())
		}
	}
	if err := b.dir.Write(&entry); err != nil {
		return err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	now := b.items[id] // Declare may have replaced its entry meanwhile
	written := *now.entry
	written.Offsets = nil
	now.entry, now.unwritten, now.amended = &written, false, now.entry != it.entry
	return nil
}

// item returns a copy, which is zero when there is no such entry.
func (b *Bin) item(id meta.UUID) item {
	b.mu.Lock()
	defer b.mu.Unlock()
	if it := b.items[id]; it != nil {
		return *it
	}
	return item{}
}

// Get returns an entry or nil. Use Offsets for its offsets.
func (b *Bin) Get(id meta.UUID) *Entry { return b.item(id).entry }

// SetRestoring records whether the entry's topic is served again, and returns what was recorded before.
// It does nothing if there is no such entry.
func (b *Bin) SetRestoring(id meta.UUID, restoring bool) (was bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if it := b.items[id]; it != nil {
		was, it.restoring = it.restoring, restoring
	}
	return was
}

// Dir is the directory of the entries.
func (b *Bin) Dir() Dir { return b.dir }

// Len is the number of entries.
func (b *Bin) Len() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.items)
}

// Items implements Store. The loop runs under the Bin's lock.
func (b *Bin) Items() iter.Seq[Item] {
	return func(yield func(Item) bool) {
		b.mu.Lock()
		defer b.mu.Unlock()
		for _, it := range b.items {
			if !yield(it.describe()) {
				return
			}
		}
	}
}

// ItemsNamed returns the items of the topics that had this name.
func (b *Bin) ItemsNamed(name string) (items []Item) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, id := range b.byName[name] {
		items = append(items, b.items[id].describe())
	}
	return items
}

func (it *item) describe() Item {
	described := it.entry.Item()
	described.Restoring, described.Purging = it.restoring, it.purging
	return described
}

// Offsets returns the committed offsets of an entry.
func (b *Bin) Offsets(id meta.UUID) ([]meta.CommittedOffset, error) {
	if it := b.item(id); it.unwritten {
		return it.entry.committedOffsets(), nil
	}
	e, err := b.dir.read(id, entrySuffix)
	if err != nil {
		return nil, err
	}
	return e.committedOffsets(), nil
}

// Restorable reports whether a removed topic still has its records, with or without an entry. If so, it keeps
// the topic from being purged while its manifest is on its way to the broker.
func (b *Bin) Restorable(name string, id meta.UUID, now time.Time) bool {
	partitions := int32(1)
	if e := b.Get(id); e != nil {
		partitions = e.Partitions()
	}
	// After an error the records may still be there. The topic keeps its id, and the log store reports the fault.
	if dirs, err := b.logs.Locate(name, id, partitions); err == nil && len(dirs) == 0 {
		return false
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	it := b.items[id]
	if it != nil {
		it.reservedUntil = now.Add(limits.TrashReservation)
	}
	return it == nil || !it.purging
}

// Remove forgets an entry whose topic is served again or purged, and so answers its requests.
func (b *Bin) Remove(id meta.UUID) error {
	if err := b.dir.remove(id, append([]string{entrySuffix, purgingSuffix}, requestSuffixes...)...); err != nil {
		return err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.forget(id)
	return nil
}

// Purge destroys an entry; deleteRecords deletes its partitions. The entry is marked first, so that a crash or
// an error cannot leave a topic that is restored with some partitions missing.
func (b *Bin) Purge(id meta.UUID, now time.Time, deleteRecords func() error) error {
	if err := b.markPurging(id, now); err != nil {
		return err
	}
	// A rename needs no free space, and a full disk is one reason for a purge.
	if err := b.dir.FS.Rename(b.dir.file(id, entrySuffix), b.dir.file(id, purgingSuffix)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := b.dir.sync(); err != nil {
		return err
	}
	if err := deleteRecords(); err != nil {
		return err
	}
	return b.Remove(id)
}

func (b *Bin) markPurging(id meta.UUID, now time.Time) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch it := b.items[id]; {
	case it == nil:
		return fmt.Errorf("topic id %s is not in the trash", id)
	case !it.purging && now.Before(it.reservedUntil):
		return ErrReserved
	default:
		it.purging = true
		return nil
	}
}
