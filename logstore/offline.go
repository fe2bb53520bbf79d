package logstore

import (
	"errors"
	"fmt"

	"kaas/logstore/checkpoint"
	"kaas/logstore/partition"
	"kaas/logstore/reopen"
	"kaas/logstore/volume"
)

// A partition that has gone offline is recovered after reopenIntervalMs. After each failed attempt
// the pause doubles, up to reopenMaxMs.
const (
	reopenIntervalMs = 1_000
	reopenMaxMs      = 30_000
)

func newRetrier(pauseMs int64) *partition.Retrier[*partition.Log] {
	try := func(l *partition.Log) (again bool) {
		err := partitionOf(l).recoverInPlace()
		if err == nil || errors.Is(err, ErrClosed) {
			return false
		}
		l.Logger().Warn("partition still offline", "error", err)
		return true
	}
	return partition.NewRetrier(pauseMs, reopenMaxMs, try, (*partition.Log).Offline)
}

// recoverInPlace is one attempt to bring an offline partition back.
func (p *Partition) recoverInPlace() error {
	s := p.store
	s.compactor.Interrupt(&p.Compaction) // no other round begins while the log is offline
	err := reopen.InPlace(&p.Log, func(d *partition.LogDir) *reopen.Opener { return s.logDirs[d].opener })
	if err != nil {
		return err
	}
	s.counters.Reopened.Add(1)
	p.Logger().Info("partition is back online", "startOffset", p.LogStartOffset(), "endOffset", p.LogEndOffset())
	s.advanced(&p.Log)
	return nil
}

// brokenDir is a directory that could not be recovered at the start.
type brokenDir struct {
	err  error
	dir  *logDir
	path string
	st   *volume.State
}

// retryBroken tries again to recover a directory that failed at the start. It returns nil if that
// succeeds or is not needed. Caller: exclusive.
func (s *Store) retryBroken(key checkpoint.Key) error {
	s.mu.Lock()
	b := s.broken[key]
	s.mu.Unlock()
	if b == nil {
		return nil
	}
	s.openPartition(b.dir, key, b.path, b.st)
	s.mu.Lock()
	defer s.mu.Unlock()
	if b = s.broken[key]; b != nil {
		return b.err
	}
	return nil
}

// Offline are the partitions that a failing disk took down, and those whose directory could not be recovered, as
// "topic-partition: why".
func (s *Store) Offline() []string {
	var out []string
	for _, p := range s.All() {
		if err := p.Err(); err != nil && !errors.Is(err, ErrClosed) {
			out = append(out, err.Error())
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for key, b := range s.broken {
		out = append(out, fmt.Sprintf("%s-%d: %v", key.Topic, key.Partition, b.err))
	}
	return out
}
