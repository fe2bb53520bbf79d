package commit

import (
	"cmp"
	"errors"
	"fmt"

	"kaas/internal/vfs"
)

var (
	// ErrSyncFull marks a sync that failed for lack of space, which a copy-on-write file system may
	// report only then.
	ErrSyncFull = errors.New("the volume is full")
	// ErrWriteBack marks a failed write after which earlier writes to the file may be lost.
	ErrWriteBack = errors.New("earlier writes may not have reached the network volume")
)

// MarkFull adds ErrSyncFull to an error that is a lack of space.
func MarkFull(err error) error {
	if vfs.IsFull(err) && !errors.Is(err, ErrSyncFull) {
		return fmt.Errorf("%w: %w", ErrSyncFull, err)
	}
	return err
}

// syncFailed makes all later syncs fail too, and returns their error. That is nil if the log was
// recovered from disk meanwhile, and so has other files.
//
// +checklocks:e.syncMu
func (e *End) syncFailed(generation, endOffset int64, cause error) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.generation != generation {
		return nil
	}
	e.syncErr = fmt.Errorf("commit up to offset %d: %w", endOffset, MarkFull(cause))
	return e.syncErr
}

// WriteFailed treats a failed write to a network volume as a failed sync: no later sync counts, and
// the recovery restores the acknowledged records from the journal. It returns the error to report.
//
// The client of a network volume writes pages back on its own, for example when any descriptor of
// the file is closed. If the server refuses them, it drops them, and they read as zeros. It reports
// that once, to the next write or sync, whichever comes first.
//
// +checklocks:e.mu
func (e *End) WriteFailed(err error) error {
	if !e.log.OnNetwork() {
		return err
	}
	err = fmt.Errorf("%w: %w", ErrWriteBack, MarkFull(err))
	e.FailSyncs(err)
	return err
}

// FailSyncs makes every sync fail until the log is recovered.
//
// +checklocks:e.mu
func (e *End) FailSyncs(cause error) { e.syncErr = cmp.Or(e.syncErr, MarkFull(cause)) }
