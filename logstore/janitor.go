package logstore

import (
	"context"
	"errors"
	"fmt"
	"math"
	"path/filepath"
	"sync"

	"kaas/internal/base/contain"
	"kaas/internal/base/parallel"
	"kaas/internal/base/vfs"
	"kaas/logstore/checkpoint"
	"kaas/logstore/index"
	"kaas/logstore/janitor"
	"kaas/logstore/layout"
	"kaas/logstore/segment"
)

// newJanitor is what is done in the background, and when.
func newJanitor(s *Store) *janitor.Janitor[*Partition] {
	o := &s.options
	return janitor.New(s.segments, janitor.Chores[*Partition]{
		WriteOut: func(p *Partition) {
			if err := p.writeOut(); err != nil {
				s.logger.Warn("cannot write the indexes of a sealed segment; retrying at the next checkpoint", "topic", p.topic, "partition", p.id, "error", err)
			}
		},
		Each:      func(all []*Partition, work func(*Partition)) { s.chores(all, sealWithin, work) },
		MakeSpare: (*Partition).makeSpare,
		Remove:    s.segments.Reclaim.Remove,
		DiskFull:  s.diskFull,
		Reindexed: s.rewriteIndexes,
		LetGo:     s.letGo,
		ManyOpen:  s.manySealedOpen,
		Checkpoint: func() {
			if s.fence.Err() != nil {
				return
			}
			for _, d := range s.dirs {
				d.RenewLock()
			}
			s.checkpoint()
			s.giveBackAhead(false)
		},
		Retention:    s.applyRetention,
		CheckpointMs: o.CheckpointIntervalMs, FirstRetentionMs: o.InitialDelayMs, RetentionMs: o.RetentionCheckIntervalMs,
		UpMs: s.upMs,
	})
}

// diskFull frees at once what holds no records.
func (s *Store) diskFull() {
	s.giveBackAhead(true)
	s.segments.Reclaim.Hurry()
}

// giveBackAhead frees the space ahead of logs that do not grow, on a full disk that of all.
func (s *Store) giveBackAhead(full bool) {
	if s.segments.AheadBytes() == 0 {
		return
	}
	for _, p := range s.All() {
		p.volumeMu.Lock()
		p.mu.Lock()
		if p.failure.Load() == nil {
			if err := p.segments.Load().Active().GiveBackAhead(full); err != nil {
				s.logger.Warn("cannot free preallocated space", "topic", p.topic, "partition", p.id, "error", err)
			}
		}
		p.mu.Unlock()
		p.volumeMu.Unlock()
	}
}

// writeOut writes the index files and snapshots of sealed segments, durably. Calls take turns.
//
// Segments that are sealed meanwhile are left to the next call, which their roll asks for. Otherwise a partition that rolls as fast as
// the disk syncs would keep the janitor from retention and checkpoints.
func (p *Partition) writeOut() error {
	defer contain.Fatal()
	p.writeOutMu.Lock()
	defer p.writeOutMu.Unlock()
	return p.writeOutLocked()
}

// writeOutLocked is writeOut for callers that hold writeOutMu.
//
// +checklocks:p.writeOutMu
func (p *Partition) writeOutLocked() error {
	p.mu.Lock()
	txnMissing, left := p.txnMissing, len(p.pending)
	p.mu.Unlock()
	if txnMissing {
		if err := p.writeMissingAborted(); err != nil {
			return err
		}
	}
	for {
		p.mu.Lock()
		if left == 0 || len(p.pending) == 0 || p.failure.Load() != nil {
			p.store.segmentMemory.count(p)
			p.mu.Unlock()
			return p.removeReplacedSnapshots()
		}
		seal := p.pending[0]
		if seal.snapshotOffset > p.end.Durable() && p.config.Load().FlushMessages <= 1 || p.store.Shared() && seal.snapshotOffset > p.end.Synced() {
			// Recovery takes a snapshot as proof that the records before it were committed, a takeover that they are in the files.
			p.mu.Unlock()
			p.syncFiles()
			continue
		}
		alive := seal.segment.Acquire()
		p.mu.Unlock()
		var err error
		if alive { // once the snapshot stands, no recovery makes these entries again
			if err = p.end.SyncSealed(seal.segment); err != nil {
				p.fail(err) // a second sync would succeed without having written them
			} else {
				err = seal.segment.WriteAbortedCopy() // nor would they be missed
			}
		}
		if err == nil && seal.snapshot != nil && p.store.Shared() {
			err = p.writeBeforeSnapshot(seal.segment, alive)
		}
		if err == nil && seal.snapshot != nil { // also when the segment is gone: it tells of what was in it
			err = vfs.WriteFileAtomic(p.choreFS(), layout.SegmentFile(p.path(), seal.snapshotOffset, layout.SnapshotSuffix), p.path(), seal.snapshot.Encode(&p.mu))
		}
		if alive {
			if err == nil {
				err = seal.segment.WriteSealed()
			}
			if err == nil {
				seal.segment.AbortedWritten()
			}
			p.namesMade(seal.segment)
			seal.segment.Release()
		}
		if err != nil {
			return err
		}
		p.mu.Lock()
		if len(p.pending) > 0 && p.pending[0].segment == seal.segment {
			p.pending[0] = pendingSeal{} // the array would keep the snapshot in memory
			p.pending, left = p.pending[1:], left-1
		}
		p.mu.Unlock()
	}
}

// checkpoint writes everything that lets the next recovery start late: index entries, epochs, then the recovery points.
func (s *Store) checkpoint() {
	for _, d := range s.dirs {
		d.commits.WriteBack()
	}
	s.snapshotTailsAbove(0)
	var mu sync.Mutex // guards dirty
	dirty := map[*logDir]bool{}
	s.chores(s.All(), s.checkpointWithin(), func(p *Partition) {
		gone := p.failIfDirectoryIsGone() // the inventory then needs its end offset
		_, changed, err := p.checkpointSynced()
		if err != nil {
			s.logger.Warn("partition left out of the checkpoint", "topic", p.topic, "partition", p.id, "error", err)
		}
		if gone || changed {
			mu.Lock()
			defer mu.Unlock()
			dirty[p.logDir()] = true
		}
	})
	for d := range dirty {
		if err := s.writeCheckpoints(d, nil); err != nil {
			s.logger.Warn("checkpoint not written; the next recovery reads more", "dir", d.path, "error", err)
		}
	}
}

// prepareCheckpoint makes the files durable that recovery trusts below the recovery point, and sets the point.
func (p *Partition) prepareCheckpoint() (point int64, changed bool, err error) {
	if p.end.Synced() < p.end.Durable() {
		p.syncFiles() // the journal lets the point stand where it was
	}
	return p.checkpointSynced()
}

// checkpointSynced is prepareCheckpoint for what is synced in the partition's own files already.
func (p *Partition) checkpointSynced() (point int64, changed bool, err error) {
	p.mu.Lock()
	same := p.end.Synced() == p.recoveryPoint.Load() && !p.epochs.Dirty && len(p.pending) == 0 && !p.txnMissing
	p.mu.Unlock()
	if same || p.failure.Load() != nil {
		return 0, false, nil
	}
	p.writeOutMu.Lock() // a recovery in place must not find index entries of the log as it was
	defer p.writeOutMu.Unlock()
	if point, changed, err = p.writeIndexesAndEpochs(); changed {
		p.recoveryPoint.Store(point)
	}
	return point, changed, err
}

// writeIndexesAndEpochs makes the indexes and the leader epochs durable, and returns the offset below which a recovery may trust
// the files. written is false if the partition has failed or is closed.
//
// +checklocks:p.writeOutMu
func (p *Partition) writeIndexesAndEpochs() (point int64, written bool, err error) {
	if err := p.writeOutLocked(); err != nil {
		return 0, false, err
	}
	p.mu.Lock()
	if p.failure.Load() != nil {
		p.mu.Unlock()
		return 0, false, nil
	}
	point = p.end.Synced()
	g := p.segments.Load().Active()
	if g.Rewrite() {
		g.WrittenOffsets, g.WrittenTimes = 0, 0
	}
	m := g.Writable() // after Rewrite: an index that was made anew is there before it says so
	fromOffsets, fromTimes := g.WrittenOffsets, g.WrittenTimes
	alive := g.Acquire()
	if len(p.pending) > 0 { // rolled since: what is not written out must not be trusted, nor its file's size
		point = min(point, max(p.pending[0].segment.BaseOffset, p.recoveryPoint.Load()))
	}
	p.mu.Unlock()
	if !alive {
		return 0, false, nil
	}
	defer g.Release()
	if m != nil {
		offsets, times := int(m.Offsets.Len()), int(m.Times.Len())
		if offsets > fromOffsets || times > fromTimes {
			err := g.WriteIndexes(m, fromOffsets, fromTimes)
			p.namesMade(g)
			if err != nil {
				return 0, false, err
			}
			p.mu.Lock()
			g.WrittenOffsets, g.WrittenTimes = offsets, times
			p.mu.Unlock()
		}
	}
	if err := p.writeEpochs(); err != nil {
		return 0, false, err
	}
	if err := p.syncNames(); err != nil {
		return 0, false, err
	}
	return point, true, nil
}

// writeEpochs replaces the file of the leader epochs if they have changed.
//
// +checklocks:p.writeOutMu
func (p *Partition) writeEpochs() error {
	p.mu.Lock()
	if !p.epochs.Dirty {
		p.mu.Unlock()
		return nil
	}
	epochs := p.epochs.Encode()
	p.epochs.Dirty = false
	p.mu.Unlock()
	err := vfs.WriteFileAtomic(p.choreFS(), filepath.Join(p.path(), checkpoint.EpochsName), p.path(), epochs)
	if err != nil {
		p.mu.Lock()
		p.epochs.Dirty = true
		p.mu.Unlock()
	}
	return err
}

// namesMade notes whether the directory has to be synced because g made index files.
//
// +checklocks:p.writeOutMu
func (p *Partition) namesMade(g *segment.Segment) {
	if g.MadeNames() {
		p.namesUnsynced = true
	}
}

// syncNames makes the names of index files durable: a recovery point that was beyond them, or a clean mark, would have the next start
// miss them, and read the segments whole.
//
// +checklocks:p.writeOutMu
func (p *Partition) syncNames() error {
	if !p.namesUnsynced {
		return nil
	}
	if err := p.choreFS().SyncDir(p.path()); err != nil {
		return err
	}
	p.namesUnsynced = false
	return nil
}

// writeCheckpoints replaces a directory's recovery point and log start files. starts overrides log start offsets that are
// to become durable before they become visible; a partition in it that lies elsewhere is about to be moved here.
func (s *Store) writeCheckpoints(d *logDir, starts map[*Partition]int64) error {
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
	var here []*Partition
	for _, p := range all {
		if _, arriving := starts[p]; p.logDir() != d && !arriving {
			continue
		}
		here = append(here, p)
		if point := p.recoveryPoint.Load(); point > 0 {
			points.Add(p.topic, p.id, point)
		}
		if start := p.startToRecord(max(p.logStart.Load(), starts[p])); start > 0 {
			logStarts.Add(p.topic, p.id, start)
		}
		if to := p.cleanedTo.Load(); to >= 0 {
			cleaned.Add(p.topic, p.id, to)
		}
	}
	if err := s.writeCheckpointFiles(d, &points, &logStarts, &cleaned, here); vfs.IsFull(err) {
		return errors.Join(err, s.enlistLogStarts(d, here))
	} else if err != nil {
		return err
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
	s.compactor.cancel()
	s.healer.Stop()
	s.mover.stop()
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
			p.mu.Lock()
			if p.end.Offset() > p.end.Durable() {
				s.committer.Enqueue(&p.commits.Task)
			}
			p.mu.Unlock()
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
		p.close()
	}
	s.segments.StopAhead() // nobody appends any more
	s.janitor.Doomed.Release(math.MaxInt64)
	s.segments.Bury()
	s.segments.Reclaim.Flush(ctx) // last, and no failure if it takes too long: the next start removes the rest
	return errors.Join(append(errs, s.unlock())...)
}

// stopWorkers waits for the background work that Close has told to end, and ends the rest.
func (s *Store) stopWorkers() {
	for _, d := range s.dirs {
		d.commits.Hurry()
	}
	s.compactor.wait()
	s.healer.Wait()
	s.mover.work.Wait()
	s.probes.Wait()
	s.evictions.stop()
	s.stopShared()
	s.janitor.Stop()
}

// endJournals writes back what the journals hold and removes them, unless the stop has taken too long: then the directories are
// unlocked already. Nothing is committed any more.
func (s *Store) endJournals(ctx context.Context, all []*Partition) error {
	whole := map[*logDir]bool{}
	for _, d := range s.dirs {
		d.commits.WriteBack()
		whole[d] = true
	}
	for _, p := range all {
		if p.end.Synced() < p.end.Durable() {
			p.syncFiles()
		}
		if p.end.Synced() < p.end.Durable() {
			whole[p.logDir()] = false // it failed, and its records stand in the journal only
		}
	}
	var errs []error
	for _, d := range s.dirs {
		errs = append(errs, d.commits.Stop(whole[d] && ctx.Err() == nil))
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
		err := p.finish(func(numbers ...int64) {
			mu.Lock()
			defer mu.Unlock()
			ends[p.logDir()].Add(p.topic, p.id, numbers...)
		})
		if err != nil {
			mu.Lock()
			errs = append(errs, p.wrap(err))
			mu.Unlock()
		}
	}
	workers := parallel.NewGroup(s.options.FlushWorkers)
	for _, p := range all {
		if ctx.Err() != nil {
			break
		}
		if p.failure.Load() == nil { // else recovered at the next start: it has no line
			workers.Go(func() { finish(p) })
		}
	}
	workers.Wait()
	if err := ctx.Err(); err != nil {
		errs = append(errs, err)
	}
	return ends, errs
}

// finish writes what the partition needs for a start that reads nothing of the log.
func (p *Partition) finish(add func(numbers ...int64)) error {
	err := p.writeOut() // before the snapshot: the next recovery begins behind it
	if err == nil {
		err = p.noteLogStart(p.logStart.Load())
	}
	if err == nil && p.store.Shared() {
		err = p.writeTailSnapshot()
	}
	if err != nil {
		return err
	}
	p.mu.Lock()
	g := p.segments.Load().Active()
	end := p.end.Position()
	snapshot := []byte(nil)
	if p.producers.Changed {
		snapshot = p.producers.Encode()
	}
	if m := g.Writable(); m != nil && g.MaxTimestampMs > segment.UnknownTimestamp {
		index.AppendTime(m, g.MaxTimestampMs, g.MaxTimestampAt, g.BaseOffset)
	}
	p.mu.Unlock()
	if p.end.Durable() < end.Offset {
		return fmt.Errorf("%w: offsets from %d on are not durable", ErrStorage, p.end.Durable())
	}
	if p.end.Synced() < end.Offset {
		return errNotInFiles
	}
	if snapshot != nil {
		if err := writeLastSnapshot(p, g, end.Offset, snapshot); err != nil {
			return err
		}
		p.mu.Lock()
		p.producers.SnapshotTaken(end.Offset)
		p.mu.Unlock()
	}
	if _, _, err := p.prepareCheckpoint(); err != nil {
		return err
	}
	p.writeOutMu.Lock()
	defer p.writeOutMu.Unlock()
	if m := g.Writable(); m != nil && (int(m.Offsets.Len()) > g.WrittenOffsets || int(m.Times.Len()) > g.WrittenTimes) {
		if err := g.WriteIndexes(m, g.WrittenOffsets, g.WrittenTimes); err != nil {
			return err
		}
		p.namesMade(g)
	}
	if err := errors.Join(g.SyncEnd(true), p.syncNames()); err != nil {
		return err
	}
	p.mu.Lock()
	known, epoch := min(int64(p.producers.Len()), 1), p.epochs.Latest()
	p.mu.Unlock()
	add(append(append([]int64{end.Offset, g.BaseOffset, g.SizeBytes.Load(), known}, g.Sums().Numbers()...), int64(epoch))...)
	return nil
}

// writeLastSnapshot takes writeOutMu, because a release can meet a recall of the same files.
func writeLastSnapshot(p *Partition, active *segment.Segment, offset int64, snapshot []byte) error {
	p.writeOutMu.Lock()
	defer p.writeOutMu.Unlock()
	if active.HasTxnIndex { // the next recovery begins behind the snapshot
		if err := active.WriteAbortedCopy(); err != nil {
			return err
		}
	}
	name := layout.SegmentFile(p.path(), offset, layout.SnapshotSuffix)
	return vfs.WriteFileAtomic(p.store.fs, name, p.path(), snapshot)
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
	if err := ends.Write(s.fs, d.path, layout.EndStateName); err != nil {
		return err
	}
	return vfs.WriteFileAtomic(s.fs, filepath.Join(d.path, layout.CleanShutdownName), d.path, []byte(`{"version":0,"brokerEpoch":-1}`))
}
