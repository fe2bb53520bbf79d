package mirrored

import (
	"errors"
	"sync/atomic"

	"kaas/logstore/checkpoint"
)

// Package logstore exports and describes these errors.
var (
	ErrNotFollowing = errors.New("the partition does not follow a source")
	ErrOverlaps     = errors.New("a batch overlaps the end of the copy")
)

// State says whether a partition is a copy. The zero value is that of one that never was. Every
// append reads it, so it is small; Copy has the methods that need the rest of the partition.
type State struct {
	file             atomic.Pointer[checkpoint.Mirror] // immutable values
	sourceEndPlusOne atomic.Int64                      // 0 until a copy has heard from its source
}

// File is the content of kaas-mirror, which must not be changed, or nil.
func (s *State) File() *checkpoint.Mirror { return s.file.Load() }

// Publish puts a file in force. The caller holds the log's append lock.
func (s *State) Publish(m *checkpoint.Mirror) { s.file.Store(m) }

// Following reports whether the partition is a copy whose promotion has not begun.
func (s *State) Following() bool { return s.File().Following() }

// Copying is Following for a copy that has not been stopped.
func (s *State) Copying() bool {
	m := s.File()
	return m.Following() && m.Stopped == ""
}

// ReadOnly reports whether producers are refused. The configuration counts only without a file.
func (s *State) ReadOnly(configured bool) bool {
	if m := s.File(); m != nil {
		return m.Phase != checkpoint.MirrorPromoted
	}
	return configured
}

// CopiedEnd returns the end of the copied records below a high watermark, or 0 if there are none.
func (s *State) CopiedEnd(high int64) int64 {
	switch m := s.File(); {
	case m == nil:
		return 0
	case m.Following():
		return high
	default:
		return min(high, m.PromotedAt)
	}
}

// EndOfEpoch is Epochs.EndOffset. In a mirrored partition, an epoch between the table's last and
// the serving epoch is one that the source may have had without a record.
func (s *State) EndOfEpoch(epochs *checkpoint.Epochs, epoch, serving int32, logEnd int64) (int32, int64) {
	if last := epochs.Latest(); last >= 0 && s.File() != nil && epoch <= serving {
		epoch = min(epoch, last)
	}
	return epochs.EndOffset(epoch, logEnd)
}

// NoteSourceEnd records the high watermark of a copy's source, in memory.
func (s *State) NoteSourceEnd(end int64) { s.sourceEndPlusOne.Store(end + 1) }

// SourceEnd is what NoteSourceEnd was told last since the log was opened.
func (s *State) SourceEnd() (end int64, known bool) {
	end = s.sourceEndPlusOne.Load() - 1
	return end, end >= 0
}
