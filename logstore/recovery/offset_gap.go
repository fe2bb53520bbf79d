package recovery

import (
	"time"

	"kaas/internal/base/offsetgap"
	"kaas/logstore/checkpoint"
)

// noteUnknownEnd is called before a log goes on that has lost its newest records. Only a clean stop,
// or this process, can say how many there were.
func (t *Task) noteUnknownEnd() error {
	if t.Stop != nil || t.Durable >= 0 {
		return nil
	}
	return t.noteGap()
}

func (t *Task) noteGap() (err error) {
	if err := NoteGap(t.FS, t.Dir, t.plan.Key.Topic); err != nil {
		return err
	}
	t.plan.Gaps, err = ReadGaps(t.FS, t.Dir)
	return err
}

// firstClockEpoch is the leader epoch of March 2022. Only checkpoint.SkippedEpoch gets that high.
const firstClockEpoch = 1 << 26

// lacksGap reports whether the leader epochs show a loss that kaas-gaps does not: the epoch was
// raised by the clock, and no batch has been written since. A promotion raises it too, with or
// without a gap, so the epochs of a mirrored partition show nothing.
func (t *Task) lacksGap() bool {
	l, gaps := &t.log, t.plan.Gaps
	latest := l.Epochs.Latest()
	if gaps.Due || gaps.LeaderEpoch > 0 || l.Mirror != nil || latest < firstClockEpoch {
		return false
	}
	before := int32(firstClockEpoch - 1)
	if offsetgap.MayFollow(l.EndOffset) { // its batches have the epoch of an earlier gap
		before = latest - 1
	}
	_, raisedAt := l.Epochs.EndOffset(before, l.EndOffset)
	return raisedAt == l.EndOffset
}

// placeGap places a gap that is due, once the log's end and its epochs are known. A copy of another
// cluster's partition gives out no offsets, so its gap waits for the promotion.
func (t *Task) placeGap() error {
	if t.lacksGap() {
		if err := t.noteGap(); err != nil {
			return err
		}
	}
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
