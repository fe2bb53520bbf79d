package logstore

import "kaas/internal/storage/locallog"

// newEnv collects what the logs need of the store. It is the last step of newStore.
func (s *Store) newEnv() *locallog.Env {
	return &locallog.Env{
		Clock:          s.clock,
		FS:             s.fs,
		Logger:         s.logger,
		Fence:          s.fence,
		Bucket:         s.options.Remote,
		Segments:       s.segments,
		Memory:         locallog.NewMemory(&s.memory, s.clock),
		Committer:      s.committer,
		Janitor:        s.janitor,
		Healer:         s.healer,
		Validations:    &s.counters.ValidationCounters,
		Advanced:       s.advanced,
		Failed:         s.failed,
		CloseIdleFiles: s.letGo,
		WriteOffsets: func(d *locallog.LogDir, starts map[*locallog.Log]int64) error {
			return s.writeCheckpoints(s.logDirs[d], starts)
		},
	}
}

func (s *Store) advanced(l *locallog.Log) {
	if listener := s.options.Listener; listener != nil {
		listener.Advanced(partitionOf(l))
	}
}

func (s *Store) failed(l *locallog.Log, err error) {
	if listener := s.options.Listener; listener != nil {
		listener.Failed(partitionOf(l), err)
	}
}

// logs returns the log of each partition.
func (s *Store) logs() []*locallog.Log {
	all := s.All()
	logs := make([]*locallog.Log, len(all))
	for i, p := range all {
		logs[i] = &p.Log
	}
	return logs
}
