package backup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"kaas/internal/base/limits"
	"kaas/internal/base/vfs"
	"kaas/logstore/checkpoint"
	"kaas/logstore/layout"
	"kaas/meta"
)

func openFinished(o Options) (*store, *meter, error) {
	s, err := openStore(o.fs, o.Dir, "")
	if err != nil {
		return nil, nil, err
	}
	if s.manifest == nil {
		return nil, nil, errors.Join(fmt.Errorf("%s has no %s: no backup into it has finished", o.Dir, manifestName), s.close())
	}
	m := newMeter(o)
	m.totalBytes = s.manifest.sizeBytes()
	return s, m, nil
}

// Verify reads the whole backup and checks its checksums.
func Verify(ctx context.Context, o Options) (Summary, error) {
	o.setDefaults()
	s, m, err := openFinished(o)
	if err != nil {
		return Summary{}, err
	}
	err = each(s.manifest.Partitions, limits.BackupCopiers, func(p partition) error {
		for _, g := range p.Segments {
			for _, c := range g.Chunks {
				if err := s.readChunk(c, func(b []byte) error { return m.add(ctx, len(b)) }); err != nil {
					return fmt.Errorf("%s: %w", p.Name, err)
				}
			}
		}
		return nil
	})
	return summarize(s, s.manifest, m), errors.Join(err, s.close())
}

// restorer is one run of Restore.
type restorer struct {
	Options
	store *store
	meter *meter
	ids   []string // of the log directories
}

// Restore writes the backup into o.LogDirs, which must be empty or left by an unfinished Restore.
func Restore(ctx context.Context, o Options) (_ Summary, err error) {
	o.setDefaults()
	if err := o.checkApart(); err != nil {
		return Summary{}, err
	}
	r := &restorer{Options: o}
	if r.store, r.meter, err = openFinished(o); err != nil {
		return Summary{}, err
	}
	defer func() { err = errors.Join(err, r.store.close()) }()
	for _, dir := range o.LogDirs {
		if err := vfs.MakeDir(o.fs, dir); err != nil {
			return Summary{}, err
		}
		lock, err := lockPath(dir, os.O_RDONLY, unix.LOCK_EX)
		if err != nil {
			return Summary{}, err
		}
		defer func() { _ = lock.Close() }() // a directory that was only locked
	}
	m := r.store.manifest
	if !r.ForceNodeID && m.NodeID >= 0 {
		r.NodeID = m.NodeID
	}
	if err := r.claim(); err != nil {
		return Summary{}, err
	}
	if err = each(m.Partitions, limits.BackupCopiers, func(p partition) error { return r.writePartition(ctx, p) }); err == nil {
		err = r.finish(m)
	}
	if err != nil {
		return Summary{}, fmt.Errorf("%w. No broker starts on %s until a restore has finished", err, o.LogDirs[0])
	}
	summary := summarize(r.store, m, r.meter)
	summary.NodeID = r.NodeID
	return summary, nil
}

// claim marks the log directories as unfinished, and removes what an earlier attempt wrote.
func (r *restorer) claim() error {
	var leftovers []string
	var homeMarker []byte
	for i, dir := range r.LogDirs {
		content, err := vfs.ReadFile(r.fs, filepath.Join(dir, checkpoint.MetaName), limits.StoreFileBytes)
		if ignoreAbsent(err) != nil {
			return err
		}
		ours := bytes.HasPrefix(content, []byte(checkpoint.UnfinishedRestore))
		id := checkpoint.NewUUIDString()
		if ours && i == 0 {
			homeMarker = content
		} else if m, _, err := checkpoint.ReadMeta(r.fs, dir); err == nil && m.DirectoryID != "" && bytes.Contains(homeMarker, []byte("# "+m.DirectoryID+"\n")) {
			ours, id = true, m.DirectoryID // finished just before the crash
		}
		entries, err := r.fs.List(dir)
		if err != nil {
			return err
		}
		for _, e := range entries {
			switch {
			case e.Name == lostAndFound, e.Name == checkpoint.MetaName+tmpSuffix, ours && e.Name == checkpoint.MetaName:
			case ours && isRestored(e.Name):
				leftovers = append(leftovers, filepath.Join(dir, e.Name))
			default:
				return fmt.Errorf("%s is not empty: it has %q. Nothing was changed; restore into empty log directories", dir, e.Name)
			}
		}
		r.ids = append(r.ids, id)
	}
	marker := checkpoint.UnfinishedRestore + "# " + strings.Join(r.ids, "\n# ") + "\n"
	for _, dir := range r.LogDirs {
		if err := vfs.WriteFileAtomic(r.fs, filepath.Join(dir, checkpoint.MetaName), dir, []byte(marker)); err != nil {
			return err
		}
	}
	for _, path := range leftovers {
		if err := r.fs.RemoveAll(path); err != nil {
			return err
		}
	}
	return nil
}

// isRestored reports whether a restore writes this name into a log directory.
func isRestored(name string) bool {
	_, _, isPartition := layout.ParsePartitionDir(name)
	_, isStray := layout.ParseStrayDir(name)
	return isPartition || isStray || layout.OwnNames[strings.TrimSuffix(name, tmpSuffix)]
}

func (r *restorer) logDirOf(p partition) int { return p.LogDir % len(r.LogDirs) }

func (r *restorer) writePartition(ctx context.Context, p partition) error {
	dir := filepath.Join(r.LogDirs[r.logDirOf(p)], p.Name)
	if err := r.fs.Mkdir(dir); err != nil {
		return err
	}
	for i, g := range p.Segments {
		var appended []byte
		if i == len(p.Segments)-1 {
			appended = p.Appended
		}
		if err := r.writeSegment(ctx, layout.SegmentFile(dir, g.Base, layout.LogSuffix), g, appended); err != nil {
			return fmt.Errorf("%s: %w", p.Name, err)
		}
	}
	if len(p.Segments) > 0 && p.LogStart > p.Segments[0].Base {
		var start checkpoint.Offsets
		stem, stray := layout.ParseStrayDir(p.Name)
		if !stray {
			stem = p.Name
		}
		topic, _, _ := layout.ParsePartitionDir(stem)
		start.Add(topic, p.Index, p.LogStart)
		if err := start.Write(r.fs, dir, layout.LogStartName); err != nil {
			return err
		}
	}
	if p.TopicID != (meta.UUID{}) {
		if err := checkpoint.WritePartitionMetadata(r.fs, dir, p.TopicID); err != nil {
			return err
		}
	}
	return r.writeFiles(dir, p.Files)
}

func (r *restorer) writeSegment(ctx context.Context, path string, g segment, appended []byte) (err error) {
	f, err := r.fs.OpenFile(path, vfs.Create|vfs.Exclusive)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	var at int64
	for _, c := range g.Chunks {
		err := r.store.readChunk(c, func(b []byte) error {
			if _, err := f.WriteAt(b, at); err != nil {
				return err
			}
			at += int64(len(b))
			return r.meter.add(ctx, len(b))
		})
		if err != nil {
			return err
		}
	}
	if _, err := f.WriteAt(appended, at); err != nil {
		return err
	}
	// Retention goes by this time for records without timestamps.
	return errors.Join(os.Chtimes(path, time.Time{}, time.UnixMilli(g.ModifiedMs)), f.Datasync())
}

// writeFiles writes files below root, and syncs root and the directories between.
func (r *restorer) writeFiles(root string, files []file) error {
	dirs := map[string]bool{".": true}
	for _, f := range files {
		for dir := filepath.Dir(f.Path); !dirs[dir]; dir = filepath.Dir(dir) {
			dirs[dir] = true
			if err := r.fs.MkdirAll(filepath.Join(root, dir)); err != nil {
				return err
			}
		}
	}
	err := each(files, limits.BackupCopiers, func(f file) error { return writeFile(r.fs, filepath.Join(root, f.Path), f.Content, f.Mode) })
	for dir := range dirs {
		err = errors.Join(err, r.fs.SyncDir(filepath.Join(root, dir)))
	}
	return err
}

// finish writes what belongs to no partition. The home directory's meta.properties comes last.
func (r *restorer) finish(m *manifest) error {
	home, files := r.LogDirs[0], m.Files
	if len(r.LogDirs) > 1 {
		known := file{Path: layout.KnownDirsName, Mode: 0o644}
		for i, dir := range r.LogDirs {
			path, err := filepath.Abs(dir)
			if err != nil {
				return err
			}
			known.Content = fmt.Appendf(known.Content, "%s %s\n", r.ids[i], path)
		}
		files = append([]file{known}, files...)
	}
	if err := errors.Join(r.fs.MkdirAll(filepath.Join(home, layout.ResourcesName)), r.writeFiles(home, files)); err != nil {
		return err
	}
	// The source has gone on giving out ids. No broker gives out more than 1,024 per millisecond.
	var ids checkpoint.ProducerIDs
	if _, err := ids.Open(r.fs, home); err != nil {
		return err
	}
	if err := ids.StartAbove(max(m.NextProducerID, time.Now().UnixMilli()<<10)); err != nil {
		return err
	}
	for i := len(r.LogDirs) - 1; i >= 0; i-- {
		var cleaned checkpoint.Offsets
		hasGaps := false
		for _, p := range m.Partitions {
			if topic, _, ok := layout.ParsePartitionDir(p.Name); ok && p.CleanedTo > 0 && r.logDirOf(p) == i {
				cleaned.Add(topic, p.Index, p.CleanedTo)
				hasGaps = hasGaps || p.hasCleanedGap()
			}
		}
		if hasGaps { // without Kafka's file, the second start would take them for lost records
			if err := new(checkpoint.Offsets).Write(r.fs, r.LogDirs[i], layout.HighWatermarkName); err != nil {
				return err
			}
		}
		if err := cleaned.Write(r.fs, r.LogDirs[i], layout.CleanedToName); err != nil {
			return err
		}
		if err := checkpoint.WriteMeta(r.fs, r.LogDirs[i], checkpoint.MetaProperties{ClusterID: r.store.ClusterID, NodeID: r.NodeID, DirectoryID: r.ids[i]}); err != nil {
			return err
		}
	}
	return nil
}

// hasCleanedGap reports whether Kafka's cleaner has left offsets unused between two segments.
func (p partition) hasCleanedGap() bool {
	for i := 1; i < len(p.Segments); i++ {
		if next := p.Segments[i].Base; p.Segments[i-1].End < next && next > p.LogStart && next <= p.CleanedTo {
			return true
		}
	}
	return false
}
