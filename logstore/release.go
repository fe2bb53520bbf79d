package logstore

import (
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"kaas/internal/contain"
	"kaas/internal/vfs"
	"kaas/logstore/commit"
)

// releaseJournalWait is how long a release waits for room in the commit journal before it is given
// up and the partition goes on serving. It tries again after each releaseJournalPause.
const (
	releaseJournalWait  = 2 * time.Second
	releaseJournalPause = 20 * time.Millisecond
)

// Release hands a partition over to the store of another log directory on the same volume. It commits what
// was appended, writes what lets Adopt read nothing of the log, closes the partition and durably renames its
// directory to IncomingPath(toLogDir, l). Concurrent calls share their syncs.
//
// After ErrNotReleased the partition is as it was. After any other error it is closed and may be in either
// place. Release of a partition that is there already succeeds.
func (s *Store) Release(l Lead, toLogDir string) error {
	defer contain.Fatal()
	notReleased := func(err error) error { return l.wrap(fmt.Errorf("%w: %w", ErrNotReleased, err)) }
	if err := l.validate(); err != nil {
		return notReleased(err)
	}
	done, err := s.exclusive(l.key())
	if err != nil {
		return err
	}
	defer done()
	to := IncomingPath(toLogDir, l)
	p := s.Get(l.Topic, l.Partition)
	if p == nil || p.TopicID != l.TopicID {
		there, err := vfs.VolumeAt(s.fs, filepath.Dir(toLogDir)).Exists(to)
		if err == nil && !there {
			return notReleased(ErrUnknownPartition)
		}
		if err == nil {
			err = s.syncDirTogether(filepath.Dir(to))
		}
		if err != nil {
			return l.storageError(err)
		}
		return nil
	}
	if err := p.checkDestination(filepath.Dir(to)); err != nil {
		return notReleased(err)
	}
	s.mover.Cancel(&p.Log)
	resumeCompaction := s.compactor.Hold(&p.Compaction)
	p.Pause(true)
	if err := p.prepareRelease(); err != nil {
		p.Pause(false)
		resumeCompaction()
		return notReleased(err)
	}
	if err := s.renameAway(p, to); err != nil {
		return l.storageError(err)
	}
	return nil
}

// checkDestination finds the reasons for which the rename would fail while the partition can still go on.
func (p *Partition) checkDestination(incoming string) error {
	err := vfs.VolumeAt(p.store.fs, p.Dir().Path).Retry(incoming, func() error {
		_, err := p.store.fs.Stat(incoming)
		return err
	})
	here, known := vfs.Device(p.Dir().Path)
	if there, alsoKnown := vfs.Device(incoming); known && alsoKnown && here != there {
		return fmt.Errorf("%s is on another volume than %s", incoming, p.Dir().Path)
	}
	return err
}

// prepareRelease makes the directory complete by itself. Nothing that it writes is wrong if the partition
// stays. Appends are paused.
func (p *Partition) prepareRelease() error {
	if err := p.Files().SyncAll(); err != nil {
		return err
	}
	if err := p.leaveJournal(); err != nil {
		return err
	}
	return writeHandover(&p.Log)
}

// leaveJournal durably cancels the partition's entries in the commit journal. It may come back compacted, and
// a start would write them over it. Its files are synced.
func (p *Partition) leaveJournal() error {
	d := p.logDir()
	for deadline := time.Now().Add(releaseJournalWait); ; time.Sleep(releaseJournalPause) {
		err := p.store.transfers.forgets.Do(d, p.Commits(), func(members []*commit.Member) error {
			return d.Commits.Forget(commit.AllSegments, members...)
		})
		if !errors.Is(err, commit.ErrBusy) || time.Now().After(deadline) {
			return err
		}
	}
}

// renameAway closes p and renames its directory durably into another directory.
func (s *Store) renameAway(p *Partition, to string) error {
	s.withdraw(p)
	x := p.BeginExclusive() // wait for whoever still writes files at this path
	defer x.End()
	s.segments.Cache.CloseObsolete() // on NFS, an open file would keep a delegation from the successor
	if err := s.fs.Rename(p.Path(), to); err != nil {
		return err
	}
	return errors.Join(s.syncDirTogether(filepath.Dir(to)), p.logDir().Sync())
}
