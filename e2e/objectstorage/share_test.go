//go:build objectstorage

package objectstorage

import (
	"context"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"kaas/e2e/workqueue"
	"kaas/internal/testkit/testutil"
)

// TestShareGroupOnTieredSegments consumes records that are only in the bucket, before and after the loss of the volume.
func TestShareGroupOnTieredSegments(t *testing.T) {
	t.Parallel()
	const topic, group, records = "jobs", "workers", 6
	settings := append(workqueue.Settings(30*time.Second), tiering)
	k := newBucket(t)
	b := k.broker(settings...).start()
	b.tier(topic, records)
	client := b.client()
	testutil.Eventually(t, func() error {
		return (&workqueue.Queue{Group: group, Topic: topic}).Start(t.Context(), client, 1)
	})
	k.Set(cloud)

	// A released record is read from the bucket again.
	b.share(topic, group, func(record *kgo.Record) kgo.AckStatus {
		if record.Offset%2 == 1 && record.DeliveryCount() == 1 {
			return kgo.AckRelease
		}
		return kgo.AckAccept
	}, 0, 1, 2, 3, 4, 5)
	b.write(topic, 3)
	b.awaitLocalStart(topic, records+2)
	b.awaitCut()
	b.destroy()

	b = k.restore("--force")
	b.Settings = append(b.Settings, settings...)
	b.start().share(topic, group, func(*kgo.Record) kgo.AckStatus { return kgo.AckAccept }, 6, 7, 8)
}

// share consumes until exactly these offsets are accepted, and then requires that the group has no lag.
func (b *site) share(topic, group string, choose func(*kgo.Record) kgo.AckStatus, offsets ...int64) {
	b.t.Helper()
	due := map[int64]bool{}
	for _, offset := range offsets {
		due[offset] = true
	}
	client := b.client(kgo.ShareGroup(group), kgo.ConsumeTopics(topic), kgo.FetchMaxWait(100*time.Millisecond))
	defer client.Close()
	ctx, cancel := context.WithTimeout(b.t.Context(), time.Minute)
	defer cancel()
	for len(due) > 0 {
		fetches := client.PollFetches(ctx)
		must(b.t, fetches.Err())
		for record := range fetches.RecordsAll() {
			if !due[record.Offset] || string(record.Value) != value(topic, record.Offset) {
				b.t.Fatalf("got %.30q at offset %d; due are %v", record.Value, record.Offset, due)
			}
			ack := choose(record)
			if record.Ack(ack); ack == kgo.AckAccept {
				delete(due, record.Offset)
			}
		}
		must(b.t, client.FlushAcks(ctx))
	}
	must(b.t, workqueue.Drained(ctx, client, group, topic, 1))
}
