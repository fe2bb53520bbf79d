package locallog

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"kaas/internal/base/pace"
	"kaas/internal/storage/remote"
	"kaas/logstore/checkpoint"
	"kaas/logstore/layout"
	"kaas/logstore/mark"
	"kaas/logstore/producer"
	"kaas/logstore/recovery"
	"kaas/logstore/segment"
)

// A recovery waits this long for the readers of a network volume, and then tries again later.
const (
	closePatience = time.Second
	closePause    = 2 * time.Millisecond
)

// State is all that a recovery finds in a partition's directory. Nobody else uses its segments.
type State struct {
	Dir  *LogDir
	Path string

	Segments []*segment.Segment // not empty
	Seals    []Seal
	Remote   *remote.List
	Mirror   *checkpoint.Mirror
	Gaps     recovery.Gaps

	Producers *producer.States
	Epochs    checkpoint.Epochs
	// ExactCopy says that the files have the same bytes as those of the log that adopts them. It
	// then keeps its own producers and epochs, of which it knows more than the files say.
	ExactCopy bool

	Start, End  int64
	Synced      int64 // the records from here to End are only in the commit journal and in memory
	DirUnsynced bool  // the name of a file is not durable yet

	// These become the log's Progress.
	RecoveryPoint, RecordedStart, CleanedTo int64
	UnrecordedLoss                          *checkpoint.LostRange
}

// Discard closes the segments of a state that no log will adopt.
func (s *State) Discard() { closeSegments(s.Dir.env, s.Segments) }

// Exclusive is an Edit together with a Checkpoint. While it lasts, only appends and commits change
// the files that a recovery reads. End it with its own End.
type Exclusive struct {
	Edit
	Checkpoint Checkpoint
}

// BeginExclusive waits for the running edit and checkpoint. The log may be offline or closed.
func (l *Log) BeginExclusive() Exclusive {
	edit := l.BeginEditAnyway()
	return Exclusive{edit, l.BeginCheckpoint()}
}

// End ends both the edit and the checkpoint.
func (x Exclusive) End() {
	x.Checkpoint.End()
	x.Edit.End()
}

// Adopt makes s the state of the log, and puts it online. This is how a log gets its first segments,
// comes back after a failure, and changes its log directory. The configuration, a pause and a higher
// leader epoch stay, and readers keep their slices of the old segments. An error means that the log
// is offline or closed, and that s is discarded.
func (x Exclusive) Adopt(s *State) error {
	l := x.log
	if l.Err() != nil { // readers have opened files again during the recovery
		l.offlineMu.Lock()
		defer l.offlineMu.Unlock()
		if err := x.closeFiles(); err != nil {
			s.Discard()
			return err
		}
	}
	l.mu.Lock()
	if fenced := l.Env.Fence.Err(); fenced != nil || errors.Is(l.Err(), ErrClosed) {
		l.mu.Unlock()
		s.Discard()
		return errors.Join(ErrClosed, fenced)
	}
	old := l.install(s)
	spare := l.spare
	l.spare, l.spareWanted = nil, false
	if l.Err() != nil {
		l.reopens.Add(1)
	}
	l.failure.Store(nil)
	l.mu.Unlock()

	l.Env.Segments.DropSpare(spare)
	for _, g := range old {
		g.Release()
	}
	if len(s.Seals) > 0 {
		l.Env.Janitor.Sealed(l)
	}
	return nil
}

// install returns the segments that the log had.
//
// +checklocks:l.mu
func (l *Log) install(s *State) (old []*segment.Segment) {
	l.place.Store(&place{s.Dir, s.Path})
	l.remote.Store(s.Remote)
	l.seals = s.Seals
	l.txnMissing = slices.ContainsFunc(s.Segments, lacksAborted)
	old = l.segments.reset(s.Segments)
	l.start.Store(s.Start)

	if !s.ExactCopy {
		l.setProducers(s.Producers)
		l.epochs = s.Epochs
	}
	l.markers = nil
	l.epochNoted = 0
	l.leaderEpoch.Store(max(l.leaderEpoch.Load(), l.epochs.Latest()))

	active := l.segments.active.Load()
	end := mark.Position{Offset: s.End, Base: active.BaseOffset, At: active.SizeBytes.Load()}
	l.end.Reset(end, s.Synced, s.DirUnsynced)
	l.commits.Join(s.Dir.Commits)
	l.setMirror(s.Mirror)
	l.setGaps(s.Gaps)
	l.epochsCopy.Store(l.epochs.Clone())

	l.Progress.RecoveryPoint.Store(s.RecoveryPoint)
	l.Progress.RecordedStart.Store(s.RecordedStart)
	l.Progress.CleanedTo.Store(s.CleanedTo)
	l.Progress.UnrecordedLoss.CompareAndSwap(nil, s.UnrecordedLoss)
	if len(old) == 0 { // a later recovery is told the start in memory, which may not be durable
		l.Progress.DurableStart.Store(s.Start)
	}
	return old
}

// CloseFailedFiles closes the descriptors of an offline log, before each attempt to recover it.
// The client of a network volume ties a failure to them. JuiceFS repeats the error until they are
// closed. GlusterFS retries their writes, and gives their close the error of a newer descriptor.
//
// On a local volume, a response that is being sent keeps its descriptor. It does no harm there,
// and a stalled consumer must not keep the log offline.
func (x Exclusive) CloseFailedFiles() error {
	l := x.log
	l.offlineMu.Lock()
	defer l.offlineMu.Unlock()
	return x.closeFiles()
}

func (x Exclusive) closeFiles() error {
	l := x.log
	l.mu.Lock()
	spare := l.spare
	l.spare = nil
	l.mu.Unlock()
	l.Env.Segments.DropSpare(spare)
	ctx, cancel := context.WithTimeout(context.Background(), closePatience)
	defer cancel()
	for _, g := range l.Segments().All {
		g.Buffer().Stop() // a late write would bring back what the recovery cuts
		for !g.CloseFailed(&l.mu) && l.Dir().Commits.Network {
			if !pace.Sleep(ctx, closePause) {
				return fmt.Errorf("a call on %s has not returned yet; check the volume",
					g.Path(layout.LogSuffix))
			}
		}
	}
	return nil
}

// Restored says that the files of an offline log were rewritten from the journal up to an offset.
func (x Exclusive) Restored(offset int64) { x.log.end.Restored(offset) }

// ForgetProducers replaces the producers of a log without records by none, as of its end.
func (x Exclusive) ForgetProducers() {
	l := x.log
	none := producer.New()
	none.SnapshotTaken(l.LogEndOffset())
	l.mu.Lock()
	defer l.mu.Unlock()
	l.setProducers(none)
	l.end.ForgetTransactions()
}
