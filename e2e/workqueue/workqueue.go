// Package workqueue is a load for tests of faults: share consumers that accept, release, reject and abandon
// records, and note each delivery for the check in e2e/faults/history.
package workqueue

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/e2e/faults/history"
	"kaas/internal/clock"
)

// Settings returns the broker keys that a queue needs.
func Settings(lock time.Duration) []string {
	return []string{
		"share.coordinator.state.topic.num.partitions=3", "share.coordinator.state.topic.segment.bytes=1048576",
		"group.share.min.record.lock.duration.ms=1000", fmt.Sprint("group.share.record.lock.duration.ms=", lock.Milliseconds()),
		"group.share.max.delivery.count.limit=25",
		"group.share.min.heartbeat.interval.ms=500", "group.share.heartbeat.interval.ms=500", "group.share.assignment.interval.ms=0",
	}
}

// Queue is a share group on a topic without transactions and compaction. A record's ID is its value up to the first space.
type Queue struct {
	Group, Topic string
	// Now is the clock of the history.
	Now func() time.Duration
	// Pace is the pause between a consumer's fetches.
	Pace time.Duration
	// Note gets each delivery when no more will be known of it, and Trace the errors. All consumers call them.
	Note  func(history.Delivery)
	Trace func(format string, arguments ...any)
	// Seed decides, with a consumer's name, what that consumer does.
	Seed uint64
}

func (q *Queue) newRandom(consumer string) *rand.Rand {
	return rand.New(rand.NewChaCha8(sha256.Sum256(fmt.Appendf(nil, "%d %s", q.Seed, consumer))))
}

// Start sets the group to offset 0. Its offset reset stays "latest", so records are skipped if its state is lost.
// Its delivery limit is so high that faults do not reach it.
func (q *Queue) Start(ctx context.Context, client *kgo.Client, partitions int32) error {
	configured, err := (&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: q.Group,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "share.delivery.count.limit", Value: new("25")}}}}}).RequestWith(ctx, client)
	if err != nil {
		return err
	}
	if err := kerr.ErrorForCode(configured.Resources[0].ErrorCode); err != nil {
		return err
	}
	return q.rewind(ctx, client, partitions)
}

// rewind sets the group's start offsets to 0. It looks the coordinator up each time: franz-go keeps
// its cached one when AlterShareGroupOffsets gets NOT_COORDINATOR, so after a move of the group
// every retry would go to the old broker.
func (q *Queue) rewind(ctx context.Context, client *kgo.Client, partitions int32) error {
	found := kadm.NewClient(client).FindGroupCoordinators(ctx, q.Group)
	if err := found.Error(); err != nil {
		return err
	}
	topic := kmsg.AlterShareGroupOffsetsRequestTopic{Topic: q.Topic}
	for partition := range partitions {
		topic.Partitions = append(topic.Partitions,
			kmsg.AlterShareGroupOffsetsRequestTopicPartition{Partition: partition, StartOffset: 0})
	}
	request := kmsg.AlterShareGroupOffsetsRequest{GroupID: q.Group}
	request.Topics = append(request.Topics, topic)
	altered, err := request.RequestWith(ctx, client.Broker(int(found[q.Group].NodeID)))
	if err != nil {
		return err
	}
	errs := []error{kerr.ErrorForCode(altered.ErrorCode)}
	for _, topic := range altered.Topics {
		for _, partition := range topic.Partitions {
			errs = append(errs, kerr.ErrorForCode(partition.ErrorCode))
		}
	}
	return errors.Join(errs...)
}

// Drained returns nil if the group has no lag in any partition of the topic.
func Drained(ctx context.Context, client *kgo.Client, group, topic string, partitions int32) error {
	described, err := kadm.NewClient(client).DescribeShareGroupOffsets(ctx, group)
	if err := errors.Join(err, described.Error()); err != nil {
		return err
	}
	for partition := range partitions {
		if offset, found := described[group].Offsets.Lookup(topic, partition); !found || offset.Err != nil || offset.Lag != 0 {
			return fmt.Errorf("%s in %s-%d: %+v", group, topic, partition, offset)
		}
	}
	return nil
}

// choose completes a record at the latest on its third delivery.
func choose(random *rand.Rand, count int32, mayAbandon bool) history.Ack {
	switch n := random.IntN(40); {
	case n < 4:
		return history.Reject
	case n < 12 && count < 3:
		return history.Release
	case n == 12 && count < 3 && mayAbandon:
		return history.NoAck
	}
	return history.Accept
}

// ID returns the ID of a record.
func ID(record *kgo.Record) string {
	id, _, _ := bytes.Cut(record.Value, []byte(" "))
	return string(id)
}

// Consume runs franz-go's share consumer until the context ends. It fetches ahead, so all that is known of a
// fetch is that it began after the client: only Work can tell closely whether a delivery came too late.
func (q *Queue) Consume(ctx context.Context, name string, options ...kgo.Opt) error {
	var results sync.Map // by partition: whether all acknowledgements of a poll have succeeded
	began := q.Now()
	random := q.newRandom(name)
	client, err := kgo.NewClient(append(options, kgo.WithContext(ctx), kgo.ShareGroup(q.Group), kgo.ConsumeTopics(q.Topic),
		kgo.ShareAckCallback(func(_ *kgo.Client, acks kgo.ShareAckResults) {
			for _, ack := range acks {
				if results.LoadOrStore(ack.Partition, ack.Err == nil); ack.Err != nil {
					results.Store(ack.Partition, false)
					q.Trace("%s: acknowledging in partition %d: %v", name, ack.Partition, ack.Err)
				}
			}
		}))...)
	if err != nil {
		return err
	}
	defer client.Close()
	for clock.Sleep(ctx, q.Pace) {
		fetches := client.PollFetches(ctx)
		fetches.EachError(func(_ string, partition int32, err error) { q.Trace("%s: partition %d: %v", name, partition, err) })
		results.Clear()
		var deliveries []history.Delivery
		for record := range fetches.RecordsAll() {
			d := history.Delivery{Consumer: name, Partition: record.Partition, Offset: record.Offset, ID: ID(record), Count: record.DeliveryCount(), Asked: began}
			d.Ack = choose(random, d.Count, false) // the next poll would accept an abandoned record
			record.Ack(kgo.AckStatus(d.Ack))
			deliveries = append(deliveries, d)
		}
		flushed := flush(ctx, client)
		for _, d := range deliveries {
			if ok, _ := results.Load(d.Partition); flushed && ok == true {
				d.Outcome, d.Answered = history.Confirmed, q.Now()
			}
			q.Note(d)
		}
	}
	return nil
}

// flush does what docs/troubleshooting.md tells users of franz-go: after a retriable error, only
// another flush sends an acknowledgement again.
func flush(ctx context.Context, client *kgo.Client) (flushed bool) {
	for !flushed && ctx.Err() == nil {
		attempt, cancel := context.WithTimeout(ctx, time.Second)
		flushed = client.FlushAcks(attempt) == nil
		cancel()
	}
	return flushed
}
