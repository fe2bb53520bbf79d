package logstore

import (
	"context"
	"errors"
	"fmt"
	"math"
	"path/filepath"
	"sync"

	"kaas/internal/parallel"
	"kaas/internal/vfs"
	"kaas/logstore/checkpoint"
	"kaas/logstore/layout"
	"kaas/logstore/partition"
)

// Close flushes, writes checkpoints and snapshots and marks the shutdown as clean. When something fails the mark is not
// written and the next start recovers. After Abandon or a failed check of the fence it writes nothing.
func (s *Store) Close(ctx context.Context) error {
	s.mu.Lock()
	if s.closed {
		s.mu.Unlock()
		return nil
	}
	s.closed = true
	s.mu.Unlock()
	s.compactor.Stop()
	s.retrier.Stop()
	s.mover.Stop()
	s.probes.Stop()
	if s.fence.Err() != nil {
		return s.closeFenced(ctx)
	}
	all := s.All()
	stopped := make(chan struct{})
	var journals error // set before stopped is closed
	go func() {        // it waits for the disk, which may be stalled
		defer close(stopped)
		s.stopWorkers()
		s.giveBackAhead(true) // before the last sync of each file
		for _, p := range all {
			if p.LogEndOffset() > p.DurableOffset() {
				p.RequestCommit()
			}
		}
		s.committer.Close()
		journals = s.endJournals(ctx, all)
	}()
	select {
	case <-stopped:
	case <-ctx.Done():
		return fmt.Errorf("logstore: the disk did not answer in time, the next start runs recovery: %w", errors.Join(ctx.Err(), s.unlock()))
	}
	ends, errs := s.finishAll(ctx, all)
	if journals != nil {
		errs = append(errs, journals)
	}
	errs = s.markStopped(ctx, ends, errs)
	for _, p := range all {
		p.Close()
	}
	s.segments.StopAhead() // nobody appends any more
	s.segments.Deletions.ReleaseDue(math.MaxInt64)
	s.segments.Cache.RemoveObsolete()
	s.segments.Reclaim.Flush(ctx) // last, and no failure if it takes too long: the next start removes the rest
	return errors.Join(append(errs, s.unlock())...)
}

// stopWorkers waits for the background work that Close has told to end, and ends the rest.
func (s *Store) stopWorkers() {
	for _, d := range s.dirs {
		d.Commits.Hurry()
	}
	s.compactor.Wait()
	s.retrier.Wait()
	s.mover.Wait()
	s.probes.Wait()
	s.evictions.Stop()
	s.stopShared()
	s.janitor.Stop()
}

// endJournals writes back what the journals hold and removes them, unless the stop has taken too long: then the directories are
// unlocked already. Nothing is committed any more.
func (s *Store) endJournals(ctx context.Context, all []*Partition) error {
	whole := map[*logDir]bool{}
	for _, d := range s.dirs {
		d.Commits.WriteBack()
		whole[d] = true
	}
	for _, p := range all {
		if p.Synced() < p.DurableOffset() {
			p.Files().Sync()
		}
		if p.Synced() < p.DurableOffset() {
			whole[p.logDir()] = false // it failed, and its records stand in the journal only
		}
	}
	var errs []error
	for _, d := range s.dirs {
		errs = append(errs, d.Commits.Stop(whole[d] && ctx.Err() == nil))
	}
	return errors.Join(errs...)
}

// finishAll writes what the next start needs of each partition, several at a time: most of it is waiting for the disk.
func (s *Store) finishAll(ctx context.Context, all []*Partition) (ends map[*logDir]*checkpoint.Offsets, errs []error) {
	ends = map[*logDir]*checkpoint.Offsets{}
	for _, d := range s.dirs {
		ends[d] = new(checkpoint.Offsets)
	}
	var mu sync.Mutex // guards ends and errs
	finish := func(p *Partition) {
		line, err := partition.FinalCheckpoint(&p.Log)
		mu.Lock()
		defer mu.Unlock()
		if err != nil {
			errs = append(errs, p.Wrap(err))
			return
		}
		ends[p.logDir()].Add(p.Topic, p.ID, line...)
	}
	workers := parallel.NewGroup(s.options.FlushWorkers)
	for _, p := range all {
		if ctx.Err() != nil {
			break
		}
		if p.Err() == nil { // else recovered at the next start: it has no line
			workers.Go(func() { finish(p) })
		}
	}
	workers.Wait()
	if err := ctx.Err(); err != nil {
		errs = append(errs, err)
	}
	return ends, errs
}

// markStopped marks the log directories as clean unless something has failed. It then writes the checkpoints all the same: the
// journals are gone, and the inventory is what remains of the offsets of a partition whose directory was removed.
func (s *Store) markStopped(ctx context.Context, ends map[*logDir]*checkpoint.Offsets, errs []error) []error {
	for _, d := range s.dirs {
		var err error
		if len(errs) == 0 {
			err = s.markClean(d, ends[d])
		} else if ctx.Err() == nil {
			err = s.writeCheckpoints(d, nil)
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", d.path, err))
		}
	}
	return errs
}

func (s *Store) markClean(d *logDir, ends *checkpoint.Offsets) error {
	if err := s.writeCheckpoints(d, nil); err != nil {
		return err
	}
	if err := d.ClearEarlyAcks(); err != nil {
		return err
	}
	if err := ends.Write(s.fs, d.path, layout.EndStateName); err != nil {
		return err
	}
	return vfs.WriteFileAtomic(s.fs, filepath.Join(d.path, layout.CleanShutdownName), d.path, []byte(`{"version":0,"brokerEpoch":-1}`))
}
