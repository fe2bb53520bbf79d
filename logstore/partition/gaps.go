package partition

import (
	"kaas/codec/batch"
	"kaas/codec/offsetgap"
	"kaas/logstore/recovery"
	"kaas/logstore/segment"
)

// Gaps is the content of kaas-gaps. Package recovery describes them.
func (l *Log) Gaps() recovery.Gaps {
	if gaps := l.gaps.Load(); gaps != nil {
		return *gaps
	}
	return recovery.Gaps{}
}

// +checklocks:l.mu
func (l *Log) setGaps(gaps recovery.Gaps) {
	l.resumeAt = gaps.ResumeAt()
	if gaps.Due || l.resumeAt > 0 {
		l.gaps.Store(&gaps)
	} else {
		l.gaps.Store(nil)
	}
}

// StoreGaps durably replaces kaas-gaps, and puts it in force.
func (e Edit) StoreGaps(gaps recovery.Gaps) error {
	l := e.log
	if err := l.writeGaps(gaps); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.setGaps(gaps)
	return nil
}

func (l *Log) writeGaps(gaps recovery.Gaps) error {
	if err := gaps.Write(l.Env.FS, l.Path()); err != nil {
		return l.Wrap(StorageError(err))
	}
	if err := l.Env.Fence.Confirm(); err != nil {
		return l.Wrap(err)
	}
	return nil
}

// PlaceGap makes new records follow a gap that exceeds what the log can have lost.
func (e Edit) PlaceGap() error {
	l := e.log
	kept := recovery.KeptLog{FS: l.Env.FS, Dir: l.Path(), LogStart: l.LogStartOffset()}
	l.mu.Lock()
	kept.EndOffset = l.LogEndOffset()
	for _, g := range l.Segments().All {
		kept.Segments = append(kept.Segments, &recovery.Segment{
			BaseOffset: g.BaseOffset, EndOffset: g.EndOffset.Load(), SizeBytes: g.SizeBytes.Load(),
			Index: g.Index.Writable(), MaxTimestampMs: g.MaxTimestampMs,
		})
	}
	l.mu.Unlock()
	gaps, err := l.Gaps().Placed(kept, l.Env.NowMs())
	if err != nil {
		return l.Wrap(StorageError(err))
	}
	return e.StoreGaps(gaps)
}

// maxSeenOffset bounds the positions that widen a gap. It is far above the gaps of v0.7.0, and leaves
// as many offsets again below 2^53, from where JavaScript cannot tell them apart.
const maxSeenOffset = 1 << 52

// IsNearGapEnd reports whether the log has yet to pass a gap, and a consumer's position is near or
// beyond its end. It is cheap enough for every fetch.
func (l *Log) IsNearGapEnd(position int64) bool {
	gaps := l.gaps.Load()
	if gaps == nil {
		return false
	}
	resumeAt := gaps.ResumeAt()
	return l.LogEndOffset() < resumeAt && resumeAt-offsetgap.MinOffsets/2 < position &&
		position <= maxSeenOffset && !l.Mirror().Following()
}

// WidenGap durably moves the end of the gap well past a position for which IsNearGapEnd holds. The
// consumer has read lost records up to there, and more may have followed them. It blocks.
func (l *Log) WidenGap(position int64) error {
	edit, err := l.BeginEdit()
	if err != nil {
		return err
	}
	defer edit.End()
	locked, err := edit.LockAppends() // no record may take the old end once the file has the new one
	if err != nil {
		return err
	}
	defer locked.Unlock()
	if !l.IsNearGapEnd(position) {
		return nil
	}
	if locked.Paused() {
		return l.Wrap(errPaused)
	}
	gaps := l.Gaps().With(l.LogStartOffset(), l.LogEndOffset(), position+offsetgap.MinOffsets)
	// Also if the write fails: a recovery takes a gap that the file lacks for lost records, which is
	// better than an offset that is used twice.
	l.setGaps(gaps) // +checklocksignore: locked stands for the append lock
	return l.writeGaps(gaps)
}

// opensGap reports whether the log end has yet to pass a gap for this append. Markers stay before
// it: the end of a transaction that a restore has left open must not show as lag.
//
// +checklocks:a.log.mu
func (a *appendOp) opensGap() bool {
	return a.log.LogEndOffset() < a.log.resumeAt && !a.Controls && a.Origin != OriginSource
}

// openGap begins a segment at the end of the last gap. Nothing follows an empty segment, so that
// first gets a batch without records, with a timestamp just below that of the batches to come.
//
// +checklocks:a.log.mu
func (a *appendOp) openGap() (*segment.Segment, error) {
	l := a.log
	if !a.toFile {
		return nil, ErrWouldBlock
	}
	old := l.segments.active.Load()
	if old.SizeBytes.Load() == 0 {
		if _, err := a.rollDue(old); err != nil { // it loads what apply needs
			return nil, err
		}
		v := batch.View(recovery.EmptyBatch(l.LogEndOffset(), l.LogEndOffset()+1, a.LeaderEpoch))
		v.SetMaxTimestamp(max(a.MaxTimestamp-1, 1)) // 0 would mark lost records
		filler := appendOp{log: l, config: a.config, nowMs: a.nowMs}
		filler.Records, filler.LeaderEpoch = v, a.LeaderEpoch
		if err := filler.write(old); err != nil { // +checklocksignore: filler.log is a.log
			return nil, err
		}
		filler.apply(old) // +checklocksignore
	}
	g, err := l.roll(l.resumeAt, segment.Keep, a.nowMs)
	l.Env.Committer.Enqueue(&l.commits.Task) // also if the append fails from here on
	return g, err
}

// CopyGap moves the end of a copy past offsets for which its source has no records. epoch and
// timestampMs are those of the source's next batch.
func (l *Log) CopyGap(from, to int64, epoch int32, timestampMs int64) error {
	edit, err := l.BeginEdit()
	if err != nil {
		return err
	}
	defer edit.End()
	if !l.Mirror().Copying() {
		return l.Wrap(ErrNotFollowing)
	}
	if err := edit.StoreGaps(l.Gaps().With(l.LogStartOffset(), l.LogEndOffset(), to)); err != nil {
		return err
	}
	a := appendOp{
		Checked:       Checked{Records: recovery.EmptyBatch(from, from+1, epoch), MaxTimestamp: timestampMs},
		AppendOptions: AppendOptions{Origin: OriginSource, LeaderEpoch: epoch},
		log:           l,
		config:        l.Config(),
		nowMs:         l.Env.NowMs(),
		toFile:        true,
	}
	return a.copyGap()
}

func (a *appendOp) copyGap() error {
	l := a.log
	l.volumeMu.Lock()
	defer l.volumeMu.Unlock()
	l.mu.Lock()
	err := a.admit()
	if err == nil {
		if _, err = a.openGap(); err != nil {
			err = StorageError(err)
		}
	}
	l.mu.Unlock()
	if err != nil {
		l.writeFailed(err)
		return l.Wrap(err)
	}
	return nil
}
