package shardlog

import (
	"errors"
	"fmt"

	"kaas/coord"
	"kaas/logstore"
)

// fencedShardLog is a shard's log on a shared volume.
type fencedShardLog struct {
	shardLog
	confirm func(done func(error))
}

// NewFenced returns the log of a shard in a cluster. confirm is logstore.Store.ConfirmFence.
func NewFenced(log *logstore.Partition, confirm func(done func(error))) coord.Log {
	return &fencedShardLog{shardLog{log: log}, confirm}
}

// notCoordinator makes a failed fence end the shard, so that its clients look for the next coordinator.
func notCoordinator(err error) error {
	if errors.Is(err, logstore.ErrFenced) {
		return fmt.Errorf("%w: %w", coord.ErrNotCoordinator, err)
	}
	return err
}

func (l *fencedShardLog) Append(batches []byte) (int64, error) {
	endOffset, err := l.shardLog.Append(batches)
	return endOffset, notCoordinator(err)
}

// LeaderCheck implements coord.Log.
func (l *fencedShardLog) LeaderCheck() coord.LeaderCheck { return l.confirmLeader }

func (l *fencedShardLog) confirmLeader(done func(error)) {
	l.confirm(func(err error) { done(notCoordinator(err)) })
}

// WhenCommitted also reads the fence if flush.messages lets records count without a commit round.
func (l *fencedShardLog) WhenCommitted(endOffset int64, done func(error)) {
	relaxed := l.log.Config().FlushMessages > 1
	l.shardLog.WhenCommitted(endOffset, func(err error) {
		if err == nil && relaxed {
			l.confirmLeader(done)
		} else {
			done(notCoordinator(err))
		}
	})
}
