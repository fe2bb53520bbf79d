package partition

import (
	"kaas/codec/batch"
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
	if err := gaps.Write(l.Env.FS, l.Path()); err != nil {
		return l.Wrap(StorageError(err))
	}
	if err := l.Env.Fence.Confirm(); err != nil {
		return l.Wrap(err)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.setGaps(gaps)
	return nil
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
