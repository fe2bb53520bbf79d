package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// clientShareRecords is how many records kaas consume acquires at once in a share group, as Java's consumer does.
const clientShareRecords = 500

// shareConsumer accepts a record after it has been written to the output, and releases the others.
type shareConsumer struct {
	*consumer
	ackErr atomic.Pointer[error]
}

func (c *shareConsumer) start(ctx context.Context) error {
	s := c.session
	ctx, cancel := context.WithTimeout(ctx, s.Timeout)
	defer cancel()
	if err := c.findTopics(ctx); err != nil {
		return err
	}
	if serves, err := s.servedKeys(ctx); err != nil || !serves[kmsg.ShareFetch] { // franz-go would wait in silence
		return cmp.Or(err, errors.New("the broker has no share groups; upgrade it, or use --group"))
	}
	switch g, err := s.group(ctx, c.ShareGroup); {
	case errors.Is(err, kerr.GroupIDNotFound):
		s.notice("share group %s is new and starts where its share.auto.offset.reset says, by default at the end", c.ShareGroup)
	case err != nil:
		return err
	case g.Type != shareType:
		return fmt.Errorf("group %s is a %s group; choose another name for the share group", g.Name, g.Type)
	}
	file, err := s.config.Consumer()
	if err != nil {
		return err
	}
	s.warn(file.Warnings)
	if file.Group != "" || file.ReadCommitted || file.FromStart || file.Back != nil || file.NeedsOffsets || file.NoCommit {
		s.notice("group.id, isolation.level, auto.offset.reset and enable.auto.commit are ignored with --share-group")
	}
	if c.ends, err = s.listPlaces(ctx, s.admin.ListEndOffsets, c.Topics...); err != nil {
		return err
	}
	// Each delivery counts towards a record's limit, so only a poll fetches. franz-go may start one
	// more fetch as the poll returns; those records are released if they are not printed.
	c.client, err = s.newClient(append(file.Options, kgo.ShareGroup(c.ShareGroup), kgo.ConsumeTopics(c.Topics...), kgo.FetchMaxWait(500*time.Millisecond),
		kgo.ShareMaxRecordsStrict(), kgo.ShareMaxRecords(int32(min(cmp.Or(c.Count, clientShareRecords), clientShareRecords))),
		kgo.ShareAckCallback(func(_ *kgo.Client, results kgo.ShareAckResults) {
			if err := results.Error(); err != nil {
				c.ackErr.CompareAndSwap(nil, &err)
			}
		}))...)
	return err
}

func (c *shareConsumer) run(ctx context.Context) error {
	for lastCheck := time.Now(); !c.hasCount(); c.showProgress(nil) {
		poll, cancel := context.WithTimeout(ctx, 250*time.Millisecond)
		fetches := c.client.PollFetches(poll)
		cancel()
		if err := cmp.Or(c.deliver(ctx, fetches), ctx.Err(), c.fetchError(fetches)); err != nil {
			return err
		}
		idle := fetches.NumRecords() == 0
		if idle && pipeClosed(c.session.Out) {
			return errClosedPipe
		}
		if idle && c.Exit || time.Since(lastCheck) > min(clientCommitInterval, c.session.Timeout) {
			if done, err := c.finished(ctx); err != nil || done && c.Exit {
				return err
			}
			lastCheck = time.Now()
		}
	}
	return nil
}

// deliver prints the records and waits for the broker to confirm their acknowledgement.
func (c *shareConsumer) deliver(ctx context.Context, fetches kgo.Fetches) (err error) {
	records := fetches.Records()
	if len(records) == 0 {
		return nil
	}
	if c.Count > 0 {
		records = records[:min(int64(len(records)), c.Count-c.printed)]
	}
	for _, r := range records {
		var m *message
		if err == nil {
			m, err = c.examine(ctx, r)
		}
		if m != nil {
			m.deliveryCount = r.DeliveryCount()
			err = c.writeRecord(m)
		}
	}
	if err = cmp.Or(err, c.out.Flush()); err == nil {
		c.client.MarkAcks(kgo.AckAccept, records...)
	}
	c.client.MarkAcks(kgo.AckRelease)
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), c.session.Timeout)
	defer cancel()
	flushErr := c.client.FlushAcks(ctx)
	if refused := c.ackErr.Swap(nil); refused != nil && err == nil {
		c.session.notice("%v; printed records may be delivered again", failure("acknowledgement of group", c.ShareGroup, *refused, ""))
	}
	return cmp.Or(err, failure("acknowledgement of group", c.ShareGroup, flushErr, ""))
}

// finished reports whether the group has no records left of those that the topic had at the start. It
// fails if the topic or its brokers are gone.
func (c *shareConsumer) finished(ctx context.Context) (bool, error) {
	s := c.session
	ctx, cancel := context.WithTimeout(ctx, s.Timeout)
	defer cancel()
	if _, err := s.listPlaces(ctx, s.admin.ListStartOffsets, c.Topics...); err != nil || !c.Exit {
		return false, err
	}
	starts, lag, err := s.positions(ctx, groupSummary{Name: c.ShareGroup, Type: shareType})
	if kerr.IsRetriable(err) {
		return false, nil
	}
	for at, end := range c.ends {
		left, known := lag[at.topic][at.partition]
		if starts[at.topic][at.partition] < end && (!known || left > 0) {
			return false, err
		}
	}
	return err == nil, err
}
