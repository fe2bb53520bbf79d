package doctor

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"

	"kaas/cluster/assignment"
	"kaas/internal/crc32c"
	"kaas/internal/limits"
	"kaas/internal/vfs"
	"kaas/kube/filestore"
	"kaas/logstore/checkpoint"
	"kaas/logstore/journal"
	"kaas/logstore/layout"
	"kaas/logstore/recovery"
	"kaas/logstore/volume"
	"kaas/meta"
)

var discard = slog.New(slog.DiscardHandler)

// logDir is a standalone broker's log directory, or an incarnation's on one volume.
type logDir struct {
	root, path  string
	state       volume.State
	inUse       bool
	usedByKafka bool
	partitions  []*partition
	journalLoss *journal.Loss
}

// partition is the directory of a partition.
type partition struct {
	dir     *logDir
	path    string
	key     checkpoint.Key
	topicID [16]byte
	// inPlace is false if it is set aside or incoming. The log directory's checkpoints do not cover it then.
	inPlace bool
	// journaledEnd is the end of what a repair has applied from the journal.
	journaledEnd int64
	// missing is what a check has found neither in the segments nor in the journal's entries for them.
	missing []hole
	// unchecked says that a check has ended early, so missing may be incomplete.
	unchecked bool
	// restorable says that it lacks offsets, and that the backup of the repair has its log.
	restorable bool
}

func (r *run) surveyStandalone(s *survey, root string) error {
	d := &logDir{root: root, path: root}
	entries := r.readLogDir(s, d)
	has := func(name string) bool {
		return slices.ContainsFunc(entries, func(e vfs.Entry) bool { return e.Name == name })
	}
	if has(layout.FenceName) && has(layout.IncomingName) {
		return fmt.Errorf("%s belongs to one broker of a cluster; name the volume, which has the directory incarnations", root)
	}
	name := filepath.Join(root, checkpoint.MetaName)
	if _, found, err := checkpoint.ReadMeta(r.fs, root); errors.Is(err, checkpoint.ErrNeedsRestore) {
		return err
	} else if err != nil {
		s.failed(kindCheckpoint, name, "Correct this file; the partitions are not affected.", err, nil)
	} else if !found && d.state.RecoveryPoints == nil && !slices.ContainsFunc(d.partitions, func(p *partition) bool { return p.topicID != [16]byte{} }) {
		return fmt.Errorf("%s is not a data directory: it has no %s; name a directory of log.dirs", root, checkpoint.MetaName)
	} else if !found {
		s.add(Fault, kindCheckpoint, name, "Put a copy of this file back, or start the broker, which writes one with a new directory.id.", "the file is missing")
	}
	s.partitions = append(s.partitions, d.partitions...)
	present := map[checkpoint.Key]bool{}
	for _, p := range d.partitions {
		present[p.key] = present[p.key] || p.inPlace
	}
	for key, listed := range d.state.Listed {
		if !present[key] {
			p := &partition{dir: d, path: filepath.Join(root, layout.PartitionDir(key.Topic, key.Partition)), key: key, topicID: listed.TopicID, inPlace: true}
			s.missing = append(s.missing, p)
			s.add(Fault, kindPartition, p.path, remedyMissing+" A start creates it empty.", "the partition is missing; it had reached offset %d", listed.EndOffset)
		}
	}
	r.checkResources(s, root)
	return nil
}

func (r *run) surveyCluster(s *survey) {
	state := s.cluster.State
	type id struct {
		topic     meta.UUID
		partition int32
	}
	found := map[id]bool{}
	for _, v := range s.cluster.Volumes {
		for number, incarnation := range state.Incarnations {
			d := &logDir{root: v.Path, path: v.IncarnationDir(number), inUse: incarnation.Live() && !incarnation.Local}
			if _, err := r.fs.Stat(d.path); errors.Is(err, fs.ErrNotExist) || !state.Refers(number) {
				continue
			}
			r.readLogDir(s, d)
			for _, p := range d.partitions {
				t := topicOf(state, p)
				if t == nil || t.Phase == assignment.Deleted {
					continue
				}
				if held, ok := state.Partition(t.ID, p.key.Partition); ok && (held.Holder == number || held.MoveTo == number) {
					p.topicID, found[id{t.ID, p.key.Partition}] = t.ID, true
					s.partitions = append(s.partitions, p)
				}
			}
		}
	}
	for _, t := range state.Topics {
		for i, p := range t.Partitions {
			for n, v := range s.cluster.Volumes {
				if t.Phase == assignment.Active && p.Created && !found[id{t.ID, int32(i)}] && (p.Volume == v.Name || p.Volume == "" && n == 0) {
					s.addMissing(v.IncarnationDir(p.Holder), checkpoint.Key{Topic: t.Name, Partition: int32(i)}, t.ID)
				}
			}
		}
	}
	if missing := len(state.Volumes) - len(s.cluster.Volumes); missing > 0 {
		s.add(Note, kindAssignment, s.cluster.Volumes[0].Path, "", "%s of the cluster not named and not checked", counted(missing, "volume"))
	}
}

func (s *survey) addMissing(dir string, key checkpoint.Key, topicID meta.UUID) {
	p := &partition{path: filepath.Join(dir, layout.PartitionDir(key.Topic, key.Partition)), key: key, topicID: topicID, inPlace: true}
	if i := slices.IndexFunc(s.dirs, func(d *logDir) bool { return d.path == dir }); i >= 0 {
		p.dir = s.dirs[i]
	}
	s.missing = append(s.missing, p)
	s.add(Fault, kindPartition, p.path, remedyMissing, "the assignment names this partition, and it is missing")
}

// topicOf finds a partition's topic by id, or by name if partition.metadata is damaged.
func topicOf(state *assignment.State, p *partition) *assignment.Topic {
	if t := state.Topics[p.topicID]; t != nil {
		return t
	}
	for _, t := range state.Topics {
		if p.inPlace && t.Name == p.key.Topic && t.Phase == assignment.Active && recovery.Identify(p.topicID, t.ID) == t.ID {
			return t
		}
	}
	return nil
}

// readLogDir reads the checkpoints and the journal, and then finds the partitions. In this order a
// running broker's logs are never older than what is known of them.
func (r *run) readLogDir(s *survey, d *logDir) []vfs.Entry {
	s.dirs = append(s.dirs, d)
	d.inUse = !r.locked && (d.inUse || isLocked(r.fs, d.path))
	r.readCheckpoints(s, d)
	entries, err := r.fs.List(d.path)
	if err != nil {
		s.failed(kindRead, d.path, "", err, nil)
	}
	var journalErr error
	d.state.Journal, journalErr = journal.ReadSealed(r.fs, nil, d.path, entries, nil)
	for _, e := range entries {
		p := &partition{dir: d, path: filepath.Join(d.path, e.Name)}
		d.usedByKafka = d.usedByKafka || e.Name == layout.HighWatermarkName
		stem, stray := layout.ParseStrayDir(e.Name)
		if !stray {
			stem = e.Name
		}
		topic, number, ok := layout.ParsePartitionDir(stem)
		if !ok || !e.Dir {
			continue
		}
		p.key, p.inPlace = checkpoint.Key{Topic: topic, Partition: number}, !stray
		p.topicID, _ = checkpoint.ReadPartitionMetadata(r.fs, p.path) // the partition's check reports the error
		if p.inPlace {
			p.topicID = recovery.Identify(p.topicID, d.state.Listed[p.key].TopicID)
		}
		d.partitions = append(d.partitions, p)
	}
	if journalErr == nil && !d.inUse && len(d.partitions) > 0 {
		r.checkJournalFiles(s, d)
	}
	if d.journalLoss == nil { // which explains any gap
		r.checkJournal(&s.findings, d.path, d.state.Journal, journalErr, d.inUse)
	}
	incoming, err := r.fs.List(filepath.Join(d.path, layout.IncomingName))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		s.failed(kindRead, d.path, "", err, nil)
	}
	for _, e := range incoming {
		if id, number, _, ok := layout.ParseIncomingDir(e.Name); ok && e.Dir {
			d.partitions = append(d.partitions, &partition{dir: d, path: filepath.Join(d.path, layout.IncomingName, e.Name), key: checkpoint.Key{Partition: number}, topicID: id})
		}
	}
	return entries
}

func (r *run) readCheckpoints(s *survey, d *logDir) {
	read := func(name string, numbers ...int) map[checkpoint.Key][]int64 {
		name = filepath.Join(d.path, name)
		m, err := checkpoint.ReadOffsets(r.fs, name, numbers...)
		if err != nil {
			s.failed(kindCheckpoint, name, remedyRebuild, err, r.remover(d, name))
		}
		return m
	}
	_, err := r.fs.Stat(filepath.Join(d.path, layout.CleanShutdownName))
	st := &d.state
	if st.Clean = err == nil && !d.inUse; st.Clean {
		st.Ends = read(layout.EndStateName, 4, volume.EndNumbers)
	}
	st.RecoveryPoints, st.LogStarts, st.CleanedTo = read(layout.RecoveryPointName, 1), read(layout.LogStartName, 1), read(layout.CleanedToName, 1)
	st.Listed = volume.ReadListed(r.fs, discard, d.path)
	if st.Clean { // a crash may tear a line
		r.checkLines(s, d, kindCheckpoint, filepath.Join(d.path, layout.InventoryName), func(line []byte) bool {
			text := line[:max(bytes.LastIndexByte(line, ' '), 0)]
			return string(line) == fmt.Sprintf("%s %08x\n", text, crc32c.Sum(text))
		})
	}
	name := filepath.Join(d.path, checkpoint.ProducerIDsName)
	if _, err := r.fs.Stat(name); err == nil {
		if known, err := new(checkpoint.ProducerIDs).Open(r.fs, d.path); !known {
			s.failed(kindCheckpoint, name, remedyRebuild, errors.Join(err, checkpoint.ErrDamaged), r.remover(d, name))
		}
	}
}

// remover is the repair of a file that the broker can do without.
func (r *run) remover(d *logDir, name string) func() error {
	return func() error {
		fsys := r.keepers[d.root]
		return errors.Join(vfs.RemoveIfExists(fsys, name), fsys.SyncDir(filepath.Dir(name)))
	}
}

// checkLines checks a file of independent lines. An unfinished last line is what a crash leaves.
func (r *run) checkLines(s *survey, d *logDir, kind, name string, valid func(line []byte) bool) {
	content, err := vfs.ReadFile(r.fs, name, limits.StoreFileBytes)
	if err != nil {
		if !errors.Is(err, fs.ErrNotExist) {
			s.add(Unchecked, kindRead, name, "", "%v", err)
		}
		return
	}
	var kept []byte
	first, damaged := 0, 0
	for line := range bytes.Lines(content) {
		if len(line) == 1 || !bytes.HasSuffix(line, []byte("\n")) || valid(line) {
			kept = append(kept, line...)
		} else if damaged++; damaged == 1 {
			first = len(kept)
		}
	}
	if damaged > 0 {
		f := s.add(Fault, kind, name, "The broker skips them. Stop it and run kaas doctor --repair to remove them.", "%s", counted(damaged, "damaged line"))
		f.Position, f.fix = int64(first), func() error { return replaceKeepingMode(r.keepers[d.root], name, kept) }
	}
}

// checkJournalFiles reports a journal that was deleted or cut short since a crash.
func (r *run) checkJournalFiles(s *survey, d *logDir) {
	loss, err := volume.FindJournalLoss(r.fs, d.path, d.state.Journal)
	if err != nil {
		s.failed(kindRead, d.path, "", err, nil)
	}
	if loss != nil {
		d.journalLoss = loss
		s.add(Fault, kindJournal, loss.Files()[0], remedyJournalLoss, "%v: %v", journal.ErrLost, loss)
	}
}

// checkJournal reports on what a read of the journal in dir has returned.
func (r *run) checkJournal(l *findings, dir string, c *journal.Contents, err error, inUse bool) {
	name := filepath.Join(dir, journal.Names[0])
	if err != nil {
		l.failed(kindJournal, name, remedyJournal, err, nil)
	}
	if c == nil || inUse {
		return
	}
	if c.Gap {
		l.add(Fault, kindJournal, name, remedyJournal, "blocks of the commit journal are missing or damaged")
	}
	if file, position, err := journal.FindUnreachable(r.fs, dir); err != nil {
		l.failed(kindJournal, name, remedyJournal, err, nil)
	} else if file != "" {
		l.add(Fault, kindJournal, file, remedyJournal, "the block before this position is damaged, so a start ignores the blocks from here on").Position = position
	}
}

func (r *run) checkResources(s *survey, root string) {
	for _, name := range []string{layout.ResourcesName, layout.LocalResourcesName} {
		dir := filepath.Join(root, name)
		r.checkManifests(s, dir)
		r.checkLines(s, s.dirs[len(s.dirs)-1], kindResource, filepath.Join(dir, ".kaas", "journal"), json.Valid)
	}
}

func (r *run) checkManifests(s *survey, dir string) {
	entries, err := r.fs.List(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		s.failed(kindRead, dir, "", err, nil)
	}
	for _, e := range entries {
		name := filepath.Join(dir, e.Name)
		switch extension := strings.ToLower(filepath.Ext(e.Name)); {
		case strings.HasPrefix(e.Name, "."):
		case e.Dir && !e.Link:
			r.checkManifests(s, name)
		case !e.Dir && (extension == ".yaml" || extension == ".yml"):
			if err := r.checkManifest(name); err != nil {
				s.failed(kindResource, name, "Correct the file, or put back a copy of it.", err, nil)
			}
		}
	}
}

func (r *run) checkManifest(name string) error {
	content, err := vfs.ReadFile(r.fs, name, limits.StoreFileBytes)
	if err != nil {
		return err
	}
	documents, err := filestore.ReadDocuments(string(content))
	if err != nil {
		return err
	}
	for _, d := range documents {
		if _, _, err := d.Decode(); err != nil {
			return fmt.Errorf("%s: %w", d.Position, err)
		}
	}
	return nil
}
