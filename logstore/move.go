package logstore

import (
	"fmt"

	"kaas/internal/contain"
	"kaas/logstore/partition"
	"kaas/logstore/volume"
)

// MoveTo begins to move a partition to another log directory, an element of Options.Dirs, and returns. A move that runs to
// another one is given up; to where the partition lies ends any move. Future tells how far it is.
func (s *Store) MoveTo(topic string, partition int32, dir string) error {
	defer contain.Fatal()
	p := s.Get(topic, partition)
	if p == nil {
		return fmt.Errorf("%s-%d: %w", topic, partition, ErrUnknownPartition)
	}
	if err := p.Err(); err != nil {
		return err
	}
	for _, d := range s.dirs {
		if d.path == dir {
			return s.mover.Begin(&p.Log, d.opener)
		}
	}
	return p.Wrap(fmt.Errorf("%w: %s", ErrLogDirNotFound, dir))
}

// Future is the directory that the partition is being moved to, how much of it is there, and up to which offset; "" when it is
// not moved.
func (p *Partition) Future() (dir string, copiedBytes, endOffset int64) {
	return p.store.mover.Progress(&p.Log)
}

// SetMoveMaxBytesPerSecond changes replica.alter.log.dirs.io.max.bytes.per.second; 0: no bound. Moves that run obey it.
func (s *Store) SetMoveMaxBytesPerSecond(rate float64) { s.mover.SetRate(rate) }

// settleMoves brings to an end what moves a stop interrupted; those that have to be begun again are returned.
func (s *Store) settleMoves() ([]volume.Move, error) {
	var dirs []*volume.Dir
	for _, d := range s.dirs {
		dirs = append(dirs, d.Dir)
	}
	unfinished, remove, err := volume.SettleMoves(dirs, s.known.Complete())
	for _, dir := range remove {
		s.segments.Reclaim.RemoveNow(dir) // as long as it is there, a start takes it for a move to go on with
	}
	return unfinished, err
}

// resumeMoves begins moves again that a stop interrupted.
func (s *Store) resumeMoves(unfinished []volume.Move) {
	for _, m := range unfinished {
		p := s.Get(m.Key.Topic, m.Key.Partition)
		if p == nil {
			continue
		}
		for _, d := range s.dirs {
			if d.Dir != m.To {
				continue
			}
			if err := s.mover.Begin(&p.Log, d.opener); err != nil {
				s.logger.Warn("partition not moved; repeat the request", "topic", p.Topic, "partition", p.ID, "to", d.path, "error", err)
			}
		}
	}
}

// moveStore is a store as a move sees it. dirmove.Store has the contract.
type moveStore struct{ store *Store }

func (m moveStore) HoldCompaction(l *partition.Log) (resume func()) {
	return m.store.compactor.Hold(&partitionOf(l).Compaction)
}

func (m moveStore) Moved(l *partition.Log, from *partition.LogDir) {
	s := m.store
	s.mu.Lock()
	defer s.mu.Unlock()
	s.logDirs[l.Dir()].partitions++
	s.logDirs[from].partitions--
	s.logDirs[from].stale[l.Key()] = true
}

func (m moveStore) NotMoved(l *partition.Log, to *partition.LogDir) {
	s := m.store
	s.mu.Lock()
	defer s.mu.Unlock()
	s.logDirs[to].stale[l.Key()] = true
}
