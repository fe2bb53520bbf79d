package coordinators

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"kaas/coord"
	"kaas/coord/group"
	"kaas/internal/clock"
	"kaas/meta"
)

// A client ends its transaction right after it has sent the offsets. The wait is short, because other
// changes of topics wait too, and the transaction of a crashed client is going to be aborted.
const (
	pendingOffsetsWait = 3 * time.Second
	pendingOffsetsPoll = 20 * time.Millisecond
)

// SaveOffsets returns the committed offsets of all groups for these topics, by topic id. It waits for every
// shard, also for those that are loading.
func (c *Coordinators) SaveOffsets(ctx context.Context, topics map[meta.UUID]string) (map[meta.UUID][]meta.CommittedOffset, error) {
	return c.saveOffsets(ctx, c.groups.Shards(), topics)
}

// SaveShardOffsets is SaveOffsets for one shard. It fails with coord.ErrNotCoordinator if the shard is not here.
func (c *Coordinators) SaveShardOffsets(ctx context.Context, shard int32, topics map[meta.UUID]string) (map[meta.UUID][]meta.CommittedOffset, error) {
	return c.saveOffsets(ctx, []int32{shard}, topics)
}

func (c *Coordinators) saveOffsets(ctx context.Context, shards []int32, topics map[meta.UUID]string) (map[meta.UUID][]meta.CommittedOffset, error) {
	if err := c.awaitTransactions(ctx, shards, topics); err != nil {
		return nil, err
	}
	parts := make([]map[meta.UUID][]meta.CommittedOffset, len(shards))
	err := c.callShards(ctx, shards, func(i int, m *group.Machine, t *coord.Turn, done func(error)) {
		m.SaveOffsets(t, topics, func(found map[meta.UUID][]meta.CommittedOffset, err error) { parts[i] = found; done(err) })
	})
	if err != nil {
		return nil, err
	}
	all := map[meta.UUID][]meta.CommittedOffset{}
	for _, part := range parts {
		for id, saved := range part {
			all[id] = append(all[id], saved...)
		}
	}
	return all, nil
}

// awaitTransactions gives the transactions that have offsets of these topics time to end. One that
// commits after the offsets are saved would have its output, and the topic's input would be read again.
// The topics have left the view, so no other transaction can add such offsets.
func (c *Coordinators) awaitTransactions(ctx context.Context, shards []int32, topics map[meta.UUID]string) error {
	for deadline := time.Now().Add(pendingOffsetsWait); time.Now().Before(deadline); {
		var pending atomic.Bool
		err := c.callShards(ctx, shards, func(_ int, m *group.Machine, t *coord.Turn, done func(error)) {
			if m.HasPendingOffsets(topics) {
				pending.Store(true)
			}
			t.Reply(done)
		})
		if err != nil || !pending.Load() {
			return err
		}
		if !clock.Sleep(ctx, pendingOffsetsPoll) {
			return ctx.Err()
		}
	}
	return nil
}

// RestoreOffsets commits saved offsets of a topic again and waits until they are durable. shards is the number
// of partitions of __consumer_offsets.
func (c *Coordinators) RestoreOffsets(ctx context.Context, shards int32, topic string, id meta.UUID, saved []meta.CommittedOffset) (err error) {
	byShard := map[int32][]meta.CommittedOffset{}
	var shares []meta.CommittedOffset
	for _, s := range saved {
		if s.ShareState != "" {
			shares = append(shares, s)
			continue
		}
		shard := coord.PartitionFor(s.Group, shards)
		byShard[shard] = append(byShard[shard], s)
	}
	if err := c.shares.restore(ctx, id, shares); err != nil {
		return err
	}
	used := slices.Collect(maps.Keys(byShard))
	return c.callShards(ctx, used, func(i int, m *group.Machine, t *coord.Turn, done func(error)) {
		m.RestoreOffsets(t, topic, id, byShard[used[i]], done)
	})
}

// DropShardOffsets deletes one shard's offsets of these topics, and waits until that is durable. The event
// may run long after ctx has ended, so wanted is asked for each topic at that moment.
func (c *Coordinators) DropShardOffsets(ctx context.Context, shard int32, topics map[meta.UUID]string, wanted func(meta.UUID) bool) error {
	return c.callShards(ctx, []int32{shard}, func(_ int, m *group.Machine, t *coord.Turn, done func(error)) {
		still := maps.Clone(topics)
		maps.DeleteFunc(still, func(id meta.UUID, _ string) bool { return !wanted(id) })
		m.DropOffsets(t, still, done)
	})
}

// callShards runs on each shard's goroutine, with the shard's index in shards, and waits until all are done.
func (c *Coordinators) callShards(ctx context.Context, shards []int32, run func(i int, m *group.Machine, t *coord.Turn, done func(error))) (err error) {
	results := make(chan error, len(shards))
	done := func(err error) { results <- err }
	for i, shard := range shards {
		c.groups.Post(shard, coord.Event[*group.Machine]{Run: func(m *group.Machine, t *coord.Turn) { run(i, m, t, coord.Once(t, done)) }, Refused: done})
	}
	for range shards {
		select {
		case shardErr := <-results:
			err = errors.Join(err, shardErr)
		case <-ctx.Done():
			return fmt.Errorf("a group coordinator does not respond: %w", ctx.Err())
		}
	}
	return err
}
