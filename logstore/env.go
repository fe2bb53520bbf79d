package logstore

import "kaas/logstore/partition"

// newEnv collects what the logs need of the store. It is the last step of newStore.
func (s *Store) newEnv() *partition.Env {
	return &partition.Env{
		Clock:          s.clock,
		FS:             s.fs,
		Logger:         s.logger,
		Fence:          s.fence,
		Bucket:         s.options.Remote,
		Segments:       s.segments,
		Memory:         partition.NewMemory(&s.memory, s.clock),
		Committer:      s.committer,
		Janitor:        s.janitor,
		Retrier:        s.retrier,
		Validations:    &s.counters.ValidationCounters,
		Advanced:       s.advanced,
		Failed:         s.failed,
		CloseIdleFiles: s.closeIdle,
		WriteOffsets: func(d *partition.LogDir, starts map[*partition.Log]int64) error {
			return s.writeCheckpoints(s.logDirs[d], starts)
		},
	}
}

func (s *Store) advanced(l *partition.Log) {
	if listener := s.options.Listener; listener != nil {
		listener.Advanced(partitionOf(l))
	}
}

func (s *Store) failed(l *partition.Log, err error) {
	if listener := s.options.Listener; listener != nil {
		listener.Failed(partitionOf(l), err)
	}
}

// logs returns the log of each partition.
func (s *Store) logs() []*partition.Log {
	all := s.All()
	logs := make([]*partition.Log, len(all))
	for i, p := range all {
		logs[i] = &p.Log
	}
	return logs
}
