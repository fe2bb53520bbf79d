package logstore

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync/atomic"

	"kaas/internal/parallel"
	"kaas/internal/vfs"
	"kaas/logstore/checkpoint"
	"kaas/logstore/commit"
	"kaas/logstore/journal"
	"kaas/logstore/recovery"
	"kaas/logstore/reopen"
	"kaas/logstore/volume"
)

// recoverDir opens every partition of a log directory, several at a time.
func (s *Store) recoverDir(ctx context.Context, d *logDir) (count int, err error) {
	st, err := d.ReadState()
	if err != nil {
		return 0, err
	}
	d.checkpointMu.Lock()
	d.hasCleanedTo = len(st.CleanedTo) > 0
	d.checkpointMu.Unlock()
	tasks, deleted, err := d.List(&s.strays)
	if err != nil {
		return 0, err
	}
	if len(tasks) > 0 { // "rm -r *" empties a directory and leaves the lock file
		if err := s.checkJournalFiles(d, st.Journal); err != nil {
			return 0, err
		}
	}
	if err := s.checkJournalDamage(d, st.Journal, tasks); err != nil {
		return 0, err
	}
	if err := d.RecoverEarlyAcks(tasks, st.Clean); err != nil {
		if st.Journal != nil {
			err = errors.Join(err, st.Journal.Close())
		}
		return 0, err
	}
	for _, path := range deleted {
		s.janitor.Remove(path)
	}
	d.NoteArrivals(&st, tasks)
	present := map[checkpoint.Key]bool{}
	for _, t := range tasks {
		present[t.Key] = true
	}
	for _, m := range []map[checkpoint.Key][]int64{st.RecoveryPoints, st.LogStarts, st.CleanedTo} {
		for key := range m {
			if !present[key] {
				d.stale[key] = true
			}
		}
	}
	// A full volume may also have kept a deletion out of the list. It must open, to free that space.
	missingErr := s.noteMissing(d, &st, present)
	if missingErr != nil && !vfs.IsFull(missingErr) {
		return 0, errors.Join(missingErr, st.Journal.Close())
	}
	progress := logStartProgress(s.logger, d.path, len(tasks))
	defer progress.stop()
	st.JournalStays = s.mayResume(d, st.Journal)
	if st.JournalStays {
		s.readSummaries(d, &st, present)
	}
	var obstacle error // to going on with the journal
	var irregular atomic.Bool
	workers := parallel.NewGroup(s.options.NumRecoveryThreadsPerDataDir)
	if st.JournalStays {
		workers.Go(func() { obstacle = st.Journal.ConfirmEnd() })
	}
	for _, t := range tasks {
		if ctx.Err() != nil {
			break
		}
		workers.Go(func() {
			if !s.openPartition(d, t.Key, t.Path, &st) {
				irregular.Store(true)
			}
			progress.opened.Add(1)
		})
	}
	workers.Wait()
	if err := ctx.Err(); err != nil {
		if st.Journal != nil {
			err = errors.Join(err, st.Journal.Close())
		}
		return len(tasks), err
	}
	if st.JournalStays {
		st.JournalStays, st.Summaries = false, nil // for the partitions that are tried again later
		if obstacle == nil && (irregular.Load() || missingErr != nil) {
			obstacle = errIrregular
		}
		if s.resumeJournal(d, st.Journal, obstacle) {
			return len(tasks), nil
		}
	}
	if missingErr != nil {
		s.logger.Error("the commit journal is kept for a missing partition, and not used meanwhile; "+
			"free some space and restart", "dir", d.path, "error", missingErr)
		d.Commits.Keep(st.Journal)
		return len(tasks), nil
	}
	return len(tasks), s.settleJournal(d, &st)
}

// abandon goes on without a log directory that failed in the middle of its recovery, if that is possible. Called during Open.
func (s *Store) abandon(d *logDir, reason error) error {
	if errors.Is(reason, journal.ErrLost) { // the advice for a failed disk would give up the whole directory
		return reason
	}
	if err := s.known.Fail(d.Dir, reason); err != nil {
		return err
	}
	s.dirs = slices.DeleteFunc(s.dirs, func(x *logDir) bool { return x == d })
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, p := range s.All() {
		if p.logDir() == d {
			s.publish(p.Key(), nil)
			p.Close()
		}
	}
	maps.DeleteFunc(s.broken, func(_ checkpoint.Key, b *brokenDir) bool { return b.dir == d })
	return nil
}

// settleJournal lets go of a journal of which everything was applied and synced. What belongs to a partition that could not be
// recovered is kept for its next try. If logs had no space for their entries, the journal stays until they do.
func (s *Store) settleJournal(d *logDir, st *volume.State) error {
	c := st.Journal
	if c == nil {
		return d.UnmarkJournal()
	}
	log := s.logger.With("dir", d.path, "blocks", c.Blocks, "torn", c.Torn)
	if c.Gap {
		log.Error("blocks of the commit journal are missing: the disk lost what it had synced")
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for key, b := range s.broken {
		if b.dir != d || b.st.Journal == nil || !c.Has(key.Topic, key.Partition) {
			continue
		}
		if err := c.Extract(key.Topic, key.Partition, b.path, rand.Uint64()|1); err != nil {
			log.Error("the commit journal is kept for a partition that can't be recovered, and not used meanwhile", "topic", key.Topic, "partition", key.Partition, "error", err)
			d.Commits.Keep(c)
			return nil
		}
		kept := *b.st // its directory has what the journal had
		kept.Journal = nil
		b.st = &kept
	}
	if logs := s.waitingForSpace(d); len(logs) > 0 {
		log.Warn("the volume is full: some records stay in memory and in the commit journal until it has space",
			"partitions", len(logs))
		d.Commits.KeepUntilSynced(c, logs)
		return nil
	}
	if c.Blocks > 0 {
		log.Info("commit journal applied")
	}
	return c.Remove()
}

// waitingForSpace returns the logs of d whose recovery has left records in the journal.
func (s *Store) waitingForSpace(d *logDir) (logs []commit.Log) {
	for _, p := range s.All() {
		if p.logDir() == d && p.Synced() < p.DurableOffset() {
			logs = append(logs, p.Commits().Log())
		}
	}
	return logs
}

// openPartition recovers one directory and puts it in the map; a failure takes only this partition down.
// intact says that its files now have all records that it ever acknowledged.
func (s *Store) openPartition(d *logDir, key checkpoint.Key, path string, st *volume.State) (intact bool) {
	p := s.newPartition(d, key, path)
	found, stats, err := d.opener.Open(&p.Log, recovery.AtStart, st.Known(key, d.UsedByKafka))
	if err == nil && stats.Losses > 0 {
		p.enlist() // so that missing first segments are reported once
	}
	if err == nil {
		reopen.WriteLargeSnapshots(&p.Log, stats)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	was := s.broken[key]
	delete(s.broken, key)
	if other := s.Get(key.Topic, key.Partition); err == nil && other != nil {
		err = fmt.Errorf("the partition is in %s, too, and is served from neither: move one of them away", other.Path())
		p.Close()
		if found.Unwritten == nil && found.Replayed == nil {
			recovered := *st
			recovered.Journal = nil // what it had is in the files
			st = &recovered
		}
	}
	if err != nil {
		s.broken[key] = &brokenDir{fmt.Errorf("%s: %w", path, err), d, path, st}
		if was == nil || was.err.Error() != s.broken[key].err.Error() { // it is tried again and again
			s.logger.Error("partition not opened", "dir", path, "error", err)
		}
		return false
	}
	s.publish(key, p)
	return stats.Losses == 0 && stats.SetAsideBytes == 0 && found.Unwritten == nil
}
