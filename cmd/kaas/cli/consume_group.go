package cli

import (
	"cmp"
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// groupOptions make the client a member that commits only what was written to the output.
func (c *consumer) groupOptions() []kgo.Opt {
	return []kgo.Opt{
		kgo.ConsumerGroup(c.Group), kgo.ConsumeTopics(c.Topics...), kgo.DisableAutoCommit(), kgo.BlockRebalanceOnPoll(),
		kgo.Balancers(kgo.RangeBalancer(), kgo.CooperativeStickyBalancer()), // as Java's consumer
		kgo.OnPartitionsAssigned(func(_ context.Context, _ *kgo.Client, assigned map[string][]int32) {
			unknown := places{}
			for topic, partitions := range assigned {
				for _, partition := range partitions {
					unknown[topicPartition{topic, partition}] = -1
				}
			}
			c.take(unknown)
		}),
		kgo.AdjustFetchOffsetsFn(c.startAtCommitted),
		kgo.OnPartitionsRevoked(func(ctx context.Context, client *kgo.Client, revoked map[string][]int32) {
			if err := c.commit(ctx, client); err != nil && ctx.Err() == nil {
				c.session.notice("%v; the next member may repeat records", err)
			}
			c.release(ctx, client, revoked)
		}),
		kgo.OnPartitionsLost(c.release),
	}
}

// startUnreadPartitions lets a group that reads a topic already begin its other partitions at their
// start, unless the user has said where. Starting at the end would commit records that nobody has read.
func (c *consumer) startUnreadPartitions(ctx context.Context) error {
	if c.Offset != nil || c.Time != nil {
		return nil
	}
	committed, err := c.session.committed(ctx, c.Group)
	for at := range c.first {
		_, hasOffset := committed[at.topic][at.partition]
		if !hasOffset && len(committed[at.topic]) > 0 {
			c.first[at] = c.starts[at]
		}
	}
	return err
}

// startAtCommitted treats an offset beyond the end, such as after a restore, like none.
func (c *consumer) startAtCommitted(ctx context.Context, fetched map[string]map[int32]kgo.Offset) (map[string]map[int32]kgo.Offset, error) {
	ctx, cancel := context.WithTimeout(ctx, c.session.Timeout)
	defer cancel()
	// The ends are listed again, because other members may have read on since the start.
	ends, err := c.session.listPlaces(ctx, c.session.admin.ListEndOffsets, c.Topics...)
	if err != nil {
		return nil, err
	}
	positions := places{}
	for topic, partitions := range fetched {
		for partition, committed := range partitions {
			at, offset := topicPartition{topic, partition}, committed.EpochOffset().Offset
			switch end, listed := ends[at]; {
			case offset < 0:
				offset = c.first[at]
			case listed && offset > end:
				c.session.notice("group %s has offset %d in %s, which ends at %d; starting at %d", c.Group, offset, c.nameOf(at), end, c.first[at])
				offset = c.first[at]
			case offset < c.starts[at]:
				c.session.notice("group %s has offset %d in %s, which starts at %d; starting there", c.Group, offset, c.nameOf(at), c.starts[at])
			}
			positions[at] = max(offset, c.starts[at])
			partitions[partition] = kgo.NewOffset().At(positions[at])
		}
	}
	c.advance(positions)
	return fetched, nil
}

func (c *consumer) release(_ context.Context, client *kgo.Client, partitions map[string][]int32) {
	client.ResumeFetchPartitions(partitions)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.assigned = false
	for topic, ids := range partitions {
		for _, partition := range ids {
			delete(c.positions, topicPartition{topic, partition})
		}
	}
}

func (c *consumer) commit(ctx context.Context, client *kgo.Client) error {
	commits := map[string]map[int32]kgo.EpochOffset{}
	c.mu.Lock()
	for at, next := range c.positions {
		if next >= 0 {
			setAt(commits, at, kgo.EpochOffset{Epoch: -1, Offset: next})
		}
	}
	c.mu.Unlock()
	if c.Group == "" || c.noCommit || len(commits) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, c.session.Timeout)
	defer cancel()
	var result error
	client.CommitOffsetsSync(ctx, commits,
		func(_ *kgo.Client, _ *kmsg.OffsetCommitRequest, response *kmsg.OffsetCommitResponse, err error) {
			if result = err; err != nil {
				return
			}
			for _, topic := range response.Topics {
				for _, p := range topic.Partitions {
					result = cmp.Or(result, kerr.ErrorForCode(p.ErrorCode))
				}
			}
		})
	return failure("commit of group", c.Group, result, "")
}

// rejoins reports whether the client recovers from a group's error by itself.
func rejoins(err error) bool {
	return kerr.IsRetriable(err) || errors.Is(err, kerr.RebalanceInProgress) || errors.Is(err, kerr.IllegalGeneration) || errors.Is(err, kerr.UnknownMemberID)
}
