package volume

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"path/filepath"
	"strings"

	"kaas/internal/parallel"
	"kaas/internal/vfs"
	"kaas/logstore/checkpoint"
	"kaas/logstore/journal"
	"kaas/logstore/layout"
	"kaas/logstore/recovery"
)

// Dir is one log directory. Its owner has the lock until Unlock.
type Dir struct {
	Path string
	ID   string // directory.id of meta.properties
	// UsedByKafka says that Apache Kafka has run on the directory. It is set by ReadState.
	UsedByKafka bool
	Losses      Losses

	fs        vfs.FS
	logger    *slog.Logger
	lock      vfs.Lock // nil: let go of
	held      vfs.Lock // the same, and never cleared: RenewLock may run during Unlock
	names     parallel.Batcher[string, struct{}]
	inventory *inventory
}

// OpenAll locks every directory, agrees on the cluster id ("": that of the directories, or a new one) and writes
// meta.properties where it is missing, but not where a directory is missing that is known. On an error the directories that
// are locked already are returned, for Unlock.
func OpenAll(fsys vfs.FS, logger *slog.Logger, paths []string, brokerID int32, wanted string) (dirs []*Dir, known *Known, clusterID string, err error) {
	known, paths, err = openKnown(fsys, logger, paths)
	if err != nil {
		return nil, nil, "", err
	}
	dirs, clusterID, err = openAll(known, paths, brokerID, wanted)
	if err == nil {
		err = known.settle(dirs)
	}
	return dirs, known, clusterID, err
}

func openAll(k *Known, paths []string, brokerID int32, wanted string) (dirs []*Dir, clusterID string, err error) {
	var metas []checkpoint.MetaProperties
	clusterID = wanted
	for _, path := range paths {
		d := &Dir{Path: path, fs: k.fs, logger: k.logger, inventory: new(inventory)}
		var locked *vfs.LockedError
		if err := d.take(); errors.As(err, &locked) {
			return dirs, "", err
		} else if err != nil {
			if err := k.fail(path, err); err != nil {
				return dirs, "", err
			}
			continue
		}
		dirs = append(dirs, d)
		m, found, err := checkpoint.ReadMeta(k.fs, path)
		if err != nil {
			return dirs, "", err
		}
		if found && m.NodeID != brokerID {
			return dirs, "", fmt.Errorf("%s belongs to node.id %d, this broker is %d", path, m.NodeID, brokerID)
		}
		if found && clusterID != "" && m.ClusterID != "" && m.ClusterID != clusterID {
			return dirs, "", fmt.Errorf("%s belongs to cluster.id %s, not to %s", path, m.ClusterID, clusterID)
		}
		if m.ClusterID != "" {
			clusterID = m.ClusterID
		}
		metas = append(metas, m)
	}
	if clusterID == "" {
		clusterID = checkpoint.NewUUIDString()
	}
	all := dirs
	dirs = nil
	for i, d := range all {
		m := checkpoint.MetaProperties{ClusterID: clusterID, NodeID: brokerID, DirectoryID: metas[i].DirectoryID}
		if m.DirectoryID == "" {
			m.DirectoryID = checkpoint.NewUUIDString()
		}
		d.ID = m.DirectoryID
		if m != metas[i] {
			if err := checkpoint.WriteMeta(k.fs, d.Path, m); err != nil {
				if err := errors.Join(k.fail(d.Path, fmt.Errorf("can't be used: %w", err)), d.Unlock()); err != nil {
					return all, "", err
				}
				continue
			}
		}
		dirs = append(dirs, d)
	}
	return dirs, clusterID, nil
}

func (d *Dir) take() error {
	if err := vfs.MakeDir(d.fs, d.Path); err != nil {
		return fmt.Errorf("can't be created: %w", err)
	}
	lock, err := d.fs.Lock(filepath.Join(d.Path, layout.LockName))
	var locked *vfs.LockedError
	switch {
	case errors.As(err, &locked):
		return fmt.Errorf("log directory %s is in use: %w", d.Path, err)
	case err != nil:
		return fmt.Errorf("can't be used: %w", err)
	}
	d.lock, d.held = lock, lock
	return nil
}

// Unlock lets another process have the directory. It is idempotent.
func (d *Dir) Unlock() error {
	lock := d.lock
	if d.lock = nil; lock == nil {
		return nil
	}
	return lock.Unlock()
}

// RenewLock makes the lock file again if somebody has removed it. Another kaas is kept out meanwhile,
// but Apache Kafka looks only at the file.
func (d *Dir) RenewLock() {
	if renewed, err := vfs.RenewLock(d.held); err != nil {
		d.logger.Error("the lock file was removed and cannot be locked again: make sure that no other broker uses the directory", "dir", d.Path, "error", err)
	} else if renewed {
		d.logger.Warn("the lock file was removed and has been recreated", "dir", d.Path)
	}
}

// Sync makes the names in the directory durable. Calls at the same time share one.
func (d *Dir) Sync() error {
	return d.names.Share(d.Path, func() error { return d.fs.SyncDir(d.Path) })
}

// EndNumbers are those of a line of kaas-log-end-checkpoint: end, active base, active size, 1 when producers are known, then length
// and CRC-32C of the active segment's offset and of its time index, -1 when not known, and the newest leader epoch.
const EndNumbers = 9

// State is what the files of a directory say about the last stop.
type State struct {
	// JournalStays says that the store means to go on with Journal, instead of removing it.
	JournalStays bool
	Summaries    map[checkpoint.Key]*journal.Summary // only with JournalStays

	Clean          bool
	RecoveryPoints map[checkpoint.Key][]int64
	LogStarts      map[checkpoint.Key][]int64
	CleanedTo      map[checkpoint.Key][]int64
	Ends           map[checkpoint.Key][]int64 // EndNumbers each, or 4 from an earlier version; only if clean
	Listed         map[checkpoint.Key]Listed  // of the inventory
	Journal        *journal.Contents          // of the commit journal; nil: there is none
	EarlyAcks      *EarlyAcks                 // only of a sealed directory; nil: there are none
}

// ReadState reads the checkpoints and takes the clean mark away, durably: from here on a crash is a crash. Unreadable
// checkpoints are as if missing: more is scanned.
func (d *Dir) ReadState() (st State, err error) {
	read := func(name string, numbers ...int) map[checkpoint.Key][]int64 {
		m, err := checkpoint.ReadOffsets(d.fs, filepath.Join(d.Path, name), numbers...)
		if err != nil {
			d.logger.Warn("checkpoint ignored", "file", filepath.Join(d.Path, name), "reason", err)
		}
		return m
	}
	mark := filepath.Join(d.Path, layout.CleanShutdownName)
	if _, err := d.fs.Stat(mark); err == nil {
		st.Clean = true
	} else if !errors.Is(err, fs.ErrNotExist) {
		return st, err
	}
	st.RecoveryPoints = read(layout.RecoveryPointName, 1)
	st.LogStarts = read(layout.LogStartName, 1)
	st.CleanedTo = read(layout.CleanedToName, 1)
	st.Listed = d.readInventory(&st)
	_, err = d.fs.Stat(filepath.Join(d.Path, layout.HighWatermarkName))
	d.UsedByKafka = err == nil
	if st.Clean {
		st.Ends = read(layout.EndStateName, 4, EndNumbers)
		if err := d.UnmarkJournal(); err != nil { // see FindJournalLoss
			return st, err
		}
		if err := d.fs.Remove(mark); err != nil {
			return st, err
		}
		if err := d.fs.SyncDir(d.Path); err != nil {
			return st, err
		}
	}
	st.Journal, err = journal.Load(d.fs, d.Path, 1<<64-1)
	if err != nil {
		return st, fmt.Errorf("the commit journal, which may hold acknowledged records, can't be read: %w", err)
	}
	if st.Journal != nil {
		st.Journal.Logger = d.logger
	}
	return st, nil
}

// Known returns what is recorded under the name of a partition.
func (st *State) Known(key checkpoint.Key, usedByKafka bool) recovery.Known {
	l, listed := st.Listed[key]
	k := recovery.Known{
		Key:          key,
		TopicID:      l.TopicID,
		CleanedTo:    -1,
		Acknowledged: l.EndOffset,
		ListedStart:  l.LogStart,
		// Kafka leaves a log start out of its checkpoint when it is the base offset of the first segment.
		StartKnown:  l.TopicID != [16]byte{} || listed && st.LogStarts != nil && !usedByKafka,
		Stop:        recovery.ParseStopMark(st.Ends[key]),
		UsedByKafka: usedByKafka,
	}
	set := func(into *int64, v []int64) {
		if v != nil {
			*into = v[0]
		}
	}
	set(&k.Point, st.RecoveryPoints[key])
	set(&k.LogStart, st.LogStarts[key])
	set(&k.CleanedTo, st.CleanedTo[key])
	if st.Journal != nil && st.Journal.Has(key.Topic, key.Partition) {
		k.Journal = st.Journal
	}
	k.JournalStays, k.Summary = st.JournalStays, st.Summaries[key]
	return k
}

// Partition is a partition's directory.
type Partition struct {
	Key  checkpoint.Key
	Path string
}

// List finds the partitions' directories, those that were set aside, and what an interrupted deletion left. What is foreign
// is named and left alone.
func (d *Dir) List(strays *Strays) (partitions []Partition, deleted []string, err error) {
	entries, err := d.fs.List(d.Path)
	if err != nil {
		return nil, nil, err
	}
	for _, e := range entries {
		path := filepath.Join(d.Path, e.Name)
		topic, partition, ok := layout.ParsePartitionDir(e.Name)
		switch {
		case ok && e.Dir:
			partitions = append(partitions, Partition{checkpoint.Key{Topic: topic, Partition: partition}, path})
		case e.Dir && isStray(e.Name):
			strays.Add(d, e.Name)
		case layout.OwnNames[e.Name] || e.Dir && (e.Name == layout.RepairName || e.Name == layout.BucketName || layout.IsAsideDir(e.Name, layout.FutureDirSuffix)):
		case e.Dir && layout.IsAsideDir(e.Name, layout.DeleteDirSuffix):
			deleted = append(deleted, path)
		case !e.Dir && strings.HasSuffix(e.Name, layout.TemporarySuffix) && layout.OwnNames[strings.TrimSuffix(e.Name, layout.TemporarySuffix)]:
			d.logger.Debug("left over by a crash", "file", path)
		default:
			d.logger.Warn("ignoring a directory entry that is not a partition", "path", path)
		}
	}
	return partitions, deleted, nil
}
