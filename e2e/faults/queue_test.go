//go:build faults

package faults

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"kaas/e2e/faults/history"
	"kaas/e2e/workqueue"
)

// The share groups on the topic ledger.
const (
	workerGroup   = "workers"   // two workers for each broker, which stay with it as the probes do
	consumerGroup = "consumers" // franz-go's share consumers

	recordLock = 2 * time.Second
)

var shareGroups = []string{workerGroup, consumerGroup}

func (l *load) queue(group string) *workqueue.Queue {
	return &workqueue.Queue{Group: group, Topic: ledger, Seed: l.seed, Now: l.now, Pace: l.slowdown * 150 * time.Millisecond, Trace: l.trace, Note: func(d history.Delivery) {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.history.Queues[group] = append(l.history.Queues[group], d)
		if d.Outcome == history.Confirmed {
			l.succeeded[ackActivity(group, d.Partition)] = d.Answered
		}
	}}
}

func ackActivity(group string, partition int32) string {
	return fmt.Sprintf("acknowledge in %s for %s-%d", group, ledger, partition)
}

func queueActivities() (activities []string) {
	for _, group := range shareGroups {
		for partition := range partitionCounts[ledger] {
			activities = append(activities, ackActivity(group, partition))
		}
	}
	return activities
}

func (l *load) createQueues() {
	for _, group := range shareGroups {
		l.await("the share group "+group+" exists", func() error { return l.queue(group).Start(l.ctx, l.admin, partitionCounts[ledger]) })
		l.history.Queues[group] = nil
	}
}

func (l *load) startQueues() {
	for i := range 2 {
		l.readers.Go(func() {
			name := fmt.Sprint("share-consumer-", i)
			l.check(l.queue(consumerGroup).Consume(l.reading, name, l.clientOptions(name)...))
		})
		for _, b := range l.brokers {
			l.readers.Go(func() {
				name := fmt.Sprintf("worker-%d-%d", b.id, i)
				client := l.client(name, kgo.SeedBrokers(b.address), kgo.WithLogger(nil))
				defer client.Close()
				l.queue(workerGroup).Work(l.reading, name, client, b.id)
			})
		}
	}
}

func (l *load) drainQueues() {
	for group := range l.history.Queues {
		l.await("the share group "+group+" has no lag", func() error { return workqueue.Drained(l.ctx, l.admin, group, ledger, partitionCounts[ledger]) })
	}
}
