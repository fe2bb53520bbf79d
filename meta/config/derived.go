package config

import (
	"cmp"

	"kaas/internal/clock"
)

// FirstRetentionMs is log.initial.task.delay.ms as a time for a timer: at least 1.
func (b *Broker) FirstRetentionMs() int64 {
	return min(max(b.LogInitialTaskDelayMs, 1), clock.NeverMs)
}

// RetentionIntervalMs is log.retention.check.interval.ms as a time for a timer.
func (b *Broker) RetentionIntervalMs() int64 {
	return min(b.LogRetentionCheckIntervalMs, clock.NeverMs)
}

// CheckpointIntervalMs is the time between two checkpoints. One checkpoint writes both of the
// files that Kafka has an interval for, so the shorter interval applies.
func (b *Broker) CheckpointIntervalMs() int64 {
	const kafkaDefault = 60_000
	return int64(min(cmp.Or(b.LogFlushOffsetCheckpointIntervalMs, kafkaDefault),
		cmp.Or(b.LogFlushStartOffsetCheckpointIntervalMs, kafkaDefault)))
}
