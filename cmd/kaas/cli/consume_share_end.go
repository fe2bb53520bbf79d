package cli

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// --exit ends when the share group has finished the records that the topics had at the start. The
// lag alone cannot tell: brokers store a group's state only with acknowledgements, so offsets that
// were deleted, compacted or aborted can stay in the lag for ever.

// A partition has nothing to deliver once its only member has got no record from shareQuietFetches
// fetches, over shareQuietTime. The time exceeds the default interval of heartbeats, with which a
// member learns its partitions.
const (
	shareQuietFetches = 10
	shareQuietTime    = 7 * time.Second
)

// shareFetchCounter counts the answered fetches of each broker, since franz-go hides empty ones.
type shareFetchCounter struct {
	mu sync.Mutex
	// +checklocks:mu
	byNode map[int32]int
}

// OnBrokerE2E implements kgo.HookBrokerE2E.
func (f *shareFetchCounter) OnBrokerE2E(broker kgo.BrokerMetadata, key int16, result kgo.BrokerE2E) {
	if key != kmsg.ShareFetch.Int16() || result.Err() != nil {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.byNode == nil {
		f.byNode = map[int32]int{}
	}
	f.byNode[broker.NodeID]++
}

func (f *shareFetchCounter) of(node int32) int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.byNode[node]
}

// quietSince is when a partition was first seen to have a lag while nothing was delivered.
type quietSince struct {
	time    time.Time
	offset  int64
	leader  int32
	fetches int
}

// finished removes the finished partitions from c.ends, and reports whether none is left. It fails
// if a topic or its brokers are gone.
func (c *shareConsumer) finished(ctx context.Context) (bool, error) {
	s := c.session
	logStarts, err := s.listPlaces(ctx, s.admin.ListStartOffsets, c.Topics...)
	if err != nil {
		return false, err
	}
	if !c.Exit {
		c.noteDownloads(ctx, logStarts)
		return false, nil
	}
	starts, lag, err := s.positions(ctx, groupSummary{Name: c.ShareGroup, Type: shareType})
	behind := places{}
	for at, end := range c.ends {
		// Without a start offset, even an empty partition is not finished. The next run would
		// choose a later start, and skip the records in between.
		start, started := starts[at.topic][at.partition]
		if !started {
			continue
		}
		start = max(start, logStarts[at])
		if left, known := lag[at.topic][at.partition]; start >= end || known && left == 0 {
			delete(c.ends, at)
		} else {
			behind[at] = start
		}
	}
	if err == nil && len(behind) > 0 && time.Since(c.lastActive) > time.Second {
		err = c.dropUndeliverable(ctx, behind)
		c.lastActive = time.Now()
		return len(c.ends) == 0, err
	}
	if kerr.IsRetriable(err) {
		clear(c.quiet)
		return false, nil
	}
	return len(c.ends) == 0, err
}

// dropUndeliverable finishes the partitions whose lag has no record that can be delivered.
func (c *shareConsumer) dropUndeliverable(ctx context.Context, behind places) error {
	s := c.session
	topics, err := s.topics(ctx, c.Topics...)
	if err != nil {
		return err
	}
	g, err := s.shareGroup(ctx, c.ShareGroup)
	if kerr.IsRetriable(err) {
		clear(c.quiet)
		return nil
	} else if err != nil {
		return failure("group", c.ShareGroup, err, "")
	}
	for at, start := range behind {
		topic := topics[at.topic]
		first, next, err := s.peek(ctx, topic, at.partition, start, false)
		if err := c.readFailure(at, start, err); err != nil {
			return err
		}
		// Other members may hold records, and a read without progress may be waiting for a bucket.
		alone := len(g.Members) == 1 && slices.Contains(g.Members[0].Assignment[at.topic], at.partition)
		switch {
		case next >= c.ends[at]:
			delete(c.ends, at)
		case !alone || first == nil && next == start:
			delete(c.quiet, at)
		case c.staysQuiet(at, start, topic.Partitions[at.partition].Leader):
			if err := c.checkReadable(ctx, topic, at, start); err != nil {
				return err
			}
			s.notice("group %s has a lag in %s, but the broker delivers no more; the records may be deleted, or behind an open transaction",
				c.ShareGroup, c.nameOf(at))
			delete(c.ends, at)
		}
	}
	return nil
}

func (c *shareConsumer) staysQuiet(at topicPartition, offset int64, leader int32) bool {
	fetches := c.fetches.of(leader)
	since, known := c.quiet[at]
	if !known || since.offset != offset || since.leader != leader {
		c.quiet[at] = quietSince{time.Now(), offset, leader, fetches}
		return false
	}
	return fetches-since.fetches >= shareQuietFetches && time.Since(since.time) >= shareQuietTime
}

// checkReadable keeps a damaged log or a missing bucket from passing for the end. The start offset
// trails, so the read that fails is the one after the finished records.
func (c *shareConsumer) checkReadable(ctx context.Context, topic kadm.TopicDetail, at topicPartition, start int64) error {
	s := c.session
	_, lag, err := s.positions(ctx, groupSummary{Name: c.ShareGroup, Type: shareType})
	if err != nil {
		return err
	}
	ends, err := s.listOffsets(ctx, s.admin.ListEndOffsets, at.topic)
	if err != nil {
		return err
	}
	from := max(start, ends[at.partition]-lag[at.topic][at.partition])
	_, err = s.firstUnread(ctx, topic, at.partition, from, c.ends[at])
	if errors.Is(err, kerr.OffsetOutOfRange) { // deleted meanwhile
		return nil
	}
	return err
}
