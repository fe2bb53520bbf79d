package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/codec"
	"kaas/console/records"
	"kaas/internal/clock"
)

// clientShareRecords is how many records kaas consume acquires at once in a share group, as Java's consumer does.
const clientShareRecords = 500

// shareRenewInterval is how often the locks of records are renewed while the output blocks.
const shareRenewInterval = 500 * time.Millisecond

// shareConsumer accepts a record after it has been written to the output, and releases the others.
type shareConsumer struct {
	*consumer
	ackErr atomic.Pointer[error]
	// unconfirmed says that acceptances wait for the next fetch to carry them.
	unconfirmed bool

	// These tell when --exit has reached the end. lastActive is the last delivery or look at the log.
	fetches    shareFetchCounter
	quiet      map[topicPartition]quietSince
	lastActive time.Time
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
	// Only a poll fetches, so that few records are locked. franz-go may start one more fetch as the
	// poll returns; those records are released if they are not printed. kaas knows the software's
	// name, and does not count such a delivery towards the limit. Apache Kafka counts it.
	c.client, err = s.newClient(append(file.Options, kgo.ShareGroup(c.ShareGroup), kgo.ConsumeTopics(c.Topics...), kgo.FetchMaxWait(500*time.Millisecond),
		kgo.ShareMaxRecordsStrict(), kgo.ShareMaxRecords(int32(min(cmp.Or(c.Count, clientShareRecords), clientShareRecords))),
		kgo.WithHooks(&c.fetches), kgo.SoftwareNameAndVersion(codec.CommandsClientName, "1"),
		kgo.ShareAckCallback(func(_ *kgo.Client, results kgo.ShareAckResults) {
			if err := results.Error(); err != nil {
				c.ackErr.CompareAndSwap(nil, &err)
			}
		}))...)
	return err
}

func (c *shareConsumer) run(ctx context.Context) error {
	err := c.poll(ctx)
	return cmp.Or(c.confirm(ctx), err)
}

// confirm waits for the broker's answer to the acceptances that deliver has left to a fetch.
func (c *shareConsumer) confirm(ctx context.Context) error {
	if !c.unconfirmed {
		return nil
	}
	c.unconfirmed = false
	return c.accept(ctx, nil)
}

func (c *shareConsumer) poll(ctx context.Context) error {
	for lastCheck := time.Now(); !c.hasCount(); c.showProgress(nil) {
		if pipeClosed(c.session.Out) { // a fetch would use up a delivery of each record
			return errClosedPipe
		}
		poll, cancel := context.WithTimeout(ctx, 250*time.Millisecond)
		fetches := c.client.PollFetches(poll)
		cancel()
		if err := cmp.Or(c.deliver(ctx, fetches), ctx.Err(), c.fetchError(fetches)); err != nil {
			return err
		}
		idle := fetches.NumRecords() == 0
		if !idle {
			c.lastActive = time.Now()
			c.lastRecord = c.lastActive
			clear(c.quiet)
		}
		if idle && c.Exit || time.Since(lastCheck) > min(clientCommitInterval, c.session.Timeout) {
			var done bool
			err := c.session.despiteOutage(ctx, func(ctx context.Context) (err error) {
				done, err = c.finished(ctx)
				return err
			})
			if err != nil || done && c.Exit {
				return err
			}
			lastCheck = time.Now()
		}
	}
	return nil
}

// deliver prints the records and waits for the broker to confirm their acknowledgement. After a full
// poll more records are likely, so the next fetch carries it instead, which saves a round trip.
func (c *shareConsumer) deliver(ctx context.Context, fetches kgo.Fetches) (err error) {
	records := fetches.Records()
	if len(records) == 0 {
		return c.confirm(ctx)
	}
	var written atomic.Int64
	var keeper sync.WaitGroup
	var keepErr error
	printing, stop := context.WithCancel(context.WithoutCancel(ctx))
	keeper.Go(func() { keepErr = c.keepLocks(printing, records, &written) })
	for _, r := range records {
		if c.hasCount() || ctx.Err() != nil {
			break
		}
		if err = c.print(ctx, r); err != nil {
			break
		}
		written.Add(1)
	}
	stop()
	keeper.Wait()
	if rest := records[written.Load():]; len(rest) > 0 {
		c.client.MarkAcks(kgo.AckRelease, rest...)
	} else if len(records) >= clientShareRecords && c.ackErr.Load() == nil {
		c.client.MarkAcks(kgo.AckAccept, records...)
		c.unconfirmed = true
		return keepErr
	}
	c.unconfirmed = false
	return cmp.Or(c.accept(ctx, records[:written.Load()]), keepErr, err)
}

// print flushes each record, so that after a failure it is known which ones were written.
func (c *shareConsumer) print(ctx context.Context, r *kgo.Record) error {
	m, err := c.examine(ctx, r)
	if m == nil {
		return err
	}
	m.deliveryCount = r.DeliveryCount()
	return cmp.Or(c.writeRecord(m), c.out.Flush())
}

// keepLocks accepts the written records and renews the locks of the others, until ctx ends. Without
// it, the locks would expire behind a slow reader of the output, which would get its records twice.
func (c *shareConsumer) keepLocks(ctx context.Context, records []*kgo.Record, written *atomic.Int64) error {
	renewing := true
	for clock.Sleep(ctx, shareRenewInterval) {
		// These are two requests, because a refused renewal would take the acceptances with it.
		n := written.Load()
		if err := c.accept(ctx, records[:n]); err != nil {
			return err
		}
		if !renewing {
			continue
		}
		refusal, err := c.acknowledge(ctx, kgo.AckRenew, records[n:])
		if refusal != nil {
			renewing = false
			c.session.notice("locks were not renewed: %v; printed records may be delivered again", refusal)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// accept ignores records that are accepted already.
func (c *shareConsumer) accept(ctx context.Context, records []*kgo.Record) error {
	refusal, err := c.acknowledge(ctx, kgo.AckAccept, records)
	if refusal != nil {
		c.session.notice("%v; printed records may be delivered again", refusal)
	}
	return err
}

// acknowledge waits for the broker's answer, also after ctx has ended.
func (c *shareConsumer) acknowledge(ctx context.Context, status kgo.AckStatus, acked []*kgo.Record) (refusal, err error) {
	if len(acked) > 0 { // none would mean all
		c.client.MarkAcks(status, acked...)
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), c.session.Timeout)
	defer cancel()
	err = records.FlushAcks(ctx, c.client)
	if refused := c.ackErr.Swap(nil); refused != nil {
		refusal = failure("acknowledgement of group", c.ShareGroup, *refused, "")
	}
	return refusal, failure("acknowledgement of group", c.ShareGroup, err, "")
}
