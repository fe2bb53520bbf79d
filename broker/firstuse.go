package broker

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"kaas/internal/clock"
	"kaas/internal/limits"
	"kaas/meta"
	"kaas/meta/config"
	"kaas/obs"
)

const (
	// autoCreateStalledMs is how long, after a wait for a new topic ran out, the others are cut
	// to autoCreateStalledWaitMs, about what the making of a topic takes.
	autoCreateStalledMs     = 30_000
	autoCreateStalledWaitMs = 100
)

// autoCreator makes topics on first use. Its exported fields are set before the first
// request and not changed after.
type autoCreator struct {
	Config *config.Broker
	Clock  func() time.Time
	Logger *slog.Logger

	// stalledUntilMs: a reply waited in vain; until then the others hardly wait
	// (wait). clock.MonotonicMillis, 0 at first. A single word: whichever of several writers
	// comes last is as good as the others.
	stalledUntilMs atomic.Int64
	failures       obs.Limited // clients ask again and again
}

// Create makes the topics and waits until they are served, but not longer than a
// reply may; what was begun goes on.
func (t *autoCreator) Create(creator meta.TopicCreator, names []string) {
	ctx, cancel := context.WithTimeout(context.Background(), t.wait())
	defer cancel()
	for _, name := range names {
		partitions, overrides := t.shape(name)
		err := creator.EnsureTopic(ctx, name, partitions, overrides)
		if errors.Is(err, context.DeadlineExceeded) {
			t.stalledUntilMs.Store(clock.MonotonicMillis(t.Clock()) + autoCreateStalledMs)
		}
		if err != nil {
			t.failures.Warn(t.Logger, "a topic could not be created on first use", "topic", name, "error", err)
		}
	}
}

// wait is how long a reply may wait for topics. Replies leave a connection in
// order, so a client's Fetch waits behind its FindCoordinator: where topics do not
// come to be (a full disk), one reply in autoCreateStalledMs waits long, and
// the others answer nearly at once, as Kafka's always do.
func (t *autoCreator) wait() time.Duration {
	if clock.MonotonicMillis(t.Clock()) < t.stalledUntilMs.Load() {
		return autoCreateStalledWaitMs * time.Millisecond
	}
	return limits.AutoCreateWaitMs * time.Millisecond
}

// shape is with how many partitions and which settings a topic is made: an internal
// topic has its own (Kafka: DefaultAutoTopicCreationManager.creatableTopic).
func (t *autoCreator) shape(name string) (partitions int32, overrides map[string]string) {
	switch name {
	case meta.ConsumerOffsetsTopic:
		return t.Config.OffsetsTopicNumPartitions, compacted(t.Config.OffsetsTopicSegmentBytes)
	case meta.TransactionStateTopic:
		return t.Config.TransactionStateLogNumPartitions, compacted(t.Config.TransactionStateLogSegmentBytes)
	case meta.ShareGroupStateTopic: // its coordinator deletes the old records
		overrides = compacted(t.Config.ShareCoordinatorStateTopicSegmentBytes)
		overrides["cleanup.policy"], overrides["retention.ms"], overrides["retention.bytes"] = "delete", "-1", "-1"
		return t.Config.ShareCoordinatorStateTopicNumPartitions, overrides
	}
	if meta.IsSchemasTopic(t.Config, name) {
		return 1, meta.SchemasTopicConfig()
	}
	return -1, nil
}

// InternalResource is the resource of an internal topic that has this many partitions on disk. With
// none, it has the configured number.
func (t *autoCreator) InternalResource(name string, partitions int32) *meta.KafkaTopic {
	topic := meta.NewKafkaTopic(name)
	topic.Metadata.Labels = map[string]string{meta.InternalLabel: "true"}
	configured, overrides := t.shape(name)
	if partitions == 0 {
		partitions = configured
	}
	topic.Spec.Partitions, topic.Spec.Config = &partitions, map[string]any{}
	for key, value := range overrides {
		topic.Spec.Config[key] = value
	}
	return topic
}

func compacted(segmentBytes int32) map[string]string {
	sizeKey := "segment.bytes"
	if config.TopicKey(sizeKey).Validate(fmt.Sprint(segmentBytes)) != nil {
		sizeKey = "internal.segment.bytes" // the broker's keys take sizes that a topic's key refuses
	}
	return map[string]string{"cleanup.policy": "compact", "compression.type": "producer", sizeKey: fmt.Sprint(segmentBytes)}
}
