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
		kgo.ConsumerGroup(c.Group), kgo.ConsumeTopics(c.Topic), kgo.DisableAutoCommit(), kgo.BlockRebalanceOnPoll(),
		kgo.Balancers(kgo.RangeBalancer(), kgo.CooperativeStickyBalancer()), // as Java's consumer
		kgo.OnPartitionsAssigned(func(_ context.Context, _ *kgo.Client, assigned map[string][]int32) {
			unknown := offsets{}
			for _, partition := range assigned[c.Topic] {
				unknown[partition] = -1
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

// startAtCommitted treats an offset beyond the end, such as after a restore, like none.
func (c *consumer) startAtCommitted(ctx context.Context, fetched map[string]map[int32]kgo.Offset) (map[string]map[int32]kgo.Offset, error) {
	ctx, cancel := context.WithTimeout(ctx, c.session.Timeout)
	defer cancel()
	// The ends are listed again, because other members may have read on since the start.
	ends, err := c.session.listOffsets(ctx, c.session.admin.ListEndOffsets, c.Topic)
	if err != nil {
		return nil, err
	}
	positions := offsets{}
	for partition, committed := range fetched[c.Topic] {
		at := committed.EpochOffset().Offset
		switch end, listed := ends[partition]; {
		case at < 0:
			at = c.first[partition]
		case listed && at > end:
			c.session.notice("group %s has offset %d in partition %d, which ends at %d; starting at %d", c.Group, at, partition, end, c.first[partition])
			at = c.first[partition]
		case at < c.starts[partition]:
			c.session.notice("group %s has offset %d in partition %d, which starts at %d; starting there", c.Group, at, partition, c.starts[partition])
		}
		positions[partition] = max(at, c.starts[partition])
		fetched[c.Topic][partition] = kgo.NewOffset().At(positions[partition])
	}
	c.advance(positions)
	return fetched, nil
}

func (c *consumer) release(_ context.Context, client *kgo.Client, partitions map[string][]int32) {
	client.ResumeFetchPartitions(partitions)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.assigned = false
	for _, partition := range partitions[c.Topic] {
		delete(c.positions, partition)
	}
}

func (c *consumer) commit(ctx context.Context, client *kgo.Client) error {
	commits := map[int32]kgo.EpochOffset{}
	c.mu.Lock()
	for partition, next := range c.positions {
		if next >= 0 {
			commits[partition] = kgo.EpochOffset{Epoch: -1, Offset: next}
		}
	}
	c.mu.Unlock()
	if c.Group == "" || c.noCommit || len(commits) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, c.session.Timeout)
	defer cancel()
	var result error
	client.CommitOffsetsSync(ctx, map[string]map[int32]kgo.EpochOffset{c.Topic: commits},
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
