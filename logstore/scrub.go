package logstore

import (
	"context"
	"time"

	"kaas/logstore/partition"
	"kaas/logstore/scrub"
)

// Scrub verifies every closed segment once per interval, reading at most bytesPerSecond, until ctx
// ends. It returns at once if either is 0 or the store is in memory. Damage is logged and counted
// in Counters, and reads of it fail with ErrCorruptMessage, also after the log is opened again.
// ScrubFoundDamage tells the partitions that have some.
func (s *Store) Scrub(ctx context.Context, interval time.Duration, bytesPerSecond int64) {
	if interval <= 0 || bytesPerSecond <= 0 || s.options.InMemory {
		return
	}
	scrubber := scrub.Scrubber{
		Env:       s.env,
		Logs:      s.logs,
		Found:     func(l *partition.Log) { partitionOf(l).scrubFoundDamage.Store(true) },
		ReadBytes: &s.counters.ScrubReadBytes,
		Passes:    &s.counters.ScrubPasses,
	}
	scrubber.Run(ctx, interval, bytesPerSecond)
}

// InspectDamage is for a reader that has met a bad batch among the offsets [from, to) of one segment.
// Unless that damage is known, it scrubs the segment at once. It blocks.
func (p *Partition) InspectDamage(ctx context.Context, from, to int64) {
	scrub.Inspect(ctx, &p.Log, from, to)
}
