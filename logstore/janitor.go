package logstore

import (
	"kaas/logstore/partition"
	"kaas/logstore/retention"
)

// newJanitor is what is done in the background, and when.
func newJanitor(s *Store) *partition.Janitor[*partition.Log] {
	o := &s.options
	return partition.NewJanitor(s.segments, partition.JanitorTasks[*partition.Log]{
		WriteOut: func(l *partition.Log) {
			if err := partition.WriteSeals(l); err != nil {
				l.Logger().Warn("cannot write the indexes of a sealed segment; retrying at the next checkpoint", "error", err)
			}
			s.compactor.Rolled(&partitionOf(l).Compaction)
		},
		Each:      pacedSeals,
		MakeSpare: func(l *partition.Log) { l.Files().MakeSpare() },
		Remove:    s.segments.Reclaim.Remove,
		DiskFull:  s.diskFull,
		Reindexed: s.rewriteIndexes,
		CloseIdle: s.closeIdle,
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
		Retention:    s.ApplyRetention,
		CheckpointMs: o.CheckpointIntervalMs, FirstRetentionMs: o.InitialDelayMs, RetentionMs: o.RetentionCheckIntervalMs,
		UpMs: s.upMs,
	})
}

// ApplyRetention forgets idle producers, deletes what has expired, and evicts what is due. The janitor
// calls it every log.retention.check.interval.ms. It must return before Close is called.
func (s *Store) ApplyRetention() {
	if s.fence.Confirm() != nil {
		return
	}
	nowMs, logs := s.nowMs(), s.logs()
	for _, l := range logs {
		if l.Config() != partition.Unconfigured {
			l.Producers().Expire(s.options.ProducerIDExpirationMs)
		}
	}
	retention.Check(logs, nowMs, pacedSeals)
	for _, p := range s.All() {
		p.Tier.Check(nowMs)
		retention.RecordLoss(&p.Log)
	}
}

// rewriteIndexes writes the files of the indexes that were rebuilt in memory.
func (s *Store) rewriteIndexes() {
	for _, p := range s.All() {
		if err := partition.RewriteIndexes(&p.Log); err != nil {
			p.Logger().Warn("rebuilt index not written; it is used from memory", "error", err)
		}
	}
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
		if err := p.Files().FreePreallocated(full); err != nil {
			p.Logger().Warn("cannot free preallocated space", "error", err)
		}
	}
}

// ExpireProducers forgets the producers that have been idle for producer.id.expiration.ms and
// have no open transaction. Every run of retention does this too. It must return before Close
// is called.
func (s *Store) ExpireProducers() {
	for _, p := range s.All() {
		p.Producers().Expire(s.options.ProducerIDExpirationMs)
	}
}
