package logstore

import (
	"errors"
	"io/fs"
	"path/filepath"
	"time"

	"kaas/internal/base/vfs"
	"kaas/logstore/checkpoint"
	"kaas/logstore/layout"
)

// A client of CephFS keeps its capabilities on a partition after it has handed it over. The next
// holder's first change to the directory or to one of its files waits until that client returns
// them. If its node has died meanwhile, perhaps days later, that takes until its eviction.
//
// So the new holder makes those first changes soon, while the other node is most likely alive. It
// opens the files to which it will append, and replaces by a copy those that it will replace or
// remove. Segments are too large for that, so their deletion can still wait.

const (
	// recallDelayMs is more than the 5 s for which ceph-fuse asks for capabilities on a closed
	// file. The MDS would grant them again in that time.
	recallDelayMs = 7_000
	// recallInterval is how often the store looks for recalls that are due.
	recallInterval = 2 * time.Second
	// recallCopyBytes bounds the size of a file that is copied.
	recallCopyBytes = 4 << 20
)

// planRecall is called for a partition that another store has released.
func planRecall(p *Partition) {
	if p.logDir().onCephFS && p.tail != nil {
		p.tail.recallAtMs.Store(p.store.upMs() + recallDelayMs)
	}
}

// recallDue attempts each recall once, since a partition works without it.
func recallDue(s *Store, upMs int64) {
	began, done := time.Now(), 0
	for _, p := range s.All() {
		if at := p.tail.recallAtMs.Load(); at == 0 || upMs < at || s.shared.stopping() {
			continue
		}
		p.tail.recallAtMs.Store(0)
		if err := recall(p); err == nil {
			done++
		} else if s.fence.Err() == nil {
			s.shared.warnings.Warn(s.logger, "cannot recall a moved partition; "+
				"it may pause if its previous leader's node dies",
				"topic", p.topic, "partition", p.id, "error", err)
		}
	}
	if done == 0 {
		return
	}
	left := 0
	for _, p := range s.All() {
		if p.tail.recallAtMs.Load() != 0 {
			left++
		}
	}
	s.logger.Info("recalled moved partitions from their previous nodes",
		"left", left, "partitions", done, "tookMs", time.Since(began).Milliseconds())
}

// recall changes no content.
func recall(p *Partition) error {
	var entries []vfs.Entry
	err := whileUnchanged(p, func(int64) (err error) {
		entries, err = p.store.fs.List(p.path())
		return err
	})
	// The locks are taken for each file, so that a further move need not wait for all.
	for _, e := range entries {
		stepErr := whileUnchanged(p, func(activeBase int64) error {
			return recallFile(p.store.fs, filepath.Join(p.path(), e.Name), activeBase)
		})
		if !errors.Is(stepErr, fs.ErrNotExist) { // a newer snapshot may have replaced it
			err = errors.Join(err, stepErr)
		}
	}
	return err
}

// whileUnchanged keeps out all other writers of the files that recallFile copies. It does not call
// work if the partition has failed or is closed.
func whileUnchanged(p *Partition, work func(activeBase int64) error) error {
	p.headMu.Lock()
	defer p.headMu.Unlock()
	p.writeOutMu.Lock()
	defer p.writeOutMu.Unlock()
	active := p.active.Load()
	if active == nil || p.failure.Load() != nil {
		return nil
	}
	return work(active.BaseOffset)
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
