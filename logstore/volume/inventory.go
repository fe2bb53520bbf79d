package volume

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"

	"kaas/internal/crc32c"
	"kaas/internal/limits"
	"kaas/internal/parallel"
	"kaas/internal/vfs"
	"kaas/logstore/checkpoint"
	"kaas/logstore/layout"
)

// Listed is what a log directory records about one of its partitions, outside the partition's own
// directory. Kafka's checkpoint files have no topic ids, so they cannot tell a partition that is
// missing from one whose topic was deleted and created again.
type Listed struct {
	TopicID   [16]byte // zero: known only from the recovery point checkpoint
	LogStart  int64
	EndOffset int64 // the offsets below it were acknowledged; removed: the partition has left
}

const removed = -1

// inventory is the file layout.InventoryName. It is replaced with the checkpoints. In between, lines
// are appended without a sync, so creating a partition costs the same however many there are. The last
// line of a partition counts.
type inventory struct {
	mu sync.Mutex
	// +checklocks:mu
	entries map[checkpoint.Key]Listed // what the file says

	syncs parallel.Batcher[string, struct{}]
	// trusted says that this process has read back the file, and no sync has failed since.
	trusted atomic.Bool
}

// Losses count what recoveries found to be lost in a log directory.
type Losses struct {
	MissingPartitions, Gaps, SetAsideBytes atomic.Int64
}

func appendListed(b []byte, key checkpoint.Key, l Listed) []byte {
	text := fmt.Appendf(nil, "%s %d %s %d %d", key.Topic, key.Partition, checkpoint.UUIDString(l.TopicID), l.LogStart, l.EndOffset)
	return fmt.Appendf(b, "%s %08x\n", text, crc32c.Sum(text))
}

func parseListed(line string) (key checkpoint.Key, l Listed, err error) {
	var id string
	if _, err = fmt.Sscan(line, &key.Topic, &key.Partition, &id, &l.LogStart, &l.EndOffset); err == nil {
		l.TopicID, err = checkpoint.ParseUUID(id)
	}
	if err == nil && string(appendListed(nil, key, l)) != line {
		err = checkpoint.ErrDamaged
	}
	return key, l, err
}

// readInventory returns the partitions that the directory should hold. Those that have a recovery
// point and no line were written by a version without the file, or their line is damaged.
func (d *Dir) readInventory(st *State) map[checkpoint.Key]Listed {
	name := filepath.Join(d.Path, layout.InventoryName)
	text, err := vfs.ReadFile(d.fs, name, limits.StoreFileBytes)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		d.logger.Warn("checkpoint ignored", "file", name, "reason", err)
	}
	entries, damaged := map[checkpoint.Key]Listed{}, 0
	for line := range strings.Lines(string(text)) {
		if key, l, err := parseListed(line); err == nil {
			entries[key] = l
		} else if line != "\n" {
			damaged++
		}
	}
	if damaged > 0 {
		d.logger.Warn("damaged lines ignored", "file", name, "lines", damaged)
	}
	for key, point := range st.RecoveryPoints {
		if _, listed := entries[key]; !listed {
			entries[key] = Listed{EndOffset: point[0]}
		}
	}
	maps.DeleteFunc(entries, func(_ checkpoint.Key, l Listed) bool { return l.EndOffset == removed })
	d.inventory.mu.Lock()
	defer d.inventory.mu.Unlock()
	d.inventory.entries = maps.Clone(entries)
	return entries
}

// Listed returns what the inventory says of a partition.
func (d *Dir) Listed(key checkpoint.Key) (Listed, bool) {
	d.inventory.mu.Lock()
	defer d.inventory.mu.Unlock()
	l, ok := d.inventory.entries[key]
	return l, ok
}

// Inventory returns a copy of all entries.
func (d *Dir) Inventory() map[checkpoint.Key]Listed {
	d.inventory.mu.Lock()
	defer d.inventory.mu.Unlock()
	return maps.Clone(d.inventory.entries)
}

// Enlist appends a partition's line. The caller excludes other writers of the file.
func (d *Dir) Enlist(key checkpoint.Key, l Listed) error { return d.appendLines(l, key) }

// Delist appends the lines that say that partitions have left the directory. The caller excludes other writers of the file.
func (d *Dir) Delist(keys ...checkpoint.Key) error {
	return d.appendLines(Listed{EndOffset: removed}, keys...)
}

func (d *Dir) appendLines(l Listed, keys ...checkpoint.Key) error {
	text := []byte("\n") // a crash may have torn the line before these
	d.inventory.mu.Lock()
	for _, key := range keys {
		text = appendListed(text, key, l)
		if l.EndOffset == removed {
			delete(d.inventory.entries, key)
		} else {
			d.inventory.entries[key] = l
		}
	}
	d.inventory.mu.Unlock()
	f, err := d.fs.OpenFile(filepath.Join(d.Path, layout.InventoryName), vfs.Create)
	if err != nil {
		return err
	}
	size, err := f.Size()
	if err == nil {
		_, err = f.WriteAt(text, size)
	}
	return errors.Join(err, f.Close())
}

// SyncInventory makes the appended lines durable. Calls at the same time share one sync. After an
// error it may fail until WriteInventory has replaced the file.
func (d *Dir) SyncInventory() error {
	return d.inventory.syncs.Share(d.Path, func() error {
		err := d.syncInventory(d.inventory.trusted.Load())
		d.inventory.trusted.Store(err == nil)
		return err
	})
}

func (d *Dir) syncInventory(trusted bool) error {
	name := filepath.Join(d.Path, layout.InventoryName)
	f, err := d.fs.OpenFile(name, 0)
	if err != nil {
		return err
	}
	if err := errors.Join(f.Datasync(), f.Close()); err != nil || trusted {
		return err
	}
	text, err := vfs.ReadFile(d.fs, name, limits.StoreFileBytes)
	if err != nil {
		return err
	}
	return vfs.CheckOnDisk(d.fs, name, vfs.ExpectBytes(0, text))
}

// WriteListed replaces the inventory of a log directory. The caller has its lock.
func WriteListed(fsys vfs.FS, path string, entries map[checkpoint.Key]Listed) error {
	var text []byte
	for key, l := range entries {
		text = appendListed(text, key, l)
	}
	return vfs.WriteFileAtomic(fsys, filepath.Join(path, layout.InventoryName), path, text)
}

// WriteInventory replaces the file and keeps entries. The caller excludes other writers of the file.
func (d *Dir) WriteInventory(entries map[checkpoint.Key]Listed) error {
	if err := WriteListed(d.fs, d.Path, entries); err != nil {
		return err
	}
	d.inventory.mu.Lock()
	defer d.inventory.mu.Unlock()
	d.inventory.entries = entries
	return nil
}

// ReadListed returns the partitions that a log directory should hold. It takes no lock and writes nothing.
func ReadListed(fsys vfs.FS, logger *slog.Logger, path string) map[checkpoint.Key]Listed {
	d := &Dir{Path: path, fs: fsys, logger: logger, inventory: new(inventory)}
	return d.readInventory(&State{})
}
