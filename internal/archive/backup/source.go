package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"kaas/internal/base/limits"
	"kaas/internal/base/partdir"
	"kaas/internal/base/uncached"
	"kaas/internal/base/vfs"
	"kaas/internal/cluster/assignment"
	"kaas/internal/cluster/sharedvolume"
	"kaas/logstore/checkpoint"
	"kaas/logstore/journal"
	"kaas/logstore/layout"
	"kaas/logstore/recovery"
	"kaas/logstore/volume"
	"kaas/meta"
)

// source is a standalone broker or a cluster.
type source interface {
	clusterID() string
	// locate returns all partitions by the names of their restored directories.
	locate(context.Context) (map[string]place, error)
	// readResources fills in everything but the partitions.
	readResources(context.Context, *manifest) error
	close() error
}

// location changes when a partition moves or gets another leader.
type location struct {
	path    string
	topicID meta.UUID
	epoch   int32
}

// place is a partition's directory, and what its log directory knows about it.
type place struct {
	location
	volume      uncached.Volume
	name        string
	index       int32
	logDir      int
	checkpoints partdir.Known
	markers     []assignment.Marker
}

// fs reads past the caches of a network volume.
func (p *place) fs() vfs.FS {
	if p.volume.Local {
		return p.volume.FS
	}
	return vfs.Uncached(p.volume.FS)
}

func (p *place) openFile(path string) (f vfs.File, err error) {
	err = p.volume.Retry(path, func() (err error) {
		f, err = p.fs().OpenFile(path, vfs.ReadOnly)
		return err
	})
	return f, err
}

func openSource(dirs []string, logger *slog.Logger) (source, error) {
	pool, err := sharedvolume.Attach(dirs, logger)
	if err != nil {
		return nil, err
	}
	if pool != nil {
		return &cluster{pool: pool, logger: logger}, nil
	}
	return openStandalone(dirs, logger)
}

// scanLogDir returns the partitions of a log directory, with those that are set aside, and the
// names of those that its inventory has and the directory lacks.
func scanLogDir(dir string, number int, logger *slog.Logger) (places []place, missing []string, err error) {
	blank := place{volume: uncached.At(vfs.OS, dir), logDir: number}
	state := volume.ReadCheckpoints(blank.fs(), logger, dir)
	entries, err := blank.volume.List(dir)
	if err != nil {
		return nil, nil, whileReading(err)
	}
	// The journal is not copied. Its records are in the logs too, except after a power failure.
	committed, err := journal.ReadSealed(blank.fs(), dir, entries)
	if errors.Is(err, journal.ErrChanged) {
		return nil, nil, transient{err}
	} else if err != nil {
		return nil, nil, whileReading(err)
	}
	usedByKafka := slices.ContainsFunc(entries, func(e vfs.Entry) bool { return e.Name == layout.HighWatermarkName })
	for _, e := range entries {
		stem, stray := layout.ParseStrayDir(e.Name)
		topic, index, ok := layout.ParsePartitionDir(cmp.Or(stem, e.Name))
		if !ok || !e.Dir || topic == "__cluster_metadata" {
			continue
		}
		p := blank
		p.path, p.name, p.index = filepath.Join(dir, e.Name), e.Name, index
		p.volume.Revalidate(filepath.Join(p.path, checkpoint.MetadataName))
		if p.topicID, err = checkpoint.ReadPartitionMetadata(p.fs(), p.path); err != nil {
			return nil, nil, fmt.Errorf("cannot read the topic id of %s: %w", p.path, whileReading(err))
		}
		key, t := checkpoint.Key{Topic: topic, Partition: index}, recovery.Task{CleanedTo: -1, UsedByKafka: usedByKafka}
		if !stray {
			state.Tell(key, &t)
			delete(state.Listed, key)
			p.topicID = partdir.Identify(p.topicID, t.TopicID)
		}
		if p.checkpoints = t.Known(key, p.topicID); committed != nil && !stray {
			p.checkpoints.Acknowledged = max(p.checkpoints.Acknowledged, committed.Of(topic, index, p.topicID).EndOffset())
		}
		places = append(places, p)
	}
	for key, listed := range state.Listed {
		if listed.TopicID != [16]byte{} && listed.EndOffset >= 0 {
			missing = append(missing, layout.PartitionDir(key.Topic, key.Partition))
		}
	}
	slices.Sort(missing)
	return places, missing, nil
}

// standalone is the plain log directories of one broker.
type standalone struct {
	dirs   []string // the home directory first
	meta   checkpoint.MetaProperties
	logger *slog.Logger
}

func exists(names ...string) bool {
	_, err := os.Stat(filepath.Join(names...))
	return err == nil
}

// openStandalone insists on every log directory, because a backup without one would replace a whole one.
func openStandalone(dirs []string, logger *slog.Logger) (*standalone, error) {
	s, ids := &standalone{logger: logger}, map[string]bool{}
	for _, dir := range dirs {
		m, found, err := checkpoint.ReadMeta(vfs.OS, dir)
		switch {
		case err != nil:
			return nil, err
		case !found || m.ClusterID == "":
			return nil, fmt.Errorf("%s is not a log directory: it has no %s. Name the broker's log.dirs with --config or --override", dir, checkpoint.MetaName)
		case len(ids) > 0 && m.ClusterID != s.meta.ClusterID:
			return nil, fmt.Errorf("%s and %s belong to different clusters", dirs[0], dir)
		}
		s.meta, ids[m.DirectoryID] = m, true
	}
	home := slices.IndexFunc(dirs, func(dir string) bool { return exists(dir, layout.KnownDirsName) })
	if home < 0 {
		home = slices.IndexFunc(dirs, func(dir string) bool { return exists(dir, layout.ResourcesName) })
	}
	if home < 0 {
		return nil, fmt.Errorf("none of %s has %s/; name all of the broker's log.dirs", strings.Join(dirs, ", "), layout.ResourcesName)
	}
	s.dirs = slices.Concat(dirs[home:home+1], dirs[:home], dirs[home+1:])
	known, err := vfs.ReadFile(vfs.OS, filepath.Join(dirs[home], layout.KnownDirsName), limits.StoreFileBytes)
	for line := range strings.Lines(string(known)) {
		if id, path, ok := strings.Cut(strings.TrimSpace(line), " "); ok && id[0] != '#' && !ids[id] {
			return nil, fmt.Errorf("the broker's log directory %s is missing; mount it and name it in log.dirs", path)
		}
	}
	return s, ignoreAbsent(err)
}

func (s *standalone) clusterID() string { return s.meta.ClusterID }

func (s *standalone) close() error { return nil }

func (s *standalone) locate(context.Context) (map[string]place, error) {
	places := map[string]place{}
	var expected []string
	for i, dir := range s.dirs {
		found, missing, err := scanLogDir(dir, i, s.logger)
		if err != nil {
			return nil, err
		}
		expected = append(expected, missing...)
		for _, p := range found {
			if p.topicID == (meta.UUID{}) && isEmptyDir(p.path) { // being created
				continue
			}
			other, twice := places[p.name]
			if twice && !exists(p.path, layout.MovedName) && !exists(other.path, layout.MovedName) {
				return nil, transient{fmt.Errorf("%s and %s hold the same partition", other.path, p.path)}
			}
			if !twice || exists(p.path, layout.MovedName) {
				places[p.name] = p
			}
		}
	}
	for _, name := range expected {
		if _, ok := places[name]; !ok {
			return nil, transient{fmt.Errorf("the directory of partition %s is missing; check the log directories with kaas doctor", name)}
		}
	}
	return places, nil
}

func isEmptyDir(dir string) bool {
	entries, err := os.ReadDir(dir)
	return err == nil && len(entries) == 0
}

func (s *standalone) readResources(_ context.Context, m *manifest) error {
	home := s.dirs[0]
	m.NodeID, m.Files = s.meta.NodeID, nil
	for _, name := range []string{layout.ResourcesName, layout.LocalResourcesName, layout.TrashName} {
		if _, err := os.Lstat(filepath.Join(home, name)); errors.Is(err, fs.ErrNotExist) && name != layout.ResourcesName {
			continue
		}
		if err := readTree(home, name, 0, &m.Files); err != nil {
			return err
		}
	}
	ids, err := vfs.ReadFile(vfs.OS, filepath.Join(home, checkpoint.ProducerIDsName), limits.StoreFileBytes)
	var version int
	_, _ = fmt.Sscan(string(ids), &version, &m.NextProducerID) // without it, the restore goes by the time
	return ignoreAbsent(err)
}

// readTree reads the regular files below a directory. It follows symbolic links, and makes their
// files read-only, which is how the broker treats a link.
func readTree(root, dir string, depth int, into *[]file) error {
	if depth > limits.BackupDirectoryDepth {
		return fmt.Errorf("%s is nested too deeply; is there a loop of symbolic links?", filepath.Join(root, dir))
	}
	entries, err := os.ReadDir(filepath.Join(root, dir))
	if err != nil {
		return err
	}
	for _, e := range entries {
		name := e.Name()
		if name == ".git" || strings.HasPrefix(name, "..") || strings.HasSuffix(name, tmpSuffix) { // a ConfigMap's files have links beside "..data"
			continue
		}
		path := filepath.Join(dir, name)
		info, err := os.Stat(filepath.Join(root, path))
		isLink := e.Type()&fs.ModeSymlink != 0
		switch {
		case isLink && errors.Is(err, fs.ErrNotExist):
			continue
		case err != nil:
		case info.IsDir():
			err = readTree(root, path, depth+1, into)
		case info.Mode().IsRegular():
			f := file{Path: path, Mode: info.Mode().Perm()}
			if isLink {
				f.Mode &^= 0o222
			}
			f.Content, err = vfs.ReadFile(vfs.OS, filepath.Join(root, path), limits.BackupFileBytes)
			*into = append(*into, f)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
