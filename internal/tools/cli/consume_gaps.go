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
	ctx, cancel := context.WithTimeout(ctx, c.session.Timeout)
	defer cancel()
	starts, err := c.session.listOffsets(ctx, c.session.admin.ListStartOffsets, c.Topic)
	if err != nil {
		return err
	}
	detail, err := c.session.topic(ctx, c.Topic)
	if err != nil {
		return err
	}
	for partition, next := range behind {
		if next < 0 {
			continue
		}
		next = max(next, starts[partition])
		for next < c.ends[partition] {
			after, err := c.nextVisible(ctx, detail, partition, next)
			if after <= next {
				return err // without one there is more to print, or the consumer meets the same error
			}
			next = after
		}
		c.advance(offsets{partition: c.ends[partition]})
	}
	return nil
}

// nextVisible returns an offset before which nothing can be printed, or from if it cannot tell. Its
// only errors are CORRUPT_MESSAGE and a lasting KAFKA_STORAGE_ERROR, which franz-go would retry for ever in silence.
func (c *consumer) nextVisible(ctx context.Context, topic kadm.TopicDetail, partition int32, from int64) (int64, error) {
	_, next, err := c.session.peek(ctx, topic, partition, from, c.ReadCommitted)
	if errors.Is(err, kerr.CorruptMessage) {
		return from, failure("topic", place(c.Topic, partition, from), err, "the broker cannot read the next batch")
	}
	if errors.Is(err, kerr.KafkaStorageError) {
		err = failure("topic", place(c.Topic, partition, from), err, "the broker cannot read the next batch from its disk or bucket; its log has the cause")
		at := [2]int64{int64(partition), from}
		if since, known := c.unreadable[at]; !known {
			c.unreadable[at] = time.Now()
			c.session.notice("%v; trying again for %v", err, c.session.Timeout)
		} else if time.Since(since) >= c.session.Timeout {
			return from, err
		}
	}
	return next, nil
}

// checkStalled fails if a partition has not moved since the last call because its next batch is damaged.
func (c *consumer) checkStalled(ctx context.Context) error {
	c.mu.Lock()
	now := maps.Clone(c.positions)
	c.mu.Unlock()
	stalled := c.checked
	c.checked = now
	maps.DeleteFunc(stalled, func(partition int32, next int64) bool { return next < 0 || now[partition] != next })
	if len(stalled) == 0 || c.Exit { // skipGaps does it then
		return nil
	}
	ends, err := c.session.listOffsets(ctx, c.session.endLister(c.ReadCommitted), c.Topic)
	maps.DeleteFunc(stalled, func(partition int32, next int64) bool { return next >= ends[partition] })
	if err != nil || len(stalled) == 0 {
		return err
	}
	detail, err := c.session.topic(ctx, c.Topic)
	for partition, next := range stalled {
		if err == nil {
			_, err = c.nextVisible(ctx, detail, partition, next)
		}
	}
	return err
}
