package partition

import (
	"errors"
	"fmt"

	"kaas/internal/contain"
	"kaas/internal/limits"
	"kaas/internal/vfs"
	"kaas/logstore/commit"
	"kaas/logstore/layout"
	"kaas/logstore/logfile"
	"kaas/logstore/segment"
)

// Package logstore exports these errors under the same names.
var (
	ErrStorage           = segment.ErrStorage
	ErrWouldBlock        = logfile.ErrWouldBlock
	ErrStalled           = errors.New("storage stalled")
	ErrClosed            = errors.New("partition closed")
	ErrOffsetOutOfRange  = errors.New("offset out of range")
	ErrFencedLeaderEpoch = errors.New("fenced leader epoch")
)

var (
	// ErrReopened says that records may have been cut by a recovery; see OpenCount.
	ErrReopened = fmt.Errorf("%w: the partition was recovered before the commit", ErrStorage)
	// ErrNotInFiles says that a sync has left out buffered records.
	ErrNotInFiles = fmt.Errorf("%w: its newest records are only in the commit journal, "+
		"because the volume is full; free some space", ErrStorage)

	errPaused = fmt.Errorf("%w: the partition is being moved to another log directory, try again",
		ErrStalled)
)

// StorageError marks an error of the file system as ErrStorage.
func StorageError(err error) error { return fmt.Errorf("%w: %w", ErrStorage, err) }

// Wrap adds the topic and the partition to an error.
func (l *Log) Wrap(err error) error { return fmt.Errorf("%s-%d: %w", l.Topic, l.ID, err) }

// Err says why the log is offline or closed. It is nil while the log serves.
func (l *Log) Err() error {
	if f := l.failure.Load(); f != nil {
		return *f
	}
	return nil
}

// Offline reports whether the log has failed and waits for a recovery.
func (l *Log) Offline() bool {
	err := l.Err()
	return err != nil && !errors.Is(err, ErrClosed)
}

// OpenCount is 1, plus the number of recoveries after a failure.
//
// A recovery truncates what was not committed, and later records get the same offsets. The failure
// completes all waiters that the log has, but an append and its WhenCommitted are two calls, and a
// failing disk can hold up the caller between them until the recovery is over. Such a waiter would
// be acknowledged by the commit of other records. So it carries the count of its append, and fails
// if that has changed.
func (l *Log) OpenCount() int32 { return l.reopens.Load() + 1 }

// Stalled reports whether a commit has waited for the disk for so long that appends are refused.
func (l *Log) Stalled() bool {
	sinceMs := l.commits.SinceMs.Load()
	return sinceMs != 0 && l.Env.UpMs()-sinceMs >= limits.CommitStalledMs
}

// Pause refuses appends with a retriable error, or takes them again.
func (l *Log) Pause(paused bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.paused = paused
}

// Fail takes the log offline, and has it recovered. Only a recovery can tell what the disk has.
func (l *Log) Fail(cause error) {
	defer contain.Fatal()
	if fenced := l.Env.Fence.Err(); fenced != nil {
		l.FailFenced(fenced)
		return
	}
	err := l.Wrap(fmt.Errorf("%w: %w (the partition is offline until the disk responds again; "+
		"check the volume of %s)", ErrStorage, cause, l.Dir().Path))
	l.mu.Lock()
	if !l.failure.CompareAndSwap(nil, &err) {
		l.mu.Unlock()
		return
	}
	waiters := l.end.TakeWaiters()
	l.mu.Unlock()
	l.Logger().Error("partition offline", "error", cause)
	l.Env.Failed(l, err)
	commit.CompleteWaiters(waiters, err)
	l.Env.Retrier.Add(l)
}

// writeFailed frees space, or takes the log offline if its file is in doubt.
func (l *Log) writeFailed(err error) {
	if vfs.IsFull(err) {
		l.Env.Janitor.Full()
	}
	inDoubt := errors.Is(err, commit.ErrWriteBack) || errors.Is(err, segment.ErrTailFailed)
	if inDoubt || segment.IsShortened(err) {
		l.Fail(commit.MarkFull(err))
	}
}

// CheckWriteBack takes the log offline if the kernel has failed to write pages of g back. Such
// pages leave the cache like any others, and then read as zeros.
func (f Files) CheckWriteBack(g *segment.Segment) error {
	l := f.log
	if !l.Dir().PollsWriteBack {
		return nil
	}
	if err := l.end.PollWriteBack(g); err != nil {
		l.Fail(err)
		return l.Err()
	}
	return nil
}

// MarkFenced makes reads and appends fail, and takes no lock. The error wraps ErrClosed, so that
// nothing tries to recover the log.
func (l *Log) MarkFenced(cause error) {
	l.failure.Store(new(l.Wrap(fmt.Errorf("%w: %w", ErrClosed, cause))))
}

// FailFenced is MarkFenced that also answers the producers and wakes the fetches that wait.
func (l *Log) FailFenced(cause error) {
	l.mu.Lock()
	l.MarkFenced(cause)
	err, waiters := l.Err(), l.end.TakeWaiters()
	l.mu.Unlock()
	commit.CompleteWaiters(waiters, err)
	l.Env.Advanced(l)
}

// Close makes every further call fail with ErrClosed, and releases the segments. It does not wait
// for an edit.
func (l *Log) Close() {
	err := l.Wrap(ErrClosed)
	l.mu.Lock()
	l.failure.Store(&err)
	waiters := l.end.TakeWaiters()
	old := l.segments.reset(nil)
	l.writer, l.seals = segment.Writer{}, nil
	l.producers.Leave()
	spare := l.spare
	l.spare = nil
	l.mu.Unlock()
	l.Env.Segments.DropSpare(spare)
	commit.CompleteWaiters(waiters, err)
	closeSegments(l.Env, old)
}

func closeSegments(env *Env, all []*segment.Segment) {
	for _, g := range all {
		if err := g.Preallocated.Free(); err != nil { // it costs space until the next recovery or roll
			env.Logger.Debug("cannot free preallocated space",
				"file", g.Path(layout.LogSuffix), "error", err)
		}
		g.Release()
	}
}
