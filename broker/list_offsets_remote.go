package broker

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/internal/base/limits"
	"kaas/internal/base/remotelog"
	"kaas/logstore"
)

// A lookup by time in a partition with remote segments may wait for the bucket, so it runs in a goroutine
// of its own and not on a cold worker. The response leaves when all have ended. A partition whose lookup
// has not ended by the timeout gets REQUEST_TIMED_OUT (Kafka: DelayedRemoteListOffsets).

// remoteLookups bounds the lookups that wait for the bucket.
type remoteLookups struct {
	ctx     context.Context
	cancel  context.CancelFunc
	waiting atomic.Int32
	// workers holds a token for each lookup that is running, and not waiting for its first block.
	workers chan struct{}
}

func (r *remoteLookups) start() {
	r.ctx, r.cancel = context.WithCancel(context.Background())
	r.workers = make(chan struct{}, limits.RemoteLookupWorkers)
}

type remoteLookup struct {
	log         *logstore.Partition
	timestampMs int64
}

// postpone leaves a partition's answer to respondAfterDownloads.
func (l *listOffsets) postpone(name sessionName, lookup *remoteLookup) error {
	if waiting := &l.broker.data.remoteLookups.waiting; waiting.Add(1) > limits.RemoteLookups {
		waiting.Add(-1)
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
		ctx, cancel := context.WithTimeout(l.broker.data.remoteLookups.ctx, l.remoteTimeout())
		defer cancel()
		var lookups sync.WaitGroup
		for i := range response.Topics {
			topic := &response.Topics[i]
			for j := range topic.Partitions {
				answer := &topic.Partitions[j]
				if lookup := l.remote[sessionName{topic.Topic, answer.Partition}]; lookup != nil {
					lookups.Go(func() {
						if err := l.finish(ctx, lookup, answer); err != nil {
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
		return milliseconds(l.message.TimeoutMillis)
	}
	return time.Duration(min(l.broker.Config.CurrentRemoteListOffsetsTimeoutMs(), 1<<31)) * time.Millisecond
}

func (l *listOffsets) finish(ctx context.Context, lookup *remoteLookup, answer *kmsg.ListOffsetsResponseTopicPartition) error {
	lookups := &l.broker.data.remoteLookups
	defer lookups.waiting.Add(-1)
	return remotelog.Await(ctx, func() error {
		select {
		case lookups.workers <- struct{}{}:
			defer func() { <-lookups.workers }()
			return lookupByTime(ctx, lookup.log, lookup.timestampMs, l.isolation(), answer)
		case <-ctx.Done():
			return ctx.Err()
		}
	})
}
