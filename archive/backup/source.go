package backup

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"kaas/cluster/assignment"
	"kaas/cluster/sharedvolume"
	"kaas/internal/limits"
	"kaas/internal/vfs"
	"kaas/kube/filestore"
	"kaas/logstore/checkpoint"
	"kaas/logstore/journal"
	"kaas/logstore/layout"
	"kaas/logstore/recovery"
	"kaas/meta"
)

// source is a standalone broker or a cluster.
type source interface {
	clusterID() string
	// locate returns all partitions by the names of their restored directories.
	locate(context.Context) (map[string]place, error)
	// readResources fills in everything but the partitions.
	readResources(context.Context, *manifest) error
	// pollJournals makes the next reads of the logs see what the brokers have acknowledged.
	pollJournals() error
	// keepJournalsIn names a local directory for what pollJournals reads.
	keepJournalsIn(dir string, logger *slog.Logger)
	// deleted reports whether the source's own records say that a topic was purged.
	deleted(topicID meta.UUID) bool
	// home returns the directory that has resources/ and trash/.
	home() string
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
	volume      vfs.Volume
	name        string
	index       int32
	logDir      int
	checkpoints recovery.Known
	markers     []assignment.Marker
	journal     *journal.Follower // nil on a local volume
	unwritten   *localJournal     // nil on a network volume
	err         error             // why it cannot be read; the path may be unknown then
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
		return &cluster{scanner: newScanner(logger), pool: pool, ownsPool: true}, nil
	}
	return openStandalone(dirs, logger, false)
}

// standalone is the plain log directories of one broker.
type standalone struct {
	*scanner
	dirs []string // the home directory first; "" stands for one that cannot be used
	meta checkpoint.MetaProperties
	// partial goes on without a log directory that cannot be used, as a broker does.
	partial bool
	sieve   filestore.Sieve
}

func exists(names ...string) bool {
	_, err := os.Stat(filepath.Join(names...))
	return err == nil
}

// openStandalone insists on every log directory unless partial is set, because a backup without one
// would replace a whole one.
func openStandalone(dirs []string, logger *slog.Logger, partial bool) (*standalone, error) {
	s, ids := &standalone{scanner: newScanner(logger), partial: partial}, map[string]bool{}
	dirs = slices.Clone(dirs)
	for i, dir := range dirs {
		m, found, err := checkpoint.ReadMeta(vfs.OS, dir)
		switch {
		case partial && len(dirs) > 1 && (err != nil || !found):
			dirs[i] = ""
			continue
		case err != nil:
			return nil, err
		case !found || m.ClusterID == "":
			return nil, fmt.Errorf("%s is not a log directory: it has no %s. Name the broker's log.dirs with --config or --override", dir, checkpoint.MetaName)
		case len(ids) > 0 && m.ClusterID != s.meta.ClusterID:
			return nil, fmt.Errorf("%s and %s belong to different clusters", dirs[0], dir)
		}
		s.meta, ids[m.DirectoryID] = m, true
	}
	home := slices.IndexFunc(dirs, func(dir string) bool { return dir != "" && exists(dir, layout.KnownDirsName) })
	if home < 0 {
		home = slices.IndexFunc(dirs, func(dir string) bool { return dir != "" && exists(dir, layout.ResourcesName) })
	}
	if home < 0 {
		return nil, fmt.Errorf("none of %s has %s/; name all of the broker's log.dirs", strings.Join(dirs, ", "), layout.ResourcesName)
	}
	s.dirs = slices.Concat(dirs[home:home+1], dirs[:home], dirs[home+1:])
	known, err := vfs.ReadFile(vfs.OS, filepath.Join(dirs[home], layout.KnownDirsName), limits.StoreFileBytes)
	for line := range strings.Lines(string(known)) {
		if id, path, ok := strings.Cut(strings.TrimSpace(line), " "); ok && id[0] != '#' && !ids[id] && !partial {
			return nil, fmt.Errorf("the broker's log directory %s is missing; mount it and name it in log.dirs", path)
		}
	}
	return s, ignoreAbsent(err)
}

func (s *standalone) clusterID() string { return s.meta.ClusterID }

func (s *standalone) close() error { return nil }

func (s *standalone) home() string { return s.dirs[0] }

func (s *standalone) deleted(meta.UUID) bool { return false }

func (s *standalone) locate(context.Context) (map[string]place, error) {
	places := map[string]place{}
	var expected []place
	for i, dir := range s.dirs {
		if dir == "" {
			continue
		}
		found, missing, err := s.scan(dir, i)
		if err != nil && (!s.partial || i == 0) {
			return nil, err
		}
		expected = append(expected, missing...)
		for _, p := range found {
			if p.topicID == (meta.UUID{}) && isEmptyDir(p.path) { // being created
				continue
			}
			other, twice := places[p.name]
			if twice && !exists(p.path, layout.MovedName) {
				if p, other = other, p; !exists(p.path, layout.MovedName) {
					p.err = transient{fmt.Errorf("%s and %s hold the same partition", p.path, other.path)}
				}
			}
			places[p.name] = p
		}
	}
	for _, p := range expected {
		if _, ok := places[p.name]; !ok {
			places[p.name] = p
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
	if err := readHomeFiles(home, &s.sieve, &m.Files); err != nil {
		return err
	}
	if err := readSchemaIDs(home, &m.Files); err != nil {
		return err
	}
	if err := readSettings(home, &m.Files); err != nil {
		return err
	}
	ids, err := vfs.ReadFile(vfs.OS, filepath.Join(home, checkpoint.ProducerIDsName), limits.StoreFileBytes)
	var version int
	_, _ = fmt.Sscan(string(ids), &version, &m.NextProducerID) // without it, the restore goes by the time
	return ignoreAbsent(err)
}

// logVolume is the volume of a log directory. On the network, a call of the backup may get the error
// of a write that this broker has yet to sync.
func logVolume(dir string) vfs.Volume {
	v := vfs.VolumeAt(vfs.OS, dir)
	if !v.Local {
		v.FS = vfs.ShareErrors(v.FS, vfs.Network(dir), nil)
	}
	return v
}
