// Package shardlog makes a partition the log of a coord shard, for the coordinators and the schema
// registry.
package shardlog

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"

	"kaas/codec/batch"
	"kaas/coord"
	"kaas/logstore"
	"kaas/logstore/logfile"
)

// readBytes of the log are read at once while a shard loads.
const readBytes = 1 << 20

// New returns the log of a shard that no other broker can take over.
func New(log *logstore.Partition) coord.Log { return &shardLog{log: log} }

// shardLog is a partition as coord's log.
type shardLog struct {
	log *logstore.Partition
	// openCount is that of the last Append or Replay, until WhenCommitted takes it. Later waits for
	// the same offset need none, because a failure of the first one ends the shard.
	openCount atomic.Int32
}

func (l *shardLog) Append(batches []byte) (endOffset int64, err error) {
	result, err := l.log.AppendRecords(batches, logstore.AppendOptions{
		Origin: logstore.OriginCoordinator, LeaderEpoch: l.log.LeaderEpoch(), AwaitsCommit: true,
	})
	if errors.Is(err, logstore.ErrStalled) {
		return 0, fmt.Errorf("%w: %w", coord.ErrStalled, err)
	}
	if err != nil {
		return 0, err
	}
	l.openCount.Store(result.OpenCount)
	return result.LastOffset + 1, nil
}

func (l *shardLog) WhenCommitted(endOffset int64, done func(err error)) {
	l.log.WhenCommitted(&logstore.Waiter{
		Offset:    endOffset,
		OpenCount: l.openCount.Swap(0),
		Done:      func(_ *logstore.Waiter, err error) { done(err) },
	})
}

// CheckProducer implements coord.Log.
func (l *shardLog) CheckProducer(producerID int64, producerEpoch int16, marker, raised bool, coordinatorEpoch int32) error {
	return l.log.Producers().CheckEpochs(producerID, producerEpoch, marker, raised, coordinatorEpoch)
}

// LeaderCheck implements coord.Log.
func (*shardLog) LeaderCheck() coord.LeaderCheck { return nil }

// MaxBatchBytes follows the topic's configuration at the time of the load.
func (l *shardLog) MaxBatchBytes() int { return int(l.log.Config().MaxMessageBytes) }

// Replay reads everything that was in the log when it began. Nothing is appended
// meanwhile: the shard that is loading is the only writer.
func (l *shardLog) Replay(ctx context.Context, visit func(batch.View) error) (endOffset int64, err error) {
	log := l.log
	l.openCount.Store(log.OpenCount())
	endOffset = log.LogEndOffset()
	var scratch []byte
	for offset := log.LogStartOffset(); offset < endOffset; {
		if err := ctx.Err(); err != nil {
			return 0, err
		}
		records, err := Read(log, offset, logstore.ReadLogEnd, &scratch)
		if err != nil {
			return 0, err
		}
		if len(records) == 0 {
			break // the rest was compacted away
		}
		for len(records) > 0 {
			view, rest, err := batch.Next(records)
			if err != nil {
				return 0, fmt.Errorf("%s-%d at offset %d: %w", log.Topic, log.ID, offset, err)
			}
			if err := visit(view); err != nil {
				return 0, err
			}
			offset, records = view.LastOffset()+1, rest
		}
	}
	return endOffset, nil
}

// Read copies one read of the log into memory of its own, so that a load never
// faults on a mapped page and pins no segment while it decodes. Offsets that are
// known to be damaged come as one batch that fails its CRC, so that a load can go on behind them.
func Read(log *logstore.Partition, offset int64, iso logstore.Isolation, scratch *[]byte) ([]byte, error) {
	slice, err := log.Reader().Read(logstore.ReadRequest{
		Offset:      offset,
		MaxBytes:    readBytes,
		MinOneBatch: true,
		Isolation:   iso,
	})
	if damaged, ok := errors.AsType[logfile.DamagedRange](err); ok {
		return damaged.StandIn(), nil
	}
	if err != nil {
		return nil, err
	}
	defer slice.Release()
	if cap(*scratch) < slice.Len {
		*scratch = make([]byte, slice.Len)
	}
	records := (*scratch)[:slice.Len]
	if slice.Len == 0 {
		return records, nil
	}
	if err := slice.CopyTo(records); err != nil {
		return nil, fmt.Errorf("%s-%d: read at offset %d: %w", log.Topic, log.ID, offset, err)
	}
	return records, nil
}
