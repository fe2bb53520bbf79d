package partition

import (
	"errors"
	"fmt"

	"kaas/codec/batch"
	"kaas/logstore/checkpoint"
	"kaas/logstore/producer"
)

// Package logstore exports and describes these errors.
var (
	ErrMirrored = errors.New("the topic is mirrored from another cluster, and is read-only until " +
		"kaas mirror promote")
	ErrNotFollowing = errors.New("the partition does not follow a source")
	ErrHasRecords   = errors.New("the partition has records of its own")
	ErrEndMoved     = errors.New("the log end has moved")
)

// Mirror says whether a log is the copy of one in another cluster. Package mirrored changes that.
type Mirror struct {
	// File is the content of kaas-mirror, which must not be changed. It is nil for a log that has
	// never followed a source.
	File *checkpoint.Mirror
}

// Mirror returns the state in force.
func (l *Log) Mirror() Mirror { return Mirror{l.mirror.Load()} }

// ReadOnly reports whether the log is mirrored and not promoted.
func (l *Log) ReadOnly() bool { return l.Mirror().ReadOnly(l.Config()) }

// Following reports whether the log is a copy whose promotion has not begun.
func (m Mirror) Following() bool { return m.File.Following() }

// Copying is Following for a copy that has not been stopped.
func (m Mirror) Copying() bool { return m.Following() && m.File.Stopped == "" }

// ReadOnly reports whether producers are refused. The configuration counts only without a file.
func (m Mirror) ReadOnly(c *Config) bool {
	if m.File != nil {
		return m.File.Phase != checkpoint.MirrorPromoted
	}
	return c.MirrorFollowing
}

// CopiedEnd returns the end of the copied records below a high watermark, or 0 if there are none.
func (m Mirror) CopiedEnd(high int64) int64 {
	switch {
	case m.File == nil:
		return 0
	case m.Following():
		return high
	}
	return min(high, m.File.PromotedAt)
}

// endOfEpoch is Epochs.EndOffset. In a mirrored log, an epoch between the table's last and the
// serving epoch is one that the source may have had without a record.
func (m Mirror) endOfEpoch(epochs *checkpoint.Epochs, epoch, serving int32, logEnd int64) (int32, int64) {
	if last := epochs.Latest(); last >= 0 && m.File != nil && epoch <= serving {
		epoch = min(epoch, last)
	}
	return epochs.EndOffset(epoch, logEnd)
}

// BecomeCopy makes an empty log with Config.MirrorFollowing a copy, before its file is written. It
// refuses other appends from now on, also if the configuration changes.
func (l *Log) BecomeCopy(file *checkpoint.Mirror) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case l.Mirror().File != nil || !l.Config().MirrorFollowing:
		return ErrNotFollowing
	case l.LogEndOffset() > 0:
		return ErrHasRecords
	case l.paused:
		return errPaused
	}
	l.setMirror(file)
	l.epochsCopy.Store(l.epochs.Clone())
	return nil
}

// setMirror takes the file of a new copy, or of a log that was recovered.
//
// +checklocks:l.mu
func (l *Log) setMirror(file *checkpoint.Mirror) {
	l.mirror.Store(file)
	if file == nil {
		return
	}
	l.leaderEpoch.Store(max(l.leaderEpoch.Load(), file.ServingEpoch))
	if file.Following() { // an epoch without records is not a copied one
		l.epochs.TruncateEnd(l.LogEndOffset())
		l.epochNoted = 0
	}
}

// UpdateMirror puts a newer kaas-mirror in force, and raises LeaderEpoch to its serving epoch.
func (e Edit) UpdateMirror(file *checkpoint.Mirror) {
	l := e.log
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mirror.Store(file)
	l.leaderEpoch.Store(max(l.leaderEpoch.Load(), file.ServingEpoch))
}

// admitCopied decides on an append of the source's batches, and reads its marker if it is one.
//
// +checklocks:a.log.mu
func (a *appendOp) admitCopied() error {
	l, v := a.log, batch.View(a.Records)
	if !l.Mirror().Copying() {
		return ErrNotFollowing
	}
	if v.BaseOffset() != l.LogEndOffset() {
		return fmt.Errorf("%w: it is %d, not %d", ErrEndMoved, l.LogEndOffset(), v.BaseOffset())
	}
	if err := l.producers.CheckCopiedMemory(a.Records); err != nil {
		return err
	}
	l.markers = l.markers[:0]
	if v.IsControl() && v.HasProducerID() {
		m, err := producer.ParseMarker(v)
		if err != nil {
			return fmt.Errorf("%w: the marker at offset %d: %w",
				ErrCorruptMessage, v.BaseOffset(), err)
		}
		l.markers = append(l.markers, m)
	}
	return nil
}
