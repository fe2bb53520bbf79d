package logstore

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"kaas/logstore/takeover"
)

// SealedDir is a log directory of an incarnation whose fence is sealed. It keeps part of its commit
// journal in memory, so drop it when its partitions are staged. It may be used concurrently.
type SealedDir struct {
	path   string
	source *takeover.Source
}

// OpenSealed reads the commit journal and the checkpoints of another incarnation's log directory. The fence
// must be sealed before the call. The process that owns the directory may still be running.
func (s *Store) OpenSealed(logDir string) (*SealedDir, error) {
	source, err := takeover.Open(s.fs, s.logger, logDir, s.sealedJournals)
	if err != nil {
		return nil, fmt.Errorf("%w: %s cannot be read for a takeover: %w", ErrStorage, logDir, err)
	}
	return &SealedDir{logDir, source}, nil
}

// Staged counts the bytes of the log that Stage has linked, and those of the tail that it has copied. Both
// are 0 if the copy was there already.
type Staged struct{ LinkedBytes, CopiedBytes int64 }

// Stage durably makes a copy of a partition at IncomingPath(logDir, l), for Adopt. It has every record
// that the holder, whose leader epoch is one below that of l, has acknowledged as durable. moveToLogDir is
// the log directory to which the holder may have released the partition, or "". All are on one volume.
//
// The error is ErrNoCopy if the partition is in neither directory. Stage changes no file of the holder, and
// may be repeated. Most of its time is spent in syncs, so stage many partitions concurrently.
// After journal.ErrLost, only a new SealedDir sees that the files are back.
func (s *Store) Stage(ctx context.Context, logDir string, l Lead, holder *SealedDir, moveToLogDir string) (Staged, error) {
	d, err := s.logDirFor(logDir, l)
	if err != nil {
		return Staged{}, err
	}
	into := IncomingPath(d.path, l)
	defer s.transfers.incoming.Acquire(into)()
	release, err := d.opener.Reserve(ctx)
	if err != nil {
		return Staged{}, l.storageError(err)
	}
	defer d.Pin(filepath.Dir(into))()
	result, err := holder.source.Stage(ctx, takeover.Request{
		Key: l.key(), TopicID: l.TopicID, LeaderEpoch: l.LeaderEpoch,
		MoveTo: moveToLogDir, Into: into, Pin: d.Pin,
	})
	release()
	if err == nil {
		err = s.syncDirTogether(filepath.Dir(into))
	}
	switch {
	case errors.Is(err, ErrNoCopy):
		return Staged{}, l.wrap(fmt.Errorf("%w in %s", err, holder.path))
	case err != nil:
		return Staged{}, l.storageError(fmt.Errorf("takeover from %s: %w", holder.path, err))
	}
	return Staged(result), nil
}
