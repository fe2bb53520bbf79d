//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"kaas/e2e/faults/history"
	"kaas/e2e/workqueue"
	"kaas/internal/testkit/testutil"
)

// TestWorkQueueAcrossKills kills the broker while share consumers accept, release, reject and abandon records.
// No record may return after a confirmed accept or reject, and every other one must.
func TestWorkQueueAcrossKills(t *testing.T) {
	t.Parallel()
	const topic, partitions, recordsPerRound = "jobs", 3, 900
	b := startBroker(t, workqueue.Settings(time.Second)...)
	b.CreateTopic(t, topic, partitions, nil)
	quick := []kgo.Opt{kgo.SeedBrokers(b.Address), kgo.MetadataMinAge(50 * time.Millisecond), kgo.RetryBackoffFn(func(int) time.Duration { return 20 * time.Millisecond })}
	client := b.Client(t, append(quick, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchMaxBytes(512))...)
	metadata, err := kadm.NewClient(client).BrokerMetadata(testContext(t))
	must(t, err)

	var mu sync.Mutex
	var deliveries []history.Delivery
	confirmed, began := 0, time.Now()
	queue := &workqueue.Queue{Group: "workers", Topic: topic, Now: func() time.Duration { return time.Since(began) }, Pace: 5 * time.Millisecond, Trace: t.Logf,
		Seed: testutil.Seed(t),
		Note: func(d history.Delivery) {
			mu.Lock()
			defer mu.Unlock()
			if deliveries = append(deliveries, d); d.Outcome == history.Confirmed {
				confirmed++
			}
		}}
	eventually(t, time.Minute, func() error { return queue.Start(testContext(t), client, partitions) })
	ctx, cancel := context.WithCancel(testContext(t))
	var workers sync.WaitGroup
	stop := func() { cancel(); workers.Wait() }
	defer stop()
	for i := range 3 {
		own := b.Client(t, quick...)
		workers.Go(func() { queue.Work(ctx, fmt.Sprint("worker-", i), own, metadata.Brokers[0].NodeID) })
	}

	final := map[int32][]history.Record{}
	for round := range testutil.Size(4, 40) {
		var records []*kgo.Record
		for i := range int32(recordsPerRound) {
			records = append(records, &kgo.Record{Topic: topic, Partition: i % partitions, Value: fmt.Appendf(nil, "%d/%d", round, i)})
		}
		must(t, client.ProduceSync(ctx, records...).FirstErr())
		for _, record := range records {
			final[record.Partition] = append(final[record.Partition], history.Record{Offset: record.Offset, ID: workqueue.ID(record)})
		}
		// The consumers stay behind the producer, so each kill meets locks and acknowledgements in flight.
		eventually(t, time.Minute, func() error {
			mu.Lock()
			defer mu.Unlock()
			if wanted := (round + 1) * recordsPerRound * 2 / 3; confirmed < wanted {
				return fmt.Errorf("%d of %d acknowledgements are confirmed", confirmed, wanted)
			}
			return nil
		})
		b.Kill()
		b.Start()
	}
	eventually(t, time.Minute, func() error { return workqueue.Drained(ctx, client, queue.Group, topic, partitions) })
	stop()

	var report history.Report
	report.CheckQueue(queue.Group, deliveries, final)
	t.Logf("%+v", report.Queue)
	if n := len(report.Violations); n > 0 {
		t.Errorf("%d violations, among them %q", n, report.Violations[:min(n, 5)])
	}
	if c := report.Queue; min(c.Accepted, c.Released, c.Rejected, c.Abandoned, c.Repeated) == 0 {
		t.Error("the load has left out a kind of delivery")
	}
}
