package cli

import (
	"context"
	"errors"
	"maps"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

// skipGaps moves the positions past offsets that hold nothing to print: compacted, aborted or
// deleted records. franz-go skips those without telling, so --exit would wait for them forever.
// Silence proves nothing, so each partition that is behind is fetched once more.
func (c *consumer) skipGaps(ctx context.Context) error {
	behind, _ := c.unfinished()
	if len(behind) == 0 {
		return nil
	}
	starts, err := c.session.listPlaces(ctx, c.session.admin.ListStartOffsets, c.Topics...)
	if err != nil {
		return err
	}
	topics, err := c.session.topics(ctx, c.Topics...)
	if err != nil {
		return err
	}
	for at, next := range behind {
		if next < 0 || c.order.isPaused(at) {
			continue
		}
		next = max(next, starts[at])
		for next < c.ends[at] {
			after, err := c.nextVisible(ctx, topics[at.topic], at.partition, next)
			if after <= next {
				return err // without one there is more to print, or the consumer meets the same error
			}
			next = after
		}
		c.advance(places{at: c.ends[at]})
	}
	return nil
}

// nextVisible returns an offset before which nothing can be printed, or from if it cannot tell.
func (c *consumer) nextVisible(ctx context.Context, topic kadm.TopicDetail, partition int32, from int64) (int64, error) {
	_, next, err := c.session.peek(ctx, topic, partition, from, c.ReadCommitted)
	return next, c.readFailure(topicPartition{topic.Topic, partition}, from, err)
}

// readFailure takes an error of peek. It returns only CORRUPT_MESSAGE and a lasting
// KAFKA_STORAGE_ERROR, which franz-go would retry for ever in silence.
func (c *consumer) readFailure(at topicPartition, from int64, err error) error {
	where := place(at.topic, at.partition, from)
	if errors.Is(err, errDownloading) {
		c.noteDownload(at, from)
	}
	if errors.Is(err, kerr.CorruptMessage) {
		return failure("topic", where, err, "the broker cannot read the next batch")
	}
	if errors.Is(err, kerr.KafkaStorageError) {
		err = failure("topic", where, err, "the broker cannot read the next batch from its disk or bucket; its log has the cause")
		if since, known := c.unreadable[where]; !known {
			c.unreadable[where] = time.Now()
			c.session.notice("%v; trying again for %v", err, c.session.Timeout)
		} else if time.Since(since) >= c.session.Timeout {
			return err
		}
	}
	return nil
}

// checkStalled fails if a partition has not moved since the last call because its next batch is damaged.
func (c *consumer) checkStalled(ctx context.Context) error {
	c.mu.Lock()
	now := maps.Clone(c.positions)
	c.mu.Unlock()
	stalled := c.checked
	c.checked = now
	maps.DeleteFunc(stalled, func(at topicPartition, next int64) bool { return next < 0 || now[at] != next || c.order.isPaused(at) })
	if len(stalled) == 0 || c.Exit { // skipGaps does it then
		return nil
	}
	ends, err := c.session.listPlaces(ctx, c.session.endLister(c.ReadCommitted), c.Topics...)
	if err != nil {
		return err
	}
	topics, err := c.session.topics(ctx, c.Topics...)
	for at, next := range stalled {
		if err != nil || next >= ends[at] {
			continue
		}
		// New records of other partitions keep the consumer from being idle, and so from skipGaps.
		if next, err = c.nextVisible(ctx, topics[at.topic], at.partition, next); next >= c.ends[at] {
			c.order.finish(at)
		}
	}
	return err
}
