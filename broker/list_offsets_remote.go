package broker

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/internal/clock"
	"kaas/internal/contain"
	"kaas/logstore"
	"kaas/logstore/remotelog"
)

const (
	// remoteLookupsWaiting bounds the partitions of ListOffsets requests that may wait for a download, with
	// a goroutine each. remoteLookupWorkers of them read and decode at once.
	remoteLookupsWaiting = 10_000
	remoteLookupWorkers  = 8
)

// A lookup by time in a partition with remote segments may wait for the bucket, so it runs in a goroutine
// of its own and not on a cold worker. The response leaves when all have ended. A partition whose lookup
// has not ended by the timeout gets REQUEST_TIMED_OUT (Kafka: DelayedRemoteListOffsets).

// remoteLookups bounds the lookups that wait for the bucket.
type remoteLookups struct {
	ctx     context.Context
	cancel  context.CancelFunc
	logger  *slog.Logger
	waiting atomic.Int32
	// workers holds a token for each lookup that is running, and not waiting for its first block.
	workers chan struct{}
}

func (r *remoteLookups) start(logger *slog.Logger) {
	r.logger = logger
	r.ctx, r.cancel = context.WithCancel(context.Background())
	r.workers = make(chan struct{}, remoteLookupWorkers)
}

// admit counts a lookup, which run must end. It is false if too many wait.
func (r *remoteLookups) admit() bool {
	if r.waiting.Add(1) > remoteLookupsWaiting {
		r.waiting.Add(-1)
		return false
	}
	return true
}

type remoteLookup struct {
	log         *logstore.Partition
	timestampMs int64
}

// postpone leaves a partition's answer to respondAfterDownloads.
func (l *listOffsets) postpone(name sessionName, lookup *remoteLookup) error {
	if !l.broker.data.remoteLookups.admit() {
		return kerr.RequestTimedOut
	}
	if l.remote == nil {
		l.remote = map[sessionName]*remoteLookup{}
	}
	l.remote[name] = lookup
	return nil
}

// respondAfterDownloads does not block.
func (l *listOffsets) respondAfterDownloads(response *kmsg.ListOffsetsResponse) {
	if len(l.remote) == 0 {
		l.request.Respond(response)
		return
	}
	go func() {
		defer l.request.Guard().Recover(l.broker.Logger)
		ctx, cancel := context.WithTimeout(l.broker.data.remoteLookups.ctx, l.remoteTimeout())
		defer cancel()
		var lookups sync.WaitGroup
		for i := range response.Topics {
			topic := &response.Topics[i]
			for j := range topic.Partitions {
				answer := &topic.Partitions[j]
				if lookup := l.remote[sessionName{topic.Topic, answer.Partition}]; lookup != nil {
					lookups.Go(func() {
						if err := l.broker.data.remoteLookups.run(ctx, lookup, l.isolation(), answer); err != nil {
							answer.ErrorCode = l.errorCode(topic.Topic, answer.Partition, err)
						}
					})
				}
			}
		}
		lookups.Wait()
		l.request.Respond(response)
	}()
}

func (l *listOffsets) remoteTimeout() time.Duration {
	if l.message.Version >= listOffsetsWithTimeout && l.message.TimeoutMillis > 0 {
		return clock.FromMillis(l.message.TimeoutMillis)
	}
	return l.broker.remoteLookupTimeout()
}

func (b *Broker) remoteLookupTimeout() time.Duration {
	return clock.FromMillis(b.Config.CurrentRemoteListOffsetsTimeoutMs())
}

func (r *remoteLookups) run(ctx context.Context, lookup *remoteLookup, isolation logstore.Isolation, answer *kmsg.ListOffsetsResponseTopicPartition) error {
	defer r.waiting.Add(-1)
	return remotelog.Await(ctx, func() error {
		select {
		case r.workers <- struct{}{}:
			defer func() { <-r.workers }()
			return contain.Request.Run(r.logger, func() error {
				return lookupByTime(ctx, lookup.log, lookup.timestampMs, isolation, answer)
			})
		case <-ctx.Done():
			return ctx.Err()
		}
	})
}
