package cli

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// addTimeLag fills in the age of each partition's first unread record. The rule is that of the
// broker's metrics: markers and aborted records do not count, and those of open transactions do.
func (s *Session) addTimeLag(ctx context.Context, g *groupDescription) error {
	var failed failures
	var topic kadm.TopicDetail
	var starts offsets
	for i := range g.Partitions {
		p := &g.Partitions[i]
		if p.Lag == nil {
			continue
		}
		if *p.Lag == 0 { // also of a share group whose start offset has not passed its finished records yet
			p.LagSeconds = new(0.0)
			continue
		}
		if topic.Topic != p.Topic {
			var err error
			if topic, err = s.topic(ctx, p.Topic); err == nil {
				starts, err = s.listOffsets(ctx, s.admin.ListStartOffsets, p.Topic)
			}
			if failed.add(err) {
				break
			}
		}
		switch first, err := s.firstUnread(ctx, topic, p.Partition, max(p.position(), starts[p.Partition]), *p.EndOffset); {
		case failed.add(err):
		case first == nil:
			p.LagSeconds = new(0.0)
		case first.Timestamp.UnixMilli() >= 0:
			p.LagSeconds = new(float64(max(time.Since(first.Timestamp).Milliseconds(), 0)) / 1000)
		}
	}
	return failed.err()
}

// firstUnread returns nil if there is no such record from an offset to the end.
func (s *Session) firstUnread(ctx context.Context, topic kadm.TopicDetail, partition int32, from, end int64) (*kgo.Record, error) {
	for readCommitted := true; from < end; {
		first, next, err := s.peek(ctx, topic, partition, from, readCommitted)
		if errors.Is(err, errDownloading) {
			err = nil // as any other fetch without progress
		}
		if first != nil || err != nil {
			return first, failure("topic", place(topic.Topic, partition, from), err, "")
		}
		if next == from && !readCommitted && !pause(ctx) {
			return nil, ctx.Err()
		}
		// Without progress, the last stable offset is reached or the client is throttled.
		from, readCommitted = next, next > from || !readCommitted
	}
	return nil, nil
}
