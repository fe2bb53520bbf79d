package backup

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"kaas/internal/vfs"
	"kaas/logstore/checkpoint"
	"kaas/logstore/journal"
	"kaas/logstore/layout"
	"kaas/logstore/recovery"
	"kaas/logstore/volume"
	"kaas/meta"
)

// stamp changes when a file or directory does. It is zero for one that cannot be found.
type stamp struct {
	inode, sizeBytes  uint64
	modified, changed unix.StatxTimestamp
}

func stampOf(v vfs.Volume, path string) stamp {
	var x unix.Statx_t
	v.Revalidate(path)
	if unix.Statx(unix.AT_FDCWD, path, unix.AT_STATX_FORCE_SYNC, unix.STATX_BASIC_STATS, &x) != nil {
		return stamp{}
	}
	return stamp{x.Ino, x.Size, x.Mtime, x.Ctime}
}

// scanner finds the partitions of log directories. It reads a directory's files again only if they have changed.
type scanner struct {
	logger *slog.Logger
	dirs   map[string]*scannedDir
	// journalDir and journalLogger are for newJournalFollower.
	journalDir    string
	journalLogger *slog.Logger
	flush         FlushFunc // may be nil
}

type scannedDir struct {
	path  string
	blank place
	used  bool
	// journaled is how far the commit journal of a local volume had each log at the first scan.
	journaled map[logKey]int64

	entries         []vfs.Entry
	stamps          []stamp // nil: scan again
	places, missing []place
}

func newScanner(logger *slog.Logger) *scanner {
	return &scanner{logger: logger, dirs: map[string]*scannedDir{}}
}

func (s *scanner) keepJournalsIn(dir string, logger *slog.Logger) {
	s.journalDir, s.journalLogger = dir, logger
}

// scan returns the partitions of a log directory, with those that are set aside, and those that its
// inventory has and the directory lacks.
func (s *scanner) scan(dir string, number int) (places, missing []place, err error) {
	d := s.dirs[dir]
	if d == nil {
		d = &scannedDir{path: dir, blank: place{volume: logVolume(dir), logDir: number}}
		s.dirs[dir] = d
		if d.blank.volume.Local {
			d.blank.unwritten = newLocalJournal(d.blank.fs(), dir, s.flush)
		} else {
			d.blank.journal = newJournalFollower(s.journalDir, s.journalLogger)
		}
	}
	d.used = true
	var stamps []stamp
	for _, name := range []string{layout.InventoryName, layout.RecoveryPointName, layout.LogStartName, layout.CleanedToName} {
		stamps = append(stamps, stampOf(d.blank.volume, filepath.Join(dir, name)))
	}
	entries, err := d.blank.volume.List(dir)
	if err != nil {
		return nil, nil, whileReading(err)
	}
	if !slices.Equal(stamps, d.stamps) || !slices.Equal(entries, d.entries) {
		if err := d.read(s.logger, entries); err != nil {
			return nil, nil, err
		}
		d.entries, d.stamps = entries, stamps
		if slices.ContainsFunc(d.places, func(p place) bool { return p.err != nil || p.topicID == meta.UUID{} }) {
			d.stamps = nil // it may be being created
		}
	}
	return d.places, d.missing, nil
}

func (d *scannedDir) read(logger *slog.Logger, entries []vfs.Entry) error {
	state := volume.ReadCheckpoints(d.blank.fs(), logger, d.path)
	before := map[string]meta.UUID{}
	for _, p := range d.places {
		before[p.name] = p.topicID
	}
	usedByKafka := slices.ContainsFunc(entries, func(e vfs.Entry) bool { return e.Name == layout.HighWatermarkName })
	var all []*place
	for _, e := range entries {
		stem, stray := layout.ParseStrayDir(e.Name)
		topic, index, ok := layout.ParsePartitionDir(cmp.Or(stem, e.Name))
		if !ok || !e.Dir || topic == "__cluster_metadata" {
			continue
		}
		f, key := new(d.blank), checkpoint.Key{Topic: topic, Partition: index}
		f.checkpoints = recovery.Known{Key: key, CleanedTo: -1, UsedByKafka: usedByKafka}
		f.path, f.name, f.index = filepath.Join(d.path, e.Name), e.Name, index
		if !stray {
			f.checkpoints = state.Known(key, usedByKafka)
			delete(state.Listed, key)
		}
		if stray || before[e.Name] == f.checkpoints.TopicID {
			f.topicID = before[e.Name]
		}
		all = append(all, f)
	}
	panicked := each(all, backupCopiers, func(f *place) error { // an error stays with its partition
		if f.topicID == (meta.UUID{}) {
			f.readTopicID(f.checkpoints.TopicID)
		}
		f.checkpoints = f.checkpoints.For(f.topicID)
		return nil
	})
	if panicked != nil {
		return panicked
	}
	places := make([]place, len(all))
	for i, f := range all {
		places[i] = *f
	}
	if err := d.addJournal(entries, places); err != nil {
		return err
	}
	d.places, d.missing = places, nil
	for key, listed := range state.Listed {
		if listed.TopicID != [16]byte{} && listed.EndOffset >= 0 {
			p := d.blank
			p.name, p.topicID, p.index = layout.PartitionDir(key.Topic, key.Partition), listed.TopicID, key.Partition
			p.err = transient{fmt.Errorf("the directory of partition %s is missing; check the log directories with kaas doctor", p.name)}
			d.missing = append(d.missing, p)
		}
	}
	return nil
}

func (p *place) readTopicID(listed [16]byte) {
	p.volume.Revalidate(filepath.Join(p.path, checkpoint.MetadataName))
	id, err := checkpoint.ReadPartitionMetadata(p.fs(), p.path)
	if p.topicID = recovery.Identify(id, listed); err != nil {
		p.err = fmt.Errorf("cannot read the topic id of %s: %w", p.path, whileReading(err))
	}
}

// addJournal notes what the logs must have. A power failure, which is before the first scan, can leave
// holes in a file on a local volume. localJournal adds only what follows the file's end.
func (d *scannedDir) addJournal(entries []vfs.Entry, places []place) error {
	if d.journaled == nil && d.blank.volume.Local {
		committed, err := journal.IndexSealed(d.blank.fs(), d.path, entries)
		if errors.Is(err, journal.ErrChanged) {
			return transient{err}
		} else if err != nil {
			return whileReading(err)
		}
		if len(places) > 0 {
			if err := d.checkJournalFiles(committed); err != nil {
				return err
			}
		}
		d.journaled = map[logKey]int64{}
		for _, p := range places {
			if key := p.checkpoints.Key; committed != nil {
				d.journaled[p.key()] = committed.Of(key.Topic, key.Partition, p.topicID).EndOffset()
			}
		}
	}
	for i := range places {
		p := &places[i]
		if _, stray := layout.ParseStrayDir(p.name); !stray && p.topicID != (meta.UUID{}) {
			p.checkpoints.Acknowledged = max(p.checkpoints.Acknowledged, d.journaled[p.key()])
		}
	}
	return nil
}

// forgetUnused drops the directories that were not scanned since the last call.
func (s *scanner) forgetUnused() {
	maps.DeleteFunc(s.dirs, func(_ string, d *scannedDir) bool { return !d.used })
	for _, d := range s.dirs {
		d.used = false
	}
}

func (s *scanner) pollJournals() error {
	var remote []*scannedDir
	for _, d := range s.dirs {
		if d.blank.journal != nil {
			remote = append(remote, d)
		} else {
			d.blank.unwritten.expire()
		}
	}
	return each(remote, backupNetworkReaders, func(d *scannedDir) error {
		return pollJournal(d.blank.journal, d.path, d.blank.openFile)
	})
}
