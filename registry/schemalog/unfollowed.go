package schemalog

import (
	"context"
	"errors"
	"path/filepath"
	"strings"

	"kaas/codec/batch"
	"kaas/coord/shardlog"
	"kaas/internal/limits"
	"kaas/internal/vfs"
	"kaas/logstore"
	"kaas/logstore/layout"
	"kaas/logstore/logfile"
	"kaas/meta"
	"kaas/registry/schemaids"
	"kaas/registry/state"
)

// This file saves the ids of a topic that no Log follows, because the registry is off or the topic is
// in the trash. Only such a topic can be destroyed.

// MarkLog raises the marks for the ids in an open partition.
func MarkLog(ids *schemaids.Dir, log *logstore.Partition) error {
	found := schemaids.Marks{}
	_, err := shardlog.New(log).Replay(context.Background(), func(view batch.View) error {
		addBatch(found, view)
		return nil
	})
	return errors.Join(err, (&marks{dir: ids}).raise(found))
}

// MarkFiles raises the marks for the ids in the log directories, also in a topic that was set aside.
// Other brokers may change the files meanwhile.
func MarkFiles(ids *schemaids.Dir, volume vfs.Volume, logDirs []string) error {
	found, name := schemaids.Marks{}, layout.PartitionDir(meta.SchemasTopic, 0)
	var errs []error
	for _, logDir := range logDirs {
		entries, err := volume.List(logDir)
		errs = append(errs, err)
		for _, e := range entries {
			if e.Name == name || strings.HasPrefix(e.Name, name+".") && e.Dir && !isPartition(e.Name) {
				errs = append(errs, addPartition(found, volume, filepath.Join(logDir, e.Name)))
			}
		}
	}
	return errors.Join(append(errs, (&marks{dir: ids}).raise(found))...)
}

func isPartition(name string) bool {
	_, _, ok := layout.ParsePartitionDir(name)
	return ok
}

func addPartition(to schemaids.Marks, volume vfs.Volume, dir string) error {
	entries, err := volume.List(dir)
	errs := []error{err}
	for _, e := range entries {
		base, suffix, _ := layout.ParseSegmentFile(e.Name)
		if strings.TrimSuffix(suffix, layout.SwapSuffix) != layout.LogSuffix {
			continue
		}
		if err := addSegment(to, volume.FS, filepath.Join(dir, e.Name), base); !vfs.IsAbsent(err) {
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}

func addSegment(to schemaids.Marks, fsys vfs.FS, name string, baseOffset int64) error {
	f, err := fsys.OpenFile(name, vfs.ReadOnly)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }() // only read from
	sizeBytes, err := f.Size()
	if err != nil {
		return err
	}
	var w logfile.Walker
	source := logfile.Segment{File: f, SizeBytes: sizeBytes, BaseOffset: baseOffset, NextOffset: -1}
	_, err = w.Walk(source, func(b logfile.Batch) { addBatch(to, w.Bytes(b)) }, func(logfile.Damage) {})
	return err
}

// addBatch passes over what cannot be read, since the topic may hold anything.
func addBatch(to schemaids.Marks, view batch.View) {
	if view.IsControl() || !view.VerifyCRC() {
		return
	}
	records := view.Stream(batch.Bounds{MaxBytes: limits.CoordLoadBatchBytes})
	defer records.Close()
	for records.Next() {
		r := records.Record()
		add(to, state.Record{Key: r.Key, Value: r.Value}.GivenID())
	}
}
