package backup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"kaas/archive/bucket"
	"kaas/codec/batch"
	"kaas/internal/vfs"
	"kaas/logstore/checkpoint"
	"kaas/logstore/layout"
	"kaas/logstore/recovery"
	"kaas/logstore/remotelog"
	"kaas/meta"
)

// restoredPartition is a partition of a backup and the directory that it becomes.
type restoredPartition struct {
	*bucket.Partition
	dir     string
	resumed bool // dir exists, with segment files of an earlier attempt
	remote  int  // so many first segments stay in the bucket
}

// local returns the segments that become files.
func (p *restoredPartition) local() []*bucket.Segment {
	if len(p.Segments) == 0 { // it was never readable
		return []*bucket.Segment{{Base: p.LogStart, End: p.LogStart, ModifiedMs: time.Now().UnixMilli()}}
	}
	return p.Segments[p.remote:]
}

// gapsOf returns a partition's kaas-gaps.
func gapsOf(p *bucket.Partition) (gaps recovery.Gaps) {
	for _, f := range p.Files {
		if f.Path == recovery.GapsName {
			gaps, _ = recovery.DecodeGaps(f.Content) // a recovery reports what a damaged file had
		}
	}
	return gaps
}

// partitionWriter writes partitions of a backup as a start expects them.
type partitionWriter struct {
	fs      vfs.FS
	records storedRecords
	meter   *meter
	// skipDamaged writes what is left of missing and corrupt extents, for a repair to sort out.
	skipDamaged bool
}

// write makes the directories and their contents durable, but not their names. It returns the faults
// that skipDamaged has let pass.
func (w partitionWriter) write(ctx context.Context, targets []*restoredPartition) (faults []error, err error) {
	for _, p := range targets {
		if p.resumed {
			continue
		}
		if err := w.fs.Mkdir(p.dir); err != nil {
			return nil, err
		}
	}
	damage, err := (&download{fs: w.fs, records: w.records, meter: w.meter, goOn: w.skipDamaged}).run(ctx, targets)
	if err != nil {
		return nil, err
	}
	return faultsOf(targets, damage), each(targets, backupCopiers, func(p *restoredPartition) error {
		if err := errors.Join(context.Cause(ctx), w.finish(p, damage)); err != nil {
			return fmt.Errorf("%s: %w", p.Name, err)
		}
		return nil
	})
}

// faultsOf puts the faults in the order of their partitions and segments.
func faultsOf(targets []*restoredPartition, damage map[*bucket.Segment]error) (faults []error) {
	for _, p := range targets {
		for _, g := range p.Segments {
			if damage[g] != nil {
				faults = append(faults, damage[g])
			}
		}
	}
	return faults
}

func (w partitionWriter) finish(p *restoredPartition, damage map[*bucket.Segment]error) error {
	if err := writeTree(w.fs, p.dir, p.Files); err != nil {
		return err
	}
	mirror, err := checkpoint.ReadMirror(w.fs, p.dir)
	if err != nil {
		return err
	}
	if p.StaleSinceMs != 0 && !mirror.Following() { // a copy gets its markers from the source
		if err := w.abortOpen(p); err != nil {
			return err
		}
	}
	segments := p.local()
	n := len(segments)
	// The log must not grow in a segment that the bucket has as sealed, nor use lost offsets again.
	if _, sealed := segments[n-1].Locator(); sealed || damage[segments[n-1]] != nil {
		segments = append(segments[:n:n], &bucket.Segment{Base: p.End(), ModifiedMs: segments[n-1].ModifiedMs})
	}
	for i, g := range segments {
		var appended []byte
		if i == len(segments)-1 {
			appended = p.Appended
		}
		if err := w.finishSegment(layout.SegmentFile(p.dir, g.Base, layout.LogSuffix), g, appended); err != nil {
			return err
		}
	}
	stem, stray := layout.ParseStrayDir(p.Name)
	if !stray {
		stem = p.Name
	}
	topic, _, _ := layout.ParsePartitionDir(stem)
	if err := recovery.NoteGap(w.fs, p.dir, topic); err != nil {
		return err
	}
	// Without a record, a start at the first segment would tell a standby of a loss.
	if len(p.Segments) > 0 && p.LogStart > 0 {
		var start checkpoint.Offsets
		start.Add(topic, p.Index, p.LogStart)
		if err := start.Write(w.fs, p.dir, layout.LogStartName); err != nil {
			return err
		}
	}
	if p.TopicID != (meta.UUID{}) {
		if err := checkpoint.WritePartitionMetadata(w.fs, p.dir, p.TopicID); err != nil {
			return err
		}
	}
	if err := w.writeEpochs(p.Partition, p.dir, mirror); err != nil {
		return err
	}
	if p.remote > 0 { // it takes copies of the snapshot and the epochs
		return remotelog.Write(w.fs, p.dir, p.Remote(segments[0].Base))
	}
	return w.fs.SyncDir(p.dir)
}

func (w partitionWriter) finishSegment(path string, g *bucket.Segment, appended []byte) (err error) {
	f, err := w.fs.OpenFile(path, vfs.Create)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	if _, err := f.WriteAt(appended, g.SizeBytes); err != nil {
		return err
	}
	// Retention goes by this time for records without timestamps.
	return errors.Join(os.Chtimes(path, time.Time{}, time.UnixMilli(g.ModifiedMs)), f.Datasync())
}

// writeEpochs begins a leader epoch at the log's end. Clients ignore a leader with an epoch below one
// that they know, and they find out by a higher one that the log was truncated.
func (w partitionWriter) writeEpochs(p *bucket.Partition, dir string, mirror *checkpoint.Mirror) error {
	var epochs checkpoint.Epochs
	if err := epochs.Load(w.fs, dir); errors.As(err, new(*fs.PathError)) && !errors.Is(err, fs.ErrNotExist) {
		return err
	} else if err != nil {
		epochs = checkpoint.Epochs{} // the batches' headers below stand in for a damaged file
	}
	known, end := max(epochs.Latest(), p.LeaderEpoch), p.End()
	epochs.TruncateEnd(end)
	if epochs.Latest() < 0 {
		epochs.Assign(0, p.LogStart)
	}
	see := func(v batch.View) { // the file may be older than the log
		epochs.Assign(v.PartitionLeaderEpoch(), max(v.BaseOffset(), p.LogStart))
		end = max(end, v.LastOffset()+1)
	}
	for _, g := range p.Segments {
		if g.SizeBytes > 0 {
			see(g.LastHeader[:])
		}
	}
	eachHeader(p.Appended, see)
	if mirror != nil {
		known = max(known, mirror.ServingEpoch)
	}
	if !mirror.Following() {
		epochs.Assign(checkpoint.SkippedEpoch(max(known, epochs.Latest()), time.Now()), end)
	} else if err := w.skipServingEpoch(*mirror, known, dir); err != nil {
		return err
	}
	return vfs.WriteFileAtomic(w.fs, filepath.Join(dir, checkpoint.EpochsName), dir, epochs.Encode())
}

// writeTree writes files below root, and syncs root and the directories between.
func writeTree(fsys vfs.FS, root string, files []bucket.File) error {
	dirs := map[string]bool{".": true}
	for _, f := range files {
		for dir := filepath.Dir(f.Path); !dirs[dir]; dir = filepath.Dir(dir) {
			dirs[dir] = true
			if err := fsys.MkdirAll(filepath.Join(root, dir)); err != nil {
				return err
			}
		}
	}
	err := each(files, backupCopiers, func(f bucket.File) error { return writeFile(fsys, filepath.Join(root, f.Path), f.Content, f.Mode) })
	for dir := range dirs {
		err = errors.Join(err, fsys.SyncDir(filepath.Join(root, dir)))
	}
	return err
}
