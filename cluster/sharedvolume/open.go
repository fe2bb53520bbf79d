package sharedvolume

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"kaas/cluster/assignment"
	"kaas/internal/clock"
	"kaas/internal/limits"
	"kaas/internal/vfs"
	"kaas/logstore/checkpoint"
	"kaas/logstore/layout"
	"kaas/meta/lineage"
	"kaas/obs"
)

const (
	// volumeRetry is how often a start looks for a volume that is missing or being migrated.
	volumeRetry = 200 * time.Millisecond
	// volumeLockWait is how long a start waits for the lock of a plain log directory. A broker that
	// migrates it marks it within that time, so any other holder is a standalone broker.
	volumeLockWait = 3 * time.Second
)

// Options configure Open.
type Options struct {
	Dirs      []string // log.dirs
	ClusterID string   // "": that of the volumes, or a new one
	Logger    *slog.Logger
	// Waiting, if set, is told what Open waits for, and "" when the wait is over.
	Waiting func(reason string)
	// MustExist says that the cluster has run before. If all directories are empty, Open then waits
	// for the mount and does not take this for a first start.
	MustExist bool
	// Expected, if set, returns what Kubernetes remembers of the cluster. Open waits for the volumes
	// from which that has last served. While Expected fails, it opens only a volume that is a cluster's
	// already. A standalone broker's directory may take the place of a cluster that is unused.
	Expected func(context.Context) (lineage.Cluster, error)
	// StartOver tells the user how to make Kubernetes forget the cluster.
	StartOver string
	// VetEmpty, if set, is asked before an empty volume becomes a new cluster's. Open waits while it fails.
	VetEmpty func(context.Context) error

	// Tests set these.
	fs                         vfs.FS
	lockWait, migrationTimeout time.Duration
}

func (o *Options) setDefaults() {
	o.Logger = cmp.Or(o.Logger, obs.Discard())
	o.fs = cmp.Or(o.fs, vfs.OS)
	o.lockWait = cmp.Or(o.lockWait, volumeLockWait)
	o.migrationTimeout = cmp.Or(o.migrationTimeout, migrationTimeout)
	if o.VetEmpty == nil {
		o.VetEmpty = func(context.Context) error { return nil }
	}
	if o.Waiting == nil {
		o.Waiting = func(string) {}
	}
}

// waitError is a condition that may end by itself.
type waitError struct{ error }

func waitFor(format string, args ...any) error { return waitError{fmt.Errorf(format, args...)} }

// errLookAgain says that the volumes have changed.
var errLookAgain = errors.New("the volumes have changed")

// Open initialises or migrates the volumes if needed, waits for missing ones, and opens the log.
// Several brokers may call it at once.
func Open(ctx context.Context, o Options) (pool *Pool, err error) {
	if len(o.Dirs) == 0 {
		return nil, errors.New("log.dirs is empty")
	}
	o.setDefaults()
	m := &migration{Options: o}
	err = retry(ctx, o, func() (err error) {
		pool, err = open(ctx, m)
		return err
	})
	return pool, err
}

// retry repeats a step until it has an outcome.
func retry(ctx context.Context, o Options, step func() error) error {
	defer o.Waiting("")
	warnings := obs.Limited{Every: limits.AssignmentWarningInterval}
	for {
		err := step()
		if errors.Is(err, errLookAgain) && ctx.Err() == nil {
			continue
		}
		if !errors.As(err, new(waitError)) {
			return err
		}
		o.Waiting(err.Error())
		warnings.Warn(o.Logger, "waiting for a volume", "reason", err)
		if !clock.Sleep(ctx, volumeRetry) {
			return fmt.Errorf("%w: %w", err, ctx.Err())
		}
	}
}

// open takes one step from what the volumes hold towards an open pool.
func open(ctx context.Context, m *migration) (*Pool, error) {
	mounts, err := lookAtAll(m.Options)
	if err != nil {
		return nil, err
	}
	first := mounts[0]
	if err := m.checkExpected(ctx, mounts); err != nil {
		return nil, err
	}
	switch {
	case first.properties.migration == toStandalone:
		return nil, fmt.Errorf("%s is being turned into a standalone directory; start and stop once with --standalone to finish that", first.Path)
	case first.formatted && !first.properties.plain && !first.isHome():
		return nil, waitFor("%s belongs to a pool whose home volume (volume.id %s) is in none of log.dirs; mount it", first.Path, first.properties.homeID)
	case first.properties.plain || first.properties.migration == toCluster:
		return nil, m.toCluster(ctx, mounts)
	case !first.formatted && m.MustExist:
		return nil, waitFor("%s is empty although the cluster has run before; mount its volume", first.Path)
	case !first.formatted:
		if err := m.VetEmpty(ctx); err != nil {
			return nil, waitFor("%s is empty, and %w", first.Path, err)
		}
		return nil, cmp.Or(initialise(m.Options, first), errLookAgain)
	}
	pool, err := openHome(m.Options, first.Volume)
	if err != nil {
		return nil, err
	}
	if pool.ClusterID() != first.properties.clusterID {
		err = fmt.Errorf("%s belongs to cluster.id %s, but its assignment log to %s", first.Path, first.properties.clusterID, pool.ClusterID())
	}
	for _, mount := range mounts[1:] {
		if err == nil {
			err = pool.add(ctx, mount, mounts)
		}
	}
	if err != nil {
		return nil, errors.Join(err, pool.Close())
	}
	return pool, nil
}

// Attach opens the pool of a cluster for a tool. It migrates, initialises and waits for nothing. The
// pool is nil if the directories are not a cluster's.
func Attach(dirs []string, logger *slog.Logger) (*Pool, error) {
	o := Options{Dirs: dirs, Logger: logger}
	o.setDefaults()
	if !anyIsCluster(o) {
		return nil, nil
	}
	mounts, err := lookAtAll(o)
	if err != nil {
		return nil, err
	}
	if !mounts[0].isHome() || mounts[0].properties.migration != "" {
		return nil, fmt.Errorf("the home volume of %s is not mounted, or is being migrated", mounts[0].Path)
	}
	pool, err := openHome(o, mounts[0].Volume)
	if err != nil {
		return nil, err
	}
	for _, m := range mounts[1:] {
		if m.formatted && pool.log.Current().Volumes[m.Name] == m.ID {
			pool.volumes = append(pool.volumes, m.Volume)
		}
	}
	return pool, nil
}

func openHome(o Options, home Volume) (*Pool, error) {
	home.files.Revalidate(home.join(clusterName))
	log, err := assignment.Open(assignment.Options{Volume: home.files, Dir: home.join(clusterName), Logger: o.Logger})
	if err != nil {
		return nil, err
	}
	home.proofs = NewProofMount(home.files, home.Path, o.Logger)
	pool := &Pool{logger: o.Logger, volumes: []Volume{home}, log: log, cleaned: map[assignment.IncarnationID]int{}}
	name, key := home.join(clusterName, peerKeyName), make([]byte, peerKeyBytes)
	_, _ = rand.Read(key) // it never fails
	if err = home.files.PutIfAbsent(name, key, 0o600); err == nil {
		pool.peerKey, err = home.files.ReadFile(name, peerKeyBytes)
	}
	if err == nil && len(pool.peerKey) != peerKeyBytes {
		err = fmt.Errorf("%s is truncated; remove it and restart all brokers", name)
	}
	if err != nil {
		return nil, errors.Join(err, log.Close())
	}
	return pool, nil
}

// initialise makes an empty directory the home volume. The first entry of the log decides between
// brokers that start at once. meta.properties comes last, so a volume that has it also has a log.
func initialise(o Options, home mount) error {
	if err := home.create(); err != nil {
		return err
	}
	state := assignment.NewState(cmp.Or(o.ClusterID, checkpoint.NewUUIDString()))
	state.Volumes = map[string]string{baseName(home.Path): checkpoint.NewUUIDString()}
	if err := assignment.Create(home.files, home.join(clusterName), state); err != nil {
		return err
	}
	pool, err := openHome(o, home.Volume)
	if err != nil {
		return err
	}
	state = pool.log.Current()
	if err := pool.Close(); err != nil {
		return err
	}
	name := home.join(checkpoint.MetaName)
	if state.Version > 1 {
		if exists, err := home.files.Exists(name); exists || err != nil {
			return err
		}
		return fmt.Errorf("%s is missing although the cluster has run; restore it from a backup", name)
	}
	for volumeName, id := range state.Volumes {
		p := properties{clusterID: state.ClusterID, volumeID: id, volumeName: volumeName, homeID: id}
		err = errors.Join(err, home.files.PutIfAbsent(name, p.encode(), 0o640))
	}
	return err
}

// add makes a further element of log.dirs part of the pool.
func (p *Pool) add(ctx context.Context, m mount, all []mount) error {
	registered := p.log.Current().Volumes
	switch {
	case m.properties.plain:
		if now, _, err := readProperties(m.files, m.Path); err != nil || !now.plain {
			return cmp.Or(err, errLookAgain) // it was read before its migration, and the home volume after it
		}
		return fmt.Errorf("%s is the log directory of a standalone broker and cannot join a cluster that exists; remove it from log.dirs", m.Path)
	case !m.formatted:
		for name, id := range registered {
			if hasBaseName(name, m.Path) && !slices.ContainsFunc(all, func(other mount) bool { return other.ID == id }) {
				return waitFor("%s is empty, but the pool has a volume %s (volume.id %s); mount it, or remove it from log.dirs", m.Path, name, id)
			}
		}
		name := uniqueName(m.Path, slices.Collect(maps.Keys(registered)))
		added := properties{clusterID: p.ClusterID(), volumeID: checkpoint.NewUUIDString(), volumeName: name, homeID: p.Home().ID}
		if err := m.create(); err != nil {
			return err
		}
		return cmp.Or(m.files.PutIfAbsent(m.join(checkpoint.MetaName), added.encode(), 0o640), errLookAgain)
	case m.properties.homeID != p.Home().ID:
		return fmt.Errorf("%s and %s belong to different pools; remove one of them from log.dirs", m.Path, p.Home().Path)
	}
	p.volumes = append(p.volumes, m.Volume)
	if registered[m.Name] == m.ID {
		return nil
	}
	_, err := p.log.Update(ctx, func(c *assignment.Change) error {
		if id, taken := c.Volumes[m.Name]; taken && id != m.ID {
			return fmt.Errorf("%s has volume.id %s, but the pool's volume %s has %s; mount that one", m.Path, m.ID, m.Name, id)
		}
		c.Volumes = maps.Clone(c.Volumes)
		c.Volumes[m.Name] = m.ID
		return nil
	})
	return err
}

// mount is what an element of log.dirs holds.
type mount struct {
	Volume
	formatted  bool // it has meta.properties
	properties properties
	entries    []vfs.Entry
}

func (m mount) isHome() bool { return m.formatted && m.properties.homeID == m.ID }

func (m mount) has(name string) bool {
	return slices.ContainsFunc(m.entries, func(e vfs.Entry) bool { return e.Name == name })
}

// create makes the directory if it does not exist.
func (m *mount) create() error {
	err := makeAll(m.files, m.Path)
	m.files = vfs.VolumeAt(m.files.FS, m.Path)
	return err
}

func makeAll(files vfs.Volume, dir string) error {
	if exists, err := files.Exists(dir); exists || err != nil {
		return err
	}
	if parent := filepath.Dir(dir); parent != dir {
		if err := makeAll(files, parent); err != nil {
			return err
		}
	}
	return files.MakeDir(dir)
}

// rank orders the mounts so that the home volume, or what is to become it, comes first.
func (m mount) rank() int {
	return slices.Index([]bool{
		m.isHome(),
		m.formatted && !m.properties.plain,
		m.formatted && m.has(layout.KnownDirsName),
		m.formatted && (m.has(layout.ResourcesName) || m.has(layout.KubernetesName)),
		m.formatted,
		m.has(clusterName),
		m.has(layout.ResourcesName),
		true,
	}, true)
}

func lookAtAll(o Options) (mounts []mount, err error) {
	clusterID := o.ClusterID
	for _, dir := range o.Dirs {
		m, err := lookAt(o.fs, filepath.Clean(dir))
		if err != nil {
			return nil, err
		}
		if m.formatted {
			if clusterID = cmp.Or(clusterID, m.properties.clusterID); clusterID != m.properties.clusterID {
				return nil, fmt.Errorf("%s belongs to cluster.id %s, not to %s", m.Path, m.properties.clusterID, clusterID)
			}
			if at := slices.IndexFunc(mounts, func(other mount) bool { return other.ID == m.ID }); at >= 0 {
				return nil, fmt.Errorf("%s and %s are the same volume, or copies of one; remove one of them from log.dirs", mounts[at].Path, m.Path)
			}
		}
		mounts = append(mounts, m)
	}
	slices.SortStableFunc(mounts, func(a, b mount) int { return a.rank() - b.rank() })
	return mounts, nil
}

func lookAt(fsys vfs.FS, path string) (m mount, err error) {
	files := vfs.VolumeAt(fsys, path)
	// The listing comes first. Whatever it shows of a volume was made after meta.properties.
	if m.entries, err = files.List(path); err != nil {
		return m, fmt.Errorf("log directory %s cannot be used: %w", path, err)
	}
	if m.has(layout.KafkaMetadataName) && !m.has(layout.ResourcesName) && !m.has(incarnationsName) {
		return m, fmt.Errorf("log directory %s is Apache Kafka's: it holds %s and no kaas resources. Nothing was changed; take it over with kaas import kafka, or give kaas a directory of its own in log.dirs",
			path, layout.KafkaMetadataName)
	}
	if m.properties, m.formatted, err = readProperties(files, path); err != nil {
		return m, err
	}
	m.Volume = Volume{Name: m.properties.volumeName, ID: m.properties.volumeID, Path: path, Local: files.Local, files: files}
	switch {
	case m.formatted:
	case m.has(incarnationsName):
		return m, fmt.Errorf("%s holds a cluster's data but no %s; restore that file from a backup", path, checkpoint.MetaName)
	case slices.ContainsFunc(m.entries, isPartition):
		return m, fmt.Errorf("%s holds partitions but no %s; start and stop once with --standalone to write it", path, checkpoint.MetaName)
	}
	return m, nil
}

// anyIsCluster leaves the errors of other directories to the log store, which can go on without them.
func anyIsCluster(o Options) bool {
	return slices.ContainsFunc(o.Dirs, func(dir string) bool {
		// A plain read will do, and a standalone broker's file system may refuse a direct one.
		content, err := vfs.ReadFile(o.fs, filepath.Join(dir, checkpoint.MetaName), limits.StoreFileBytes)
		return err == nil && strings.Contains(string(content), "version="+versionPrefix)
	})
}

func isPartition(e vfs.Entry) bool {
	_, _, ok := layout.ParsePartitionDir(e.Name)
	return ok && e.Dir
}

// baseName keeps the characters that need no quoting in a properties file or a manifest.
func baseName(path string) string {
	if absolute, err := filepath.Abs(path); err == nil {
		path = absolute
	}
	return strings.Map(func(r rune) rune {
		if r <= ' ' || r > '~' || r == '\\' || r == '/' {
			return '_'
		}
		return r
	}, filepath.Base(path))
}

// uniqueName tells apart directories such as /disk1/kafka and /disk2/kafka.
func uniqueName(path string, taken []string) string {
	name := baseName(path)
	for n := 2; slices.Contains(taken, name); n++ {
		name = fmt.Sprintf("%s.%d", baseName(path), n)
	}
	return name
}

func hasBaseName(name, path string) bool {
	return name == baseName(path) || strings.TrimRight(name, "0123456789") == baseName(path)+"."
}
