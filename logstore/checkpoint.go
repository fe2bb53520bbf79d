package logstore

import (
	"errors"
	"sync"

	"kaas/internal/contain"
	"kaas/internal/vfs"
	"kaas/logstore/checkpoint"
	"kaas/logstore/layout"
	"kaas/logstore/partition"
)

// checkpoint writes everything that lets the next recovery start late: index entries, epochs, then the recovery points.
func (s *Store) checkpoint() {
	for _, d := range s.dirs {
		d.Commits.WriteBack()
	}
	s.writeInnerSnapshots(0)
	var mu sync.Mutex // guards dirty
	dirty := map[*logDir]bool{}
	paced(s.logs(), s.checkpointWithin(), func(l *partition.Log) {
		gone := failIfDirectoryIsGone(l) // the inventory then needs its end offset
		changed, err := partition.AdvanceRecoveryPoint(l)
		if err != nil {
			l.Logger().Warn("partition left out of the checkpoint", "error", err)
		}
		if gone || changed {
			mu.Lock()
			defer mu.Unlock()
			dirty[s.logDirs[l.Dir()]] = true
		}
	})
	for d := range dirty {
		if err := s.writeCheckpoints(d, nil); err != nil {
			s.logger.Warn("checkpoint not written; the next recovery reads more", "dir", d.path, "error", err)
		}
	}
}

// writeCheckpoints replaces a directory's recovery point and log start files. starts overrides log start offsets that are
// to become durable before they become visible; a partition in it that lies elsewhere is about to be moved here.
func (s *Store) writeCheckpoints(d *logDir, starts map[*partition.Log]int64) error {
	defer contain.Fatal()
	d.checkpointMu.Lock()
	defer d.checkpointMu.Unlock()
	s.mu.Lock()
	var stale []checkpoint.Key
	for key := range d.stale {
		stale = append(stale, key)
	}
	var points, logStarts, cleaned checkpoint.Offsets
	for key, b := range s.broken { // without its recovery point the next start would cut what was synced
		if b.dir != d {
			continue
		}
		carryOver(&points, b.st.RecoveryPoints, key)
		carryOver(&logStarts, b.st.LogStarts, key)
		carryOver(&cleaned, b.st.CleanedTo, key)
	}
	all := s.All() // with mu, so that no partition is both broken and served
	s.mu.Unlock()
	if len(stale) > 0 {
		if err := s.dropSummaries(d); err != nil {
			return err
		}
	}
	var here []*Partition
	var recorded []int64
	for _, p := range all {
		if _, arriving := starts[&p.Log]; p.logDir() != d && !arriving {
			continue
		}
		here = append(here, p)
		point := p.Progress.RecoveryPoint.Load()
		recorded = append(recorded, point)
		if point > 0 {
			points.Add(p.Topic, p.ID, point)
		}
		if start := p.Progress.StartToRecord(max(p.LogStartOffset(), starts[&p.Log])); start > 0 {
			logStarts.Add(p.Topic, p.ID, start)
		}
		if to := p.Progress.CleanedTo.Load(); to >= 0 {
			cleaned.Add(p.Topic, p.ID, to)
		}
	}
	if err := s.writeCheckpointFiles(d, &points, &logStarts, &cleaned, here); vfs.IsFull(err) {
		return errors.Join(err, s.enlistLogStarts(d, here))
	} else if err != nil {
		return err
	}
	for i, p := range here {
		p.Progress.RecordedPoint.Store(recorded[i])
	}
	s.mu.Lock()
	for _, key := range stale {
		delete(d.stale, key)
	}
	s.mu.Unlock()
	return nil
}

func carryOver(into *checkpoint.Offsets, from map[checkpoint.Key][]int64, key checkpoint.Key) {
	if numbers := from[key]; numbers != nil {
		into.Add(key.Topic, key.Partition, numbers...)
	}
}

// writeCheckpointFiles does the I/O of writeCheckpoints. Caller: checkpointMu.
//
// +checklocks:d.checkpointMu
func (s *Store) writeCheckpointFiles(d *logDir, points, logStarts, cleaned *checkpoint.Offsets, here []*Partition) error {
	if cleaned.Len() > 0 || d.hasCleanedTo {
		if err := cleaned.Write(s.fs, d.path, layout.CleanedToName); err != nil {
			return err
		}
		d.hasCleanedTo = true
	}
	if err := points.Write(s.fs, d.path, layout.RecoveryPointName); err != nil {
		return err
	}
	if err := logStarts.Write(s.fs, d.path, layout.LogStartName); err != nil {
		return err
	}
	return s.writeInventory(d, here)
}
