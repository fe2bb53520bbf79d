package logstore

import (
	"time"
)

// This file schedules handover.recallFiles for the partitions that another broker has released on CephFS.

const (
	// recallDelayMs is more than the 5 s for which ceph-fuse asks for capabilities on a closed
	// file. The MDS would grant them again in that time.
	recallDelayMs = 7_000
	// recallInterval is how often the store looks for recalls that are due.
	recallInterval = 2 * time.Second
)

// recallDue attempts each recall once, since a partition works without it.
func recallDue(s *Store, upMs int64) {
	began, done := time.Now(), 0
	for _, p := range s.All() {
		if at := p.recallAtMs.Load(); at == 0 || upMs < at || s.shared.stopping() {
			continue
		}
		p.recallAtMs.Store(0)
		if err := recallFiles(&p.Log); err == nil {
			done++
		} else if s.fence.Err() == nil {
			s.shared.warnings.Warn(s.logger, "cannot recall a moved partition; "+
				"it may pause if its previous leader's node dies",
				"topic", p.Topic, "partition", p.ID, "error", err)
		}
	}
	if done == 0 {
		return
	}
	left := 0
	for _, p := range s.All() {
		if p.recallAtMs.Load() != 0 {
			left++
		}
	}
	s.logger.Info("recalled moved partitions from their previous nodes",
		"left", left, "partitions", done, "tookMs", time.Since(began).Milliseconds())
}
