package takeover

import (
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"kaas/internal/budget"
	"kaas/internal/vfs"
	"kaas/logstore/checkpoint"
	"kaas/logstore/journal"
	"kaas/logstore/layout"
	"kaas/logstore/recovery"
	"kaas/logstore/volume"
)

// ErrNoCopy says that the partition is in none of the places where it may be.
var ErrNoCopy = errors.New("no copy of the partition was found")

// errChanged says that the previous owner has renamed or removed something, so the attempt starts over.
var errChanged = errors.New("its files changed while they were linked")

// relookupFS asks the server again before it believes that a name does not exist.
type relookupFS struct {
	vfs.FS
	volume vfs.Volume
}

// bypassCaches returns a view of fsys that shows what other machines have written below dir.
// CephFS needs it too: a listing from the cache of ceph-fuse 16 can lack a file that was linked.
func bypassCaches(fsys vfs.FS, dir string) vfs.FS {
	v := vfs.VolumeAt(fsys, dir)
	if v.Local {
		return fsys
	}
	return relookupFS{vfs.Uncached(fsys), v}
}

func (r relookupFS) OpenFile(name string, flag vfs.Flag) (f vfs.File, err error) {
	err = r.volume.Retry(name, func() (err error) {
		f, err = r.FS.OpenFile(name, flag)
		return err
	})
	return f, err
}

func (r relookupFS) List(dir string) (entries []vfs.Entry, err error) {
	err = r.volume.Retry(dir, func() (err error) {
		entries, err = r.FS.List(dir)
		return err
	})
	return entries, err
}

func (r relookupFS) Link(from, to string) error {
	return r.volume.Retry(from, func() error { return r.FS.Link(from, to) })
}

// Source is a log directory of a sealed incarnation. Its methods may be called concurrently.
type Source struct {
	fs     vfs.FS // reads past the caches of a network volume
	logger *slog.Logger
	dir    string
	cached vfs.FS
	memory *budget.Share // for the journal's records
	copied *volume.Copy  // not nil: the directory may lack its newest records

	stateMu sync.Mutex
	// +checklocks:stateMu
	lastState *volume.State // immutable; nil: not read yet
	// +checklocks:stateMu
	loss *journal.Loss // found with lastState
	// +checklocks:stateMu
	damaged bool // a block of that journal is damaged, and hides later ones

	mu sync.Mutex
	// +checklocks:mu
	view *view // nil: not listed yet
}

// Open reads the checkpoints and the journal of a log directory. Its fence must be sealed already.
func Open(fsys vfs.FS, logger *slog.Logger, dir string, memory *budget.Share) (*Source, error) {
	s := &Source{fs: bypassCaches(fsys, filepath.Dir(dir)), cached: fsys, logger: logger, dir: dir, memory: memory}
	_, err := s.readState(nil)
	if err == nil {
		s.copied, err = volume.FindCopy(s.fs, dir)
	}
	if err != nil {
		return nil, err
	}
	s.copied.Warn(logger, dir)
	return s, nil
}

// readState returns the journal and the checkpoints. It reads them again if they are the outdated ones.
func (s *Source) readState(outdated *volume.State) (*volume.State, error) {
	s.stateMu.Lock()
	defer s.stateMu.Unlock()
	if s.lastState != outdated {
		return s.lastState, nil
	}
	var state volume.State
	var err error
	for range takeoverAttempts {
		var entries []vfs.Entry
		if entries, err = listOptional(s.fs, s.dir); err != nil || len(entries) == 0 {
			state = volume.State{}
			break
		}
		// The inventory counts records that only the journal has, so it must not be the newer of the two.
		state = volume.ReadCheckpoints(s.fs, s.logger, s.dir)
		state.Journal, err = journal.ReadSealed(s.fs, s.cached, s.dir, entries, s.memory)
		if err == nil && has(entries, layout.EarlyAcksName) {
			state.EarlyAcks, err = volume.ReadEarlyAcks(s.fs, s.dir)
		}
		if !errors.Is(err, journal.ErrChanged) && !vfs.IsAbsent(err) {
			break
		}
	}
	if err != nil {
		return nil, err
	}
	if s.loss, err = volume.FindJournalLoss(s.fs, s.dir, state.Journal); err != nil {
		s.logger.Warn("cannot check whether the commit journal is complete", "dir", s.dir, "error", err)
	}
	s.damaged = false
	if state.Journal != nil && state.Journal.Torn {
		name, position, err := journal.FindUnreachable(s.fs, s.dir)
		if err != nil {
			s.logger.Warn("cannot check the rest of the commit journal", "dir", s.dir, "error", err)
		} else if s.damaged = name != ""; s.damaged {
			s.logger.Error("a block of the commit journal is damaged: the newest records may be lost",
				"file", name, "before", position)
		}
	}
	s.lastState = &state
	return s.lastState, nil
}

func (s *Source) journalIsDamaged() bool {
	s.stateMu.Lock()
	defer s.stateMu.Unlock()
	return s.damaged
}

// checkJournal refuses a journal that was deleted or cut short. That matters only for a partition in
// place. Without one, the cleanup of the volume may be removing the directory's files.
func (s *Source) checkJournal() error {
	s.stateMu.Lock()
	defer s.stateMu.Unlock()
	return s.loss.Err()
}

// listOptional lists a directory that need not exist. Only a listing of a directory above it proves
// that it does not: a failed lookup may come from a cache.
func listOptional(fsys vfs.FS, dir string) ([]vfs.Entry, error) {
	entries, err := fsys.List(dir)
	if !vfs.IsAbsent(err) {
		return entries, err
	}
	list := fsys.List
	if filepath.Base(dir) == layout.IncomingName {
		list = func(logDir string) ([]vfs.Entry, error) { return listOptional(fsys, logDir) }
	}
	if above, aboveErr := list(filepath.Dir(dir)); aboveErr != nil || has(above, filepath.Base(dir)) {
		return nil, errors.Join(err, aboveErr)
	}
	return nil, nil
}

func has(sorted []vfs.Entry, name string) bool {
	_, found := slices.BinarySearchFunc(sorted, name, func(e vfs.Entry, name string) int { return strings.Compare(e.Name, name) })
	return found
}

// view is one round of listings, which many partitions share. The places are listed in the order in
// which a partition passes through them, so a partition that moves meanwhile is seen at least once.
type view struct {
	incoming, logDir []vfs.Entry
	strays           map[string][]string    // by layout.StrayStem
	successors       map[string][]vfs.Entry // incoming directories, by log directory; guarded by Source.mu
}

// look returns the current view, or a new one if that is the outdated one.
func (s *Source) look(outdated *view, successor string) (*view, []vfs.Entry, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.view == nil || s.view == outdated {
		v := &view{strays: map[string][]string{}, successors: map[string][]vfs.Entry{"": nil}}
		var err error
		if v.incoming, err = listOptional(s.fs, filepath.Join(s.dir, layout.IncomingName)); err != nil {
			return nil, nil, err
		}
		if v.logDir, err = listOptional(s.fs, s.dir); err != nil {
			return nil, nil, err
		}
		for _, e := range v.logDir {
			if stem, ok := layout.ParseStrayDir(e.Name); ok && e.Dir {
				v.strays[stem] = append(v.strays[stem], e.Name)
			}
		}
		s.view = v
	}
	if _, listed := s.view.successors[successor]; !listed {
		entries, err := listOptional(s.fs, filepath.Join(successor, layout.IncomingName))
		if err != nil {
			return nil, nil, err
		}
		s.view.successors[successor] = entries
	}
	return s.view, s.view.successors[successor], nil
}

// original is the directory that is copied.
type original struct {
	path    string
	entries []vfs.Entry
	inPlace bool     // the checkpoints and the journal of the Source describe it
	topicID [16]byte // of partition.metadata; zero: not read, missing or damaged
}

// find returns the copy that has come furthest. An earlier place can hold an outdated one, because the
// holder before this one may have finished its rename after it was deposed.
func (s *Source) find(state *volume.State, v *view, successor []vfs.Entry, r *Request) (original, error) {
	if name := layout.IncomingDir(r.TopicID, r.Key.Partition, r.LeaderEpoch); has(successor, name) {
		return s.list(filepath.Join(r.MoveTo, layout.IncomingName, name))
	}
	if name := layout.PartitionDir(r.Key.Topic, r.Key.Partition); has(v.logDir, name) {
		o, id, err := s.identify(name)
		if o.inPlace = true; err != nil || recovery.Identify(id, state.Listed[r.Key].TopicID) == r.TopicID {
			if err == nil {
				err = s.checkJournal()
			}
			return o, err
		}
	}
	var found []original
	for _, name := range v.strays[layout.StrayStem(r.Key.Topic, r.Key.Partition)] {
		o, id, err := s.identify(name)
		if err != nil {
			return o, err
		}
		if id == r.TopicID {
			found = append(found, o)
		}
	}
	switch name := layout.IncomingDir(r.TopicID, r.Key.Partition, r.LeaderEpoch-1); {
	case len(found) > 1:
		return original{}, fmt.Errorf("%s and %s both hold this partition; move one away", found[0].path, found[1].path)
	case len(found) == 1:
		return found[0], nil
	case has(v.incoming, name):
		return s.list(filepath.Join(s.dir, layout.IncomingName, name))
	}
	return original{}, ErrNoCopy
}

func (s *Source) list(path string) (original, error) {
	entries, err := s.fs.List(path)
	return original{path: path, entries: entries}, err
}

// identify lists a directory of the Source and reads its topic id, which is zero if it is missing
// or damaged.
func (s *Source) identify(name string) (o original, id [16]byte, err error) {
	if o, err = s.list(filepath.Join(s.dir, name)); err != nil || !has(o.entries, checkpoint.MetadataName) {
		return o, id, err
	}
	id, err = checkpoint.ReadPartitionMetadata(s.fs, o.path)
	o.topicID = id
	switch {
	case errors.Is(err, checkpoint.ErrDamaged):
		s.logger.Warn("topic id is unreadable", "dir", o.path, "reason", err)
		return o, id, nil
	case err == nil && id == [16]byte{}: // it was listed
		return o, id, fmt.Errorf("%s: %w", o.path, errChanged)
	}
	return o, id, err
}
