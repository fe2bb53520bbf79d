package recovery

import (
	"time"

	"kaas/internal/base/partdir"
	"kaas/logstore/checkpoint"
)

// noteUnknownEnd is called before a log goes on that has lost its newest records. Only a clean stop,
// or this process, can say how many there were.
func (t *Task) noteUnknownEnd() (err error) {
	if t.Stop != nil || t.Durable >= 0 {
		return nil
	}
	if err := partdir.NoteGap(t.FS, t.Dir, t.plan.Key.Topic); err != nil {
		return err
	}
	t.plan.Gaps, err = partdir.ReadGaps(t.FS, t.Dir)
	return err
}

// placeGap places a gap that is due, once the log's end and its epochs are known. A copy of another
// cluster's partition gives out no offsets, so its gap waits for the promotion.
func (t *Task) placeGap() error {
	l, gaps := &t.log, t.plan.Gaps
	l.Gaps = gaps
	if l.Mirror.Following() {
		return nil
	}
	resumeAt := gaps.ResumeAt()
	if gaps.Due || l.EndOffset < gaps.Before(resumeAt) {
		known := max(l.Epochs.Latest(), gaps.LeaderEpoch, 0)
		if l.Mirror != nil {
			known = max(known, l.Mirror.ServingEpoch)
		}
		gaps = gaps.Placed(l.LogStart, l.EndOffset, t.NowMs)
		gaps.LeaderEpoch = checkpoint.SkippedEpoch(known, time.UnixMilli(t.NowMs))
		if err := gaps.Write(t.FS, t.Dir); err != nil {
			return err
		}
		t.Logger.Debug("new records will follow a gap", "dir", t.Dir,
			"endOffset", l.EndOffset, "nextOffset", gaps.ResumeAt(), "leaderEpoch", gaps.LeaderEpoch)
		l.Gaps = gaps
	}
	if gaps.LeaderEpoch > 0 {
		l.Epochs.Assign(gaps.LeaderEpoch, l.EndOffset)
	}
	return nil
}
