package config

import (
	"cmp"
	"math"

	"kaas/internal/base/millis"
)

// FirstRetentionMs is log.initial.task.delay.ms as a time for a timer: at least 1.
func (b *Broker) FirstRetentionMs() int64 {
	return min(max(b.LogInitialTaskDelayMs, 1), millis.Never)
}

// RetentionIntervalMs is log.retention.check.interval.ms as a time for a timer.
func (b *Broker) RetentionIntervalMs() int64 {
	return min(b.LogRetentionCheckIntervalMs, millis.Never)
}

// CheckpointIntervalMs is the time between two checkpoints. One checkpoint writes both of the
// files that Kafka has an interval for, so the shorter interval applies.
func (b *Broker) CheckpointIntervalMs() int64 {
	const kafkaDefault = 60_000
	return int64(min(cmp.Or(b.LogFlushOffsetCheckpointIntervalMs, kafkaDefault),
		cmp.Or(b.LogFlushStartOffsetCheckpointIntervalMs, kafkaDefault)))
}

// RequestMemoryBytes lowers limit, the memory for requests in progress, to what
// queued.max.request.bytes asks for; 0 means no limit, in the argument and in the result.
//
// Deprecated: the broker caps its share for requests by QueuedMaxRequestBytes.
func (b *Broker) RequestMemoryBytes(limit int64) int64 {
	if b.QueuedMaxRequestBytes <= 0 {
		return limit
	}
	asked := 2 * min(max(b.QueuedMaxRequestBytes, int64(b.SocketRequestMaxBytes)), math.MaxInt64/2)
	if limit > 0 {
		return min(limit, asked)
	}
	return asked
}
