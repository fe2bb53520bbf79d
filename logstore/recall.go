package logstore

import (
	"errors"
	"io/fs"
	"path/filepath"
	"time"

	"kaas/internal/vfs"
	"kaas/logstore/checkpoint"
	"kaas/logstore/layout"
	"kaas/logstore/partition"
)

// This file recalls the files of the partitions that another broker has released on CephFS.

const (
	// recallDelayMs is more than the 5 s for which ceph-fuse asks for capabilities on a closed
	// file. The MDS would grant them again in that time.
	recallDelayMs = 7_000
	// recallInterval is how often the store looks for recalls that are due.
	recallInterval = 2 * time.Second
)

// recallDue attempts each recall once, since a partition works without it.
func recallDue(s *Store, upMs int64) {
	began, done := time.Now(), 0
	for _, p := range s.All() {
		if at := p.recallAtMs.Load(); at == 0 || upMs < at || s.shared.stopping() {
			continue
		}
		p.recallAtMs.Store(0)
		if err := recallFiles(&p.Log); err == nil {
			done++
		} else if s.fence.Err() == nil {
			s.shared.warnings.Warn(s.logger, "cannot recall a moved partition; "+
				"it may pause if its previous leader's node dies",
				"topic", p.Topic, "partition", p.ID, "error", err)
		}
	}
	if done == 0 {
		return
	}
	left := 0
	for _, p := range s.All() {
		if p.recallAtMs.Load() != 0 {
			left++
		}
	}
	s.logger.Info("recalled moved partitions from their previous nodes",
		"left", left, "partitions", done, "tookMs", time.Since(began).Milliseconds())
}

// recallCopyBytes bounds the size of a file that recallFile copies.
const recallCopyBytes = 4 << 20

// recallFiles takes the files of a log back from the CephFS client of its previous holder. It changes no
// content.
//
// That client keeps its capabilities on a partition after it has handed it over. The next holder's
// first change to the directory or to one of its files waits until it returns them. If its node has
// died meanwhile, perhaps days later, that takes until its eviction.
//
// So the new holder makes those first changes soon, while the other node is most likely alive. It
// opens the files to which it will append, and replaces by a copy those that it will replace or
// remove. Segments are too large for that, so their deletion can still wait.
func recallFiles(l *partition.Log) error {
	var entries []vfs.Entry
	err := withFilesLocked(l, func(int64) (err error) {
		entries, err = l.Env.FS.List(l.Path())
		return err
	})
	// The locks are taken for each file, so that a further move need not wait for all.
	for _, e := range entries {
		fileErr := withFilesLocked(l, func(activeBase int64) error {
			return recallFile(l.Env.FS, filepath.Join(l.Path(), e.Name), activeBase)
		})
		if !errors.Is(fileErr, fs.ErrNotExist) { // a newer snapshot may have replaced it
			err = errors.Join(err, fileErr)
		}
	}
	return err
}

// withFilesLocked keeps out all other writers of the files that recallFile copies. It does not call
// work if the log is offline or closed.
func withFilesLocked(l *partition.Log, work func(activeBase int64) error) error {
	x := l.BeginExclusive()
	defer x.End()
	list := l.Segments() // before Err, so that it is not empty
	if l.Err() != nil {
		return nil
	}
	return work(list.Active().BaseOffset)
}

func recallFile(fsys vfs.FS, path string, activeBase int64) error {
	name := filepath.Base(path)
	switch name {
	case layout.HandoverName, layout.LogStartName, checkpoint.EpochsName:
		return replaceByCopy(fsys, path)
	}
	base, suffix, ok := layout.ParseSegmentFile(name)
	if !ok || base < activeBase {
		return nil
	}
	switch suffix {
	case layout.LogSuffix, layout.TxnIndexSuffix:
		return openForWriting(fsys, path)
	case layout.IndexSuffix, layout.TimeIndexSuffix, layout.SnapshotSuffix, layout.TxnCopySuffix:
		return replaceByCopy(fsys, path)
	}
	return nil
}

func openForWriting(fsys vfs.FS, name string) error {
	file, err := fsys.OpenFile(name, 0)
	if err != nil {
		return err
	}
	return file.Close()
}

func replaceByCopy(fsys vfs.FS, name string) error {
	entry, err := fsys.Stat(name)
	if err != nil || entry.SizeBytes > recallCopyBytes {
		return err
	}
	content, err := vfs.ReadFile(fsys, name, recallCopyBytes)
	if err != nil {
		return err
	}
	return vfs.WriteFileAtomic(fsys, name, filepath.Dir(name), content)
}
