package logstore

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"kaas/internal/contain"
	"kaas/internal/parallel"
	"kaas/logstore/checkpoint"
	"kaas/logstore/layout"
)

// deletionBatch is how many partitions share the syncs of their deletion.
const deletionBatch = 256

// Delete closes the partition, renames its directory to <topic>-<partition>.<hex>-delete in one step and removes it later.
func (s *Store) Delete(topic string, partition int32) error {
	key := checkpoint.Key{Topic: topic, Partition: partition}
	return s.DeleteAll([]checkpoint.Key{key})[key]
}

// DeleteAll is Delete for many partitions, with few syncs. It returns the errors of those that failed.
func (s *Store) DeleteAll(keys []checkpoint.Key) map[checkpoint.Key]error {
	defer contain.Fatal()
	// A batch holds several turns. Taking them in one order keeps two calls from waiting for each other.
	keys = slices.Compact(slices.SortedFunc(slices.Values(keys), func(a, b checkpoint.Key) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	}))
	failed := map[checkpoint.Key]error{}
	for batch := range slices.Chunk(keys, deletionBatch) {
		s.deleteBatch(batch, failed)
	}
	return failed
}

func (s *Store) deleteBatch(keys []checkpoint.Key, failed map[checkpoint.Key]error) {
	var open []*Partition
	var absent []checkpoint.Key
	for _, key := range keys {
		done, err := s.exclusive(key)
		if err != nil {
			failed[key] = err
			continue
		}
		defer done()
		s.known.Forget(key)
		if p := s.Get(key.Topic, key.Partition); p != nil {
			s.notePurged(p.TopicID)
			open = append(open, p)
		} else {
			absent = append(absent, key)
		}
	}
	s.delist(absent...)
	for i, err := range s.remove(open...) {
		if err != nil {
			failed[open[i].Key()] = err
		}
	}
}

// remove deletes open partitions, and returns an error or nil for each. Caller: exclusive.
func (s *Store) remove(partitions ...*Partition) []error {
	for _, p := range partitions {
		s.deleting.Store(p, renameDirectory)
	}
	asides, errs := s.setAside(layout.DeleteDirSuffix, partitions...)
	// Partitions that leave the journal at the same time share one write of it.
	return parallel.Map(len(partitions), deletionBatch, func(i int) error {
		if errs[i] != nil {
			return errs[i]
		}
		s.janitor.Remove(asides[i])
		if err := s.finishDeletion(partitions[i]); err != nil { // FinishDeletions tries again before the id returns
			s.logger.Warn("the commit journal still has records of a deleted partition", "error", err)
		}
		return nil
	})
}

// setAside closes partitions and renames their directories durably. It returns the new path or an error
// for each. When a rename fails the partition stays closed, and the directory is found again at the next start.
func (s *Store) setAside(suffix string, partitions ...*Partition) (asides []string, errs []error) {
	s.withdraw(partitions...)
	asides, errs = make([]string, len(partitions)), make([]error, len(partitions))
	renamed := map[*logDir][]int{}
	for i, p := range partitions {
		edit := p.BeginEditAnyway() // nothing may go on to rename files at this path: the next partition of the name gets it
		d := p.logDir()
		asides[i] = filepath.Join(d.path, layout.AsideDir(p.Topic, p.ID, checkpoint.RandomUUID(), suffix))
		errs[i] = s.fs.Rename(p.Path(), asides[i])
		edit.End()
		if errs[i] == nil {
			renamed[d] = append(renamed[d], i)
		}
	}
	for _, d := range s.dirs {
		if len(renamed[d]) == 0 {
			continue
		}
		err := d.Sync()
		for _, i := range renamed[d] {
			errs[i] = err
		}
	}
	for i, p := range partitions {
		if errs[i] != nil {
			asides[i], errs[i] = "", p.Wrap(fmt.Errorf("%w: %w", ErrStorage, errs[i]))
		}
	}
	return asides, errs
}

// withdraw takes partitions out of the store and closes them, before their directories are renamed.
func (s *Store) withdraw(partitions ...*Partition) {
	keys := make([]checkpoint.Key, len(partitions))
	for i, p := range partitions {
		keys[i] = p.Key()
		s.mover.Cancel(&p.Log)
		s.mu.Lock()
		s.publish(p.Key(), nil)
		p.logDir().stale[p.Key()] = true
		s.mu.Unlock()
		p.Close()
	}
	s.delist(keys...)
	for _, p := range partitions {
		s.mover.Cancel(&p.Log)
		s.compactor.Interrupt(&p.Compaction)
	}
}

// A mirrored topic that is deleted and copied again has the same name and id as before. The commit
// journal knows a partition by just those, so a start would write the old records into the new log.
// A deletion therefore ends by cancelling the partition's entries.

// deletionStep is what a deletion has yet to do.
type deletionStep int

const (
	renameDirectory deletionStep = iota
	cancelJournal
)

var errDirectoryRemains = errors.New("its directory has not been removed")

// FinishDeletions returns nil if nothing can come back of the deleted partitions of a topic id.
func (s *Store) FinishDeletions(topicID [16]byte) error {
	defer contain.Fatal()
	return s.finishDeletions(func(p *Partition) bool { return p.TopicID == topicID })
}

func (s *Store) finishDeletions(wanted func(*Partition) bool) error {
	for key, step := range s.deleting.Range {
		p := key.(*Partition)
		if !wanted(p) {
			continue
		}
		if step == renameDirectory {
			return p.Wrap(errDirectoryRemains)
		}
		if err := s.finishDeletion(p); err != nil {
			return err
		}
	}
	return nil
}

// finishDeletion follows the durable rename of the directory.
func (s *Store) finishDeletion(p *Partition) error {
	s.deleting.Store(p, cancelJournal)
	if err := p.leaveJournal(); err != nil {
		return p.Wrap(err)
	}
	s.deleting.Delete(p)
	return nil
}
