package logstore

import (
	"errors"

	"kaas/internal/contain"
)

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
