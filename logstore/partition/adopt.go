package partition

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"kaas/internal/clock"
	"kaas/logstore/layout"
	"kaas/logstore/producer"
	"kaas/logstore/recovery"
	"kaas/logstore/remote"
	"kaas/logstore/segment"
)

// A recovery waits this long for the readers of a network volume, and then tries again later.
const (
	closePatience = time.Second
	closePause    = 2 * time.Millisecond
)

// State is the result of a recovery, with segments that can serve it. Nobody else uses them.
type State struct {
	Dir      *LogDir
	Found    *recovery.Result
	Segments []*segment.Segment // not empty
	Writer   segment.Writer     // of the last segment
	// ExactCopy says that the files have the same bytes as those of the log that adopts them. It
	// then keeps its own producers and epochs, of which it knows more than the files say.
	ExactCopy bool

	seals []Seal
}

// NewState makes the segments for what a recovery has found in dir. The log is unchanged until Adopt.
func NewState(l *Log, dir *LogDir, found *recovery.Result, mode recovery.Mode) (*State, error) {
	s := &State{Dir: dir, Found: found}
	segments := map[*recovery.Segment]*segment.Segment{}
	for _, f := range found.Segments {
		segments[f] = segment.Recovered(l.Env.Segments, found.Dir, f, mode == recovery.InPlace)
		s.Segments = append(s.Segments, segments[f])
	}
	for _, f := range found.Seals {
		seal := Seal{Segment: segments[f.Segment], End: f.SnapshotOffset}
		if f.Snapshot != nil {
			seal.Snapshot = producer.Encoded(f.Snapshot)
		}
		s.seals = append(s.seals, seal)
	}
	s.Writer = segment.NewWriter(segments[found.Active()], found.Active().SinceIndexBytes)
	if found.Replayed != nil {
		segments[found.Active()].NoteReplayed(found.Replayed)
	}
	if rest := found.Unwritten; rest != nil {
		if err := s.Writer.RestoreBuffer(dir.Commits.Tails, TailOwner{Log: l}, rest); err != nil {
			return nil, err
		}
		l.Env.Logger.Debug("records are served from memory", "dir", found.Dir, "reason", rest)
	}
	return s, nil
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
	old := s.install(l)
	spare := l.spare
	l.spare, l.spareWanted = nil, false
	if l.Err() != nil {
		l.reopens.Add(1)
	}
	l.failure.Store(nil)
	l.mu.Unlock()

	l.namesUnsynced = l.namesUnsynced || s.Found.Replayed != nil
	l.Env.Segments.DropSpare(spare)
	for _, g := range old {
		g.Release()
	}
	if len(s.seals) > 0 {
		l.Env.Janitor.Sealed(l)
	}
	return nil
}

// install puts the state into a log, and returns the segments that this had.
//
// +checklocks:l.mu
func (s *State) install(l *Log) (old []*segment.Segment) {
	found := s.Found
	l.place.Store(&place{s.Dir, found.Dir})
	l.remote.Store(remote.NewList(found.Remote, found.RemoteLost))
	l.writer, l.seals = s.Writer, s.seals
	l.txnMissing = slices.ContainsFunc(s.Segments, lacksAborted)
	old = l.segments.reset(s.Segments)
	l.start.Store(found.LogStart)

	if !s.ExactCopy {
		l.setProducers(found.Producers)
		l.epochs = found.Epochs
	}
	l.markers = nil
	l.epochNoted = 0
	l.leaderEpoch.Store(max(l.leaderEpoch.Load(), l.epochs.Latest()))

	active := l.segments.active.Load()
	end := segment.Position{Offset: found.EndOffset, Base: active.BaseOffset, At: active.SizeBytes.Load()}
	synced := found.EndOffset
	if found.Unwritten != nil { // the rest is only in the commit journal and in memory
		synced = found.Unwritten.FirstOffset()
	}
	if found.Replayed != nil {
		synced = found.Replayed.SyncedOffset
	}
	l.end.Reset(end, synced, found.DirUnsynced)
	l.commits.Join(s.Dir.Commits)
	l.setMirror(found.Mirror.ForLogEnd(found.EndOffset))
	l.setGaps(found.Gaps)
	l.epochsCopy.Store(l.epochs.Clone())

	l.Progress.RecoveryPoint.Store(found.RecoveryPoint)
	l.Progress.RecordedPoint.Store(found.RecoveryPoint)
	l.Progress.RecordedStart.Store(found.RecordedStart)
	l.Progress.CleanedTo.Store(found.CleanedTo)
	if found.UnrecordedLoss.To > 0 {
		l.Progress.UnrecordedLoss.CompareAndSwap(nil, new(found.UnrecordedLoss))
	}
	if len(old) == 0 { // a later recovery is told the start in memory, which may not be durable
		l.Progress.DurableStart.Store(found.LogStart)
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
		for !l.Env.Segments.Cache.CloseFailed(g, &l.mu) && l.Dir().Commits.Network {
			if !clock.Sleep(ctx, closePause) {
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
