package broker

import (
	"cmp"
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
	// After a wait for a new topic has timed out, further waits are cut to autoCreateStalledWaitMs
	// for autoCreateStalledMs. That is about what creating a topic takes.
	autoCreateStalledMs     = 30_000
	autoCreateStalledWaitMs = 100
)

// autoCreator creates the topics that Metadata names, and the internal topics that FindCoordinator
// needs. The handlers have asked the authorizer before. Its exported fields are set before the
// first request.
type autoCreator struct {
	Config *config.Broker
	Clock  func() time.Time
	Logger *slog.Logger

	// stalledUntilMs is the clock.MonotonicMillis until which waits are short. Concurrent writers
	// store nearly the same value, so it needs no lock.
	stalledUntilMs atomic.Int64
	failures       obs.Limited // clients ask again and again
}

// Create creates the topics and waits until they are served. A creation continues after the wait
// has timed out. Create blocks, so it runs on the worker pool.
func (t *autoCreator) Create(creator meta.TopicCreator, names []string) {
	ctx, cancel := context.WithTimeout(context.Background(), t.wait())
	defer cancel()
	for _, name := range names {
		partitions, overrides := t.settings(name)
		err := creator.EnsureTopic(ctx, name, partitions, overrides)
		if errors.Is(err, context.DeadlineExceeded) {
			t.stalledUntilMs.Store(clock.MonotonicMillis(t.Clock()) + autoCreateStalledMs)
		}
		if err != nil {
			t.failures.Warn(t.Logger, "a topic could not be created on first use", "topic", name, "error", err)
		}
	}
}

// wait is how long a response may wait for topics. Responses leave a connection in order, so a
// client's Fetch waits behind its FindCoordinator. While topics cannot be created, as on a full
// disk, only one response in autoCreateStalledMs waits long. The others are sent nearly at once, as
// Kafka's always are.
func (t *autoCreator) wait() time.Duration {
	if clock.MonotonicMillis(t.Clock()) < t.stalledUntilMs.Load() {
		return autoCreateStalledWaitMs * time.Millisecond
	}
	return limits.AutoCreateWaitMs * time.Millisecond
}

// settings returns the partition count and the configuration of a new topic. Internal topics have
// their own (Kafka: DefaultAutoTopicCreationManager.creatableTopic).
func (t *autoCreator) settings(name string) (partitions int32, overrides map[string]string) {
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
	if t.Config.IsSchemasTopic(name) {
		return 1, meta.SchemasTopicConfig()
	}
	return -1, nil
}

// InternalResource is the resource of an internal topic that has this many partitions on disk. With
// none, it has the configured number.
func (t *autoCreator) InternalResource(name string, partitions int32) *meta.KafkaTopic {
	topic := meta.NewKafkaTopic(name)
	topic.Metadata.Labels = map[string]string{meta.InternalLabel: "true"}
	configured, overrides := t.settings(name)
	partitions = cmp.Or(partitions, configured)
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
