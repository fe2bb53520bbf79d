package kafkaimport

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"kaas/internal/limits"
	"kaas/internal/vfs"
	"kaas/logstore/checkpoint"
	"kaas/logstore/layout"
	"kaas/meta"
)

// node is the directories of one Kafka node.
type node struct {
	id       int32
	dirs     []*directory
	logDirs  []*directory // dirs without a separate metadata.log.dir
	metadata *directory   // nil only if imported
	home     *directory   // gets the resources
	imported bool
}

type directory struct {
	path    string
	info    fs.FileInfo
	meta    checkpoint.MetaProperties
	entries map[string]bool // true for a directory
}

func (d *directory) has(name string) bool {
	_, ok := d.entries[name]
	return ok
}

func openNode(paths []string, checkLocks bool) (*node, error) {
	n := &node{}
	for _, path := range paths {
		d, err := openDirectory(path, checkLocks)
		if err != nil {
			return nil, err
		}
		if err := n.add(d); err != nil {
			return nil, err
		}
	}
	switch {
	case n.imported:
		return n, nil
	case n.metadata == nil:
		return nil, fmt.Errorf("no directory has %s; name all of Kafka's log.dirs and its metadata.log.dir", layout.KafkaMetadataName)
	case len(n.logDirs) == 0:
		return nil, fmt.Errorf("%s holds only metadata; name all of Kafka's log.dirs too. A Kafka that never ran has nothing to import", n.metadata.path)
	case slices.Contains(n.logDirs, n.metadata):
		n.home = n.metadata
	default:
		n.home = n.logDirs[0]
	}
	return n, nil
}

func (n *node) add(d *directory) error {
	for _, other := range n.dirs {
		if os.SameFile(d.info, other.info) || d.meta.DirectoryID != "" && d.meta.DirectoryID == other.meta.DirectoryID {
			return fmt.Errorf("%s and %s are the same directory, or copies of one", other.path, d.path)
		}
		if d.meta.NodeID != other.meta.NodeID || d.meta.ClusterID != other.meta.ClusterID {
			return fmt.Errorf("%s and %s belong to different nodes or clusters: %s", other.path, d.path, useMirroring)
		}
	}
	n.id, n.dirs = d.meta.NodeID, append(n.dirs, d)
	if d.has(layout.ResourcesName) || d.has(layout.KubernetesName) {
		if _, err := os.Stat(filepath.Join(d.path, layout.ResourcesName, markerName)); err != nil {
			return fmt.Errorf("%s has resources of kaas, which an import would replace", d.path)
		}
		n.home, n.imported = d, true
	}
	hasMetadata := d.entries[layout.KafkaMetadataName]
	if hasMetadata && n.metadata != nil {
		return fmt.Errorf("both %s and %s have %s; move away the one that is not in Kafka's metadata.log.dir", n.metadata.path, d.path, layout.KafkaMetadataName)
	}
	if hasMetadata {
		n.metadata = d
	}
	// A broker creates this checkpoint in each of its log.dirs, and not in a separate metadata.log.dir.
	if d.has(layout.RecoveryPointName) || !hasMetadata && !d.has(layout.ImportedMetadataName) {
		n.logDirs = append(n.logDirs, d)
	}
	return nil
}

func openDirectory(path string, checkLock bool) (d *directory, err error) {
	d = &directory{entries: map[string]bool{}}
	if d.path, err = filepath.Abs(path); err != nil {
		return nil, err
	}
	if d.info, err = os.Stat(d.path); err != nil {
		return nil, err
	}
	entries, err := os.ReadDir(d.path)
	if err != nil {
		return nil, err
	}
	for _, entry := range entries {
		d.entries[entry.Name()] = entry.IsDir()
	}
	if !d.has(checkpoint.MetaName) {
		return nil, fmt.Errorf("%s has no %s; name the directories of Kafka's log.dirs", d.path, checkpoint.MetaName)
	}
	if checkLock && d.has(layout.LockName) {
		if err := checkUnlocked(d.path); err != nil {
			return nil, err
		}
	}
	text, err := vfs.ReadFile(vfs.OS, filepath.Join(d.path, checkpoint.MetaName), limits.StoreFileBytes)
	if err != nil {
		return nil, err
	}
	if slices.Contains(strings.Fields(string(text)), "version=0") {
		return nil, fmt.Errorf("%s belongs to a Kafka in ZooKeeper mode; migrate it to KRaft first, or mirror it (docs/mirroring.md)", d.path)
	}
	d.meta, _, err = checkpoint.ReadMeta(vfs.OS, d.path)
	return d, err
}

// checkUnlocked looks for the lock of a running Kafka or kaas without taking it.
func checkUnlocked(dir string) error {
	file, err := os.Open(filepath.Join(dir, layout.LockName))
	if err != nil {
		return err
	}
	defer file.Close()
	lock := unix.Flock_t{Type: unix.F_WRLCK}
	if err := unix.FcntlFlock(file.Fd(), unix.F_OFD_GETLK, &lock); err != nil {
		return fmt.Errorf("test the lock %s: %w", file.Name(), err)
	}
	if lock.Type != unix.F_UNLCK {
		return fmt.Errorf("a broker is running: %w; stop it first", &vfs.LockedError{Name: file.Name(), PID: max(0, int(lock.Pid))})
	}
	return nil
}

const restartKafka = "start Kafka and stop it cleanly"

// checkPartitions makes sure that every partition of the metadata is on disk once, in a state that
// kaas can open. The broker would create a missing one empty.
func (p *plan) checkPartitions() error {
	wanted := map[string]meta.UUID{}
	for id, topic := range p.image.Topics {
		for partition := range topic.Replicas {
			wanted[layout.PartitionDir(topic.Name, partition)] = id
		}
	}
	found := map[string]string{}
	for _, dir := range p.node.logDirs {
		for _, name := range slices.Sorted(maps.Keys(dir.entries)) {
			path := filepath.Join(dir.path, name)
			if layout.IsAsideDir(name, layout.FutureDirSuffix) {
				return fmt.Errorf("%s is an unfinished move between log directories; let Kafka finish it", path)
			}
			if _, _, ok := layout.ParsePartitionDir(name); !ok || !dir.entries[name] || name == layout.KafkaMetadataName {
				continue
			}
			id, known := wanted[name]
			if !known {
				p.warn("%s belongs to no topic; kaas will not serve it", path)
				continue
			}
			if found[name] != "" {
				return fmt.Errorf("%s and %s are the same partition; move one of them away", found[name], path)
			}
			found[name] = path
			if err := checkPartition(path, id); err != nil {
				return err
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(wanted)) {
		if found[name] == "" {
			return fmt.Errorf("%d of %d partitions are in none of the directories, such as %s; name all of Kafka's log.dirs. If the topic was created just before a crash, %s",
				len(wanted)-len(found), len(wanted), name, restartKafka)
		}
	}
	return nil
}

func checkPartition(path string, id meta.UUID) error {
	stored, err := checkpoint.ReadPartitionMetadata(vfs.OS, path)
	if err != nil {
		return err
	}
	if onDisk := meta.UUID(stored); !onDisk.IsZero() && onDisk != id {
		return fmt.Errorf("%s has the topic id %s, but the metadata says %s; %s", path, onDisk, id, restartKafka)
	}
	entries, err := os.ReadDir(path)
	if err != nil {
		return err
	}
	for _, entry := range entries {
		file := filepath.Join(path, entry.Name())
		if strings.HasSuffix(file, layout.SwapSuffix) {
			return fmt.Errorf("%s is left from an interrupted compaction; %s", file, restartKafka)
		}
		if strings.HasSuffix(file, layout.LogSuffix) {
			if err := checkMessageFormat(file); err != nil {
				return err
			}
		}
	}
	return nil
}

// checkMessageFormat refuses a segment that begins with messages of format v0 or v1.
func checkMessageFormat(path string) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	var head [17]byte // offset, length, four bytes, magic
	if _, err := file.ReadAt(head[:], 0); errors.Is(err, io.EOF) {
		return nil
	} else if err != nil {
		return err
	}
	if preallocated := binary.BigEndian.Uint32(head[8:]) == 0; !preallocated && head[16] < 2 {
		return fmt.Errorf("%s has message format v%d, which kaas does not read; copy the topic with MirrorMaker 2, which rewrites the records, or delete it", path, head[16])
	}
	return nil
}
