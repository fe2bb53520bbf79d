package logstore

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"kaas/internal/contain"
	"kaas/internal/parallel"
	"kaas/internal/vfs"
	"kaas/logstore/checkpoint"
	"kaas/logstore/commit"
	"kaas/logstore/layout"
	"kaas/logstore/recovery"
	"kaas/logstore/takeover"
	"kaas/logstore/volume"
)

// Lead names a partition and the leader epoch in which its next holder serves it.
type Lead struct {
	Topic       string
	TopicID     [16]byte
	Partition   int32
	LeaderEpoch int32
}

// Errors of moving a partition between stores.
var (
	// ErrNoCopy says that the partition is in none of the places where it may be.
	ErrNoCopy = takeover.ErrNoCopy
	// ErrNotReleased says that Release has failed before it closed the partition, which is as it was.
	ErrNotReleased = errors.New("the partition was not released")
)

// IncomingPath is where a partition waits in a log directory until it is adopted.
func IncomingPath(logDir string, l Lead) string {
	return filepath.Join(logDir, layout.IncomingName, layout.IncomingDir(l.TopicID, l.Partition, l.LeaderEpoch))
}

func (l Lead) key() checkpoint.Key { return checkpoint.Key{Topic: l.Topic, Partition: l.Partition} }

func (l Lead) wrap(err error) error { return fmt.Errorf("%s-%d: %w", l.Topic, l.Partition, err) }

func (l Lead) storageError(err error) error { return l.wrap(fmt.Errorf("%w: %w", ErrStorage, err)) }

func (l Lead) validate() error {
	if _, _, ok := layout.ParsePartitionDir(layout.PartitionDir(l.Topic, l.Partition)); !ok || l.Partition < 0 || l.LeaderEpoch < 0 || l.TopicID == [16]byte{} {
		return fmt.Errorf("topic %q with id %s, partition %d and leader epoch %d are not valid", l.Topic, checkpoint.UUIDString(l.TopicID), l.Partition, l.LeaderEpoch)
	}
	return nil
}

// transfers is what lets concurrent moves share their syncs.
type transfers struct {
	dirSyncs    parallel.Batcher[string, struct{}]        // by directory
	checkpoints parallel.Batcher[*logDir, struct{}]       // rewrites of the checkpoint files
	forgets     parallel.Batcher[*logDir, *commit.Member] // journal blocks
	incoming    keyedMutex[string]                        // one call at a time for a path in an incoming directory
}

func (s *Store) syncDirTogether(dir string) error {
	return s.transfers.dirSyncs.Share(dir, func() error { return s.fs.SyncDir(dir) })
}

// logDirFor checks a request and finds its log directory.
func (s *Store) logDirFor(path string, l Lead) (*logDir, error) {
	if err := l.validate(); err != nil {
		return nil, err
	}
	for _, d := range s.dirs {
		if filepath.Clean(d.path) == filepath.Clean(path) {
			return d, nil
		}
	}
	return nil, l.wrap(fmt.Errorf("%w: %s", ErrLogDirNotFound, path))
}

// EnsureIn is Ensure that creates a new partition in a given element of Options.Dirs, and raises the
// leader epoch.
func (s *Store) EnsureIn(logDir string, l Lead, c Config) (*Partition, error) {
	d, err := s.logDirFor(logDir, l)
	if err != nil {
		return nil, err
	}
	p, err := s.ensure(l.key(), l.TopicID, c, d)
	if err == nil {
		p.Epochs().Raise(l.LeaderEpoch)
	}
	return p, err
}

// Adopt serves a partition that exists: one that is open, set aside, or waits at IncomingPath(logDir, l)
// after Release or Stage. It raises the leader epoch. It never creates a partition, but returns ErrNoCopy.
// It may be repeated, also after a crash. Concurrent calls share their syncs.
func (s *Store) Adopt(logDir string, l Lead, c Config) (*Partition, error) {
	defer contain.Fatal()
	d, err := s.logDirFor(logDir, l)
	if err != nil {
		return nil, err
	}
	done, err := s.exclusive(l.key())
	if err != nil {
		return nil, err
	}
	defer done()
	// What is here already wins: a deposed holder may finish its rename after we have taken over.
	p, err := s.reopen(l.key(), l.TopicID, c)
	if p == nil && err == nil {
		p, err = s.admit(d, l, c)
	}
	if err == nil {
		p.Epochs().Raise(l.LeaderEpoch)
	}
	return p, err
}

// admit renames a directory from incoming into place and opens it. Caller: exclusive.
func (s *Store) admit(d *logDir, l Lead, c Config) (*Partition, error) {
	key, from := l.key(), IncomingPath(d.path, l)
	defer s.transfers.incoming.Acquire(from)()
	names := vfs.Volume{FS: s.fs, Local: !d.staleNames}
	if there, err := names.Exists(from); err != nil {
		return nil, l.storageError(err)
	} else if !there {
		return nil, l.wrap(fmt.Errorf("%w: it is neither in %s nor at %s", ErrNoCopy, d.path, from))
	}
	if err := s.dropStaleCheckpoints(d, key); err != nil {
		return nil, l.storageError(err)
	}
	path := filepath.Join(d.path, layout.PartitionDir(l.Topic, l.Partition))
	if err := s.fs.Rename(from, path); err != nil {
		return nil, l.storageError(err)
	}
	p := s.newPartition(d, key, path)
	p.SetConfig(c)
	err := d.Sync()
	if err == nil {
		var found *recovery.Result
		unpin := d.Pin(path)
		found, _, err = d.opener.Open(&p.Log, recovery.OnArrival, recovery.Known{CleanedTo: -1})
		unpin()
		if err == nil && found.Stopped && d.OnCephFS && s.Shared() { // it was released; a takeover makes a new directory
			p.recallAtMs.Store(s.upMs() + recallDelayMs)
		}
	}
	s.mu.Lock()
	if err != nil { // tried again by retryBroken
		s.broken[key] = &brokenDir{l.storageError(err), d, path, &volume.State{}}
		s.mu.Unlock()
		return nil, l.storageError(err)
	}
	s.publish(key, p)
	s.mu.Unlock()
	if p.TopicID != l.TopicID { // its partition.metadata is damaged
		if p, err = s.claim(p, l.TopicID, c); p == nil {
			return nil, cmp.Or(err, l.storageError(fmt.Errorf("%s held another topic id and was set aside", from)))
		}
	}
	p.enlist()
	return p, nil
}

// dropStaleCheckpoints rewrites the checkpoint files if they still name an earlier log of this name.
func (s *Store) dropStaleCheckpoints(d *logDir, key checkpoint.Key) error {
	s.mu.Lock()
	stale := d.stale[key]
	s.mu.Unlock()
	if !stale {
		return nil
	}
	return s.transfers.checkpoints.Share(d, func() error { return s.writeCheckpoints(d, nil) })
}

// PruneIncoming removes those directories from the incoming directories for which obsolete returns true,
// with what interrupted calls of Stage have left of them. It only unlinks.
func (s *Store) PruneIncoming(obsolete func(topicID [16]byte, partition, leaderEpoch int32) bool) error {
	var errs []error
	for _, d := range s.dirs {
		dir := filepath.Join(d.path, layout.IncomingName)
		entries, err := vfs.VolumeAt(s.fs, d.path).List(dir)
		errs = append(errs, err)
		for _, e := range entries {
			name := strings.TrimSuffix(e.Name, layout.TemporarySuffix)
			if id, partition, epoch, ok := layout.ParseIncomingDir(name); ok && e.Dir && obsolete(id, partition, epoch) {
				errs = append(errs, s.removeIncoming(filepath.Join(dir, name)))
			}
		}
	}
	return errors.Join(errs...)
}

// removeIncoming renames first, so that a crash leaves no partial copy under a valid name.
func (s *Store) removeIncoming(path string) error {
	defer s.transfers.incoming.Acquire(path)()
	temporary := path + layout.TemporarySuffix
	if err := s.fs.RemoveAll(temporary); err != nil {
		return err
	}
	err := vfs.VolumeAt(s.fs, filepath.Dir(path)).Retry(path, func() error { return s.fs.Rename(path, temporary) })
	if vfs.IsAbsent(err) {
		return nil
	}
	if err == nil {
		err = s.syncDirTogether(filepath.Dir(path))
	}
	if err != nil {
		return err
	}
	return s.fs.RemoveAll(temporary)
}
