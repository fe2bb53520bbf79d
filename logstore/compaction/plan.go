package compaction

import (
	"errors"
	"math"

	"kaas/logstore/partition"
	"kaas/logstore/segment"
)

// ErrRemoteSegments refuses a round that would drop tombstones and markers whose records are still
// in the bucket.
var ErrRemoteSegments = errors.New("it has remote segments; delete them with " +
	"remote.storage.enable=false and remote.log.delete.on.disable=true")

// Plan says what a round of j would do. ok is false if none can begin now.
func (c *Compactor) Plan(j *Job) (plan Plan, ok bool) {
	l := j.log
	config, list := l.Config(), l.Segments()
	if !config.CleanupCompact || len(list.All) < 2 || l.Err() != nil {
		return plan, false
	}
	c.mu.Lock()
	idle := j.idle() && (j.exceededLimit == 0 || j.exceededLimit != config.MaxDecompressedBytes)
	hasRemote, told := l.Remote() != nil, j.toldRemote
	j.toldRemote = hasRemote
	c.mu.Unlock()
	if hasRemote && !told {
		l.Logger().Warn("log not compacted", "error", ErrRemoteSegments)
	}
	if !idle || hasRemote {
		return plan, false
	}
	err := j.contain(func() error {
		described, err := describe(l, config, list)
		if err == nil {
			plan = described.Plan()
		}
		return err
	})
	if err != nil {
		l.Logger().Warn("cannot check whether a log needs compaction", "error", err)
		return plan, false
	}
	// A small map must not leave more of a log dirty than a large one would.
	plan.Due = plan.Due || plan.CleanableBytes > 0 && plan.FirstDirtyOffset < j.goal.Load()
	return plan, true
}

// describe looks up the times of segments only where a lag is configured.
func describe(l *partition.Log, config *partition.Config, list *segment.List) (Log, error) {
	if l.Synced() < list.Active().BaseOffset {
		l.Files().Sync() // a relaxed flush policy, or the journal, may leave that undone for long
	}
	described := Log{
		LogStartOffset:         l.LogStartOffset(),
		StableOffset:           min(l.LastStableOffset(), l.Synced()),
		CleanedTo:              l.Progress.CleanedTo.Load(),
		NowMs:                  l.Env.NowMs(),
		MinCompactionLagMs:     config.MinCompactionLagMs,
		MaxCompactionLagMs:     config.MaxCompactionLagMs,
		MinCleanableDirtyRatio: config.MinCleanableDirtyRatio,
	}
	hasLag := config.MinCompactionLagMs > 0 || config.MaxCompactionLagMs < math.MaxInt64
	for g := range l.Reader().Segments(list.All[0].BaseOffset) {
		s := Segment{
			BaseOffset:       g.BaseOffset,
			EndOffset:        g.EndOffset.Load(),
			SizeBytes:        g.SizeBytes.Load(),
			FirstTimestampMs: -1,
			MaxTimestampMs:   -1,
		}
		if hasLag && g.Sealed.Load() && s.EndOffset > described.CleanedTo {
			firstMs, newestMs, err := l.Reader().Times(g, described.NowMs-config.MinCompactionLagMs)
			if err != nil {
				return described, err
			}
			s.FirstTimestampMs, s.MaxTimestampMs = firstMs, newestMs
		}
		described.Segments = append(described.Segments, s)
	}
	return described, nil
}
