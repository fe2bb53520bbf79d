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

// Plan is what a round would clean.
type Plan struct {
	FirstDirtyOffset  int64   // everything below was cleaned
	UncleanableOffset int64   // base offset of the first segment that may not be touched
	CleanableBytes    int64   // between the two
	DirtyRatio        float64 // cleanable bytes as a share of all up to UncleanableOffset
	Due               bool    // worth a round now
}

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
	err := j.contain(func() (err error) {
		plan, err = planRound(l, config, list)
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

// planRound matches Kafka's LogCleanerManager.cleanableOffsets and grabFilthiestCompactedLog.
func planRound(l *partition.Log, config *partition.Config, list *segment.List) (Plan, error) {
	if l.Synced() < list.Active().BaseOffset {
		l.Files().Sync() // a relaxed flush policy, or the journal, may leave that undone for long
	}
	logStart, stable := l.LogStartOffset(), min(l.LastStableOffset(), l.Synced())
	cleanedTo, nowMs := l.Progress.CleanedTo.Load(), l.Env.NowMs()
	segments, err := summarize(l, config, list, cleanedTo, nowMs)
	if err != nil || len(segments) == 0 { // a log that was closed meanwhile has no segments
		return Plan{}, err
	}
	active := segments[len(segments)-1]
	p := Plan{FirstDirtyOffset: max(cleanedTo, logStart), UncleanableOffset: active.baseOffset}
	if p.FirstDirtyOffset > active.endOffset {
		p.FirstDirtyOffset = logStart // the log was truncated, so the checkpoint does not apply
	}
	overdue, cleanBytes := false, int64(0)
	for _, s := range segments[:len(segments)-1] {
		dirty := s.endOffset > p.FirstDirtyOffset
		tooNew := config.MinCompactionLagMs > 0 && s.newestMs > nowMs-config.MinCompactionLagMs
		if s.endOffset > stable || dirty && tooNew {
			p.UncleanableOffset = s.baseOffset
			break
		}
		if !dirty {
			cleanBytes += s.sizeBytes
			continue
		}
		p.CleanableBytes += s.sizeBytes
		overdue = overdue || s.firstMs > 0 && s.firstMs < nowMs-config.MaxCompactionLagMs
	}
	if p.CleanableBytes > 0 {
		p.DirtyRatio = float64(p.CleanableBytes) / float64(cleanBytes+p.CleanableBytes)
		p.Due = overdue || p.DirtyRatio > config.MinCleanableDirtyRatio
	}
	return p, nil
}

// segmentSummary is what a plan needs of one segment. A timestamp that was not looked up is -1.
type segmentSummary struct {
	baseOffset, endOffset, sizeBytes int64
	firstMs, newestMs                int64 // the largest timestamps of its first batch and of all
}

// summarize looks up the timestamps of segments only where a lag is configured.
func summarize(l *partition.Log, config *partition.Config, list *segment.List,
	cleanedTo, nowMs int64) (segments []segmentSummary, err error) {
	hasLag := config.MinCompactionLagMs > 0 || config.MaxCompactionLagMs < math.MaxInt64
	for g := range l.Reader().Segments(list.All[0].BaseOffset) {
		s := segmentSummary{
			baseOffset: g.BaseOffset,
			endOffset:  g.EndOffset.Load(),
			sizeBytes:  g.SizeBytes.Load(),
			firstMs:    -1,
			newestMs:   -1,
		}
		if hasLag && g.Sealed.Load() && s.endOffset > cleanedTo {
			s.firstMs, s.newestMs, err = l.Reader().Times(g, nowMs-config.MinCompactionLagMs)
			if err != nil {
				return nil, err
			}
		}
		segments = append(segments, s)
	}
	return segments, nil
}
